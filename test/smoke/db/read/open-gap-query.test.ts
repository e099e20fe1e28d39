import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ConnectionPool } from '../../../../src/db/connection/connection-pool.ts'
import { queryOpenGap } from '../../../../src/db/read/open-gap-query.ts'
import { findOpenGap } from '../../../../src/protocol/open-gap.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { INTERVAL_MS, OBSERVED_AT, alice } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'

const FIRST_ROUND = getRoundAt(OBSERVED_AT, INTERVAL_MS)
const NEWEST_ROUND = FIRST_ROUND + 12
/** The first gap is overdue, and the second one is not. */
const ROUNDS = [0, 1, 2, 3, 4, 5, 7, 8, 9, 10, 12].map((offset) => FIRST_ROUND + offset)

it('searches a long period in several statements, and finds the same gap as the client', async (t) => {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database, { quietPeriod: { signer: alice.address, durationMs: 30_000 } })
  await table.write(ROUNDS.map((round) => priceRow({ observedAt: round * INTERVAL_MS })))
  await database.query('UPDATE signer_quiet_periods SET final_until = $1', [new Date(OBSERVED_AT)])
  const counters = new RecordingCounters()
  const pool = new ConnectionPool({ logger: new RecordingLogger(), counters }, { url: database.url, size: 1 })
  database.defer(() => pool.close())

  function search(first: number, last: number): Promise<number | undefined> {
    const period = { fromMs: first * INTERVAL_MS, toMs: (last + 1) * INTERVAL_MS }
    return queryOpenGap({ pool, network: 'test-network', roundsPerStatement: 3 }, period)
  }

  await search(FIRST_ROUND, NEWEST_ROUND)
  assert.equal(counters.count('gp_sql_statements_total', { statement: 'find_first_gap' }), 3)

  const progress = { intervalMs: INTERVAL_MS, firstOpenRound: FIRST_ROUND, newestRound: NEWEST_ROUND, nowMs: 0 }
  for (let first = FIRST_ROUND; first <= NEWEST_ROUND; first++) {
    for (let last = first; last <= NEWEST_ROUND; last++) {
      const gap = findOpenGap({ first, last }, progress, new Set(ROUNDS))
      assert.equal(await search(first, last), gap === undefined ? undefined : gap * INTERVAL_MS, `${first} to ${last}`)
    }
  }
})
