import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PriceRow, TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import type { KnownRow } from '../../../../src/core/events.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { INTERVAL_MS, OBSERVED_AT, round } from '../../../helpers/protocol/statements.ts'
import { type TestWriter, createTestWriter, getRowIds } from '../../../helpers/core/test-writer.ts'

const STAGGER_MS = 500
const WRITE_DELAY_MS = 100
const NOW = OBSERVED_AT / INTERVAL_MS
/** Rows from the current and earlier rounds, whose write turns are 0, 1, 2 and so on. */
const rows = Array.from({ length: 6 }, (_, index) => priceRow({ round: round(NOW), pair: `P${index}-USD` }))
const [first = assert.fail(), second = assert.fail(), third = assert.fail()] = rows
const unreachable = new TableUnavailableError('unreachable', 'The database is unreachable.')

const toKnownRows = (priceRows: readonly PriceRow[]): KnownRow[] =>
  priceRows.map(({ attestation }) => ({ id: attestation.id, attestation }))

/** Starts a writer, and waits until its initial reconciliation has finished. */
async function createWriter(): Promise<TestWriter> {
  const work = createTestWriter({ turnDelayMs: ({ statement }) => Number(statement.pair[1]) * STAGGER_MS })
  work.writer.start()
  await work.clock.advance(200)
  work.table.reads.length = 0
  work.events.length = 0
  return work
}

describe('a row that other nodes should write first', () => {
  it('is written at its turn, and not before, when no other node has written it', async () => {
    const { writer, table, clock } = await createWriter()
    writer.enqueue(second)
    await clock.advance(STAGGER_MS)
    assert.deepEqual([table.reads, table.writes], [[{ from: NOW - 2, before: NOW + 1 }], []])
    await clock.advance(WRITE_DELAY_MS)
    assert.deepEqual(table.writes, [getRowIds([second])])
    assert.equal(table.reads.length, 2)
  })

  it('is written at its turn even when the wall clock jumps', async () => {
    const { writer, table, clock } = await createWriter()
    writer.enqueue(second)
    for (const byMs of [3_600_000, -7_200_000]) {
      clock.jumpWall(byMs)
      await clock.advance(STAGGER_MS / 2)
      assert.deepEqual(table.writes, [])
    }
    await clock.advance(WRITE_DELAY_MS)
    assert.deepEqual(table.writes, [getRowIds([second])])
  })

  it('is not written if it is already in the table, and neither are other rows that are already there', async () => {
    const { writer, table, clock, outcomes, counters } = await createWriter()
    for (const row of rows.slice(1)) writer.enqueue(row)
    table.committed.add(second.attestation.id)
    table.disputed.add(third.attestation.id)
    await clock.advance(STAGGER_MS + WRITE_DELAY_MS)
    assert.deepEqual([table.reads.length, table.writes], [1, []])
    assert.deepEqual(outcomes, [
      [second.attestation.id, { kind: 'present' }],
      [third.attestation.id, { kind: 'slot-taken' }],
    ])
    assert.equal(counters.count('gp_rows_total', { outcome: 'present' }), 1)
    await clock.advance(2 * STAGGER_MS)
    assert.deepEqual(table.writes, [getRowIds(rows.slice(3, 4))])
  })

  it('does not delay a row with an earlier turn', async () => {
    const { writer, table, clock } = await createWriter()
    writer.enqueue(third)
    await clock.advance(200)
    writer.enqueue(first)
    await clock.advance(WRITE_DELAY_MS)
    assert.deepEqual([table.reads, table.writes], [[], [getRowIds([first])]])
    await clock.advance(2 * STAGGER_MS - 100)
    assert.deepEqual(table.writes, [getRowIds([first]), getRowIds([third])])
  })

  it('is written in one batch with rows whose turn comes at the same time', async () => {
    const { writer, table, clock } = await createWriter()
    writer.enqueue(third)
    await clock.advance(STAGGER_MS)
    writer.enqueue(second)
    await clock.advance(STAGGER_MS + WRITE_DELAY_MS)
    assert.deepEqual(table.writes, [getRowIds([third, second])])
  })

  it('is not written again if its write got no response but the row is in the table', async () => {
    const { writer, table, clock, outcomes } = await createWriter()
    table.failure = unreachable
    writer.enqueue(first)
    await clock.advance(WRITE_DELAY_MS)
    table.failure = undefined
    table.committed.add(first.attestation.id)
    await clock.advance(60_000)
    assert.deepEqual(outcomes, [[first.attestation.id, { kind: 'present' }]])
    assert.equal(table.writes.length, 1)
    assert.equal(writer.getProblem(), undefined)
  })
})

