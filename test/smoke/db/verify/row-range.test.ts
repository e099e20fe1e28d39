import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { getDayOfRound } from '../../../../src/protocol/days/day-record.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, round } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const MINUTE_MS = 60_000
const FIRST_ROUND = OBSERVED_AT / INTERVAL_MS
const SIGNERS = [alice, bob, carol].map(({ address }) => address).join()

/** Three rounds of ten minutes. In each, Alice observes a price after one minute, and Bob after five. */
const ROUNDS = [0, 1, 2].map((index) => {
  const startMs = OBSERVED_AT + index * INTERVAL_MS
  return [
    priceRow({ observedAt: startMs + MINUTE_MS }),
    priceRow({ observedAt: startMs + 5 * MINUTE_MS, proposer: bob.address }),
  ]
})

function isRow(roundIndex: number, { address }: { address: string }): string {
  return `round = ${FIRST_ROUND + roundIndex} AND first_signer = '${address}'`
}

async function createAudit(t: TestContext, { isSigned = false } = {}) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write(ROUNDS.flat())
  if (isSigned) {
    const contents = ROUNDS.map((rows, index) => {
      return { pair: 'ETH-USD', round: round(FIRST_ROUND + index), ids: rows.map(({ attestation }) => attestation.id) }
    })
    const day = getDayOfRound(round(FIRST_ROUND), { network: 'test-network', intervalMs: INTERVAL_MS })
    await table.days.saveDay(signDay(day, contents), { from: round(FIRST_ROUND), before: round(FIRST_ROUND + 144) })
  }
  await database.query('ALTER TABLE prices DISABLE TRIGGER prices_append_only; CREATE TABLE original AS TABLE prices')
  const directory = await temporaryDirectory(t)

  /** Verifies the period between two minutes of the day, while `change` is in effect. */
  return async (fromMinute: number | undefined, toMinute: number | undefined, change = '') => {
    await database.query(`DELETE FROM prices; INSERT INTO prices TABLE original; ${change}`)
    const args = ['verify', '--database', database.url, '--signers', SIGNERS, '--threshold', '3', '--json']
    if (fromMinute !== undefined) args.push('--from', new Date(OBSERVED_AT + fromMinute * MINUTE_MS).toISOString())
    if (toMinute !== undefined) args.push('--to', new Date(OBSERVED_AT + toMinute * MINUTE_MS).toISOString())
    const { exitCode, stdout } = await runCli(args, { directory })
    const { rows, falseRows, dayFaults } = JSON.parse(stdout.trim().split('\n').at(-1) ?? '')
    return { exitCode, rows: rows.prices + rows.equivocations, findings: falseRows + dayFaults }
  }
}

describe('an audit of a period', () => {
  it('counts the valid rows that were observed in it, even if it starts or ends within a round', async (t) => {
    const verify = await createAudit(t, { isSigned: true })
    assert.deepEqual(await verify(10, 20), { exitCode: 0, rows: 2, findings: 0 })
    assert.deepEqual(await verify(3, 23), { exitCode: 0, rows: 4, findings: 0 })
  })

  it('checks the rows of its rounds, whatever time they claim', async (t) => {
    const verify = await createAudit(t)
    const moveTime = `UPDATE prices SET price = 9999, observed_time = '2020-01-01' WHERE ${isRow(1, bob)}`
    assert.deepEqual(await verify(10, 20, moveTime), { exitCode: 1, rows: 2, findings: 1 })
    assert.deepEqual(await verify(10, undefined, moveTime), { exitCode: 1, rows: 4, findings: 1 })
    assert.deepEqual(await verify(20, undefined, moveTime), { exitCode: 0, rows: 2, findings: 0 })

    const dispute = `
      CREATE TEMPORARY TABLE forged AS SELECT * FROM prices WHERE ${isRow(1, bob)};
      UPDATE forged SET id = '0x' || repeat('1', 64), observed_time = '2030-01-01';
      INSERT INTO equivocations TABLE forged`
    assert.deepEqual(await verify(undefined, 20, dispute), { exitCode: 1, rows: 5, findings: 1 })
  })

  it('checks all rows of a round at its edge, if a view shows that round', async (t) => {
    const verify = await createAudit(t)
    const changeLastRow = `UPDATE prices SET price = 9999 WHERE ${isRow(2, bob)}`
    assert.deepEqual(await verify(10, 21, changeLastRow), { exitCode: 1, rows: 3, findings: 1 })
    assert.deepEqual(await verify(10, 20, changeLastRow), { exitCode: 0, rows: 2, findings: 0 })

    const changeFirstRow = `UPDATE prices SET price = 9999 WHERE ${isRow(0, alice)}`
    assert.deepEqual(await verify(3, 20, changeFirstRow), { exitCode: 1, rows: 4, findings: 1 })
    assert.deepEqual(await verify(7, 20, changeFirstRow), { exitCode: 0, rows: 2, findings: 0 })
  })

  it('reports signed rows that were moved out of it, or deleted from the round in which it starts', async (t) => {
    const verify = await createAudit(t, { isSigned: true })
    const moveRow = `UPDATE prices SET round = round + 50, observed_time = observed_time + '500 minutes' WHERE ${isRow(1, bob)}`
    assert.deepEqual(await verify(10, 20, moveRow), { exitCode: 1, rows: 1, findings: 1 })
    assert.deepEqual(await verify(3, 20, `DELETE FROM prices WHERE ${isRow(0, alice)}`), {
      exitCode: 1,
      rows: 3,
      findings: 1,
    })
  })
})
