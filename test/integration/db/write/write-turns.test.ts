import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { computeWriteDelayMs } from '../../../../src/core/consensus/timing.ts'
import { PostgresPriceTable } from '../../../../src/db/write/price-table.ts'
import { TableWriter } from '../../../../src/core/write/table-writer.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { defer } from '../../../helpers/defer.ts'
import { WITHOUT_POOLER, startPooler } from '../../../helpers/db/pgbouncer.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { INTERVAL_MS, type TestSigner, round, testSigner, testSigners } from '../../../helpers/protocol/statements.ts'
import { until } from '../../../helpers/until.ts'
import { NO_VERSION_CHECK } from '../../../helpers/no-guards.ts'

/** The components that write the rows of a node, connected as in a node. */
interface WritingNode {
  readonly writer: TableWriter
  readonly counters: RecordingCounters
}

function startWriting(t: TestContext, url: string, { address }: TestSigner): WritingNode {
  const counters = new RecordingCounters()
  const components = { clock: systemClock, random: Math.random, counters, logger: new RecordingLogger() }
  const table = new PostgresPriceTable(components, { url, network: 'test-network', intervalMs: INTERVAL_MS })
  const writer = new TableWriter({
    ...NO_VERSION_CHECK,
    ...components,
    table,
    settings: { network: 'test-network', intervalMs: INTERVAL_MS },
    turnDelayMs: (attestation) => computeWriteDelayMs(attestation, address),
    onFatal: (error) => assert.fail(error),
  })
  defer(t, async () => {
    await writer.stop()
    await table.close()
  })
  writer.start()
  return { writer, counters }
}

function countStatements(nodes: readonly WritingNode[], statement: string): number {
  return nodes.reduce((sum, { counters }) => sum + counters.count('gp_sql_statements_total', { statement }), 0)
}

async function settle(nodes: readonly WritingNode[], rows: readonly PriceRow[]): Promise<void> {
  for (const { writer } of nodes) for (const row of rows) writer.enqueue(row)
  await until(
    () => nodes.every(({ writer }) => writer.countWaiting() === 0),
    'every node knows that the table has all rows',
  )
}

async function countRows(database: TestDatabase): Promise<number> {
  return (await database.query('SELECT FROM prices')).length
}

const signers = testSigners(8)
const rows = Array.from({ length: 20 }, (_, index) => priceRow({ round: round(index) }, signers))

describe('nodes that share a database', { timeout: 480_000 }, () => {
  it('do not all write every row, even if some are observers', async (t) => {
    const database = await createTestDatabase(t)
    const nodes = [...signers, testSigner(9), testSigner(10)].map((signer) => startWriting(t, database.url, signer))
    // Each takes as long as the turns of all nodes.
    const few = rows.slice(0, 5)
    for (const row of few) await settle(nodes, [row])
    assert.equal(await countRows(database), few.length)
    const writes = countStatements(nodes, 'insert_prices')
    // One per row, or more where a write takes longer than a turn; without write turns, every node would write.
    assert.ok(writes <= (nodes.length * few.length) / 2, `${writes} writes for ${few.length} rows`)
  })

  it('write the rows that nodes with earlier turns failed to write', async (t) => {
    const database = await createTestDatabase(t)
    const nodes = signers.slice(-2).map((signer) => startWriting(t, database.url, signer))
    await settle(nodes, rows)
    assert.equal(await countRows(database), rows.length)
  })

  it('take turns behind a pooler too', { skip: WITHOUT_POOLER }, async (t) => {
    const database = await createTestDatabase(t)
    const url = await startPooler(t, database.url, { mode: 'transaction' })
    const nodes = signers.map((signer) => startWriting(t, url, signer))
    await settle(nodes, rows)
    assert.equal(await countRows(database), rows.length)
    const writes = countStatements(nodes, 'insert_prices')
    // About one per node; without the check it would be one for each turn of a node, which are 64.
    assert.ok(writes <= 2 * rows.length, `${writes} writes for ${rows.length} rows`)
  })

  it('all write every row if each has its own database', async (t) => {
    const few = rows.slice(0, 4)
    for (const signer of signers.slice(0, 2)) {
      const database = await createTestDatabase(t)
      await settle([startWriting(t, database.url, signer)], few)
      assert.equal(await countRows(database), few.length)
    }
  })
})
