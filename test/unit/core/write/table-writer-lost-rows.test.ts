import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { POLL_INTERVAL_MS } from '../../../../src/core/write/table-poller.ts'
import { BATCH_SIZE } from '../../../../src/core/write/write-queue.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { computeStatementId } from '../../../../src/protocol/typed-data.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { INTERVAL_MS, OBSERVED_AT, round } from '../../../helpers/protocol/statements.ts'
import { type TestWriter, createTestWriter, getRowIds } from '../../../helpers/core/test-writer.ts'

const NOW = OBSERVED_AT / INTERVAL_MS
const createPastRow = (roundsAgo: number): PriceRow => {
  return priceRow({ round: round(NOW - roundsAgo), observedAt: OBSERVED_AT - roundsAgo * INTERVAL_MS })
}
const recent = createPastRow(1)
const old = [createPastRow(300), createPastRow(1_900)]

/** Creates a node that remembers these rows from an earlier run, with a table that contains them. */
function createNode(rows: readonly PriceRow[], options: Parameters<typeof createTestWriter>[0] = {}): TestWriter {
  const node = createTestWriter(options)
  for (const row of rows) {
    node.store.written.set(row.attestation.id, row)
    node.table.committed.add(row.attestation.id)
  }
  return node
}

function lose({ table }: TestWriter, rows: readonly PriceRow[]): void {
  for (const id of getRowIds(rows)) table.committed.delete(id)
}

const sortIds = (ids: readonly StatementId[]): readonly StatementId[] => ids.toSorted()

