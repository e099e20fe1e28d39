import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PAGE_SIZE, RELEASE_DELAY_MS, RETRY_MS } from '../../../../src/core/consensus/pending-rows.ts'
import { type PriceRow, TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import { DEFERRED_PASS_INTERVAL_MS, MAX_SCHEDULED_ROWS } from '../../../../src/core/write/backlog.ts'
import { MAX_DEFERRED_ROWS, RETRY_INTERVAL_MS } from '../../../../src/core/write/deferred-rows.ts'
import { type TestWriter, createTestWriter, getRowIds } from '../../../helpers/core/test-writer.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attestBy,
  price,
  round,
  statement,
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const RECOVERY_MS = 20_000
const attest = attestBy({ sign: () => new Uint8Array(65) })

function createRow(observedAt: number): PriceRow {
  return { attestation: attest(statement({ observedAt }), alice), lastSignedAtMs: observedAt }
}

/** Rows of past rounds, oldest first. Each round has 100. */
const ROWS = Array.from({ length: MAX_DEFERRED_ROWS + 2 * PAGE_SIZE }, (_, index) =>
  createRow(OBSERVED_AT - 100 * INTERVAL_MS + (index * INTERVAL_MS) / 100),
)
const FEWER_ROWS = ROWS.slice(0, MAX_SCHEDULED_ROWS + 100)
const OPEN_ROW = createRow(OBSERVED_AT)
const getRound = (index: number) => ROWS[index]?.attestation.statement.round ?? assert.fail()
const listLoaded = ({ pendingRows }: TestWriter) =>
  ROWS.filter(({ attestation }) => pendingRows.isLoaded(attestation.id))
const countMissing = ({ writer }: TestWriter, from: number) =>
  writer.countMissing({ from: round(from), before: round(from + 1) })

function corrupt({ attestation, lastSignedAtMs }: PriceRow): PriceRow {
  return { lastSignedAtMs, attestation: { ...attestation, statement: { ...attestation.statement, price: price('1') } } }
}

function restart(stored: readonly PriceRow[]): TestWriter {
  const node = createTestWriter()
  node.store.write({ keep: stored, release: [], reject: new Map() })
  const { rows, unloaded } = node.pendingRows.restore({
    network: 'test-network',
    fromMs: OBSERVED_AT,
    untilMs: OBSERVED_AT + 1,
  })
  for (const row of rows) node.writer.enqueue(row)
  if (unloaded !== undefined) node.writer.resumeBacklog(unloaded, QUIET_MS)
  node.writer.start()
  return node
}

async function queueDuringOutage(node: TestWriter, rows: readonly PriceRow[]): Promise<void> {
  node.table.failure = new TableUnavailableError('unreachable', 'Postgres is down.')
  for (const row of rows) {
    node.pendingRows.keep(row)
    node.writer.enqueue(row)
  }
  node.writer.start()
  await node.clock.advance(1_000)
}

async function assertRecovers({ table, writer, clock }: TestWriter, rowCount: number): Promise<void> {
  table.failure = undefined
  await clock.advance(RECOVERY_MS)
  assert.equal(table.committed.size, rowCount)
  assert.deepEqual(
    [writer.countWaiting(), writer.getFirstUnwrittenRound(), writer.getOldestWaitMs()],
    [0, Infinity, undefined],
  )
}

describe('during an outage, the excess rows', () => {
  it('wait only on disk, are still counted, and are then written once and in order', async () => {
    const node = createTestWriter()
    await queueDuringOutage(node, ROWS)
    assert.deepEqual([listLoaded(node).length, node.writer.countWaiting()], [MAX_SCHEDULED_ROWS, ROWS.length])
    assert.deepEqual(node.unloadedIds, getRowIds(ROWS.slice(MAX_SCHEDULED_ROWS)))
    await assertRecovers(node, ROWS.length)
    assert.deepEqual(node.table.writes.flat(), getRowIds(ROWS))
  })

  it('are written even if they are older than those in memory', async () => {
    const node = createTestWriter()
    await queueDuringOutage(node, FEWER_ROWS.toReversed())
    await assertRecovers(node, FEWER_ROWS.length)
    assert.deepEqual([...node.table.committed], getRowIds(FEWER_ROWS))
  })

  it('are not overtaken by a new row, even if the database rejects one of them', async () => {
    const node = createTestWriter()
    const [rejectedId = assert.fail(), ...otherIds] = getRowIds([...ROWS, OPEN_ROW])
    node.table.outcomes.set(rejectedId, { kind: 'deferred', reason: 'a trigger has failed' })
    await queueDuringOutage(node, [...ROWS, OPEN_ROW])
    node.table.failure = undefined
    await node.clock.advance(RECOVERY_MS)
    assert.deepEqual([...node.table.committed], otherIds)
  })

  it("don't overtake an older row that is waiting for this node's turn", async () => {
    const node = createTestWriter({ turnDelayMs: ({ id }) => (id === ROWS[0]?.attestation.id ? 5_000 : 0) })
    await queueDuringOutage(node, FEWER_ROWS)
    await assertRecovers(node, FEWER_ROWS.length)
    const lastIds = [...node.table.committed].slice(MAX_SCHEDULED_ROWS)
    assert.deepEqual(lastIds, getRowIds(FEWER_ROWS.slice(MAX_SCHEDULED_ROWS)))
  })

  it('stay in memory while their round is open', async () => {
    const node = createTestWriter()
    const previousRoundRow = createRow(OBSERVED_AT - INTERVAL_MS)
    await queueDuringOutage(node, [...FEWER_ROWS, previousRoundRow])
    assert.ok(node.pendingRows.isLoaded(previousRoundRow.attestation.id))
  })

  it('stay in memory if they have only just been signed', async () => {
    const node = createTestWriter()
    const lastSignedAtMs = node.clock.now().wallMs
    const freshRows = FEWER_ROWS.map((row) => ({ ...row, lastSignedAtMs }))
    await queueDuringOutage(node, freshRows)
    assert.equal(listLoaded(node).length, FEWER_ROWS.length)
  })

  it('are written even if the previous page has ended with one of them', async () => {
    const node = createTestWriter()
    const { id, statement: lastStatement } = FEWER_ROWS[MAX_SCHEDULED_ROWS]?.attestation ?? assert.fail()
    node.writer.resumeBacklog({ after: { observedAt: lastStatement.observedAt, id }, count: 0 }, 0)
    await queueDuringOutage(node, FEWER_ROWS)
    await assertRecovers(node, FEWER_ROWS.length)
  })

  it('are not loaded while the queue is full', async () => {
    const node = createTestWriter()
    await queueDuringOutage(node, FEWER_ROWS)
    node.table.failure = undefined
    node.table.write = () => new Promise(() => undefined)
    await node.clock.advance(RECOVERY_MS)
    assert.equal(listLoaded(node).length, MAX_SCHEDULED_ROWS)
  })

  it('stay in memory if the disk has not stored them', async () => {
    const node = createTestWriter()
    node.store.refuses = new Error('the disk is full')
    await queueDuringOutage(node, FEWER_ROWS)
    await assertRecovers(node, FEWER_ROWS.length)
  })
})

describe('after a restart, the rows on disk', () => {
  it('wait for a quiet period, and hold up their rounds and days, and the open round', async () => {
    const node = restart([...FEWER_ROWS, OPEN_ROW])
    const { clock, table, writer } = node
    await clock.advance(QUIET_MS - 1)
    assert.deepEqual([...table.committed], getRowIds(ROWS.slice(0, PAGE_SIZE)))
    assert.equal(writer.countWaiting(), FEWER_ROWS.length + 1 - PAGE_SIZE)
    assert.ok(writer.getFirstUnwrittenRound() <= getRound(PAGE_SIZE - 1))
    assert.ok((writer.getOldestWaitMs() ?? 0) > 90 * INTERVAL_MS)
    assert.deepEqual([await countMissing(node, getRound(0)), await countMissing(node, getRound(PAGE_SIZE))], [0, 100])
    assert.ok((await countMissing(node, OPEN_ROW.attestation.statement.round)) > 0, 'later days wait too')

    await assertRecovers(node, FEWER_ROWS.length + 1)
    assert.deepEqual([...table.committed], getRowIds([...FEWER_ROWS, OPEN_ROW]))
    assert.equal(await countMissing(node, getRound(PAGE_SIZE)), 0)
  })

  it('are written although whole pages before them are invalid', async () => {
    const invalidPages = new Set([0, 2, 3])
    const isInvalid = (index: number): boolean => invalidPages.has(Math.floor(index / PAGE_SIZE))
    const node = restart(ROWS.map((row, index) => (isInvalid(index) ? corrupt(row) : row)))
    assert.equal(node.writer.countWaiting(), ROWS.length - PAGE_SIZE)
    await node.clock.advance(QUIET_MS)
    await assertRecovers(node, ROWS.length - 3 * PAGE_SIZE)
    assert.ok(node.logger.at('warn').length > 0)
    assert.equal(await countMissing(node, getRound(0)), 0, 'invalid rows hold up no day')
  })

  it("don't count as waiting if they are invalid", () => {
    const { writer, logger } = restart(ROWS.slice(0, PAGE_SIZE + 100).map(corrupt))
    assert.deepEqual([writer.countWaiting(), writer.getOldestWaitMs(), logger.at('warn').length], [0, undefined, 1])
  })

  it('hold up no new row while the database rejects them', async () => {
    const { table, clock } = restart([...FEWER_ROWS, OPEN_ROW])
    for (const id of getRowIds(FEWER_ROWS)) table.outcomes.set(id, { kind: 'deferred', reason: 'a trigger has failed' })
    await clock.advance(1_000)
    assert.deepEqual([...table.committed], getRowIds([OPEN_ROW]))
  })

  it('are not all loaded at startup if the clock was ahead', () => {
    const { store, pendingRows } = createTestWriter()
    store.write({ keep: FEWER_ROWS, release: [], reject: new Map() })
    const { rows } = pendingRows.restore({ network: 'test-network', fromMs: 0, untilMs: 1 })
    assert.equal(rows.length, PAGE_SIZE)
  })

  it('stay there when the writer stops', async () => {
    const { clock, table, writer } = restart([...FEWER_ROWS, OPEN_ROW])
    clock.compute(QUIET_MS)
    await writer.stop()
    assert.equal(table.committed.size, PAGE_SIZE)
  })

  it('hold up their rounds, but no new row, while the disk is unreadable', async (t) => {
    const node = restart([...FEWER_ROWS, OPEN_ROW])
    const { mock } = t.mock.method(node.store, 'loadWaiting', () => assert.fail('disk I/O error'))
    await node.clock.advance(QUIET_MS + RETRY_MS)
    assert.equal(node.writer.getFirstUnwrittenRound(), getRound(PAGE_SIZE - 1))
    assert.equal(node.logger.at('warn').length, 1)
    assert.ok(node.table.committed.has(OPEN_ROW.attestation.id))
    mock.restore()
    await assertRecovers(node, FEWER_ROWS.length + 1)
  })

  it('are written from a full disk, without their confirmations piling up', async () => {
    const node = restart(ROWS)
    node.store.refuses = new Error('the disk is full')
    await node.clock.advance(QUIET_MS)
    await assertRecovers(node, ROWS.length)
    node.store.refuses = undefined
    await node.clock.advance(RETRY_MS + RELEASE_DELAY_MS)
    assert.ok(node.store.written.size < ROWS.length / 2)
  })
})

it('rows that a trigger rejects wait on disk too, hold up no others, and are retried', async () => {
  const node = restart(ROWS)
  const { table, clock, writer } = node
  const rejectedIds = getRowIds(ROWS.slice(0, -1))
  for (const id of rejectedIds) table.outcomes.set(id, { kind: 'deferred', reason: 'a trigger has failed' })
  await clock.advance(QUIET_MS + RETRY_INTERVAL_MS)
  assert.deepEqual(
    [table.committed.size, listLoaded(node).length, writer.countWaiting()],
    [1, MAX_DEFERRED_ROWS, rejectedIds.length],
  )
  assert.ok(table.writes.flat().length < ROWS.length + 100)
  assert.deepEqual(node.unloadedIds, rejectedIds.slice(MAX_DEFERRED_ROWS))
  const unloadedRound = getRound(MAX_DEFERRED_ROWS)
  const laterRound = OPEN_ROW.attestation.statement.round
  assert.deepEqual([await countMissing(node, unloadedRound), await countMissing(node, laterRound)], [100, 0])

  // A row that is rejected in the meantime must not postpone the next pass.
  clock.compute(DEFERRED_PASS_INTERVAL_MS / 2)
  table.outcomes.set(OPEN_ROW.attestation.id, { kind: 'deferred', reason: 'a trigger has failed' })
  node.pendingRows.keep(OPEN_ROW)
  writer.enqueue(OPEN_ROW)
  await clock.advance(RETRY_INTERVAL_MS)

  table.outcomes.delete(rejectedIds.at(-1) ?? assert.fail())
  clock.compute(DEFERRED_PASS_INTERVAL_MS / 2)
  await clock.advance(1_000)
  assert.equal(table.committed.size, 2)

  table.outcomes.clear()
  await assertRecovers(node, ROWS.length + 1)
})
