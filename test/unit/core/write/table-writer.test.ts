import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE_DELAY_MS } from '../../../../src/core/consensus/pending-rows.ts'
import { TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import { POLL_INTERVAL_MS } from '../../../../src/core/write/table-poller.ts'
import { TableWriter } from '../../../../src/core/write/table-writer.ts'
import { BATCH_SIZE } from '../../../../src/core/write/write-queue.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { INTERVAL_MS, round } from '../../../helpers/protocol/statements.ts'
import { createTestWriter, getRowIds } from '../../../helpers/core/test-writer.ts'
import { NO_VERSION_CHECK } from '../../../helpers/no-guards.ts'

const MINUTE_MS = 60_000

const rows = Array.from({ length: 6 }, (_, index) => priceRow({ round: round(index) }))
const [first = assert.fail(), second = assert.fail(), third = assert.fail()] = rows
const createUnreachableError = (reason = 'The database is away.'): TableUnavailableError =>
  new TableUnavailableError('unreachable', reason)

describe('a table writer', () => {
  it('writes rows that arrive together in one batch, and reports the outcome of each', async () => {
    const { writer, table, clock, outcomes, counters } = createTestWriter()
    writer.start()
    for (const row of [first, second, first]) writer.enqueue(row)
    assert.equal(writer.countWaiting(), 2)
    await clock.advance(200)
    assert.deepEqual(table.writes, [getRowIds([first, second])])
    assert.deepEqual(outcomes, [
      [first.attestation.id, { kind: 'written' }],
      [second.attestation.id, { kind: 'written' }],
    ])
    assert.equal(writer.countWaiting(), 0)
    assert.equal(counters.count('gp_rows_total', { outcome: 'written' }), 2)
  })

  it('counts a conflict when another writer was first, but not when the row was already in the table', async () => {
    const { writer, table, clock, counters } = createTestWriter({ turnDelayMs: () => 50 })
    table.outcomes.set(first.attestation.id, { kind: 'present' })
    table.outcomes.set(second.attestation.id, { kind: 'slot-taken' })
    table.committed.add(third.attestation.id)
    writer.start()
    for (const row of [first, second, third]) writer.enqueue(row)
    await clock.advance(1_000)
    assert.deepEqual(table.writes.flat(), getRowIds([first, second]))
    assert.equal(counters.count('gp_rows_total', { outcome: 'present' }), 2)
    assert.equal(counters.count('gp_commit_conflicts_total', { outcome: 'present' }), 1)
    assert.equal(counters.count('gp_commit_conflicts_total', { outcome: 'slot-taken' }), 1)
  })

  it('reports the age of a pending row from an earlier process', async () => {
    const { writer, clock } = createTestWriter()
    assert.equal(writer.getOldestWaitMs(), undefined)
    await clock.advance(MINUTE_MS)
    const { wallMs } = clock.now()
    writer.enqueue({ ...first, lastSignedAtMs: wallMs - 30_000 })
    assert.equal(writer.getOldestWaitMs(), 0)
    writer.enqueue({ ...second, lastSignedAtMs: wallMs - 60 * MINUTE_MS })
    // Setting the clock back must not make a row's age negative.
    writer.enqueue({ ...third, lastSignedAtMs: wallMs + MINUTE_MS })
    await clock.advance(MINUTE_MS)
    assert.equal(writer.getOldestWaitMs(), 61 * MINUTE_MS)
  })

  it('writes at most one batch at a time, in the order in which rows arrived', async () => {
    const { writer, table, clock } = createTestWriter()
    const many = Array.from({ length: BATCH_SIZE + 1 }, (_, index) => ({
      ...first,
      attestation: { ...first.attestation, id: `${index}` as StatementId },
    }))
    for (const row of many) writer.enqueue(row)
    writer.start()
    await clock.advance(200)
    assert.deepEqual(table.writes, [getRowIds(many.slice(0, BATCH_SIZE)), getRowIds(many.slice(BATCH_SIZE))])
  })

  it('writes rows even when rounds last for days', async () => {
    const { writer, table, clock, logger } = createTestWriter({
      settings: { network: 'test-network', intervalMs: 7 * DAY_MS },
    })
    writer.start()
    writer.enqueue(first)
    await clock.advance(200)
    assert.deepEqual([table.writes, logger.at('error')], [[getRowIds([first])], []])
  })

  it('writes nothing before it is started', async () => {
    const { writer, table, clock } = createTestWriter()
    writer.enqueue(first)
    await clock.advance(MINUTE_MS)
    assert.deepEqual(table.writes, [])
    writer.start()
    writer.start()
    await clock.advance(200)
    assert.deepEqual(table.writes, [getRowIds([first])])
  })

  it('checks the table at startup, so that a wrong password is reported before a row is due', async () => {
    const { writer, table, clock, logger } = createTestWriter()
    table.failure = new TableUnavailableError('wrong-password', 'The password is wrong.')
    writer.start()
    await clock.advance(200)
    assert.equal(logger.at('warn').length, 1)
    table.failure = undefined
    await clock.advance(MINUTE_MS)
    assert.equal(writer.getProblem(), undefined)
    assert.deepEqual(table.writes, [])
  })

  it('accepts rows during a write, and writes them next', async () => {
    const { writer, table, clock } = createTestWriter()
    const gate = Promise.withResolvers<void>()
    writer.start()
    await clock.advance(200)
    table.gate = gate.promise
    writer.enqueue(first)
    await clock.advance(200)
    writer.enqueue(second)
    writer.enqueue(first)
    assert.equal(writer.countWaiting(), 2)
    gate.resolve()
    await clock.advance(200)
    assert.deepEqual(table.writes, [getRowIds([first]), getRowIds([second])])
  })

  it('reports a rejected row as an error and drops it', async () => {
    const { writer, table, clock, outcomes, logger, counters } = createTestWriter()
    table.outcomes.set(first.attestation.id, { kind: 'rejected', reason: 'price_range' })
    writer.start()
    for (const row of [first, second]) writer.enqueue(row)
    await clock.advance(MINUTE_MS)
    assert.equal(table.writes.length, 1)
    assert.deepEqual(
      outcomes.map(([, { kind }]) => kind),
      ['rejected', 'written'],
    )
    assert.equal(logger.at('error').length, 1)
    assert.equal(logger.lines.find(({ level }) => level === 'error')?.facts['reason'], 'price_range')
    assert.equal(counters.count('gp_rows_total', { outcome: 'refused' }), 1)
  })

  it('continues after an error while handling an outcome', async () => {
    const { table, clock, logger, counters, fatal } = createTestWriter()
    const writer = new TableWriter({
      ...NO_VERSION_CHECK,
      table,
      settings: { network: 'test-network', intervalMs: INTERVAL_MS },
      clock,
      logger,
      counters,
      random: () => 0,
      onFatal: (error) => fatal.push(error),
      onSettled() {
        throw new Error('the handling fails')
      },
    })
    writer.start()
    for (const row of [first, second]) writer.enqueue(row)
    await clock.advance(200)
    assert.equal(writer.countWaiting(), 0)
    assert.equal(logger.at('error').length, 2)
  })
})

describe('the first unwritten round', () => {
  it("is the oldest waiting row's round, regardless of the order in which the rows were queued", async () => {
    for (const queued of [
      [second, third],
      [third, second],
    ]) {
      const { writer, clock } = createTestWriter()
      writer.start()
      await clock.advance(1_000)
      assert.equal(writer.getFirstUnwrittenRound(), Infinity)
      for (const row of queued) writer.enqueue(row)
      assert.equal(writer.getFirstUnwrittenRound(), 1)
    }
  })

  it('is 0 before the first poll and during an outage, when any row may be missing', async () => {
    const { writer, table, clock } = createTestWriter()
    writer.start()
    writer.pollSoon()
    assert.equal(writer.getFirstUnwrittenRound(), 0)
    await clock.advance(1_000)
    table.failure = createUnreachableError()
    await clock.advance(POLL_INTERVAL_MS)
    assert.deepEqual([writer.getFirstUnwrittenRound(), writer.server], [0, undefined])
  })
})

describe('a withdrawn row', () => {
  it('can be loaded from the disk again', () => {
    const { writer, pendingRows } = createTestWriter()
    pendingRows.keep(first)
    pendingRows.flush()
    writer.enqueue(first)
    writer.withdraw(first.attestation.id)
    assert.deepEqual([writer.countWaiting(), pendingRows.isLoaded(first.attestation.id)], [0, false])
  })

  it("isn't written, even if its batch was already selected", async () => {
    const { writer, table, clock } = createTestWriter({ turnDelayMs: () => 1_000 })
    writer.start()
    await clock.advance(1_000)
    writer.enqueue(first)
    await clock.advance(900)
    const response = Promise.withResolvers<void>()
    table.gate = response.promise
    await clock.advance(1_000)
    writer.withdraw(first.attestation.id)
    response.resolve()
    await clock.advance(1_000)
    assert.deepEqual(table.writes, [])
  })
})

it('a poll reports a row that another node has stored as disputed', async () => {
  const { writer, table, clock } = createTestWriter()
  table.disputed.add(first.attestation.id)
  writer.start()
  await clock.advance(1_000)
  assert.equal(writer.findRow(first.attestation.id), 'disputed')
})

describe('while the table is unavailable', () => {
  it('rows stay pending, retry intervals grow up to 15 s, and all rows are written after recovery', async () => {
    const { writer, table, clock, outcomes } = createTestWriter()
    table.failure = createUnreachableError()
    writer.start()
    writer.enqueue(first)
    const attemptsAt: number[] = []
    const startedMs = clock.now().monoMs
    for (let elapsed = 0; elapsed < 90_000; elapsed += 10) {
      const before = table.callCount
      await clock.advance(10)
      if (table.callCount > before) attemptsAt.push(clock.now().monoMs - startedMs)
    }
    const gaps = attemptsAt.slice(1).map((at, index) => at - (attemptsAt[index] ?? 0))
    assert.deepEqual(gaps, [500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000, 15_000, 15_000])
    assert.deepEqual(outcomes, [])
    writer.enqueue(second)
    table.failure = undefined
    await clock.advance(15_000)
    assert.deepEqual(table.writes.at(-1), getRowIds([first, second]))
    assert.equal(outcomes.length, 2)
  })

  it('up to half of each retry interval is random', async () => {
    const { writer, table, clock } = createTestWriter({ random: () => 1 })
    table.failure = createUnreachableError()
    writer.start()
    writer.enqueue(first)
    await clock.advance(100)
    assert.equal(clock.nextInMs, 250)
    await clock.advance(250)
    assert.equal(clock.nextInMs, 500)
  })

  it('the retry interval is reset after every success', async () => {
    const { writer, table, clock } = createTestWriter()
    writer.start()
    for (const row of [first, second]) {
      table.failure = createUnreachableError()
      writer.enqueue(row)
      await clock.advance(MINUTE_MS)
      table.failure = undefined
      await clock.advance(MINUTE_MS)
    }
    table.failure = createUnreachableError()
    writer.enqueue(third)
    await clock.advance(100)
    assert.equal(clock.nextInMs, 500)
  })

  it('the log contains a warning, a reminder every minute, and the recovery', async () => {
    const { writer, table, clock, logger, counters } = createTestWriter()
    table.failure = createUnreachableError()
    writer.start()
    writer.enqueue(first)
    await clock.advance(MINUTE_MS / 2)
    assert.match(logger.at('warn').join('\n'), /^The database is away\. .*$/)
    assert.equal(writer.getProblem(), 'The database is away.')
    await clock.advance(5 * MINUTE_MS)
    const reminders = logger.at('warn').length - 1
    assert.ok(reminders >= 4 && reminders <= 5, `${reminders} reminders in five minutes`)
    assert.ok(counters.count('gp_table_failures_total', { code: 'unreachable' }) > 20)
    assert.deepEqual(logger.at('info'), [])
    table.failure = undefined
    await clock.advance(15_000)
    assert.equal(logger.at('info').length, 1)
    assert.equal(writer.getProblem(), undefined)
  })

  it('a different error is logged without delay', async () => {
    const { writer, table, clock, logger } = createTestWriter()
    table.failure = createUnreachableError()
    writer.start()
    writer.enqueue(first)
    await clock.advance(200)
    table.failure = createUnreachableError('The password is wrong.')
    await clock.advance(1_000)
    assert.equal(logger.at('warn').length, 2)
  })

  it('an unexpected error is logged as an error, and the write is retried', async () => {
    const { writer, table, clock, logger, outcomes } = createTestWriter()
    table.failure = new TypeError('internal error')
    writer.start()
    writer.enqueue(first)
    await clock.advance(200)
    assert.equal(logger.at('error').length, 1)
    table.failure = undefined
    await clock.advance(1_000)
    assert.equal(outcomes.length, 1)
  })
})

describe('stop', () => {
  it('writes pending rows first', async () => {
    const { writer, table, clock } = createTestWriter()
    writer.start()
    for (const row of rows) writer.enqueue(row)
    await Promise.all([writer.stop(), writer.stop()])
    assert.equal(table.writes.flat().length, rows.length)
    // The outcomes have been saved to disk by now.
    await clock.advance(RELEASE_DELAY_MS)
    assert.equal(clock.pending, 0)
  })

  it('waits for a running write', async () => {
    const { writer, table, clock } = createTestWriter()
    const gate = Promise.withResolvers<void>()
    table.gate = gate.promise
    writer.start()
    writer.enqueue(first)
    await clock.advance(200)
    let stopped = false
    const stopping = writer.stop().then(() => (stopped = true))
    await clock.settle()
    assert.equal(stopped, false)
    gate.resolve()
    await stopping
    assert.equal(writer.countWaiting(), 0)
  })

  it('waits three seconds for an unresponsive table, and ignores a later response', async () => {
    const { writer, table, clock, logger, outcomes } = createTestWriter()
    const gate = Promise.withResolvers<void>()
    table.gate = gate.promise
    writer.start()
    writer.enqueue(first)
    await clock.advance(200)
    let stopped = false
    const stopping = writer.stop().then(() => (stopped = true))
    await clock.advance(2_999)
    assert.equal(stopped, false)
    await clock.advance(1)
    await stopping
    assert.match(logger.at('info').at(-1) ?? '', /^stopped .* saved on disk/)
    gate.resolve()
    await clock.advance(MINUTE_MS)
    assert.deepEqual([outcomes, table.callCount, clock.pending], [[], 1, 0])
  })

  it('logs no warning about a write that fails after the wait has ended', async () => {
    const { writer, table, clock, logger } = createTestWriter()
    const gate = Promise.withResolvers<void>()
    table.gate = gate.promise
    table.failure = createUnreachableError()
    writer.start()
    writer.enqueue(first)
    await clock.advance(200)
    const stopping = writer.stop()
    await clock.advance(3_000)
    await stopping
    gate.resolve()
    await clock.advance(MINUTE_MS)
    assert.deepEqual(logger.at('warn'), [])
    assert.equal(clock.pending, 0)
  })

  it('does not wait for an unavailable table, and logs that rows remain', async () => {
    const { writer, table, clock, logger } = createTestWriter()
    table.failure = createUnreachableError()
    writer.start()
    writer.enqueue(first)
    await clock.advance(10_000)
    const attempts = table.callCount
    await writer.stop()
    assert.equal(table.callCount, attempts)
    assert.match(logger.at('info').at(-1) ?? '', /^stopped .* saved on disk/)
    writer.enqueue(second)
    await clock.advance(MINUTE_MS)
    assert.equal(table.callCount, attempts)
    assert.equal(clock.pending, 0)
  })
})

it('a table with a different round length stops the writer, and is reported once', async () => {
  const { writer, table, clock, fatal, outcomes, logger } = createTestWriter()
  table.failure = new TableUnavailableError('other-interval', 'The interval is another one.')
  writer.start()
  writer.enqueue(first)
  await clock.advance(MINUTE_MS)
  writer.enqueue(second)
  await clock.advance(MINUTE_MS)
  assert.deepEqual(fatal, [table.failure])
  assert.equal(table.callCount, 1)
  assert.deepEqual(outcomes, [])
  assert.equal(writer.getProblem(), 'The interval is another one.')
  assert.deepEqual(logger.at('error'), [], 'whoever receives a fatal error logs it')
  await writer.stop()
  assert.equal(clock.pending, 0)
})

it('each row is reported once, even in the largest networks', async () => {
  const { table, writer, clock, events } = createTestWriter()
  // Three rounds of 64 pairs and signers.
  for (let index = 0; index < 3 * 64 * 64; index++) table.committed.add(`0x${index}` as StatementId)
  writer.start()
  await clock.advance(POLL_INTERVAL_MS - 1)
  const readCount = table.reads.length
  await clock.advance(POLL_INTERVAL_MS)
  assert.ok(table.reads.length > readCount)
  const reported = events.flatMap((event) => (event.kind === 'committed' ? event.rows.length : []))
  assert.deepEqual(reported, [table.committed.size])
})
