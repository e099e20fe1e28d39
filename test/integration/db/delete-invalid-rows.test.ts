import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { createForgedRow, createUnlistedRow, stranger } from '../../helpers/db/foreign-rows.ts'
import { skip } from '../../helpers/db/old-rows.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { verifyDatabase } from '../../helpers/db/sql-files.ts'
import { ROOT } from '../../helpers/documents.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, price, round } from '../../helpers/protocol/statements.ts'

const DAY = (OBSERVED_AT / DAY_MS) as DayNumber
const SIGNERS = [alice, bob, carol]
const FIRST = priceRow()
const SECOND = priceRow({ observedAt: OBSERVED_AT + INTERVAL_MS })
const THIRD = priceRow({ observedAt: OBSERVED_AT + 2 * INTERVAL_MS })
const DISPUTED = [THIRD, priceRow({ ...THIRD.attestation.statement, price: price('3000') })]

async function openDatabase(t: TestContext, rows: readonly PriceRow[]) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  for (const row of rows) await table.write([row])
  return {
    url: database.url,
    verify: () => verifyDatabase(t, database.url),
    runScript: (input: string, ...variables: readonly string[]) => {
      const options = ['network=test-network', ...variables].flatMap((variable) => ['-v', variable])
      const args = ['--no-psqlrc', database.url, ...options, '-f', join(ROOT, 'sql/delete-invalid-rows.sql')]
      const { status, stderr } = spawnSync('psql', args, { input, encoding: 'utf8' })
      assert.equal(status, 0, stderr)
    },
    sign: async (included: readonly PriceRow[], signers = SIGNERS) => {
      const rounds = included.map(({ attestation: { id, statement } }) => ({
        pair: statement.pair,
        round: statement.round,
        ids: [id],
      }))
      const range = { from: round(OBSERVED_AT / INTERVAL_MS), before: round((OBSERVED_AT + DAY_MS) / INTERVAL_MS) }
      await table.days.saveDay(signDay(DAY, rounds, { signers }), range)
    },
    assertServed: async (expected: readonly PriceRow[]) => {
      const served = await database.query('SELECT id FROM undisputed_prices ORDER BY round')
      assert.deepEqual(
        served,
        expected.map(({ attestation: { id } }) => ({ id })),
      )
    },
  }
}

describe('sql/delete-invalid-rows.sql', { skip }, () => {
  it('deletes the reported rows, shows the prices that they hid, and keeps a genuine dispute', async (t) => {
    const foreign = [
      createForgedRow(FIRST.attestation),
      createForgedRow(SECOND.attestation),
      createUnlistedRow(THIRD.attestation),
    ]
    const { verify, runScript, assertServed } = await openDatabase(t, [FIRST, ...foreign, SECOND, ...DISPUTED])
    runScript((await verify()).stdout)
    await assertServed([FIRST, SECOND])
    assert.equal((await verify()).exitCode, 0)
  })

  it('deletes a row of a signed day only on request', async (t) => {
    const forged = createForgedRow(SECOND.attestation)
    const { verify, runScript, sign, assertServed } = await openDatabase(t, [FIRST, forged])
    await sign([FIRST, forged])
    const { stdout } = await verify()
    runScript(stdout)
    await assertServed([FIRST, forged])
    runScript(stdout, 'include_signed=on')
    await assertServed([FIRST])
  })

  it("deletes a stranger's record, which had hidden the prices of its day", async (t) => {
    const unlisted = createUnlistedRow(FIRST.attestation)
    const { verify, runScript, sign, assertServed } = await openDatabase(t, [FIRST, unlisted])
    await sign([unlisted], [stranger])
    runScript((await verify()).stdout, `day=${DAY}`)
    await assertServed([FIRST])
    assert.equal((await verify()).exitCode, 0)
  })

  it('deletes nothing for a quorum that verify has only assumed', async (t) => {
    const ofSmallerQuorum = priceRow({}, SIGNERS.slice(0, 2))
    const { url, runScript, assertServed } = await openDatabase(t, [ofSmallerQuorum])
    const args = ['verify', '--database', url, '--signers', SIGNERS.map(({ address }) => address).join(), '--json']
    const { exitCode, stdout } = await runCli(args, { directory: await temporaryDirectory(t) })
    assert.equal(exitCode, 1)
    assert.throws(() => runScript(stdout), /--threshold/)
    await assertServed([ofSmallerQuorum])
  })

  it('fails without findings, or for an unknown network or day', async (t) => {
    const { verify, runScript } = await openDatabase(t, [FIRST])
    const { stdout } = await verify()
    assert.throws(() => runScript(''))
    assert.throws(() => runScript(stdout, 'network=typo'))
    assert.throws(() => runScript(stdout, 'day=1'))
  })
})

it('verify explains the damage in a signed day that cannot be repaired', async (t) => {
  const unlisted = createUnlistedRow(FIRST.attestation)
  const { verify, sign } = await openDatabase(t, [unlisted, SECOND, ...DISPUTED])
  await sign([unlisted])
  const { exitCode, stdout } = await verify()
  const { rowsAcceptedBySignedDays, signedDays } = JSON.parse(stdout)
  const { id, statement } = SECOND.attestation
  const leftOut = { pair: 'ETH-USD', round: statement.round, time: '2025-01-01T00:10:00Z', ids: [id], hasPrice: false }
  assert.deepEqual([exitCode, rowsAcceptedBySignedDays, signedDays[0].leftOutRounds], [0, 1, [leftOut]])
})