describe('rows that a database has lost', () => {
  it('are rewritten after a failover, including rows that are two weeks old', async () => {
    const node = createNode([recent, ...old])
    const { writer, table, clock, logger } = node
    writer.start()
    await clock.advance(60_000)
    assert.deepEqual(table.writes, [])
    assert.deepEqual(logger.at('warn'), [])
    lose(node, [recent, ...old])
    table.server = '0x02'
    await clock.advance(POLL_INTERVAL_MS + 1_000)
    assert.deepEqual(sortIds(table.writes.flat()), sortIds(getRowIds([recent, ...old])))
    assert.equal(logger.at('warn').length, 1)
    assert.equal(logger.lines.find(({ level }) => level === 'warn')?.facts['rows'], 3)
    assert.equal(node.store.written.size, 3)
  })

  it('count as unwritten before the search has reached them', async (t) => {
    const node = createNode(old)
    const { writer, table, clock } = node
    lose(node, old)
    const roundsAtWrites: number[] = []
    const write = table.write.bind(table)
    t.mock.method(table, 'write', (rows: readonly PriceRow[]) => {
      roundsAtWrites.push(writer.getFirstUnwrittenRound())
      return write(rows)
    })
    writer.start()
    await clock.advance(60_000)
    assert.deepEqual([roundsAtWrites[0], writer.getFirstUnwrittenRound()], [0, Infinity])
  })

  it("cannot be counted while the node's disk is unreadable, which is no outage and holds up no new rows", async (t) => {
    const { writer, store, table, clock, logger } = createNode(old)
    const failure = new Error('REMEDY')
    t.mock.method(store, 'findLost', () => {
      throw failure
    })
    writer.start()
    writer.enqueue(recent)
    await clock.advance(30_000)

    assert.deepEqual(table.writes.flat(), getRowIds([recent]))
    assert.equal(writer.getProblem(), undefined)
    assert.deepEqual(logger.at('error'), [])
    assert.match(logger.at('warn').join('\n'), /^.*REMEDY$/)
    await assert.rejects(writer.countMissing({ from: round(0), before: round(NOW) }), { cause: failure })
  })

  it('are rewritten at startup if the database was restored while the node was down', async () => {
    const node = createNode(old)
    lose(node, old)
    node.writer.start()
    await node.clock.advance(1_000)
    assert.deepEqual(sortIds(node.table.writes.flat()), sortIds(getRowIds(old)))
  })

  it('are written by the node that has the first turn', async () => {
    const node = createNode(old, { turnDelayMs: ({ statement }) => (statement.round === NOW - 300 ? 0 : 500) })
    const { table, clock } = node
    lose(node, old)
    node.writer.start()
    await clock.advance(200)
    assert.deepEqual(table.writes, [getRowIds(old.slice(0, 1))])
    // Another node writes the other row.
    table.committed.add(old[1]?.attestation.id ?? assert.fail())
    await clock.advance(1_000)
    assert.equal(table.writes.length, 1)
    assert.equal(node.writer.countWaiting(), 0)
  })

  it('are reported as an outcome to a node that has collected their signatures again', async () => {
    const node = createNode(old, { turnDelayMs: () => 500 })
    lose(node, old)
    node.writer.start()
    await node.clock.advance(200)
    for (const row of old) node.writer.enqueue(row)
    await node.clock.advance(2_000)
    assert.deepEqual(
      node.outcomes.map(([, { kind }]) => kind),
      ['written', 'written'],
    )
  })

  it('are searched for one day at a time, and between rounds only among the most recent rounds', async () => {
    const { writer, table, clock } = createNode([])
    writer.start()
    await clock.advance(1_000)
    const days = table.reads.slice(1)
    assert.equal(days.length, 14)
    assert.deepEqual(new Set(days.map(({ from, before }) => before - from)), new Set([DAY_MS / INTERVAL_MS]))
    table.reads.length = 0
    await clock.advance(2 * POLL_INTERVAL_MS)
    assert.deepEqual(new Set(table.reads.map(({ from, before }) => before - from)), new Set([3]))
    assert.equal(table.reads.length, 2)
  })

  it('are found after rows were changed or removed, or after the server was rolled back', async () => {
    const node = createNode(old)
    const { writer, table, clock } = node
    table.insertions = 3
    writer.start()
    await clock.advance(1_000)
    const ways: [insertions: number, removals: string, isCompared: boolean][] = [
      [4, '', false],
      [4, '1', true],
      [3, '1', true],
    ]
    for (const [insertions, removals, isCompared] of ways) {
      lose(node, old)
      Object.assign(table, { insertions, removals })
      await clock.advance(POLL_INTERVAL_MS + 1_000)
      assert.equal(table.committed.has(getRowIds(old)[0] ?? assert.fail()), isCompared)
    }
  })

  it('no longer count as stored, even if another node had written them', async () => {
    const node = createNode([])
    const { writer, table, clock } = node
    table.committed.add(recent.attestation.id)
    writer.start()
    await clock.advance(1_000)
    assert.equal(writer.findRow(recent.attestation.id), 'committed')
    lose(node, [recent])
    table.server = '0x02'
    await clock.advance(POLL_INTERVAL_MS)
    assert.equal(writer.findRow(recent.attestation.id), undefined)
  })

  for (const [duration, gapMs] of Object.entries({ hours: DAY_MS / 4, days: 2 * DAY_MS })) {
    it(`are found after the node has stood still for ${duration}, without a sign of a failover`, async () => {
      const node = createNode([recent])
      node.writer.start()
      await node.clock.advance(1_000)
      lose(node, [recent])
      node.clock.jumpWall(gapMs)
      await node.clock.advance(POLL_INTERVAL_MS + 1_000)
      assert.deepEqual(node.table.writes, [getRowIds([recent])])
    })
  }

  it('are found once the clock is corrected, if they were lost while it was a month ahead', async () => {
    const node = createNode(old)
    node.writer.start()
    await node.clock.advance(1_000)
    node.clock.jumpWall(30 * DAY_MS)
    lose(node, old)
    node.table.server = '0x02'
    await node.clock.advance(POLL_INTERVAL_MS + 1_000)
    node.clock.jumpWall(-30 * DAY_MS)
    await node.clock.advance(POLL_INTERVAL_MS + 1_000)
    assert.deepEqual(sortIds(node.table.writes.flat()), sortIds(getRowIds(old)))
  })

  it('are found in the recent rounds after the clock was set back', async () => {
    const node = createNode([recent])
    node.clock.jumpWall(DAY_MS / 4)
    node.writer.start()
    await node.clock.advance(1_000)
    lose(node, [recent])
    node.clock.jumpWall(-DAY_MS / 4)
    await node.clock.advance(POLL_INTERVAL_MS + 1_000)
    assert.deepEqual(node.table.writes, [getRowIds([recent])])
  })

  it('are searched for immediately after a database connection breaks', async () => {
    const node = createNode(old)
    const { writer, table, clock } = node
    writer.start()
    await clock.advance(1_000)
    lose(node, old)
    table.server = '0x02'
    table.loseConnection()
    await clock.advance(1_000)
    assert.deepEqual(sortIds(table.writes.flat()), sortIds(getRowIds(old)))
  })

  it('are written in several batches when there are thousands', async () => {
    const { attestation } = createPastRow(1_000)
    const many = Array.from({ length: 2_500 }, (_, index) => {
      const statement = { ...attestation.statement, price: BigInt(index + 1) as Price }
      return { attestation: { ...attestation, statement, id: computeStatementId(statement) }, lastSignedAtMs: 0 }
    })
    const node = createNode(many)
    lose(node, many)
    node.writer.start()
    await node.clock.advance(1_000)
    assert.equal(new Set(node.table.writes.flat()).size, many.length)
    assert.ok(node.table.writes.every(({ length }) => length <= BATCH_SIZE))
  })

  it('are kept with the reason when the database rejects them', async () => {
    const node = createNode(old)
    const { table, clock, store } = node
    const id = old[0]?.attestation.id ?? assert.fail()
    lose(node, old.slice(0, 1))
    table.outcomes.set(id, { kind: 'rejected', reason: 'price_range' })
    node.writer.start()
    await clock.advance(60_000)
    assert.deepEqual([...store.reasons], [[id, 'price_range']])
    assert.equal(table.writes.length, 1)
  })
})

describe('statements that are missing from the table', () => {
  it("are counted and written before a day's record is computed", async () => {
    const node = createNode(old)
    const { writer, table, clock } = node
    writer.start()
    await clock.advance(1_000)
    lose(node, old)
    const rounds = { from: round(NOW - 320), before: round(NOW - 280) }
    assert.equal(await writer.countMissing(rounds), 1)
    await clock.advance(1_000)
    assert.equal(await writer.countMissing(rounds), 0)
    assert.deepEqual(table.writes, [getRowIds(old.slice(0, 1))])
  })
})