describe('after an outage', () => {
  it('one query finds the rows that other nodes have written, and turns restart from then', async () => {
    const { writer, table, clock, outcomes } = await createWriter()
    table.failure = unreachable
    for (const row of rows) writer.enqueue(row)
    await clock.advance(60_000)
    const { writes, reads } = table
    writes.length = 0
    assert.deepEqual(outcomes, [])
    table.failure = undefined
    table.committed.add(second.attestation.id)
    const readsBefore = reads.length
    while (reads.length === readsBefore) await clock.advance(1)
    await clock.advance(WRITE_DELAY_MS)
    assert.deepEqual(writes, [getRowIds([first])])
    assert.equal(writer.getProblem(), undefined)
    await clock.advance(2 * STAGGER_MS - WRITE_DELAY_MS)
    assert.equal(writes.length, 1)
    await clock.advance(WRITE_DELAY_MS)
    assert.deepEqual(writes.slice(1), [getRowIds([third])])
    assert.deepEqual(outcomes[0], [second.attestation.id, { kind: 'present' }])
  })

  it('stopping writes all rows immediately', async () => {
    const { writer, table, clock } = await createWriter()
    table.failure = unreachable
    for (const row of [second, third]) writer.enqueue(row)
    await clock.advance(10_000)
    table.failure = undefined
    const readsBefore = table.reads.length
    while (table.reads.length === readsBefore) await clock.advance(1)
    await writer.stop()
    assert.equal(writer.countWaiting(), 0)
  })
})

describe("a writer's events", () => {
  const rejected = { kind: 'rejected', reason: 'no' } as const

  it('report each committed row once, whoever wrote it', async () => {
    const { writer, table, clock, events } = await createWriter()
    writer.enqueue(second)
    table.outcomes.set(third.attestation.id, { kind: 'present' })
    await writer.write([first, third])
    const other = 'row of another node' as StatementId
    table.committed.add(other).add(second.attestation.id)
    await clock.advance(60_000)
    writer.enqueue(third)
    await clock.advance(60_000)
    assert.deepEqual(events, [
      { kind: 'committed', rows: toKnownRows([first, third]) },
      { kind: 'committed', rows: toKnownRows([second]) },
      { kind: 'committed', rows: [{ id: other, attestation: undefined }] },
    ])
  })

  it('report rows that lost their slot and rows with an unknown outcome, but no rejected rows', async () => {
    const { writer, table, events } = await createWriter()
    table.outcomes.set(first.attestation.id, { kind: 'slot-taken' }).set(second.attestation.id, rejected)
    await writer.write([first, second])
    table.failure = unreachable
    await assert.rejects(writer.write([third]), unreachable)
    assert.deepEqual(events, [
      { kind: 'disputed', rows: toKnownRows([first]) },
      { kind: 'unanswered', rows: [third] },
    ])
  })

  it('report the first server that responds, and every change of server', async () => {
    const { writer, events, clock, table } = createTestWriter()
    writer.start()
    await clock.advance(60_000)
    assert.deepEqual(events, [{ kind: 'invalidated' }])
    table.server = '0x02'
    await clock.advance(60_000)
    assert.equal(events.length, 2)
  })
})
