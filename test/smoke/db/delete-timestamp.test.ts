import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { skip } from '../../helpers/db/old-rows.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { runSqlFile } from '../../helpers/db/sql-files.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import { round } from '../../helpers/protocol/statements.ts'

const [MATCHING, REPLACED, MISSING] = [1, 2, 3] as [DayNumber, DayNumber, DayNumber]
const createDay = (day: DayNumber, pair: string) => signDay(day, [{ pair, round: round(144 * day), ids: [] }])

test('delete-timestamp.sql deletes only the timestamp of a record that another has replaced', { skip }, async (t) => {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  for (const day of [MATCHING, REPLACED, MISSING]) {
    const { record } = createDay(day, day === REPLACED ? 'BTC-USD' : 'ETH-USD')
    await table.timestamps.saveTimestamp({
      day,
      text: JSON.stringify({ record, signatures: [] }),
      token: 'AA==',
      timeMs: 0,
    })
    const rounds = { from: round(144 * day), before: round(144 * (day + 1)) }
    if (day !== MISSING) await table.days.saveDay(createDay(day, 'ETH-USD'), rounds)
  }

  for (const day of [MATCHING, REPLACED, MISSING, '2027-01-01']) {
    const { exitCode, stderr } = await runSqlFile(database.url, 'delete-timestamp.sql', { variables: [`day=${day}`] })
    assert.equal(exitCode === 0, day === REPLACED, stderr)
  }
  assert.deepEqual(await database.query('SELECT day FROM day_stamps ORDER BY day'), [
    { day: MATCHING },
    { day: MISSING },
  ])
  await assert.rejects(database.query('DELETE FROM day_stamps'))
})
