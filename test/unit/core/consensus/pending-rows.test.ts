import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  MAX_LOST_ROWS_PER_QUERY,
  PendingRows,
  RELEASE_DELAY_MS,
  RETRY_MS,
  STORE_DELAY_MS,
} from '../../../../src/core/consensus/pending-rows.ts'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { ANY_SIGNER_RULES } from '../../../../src/protocol/price-rules.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { PendingRowsInMemory } from '../../../helpers/core/pending-rows-in-memory.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { alice, bob, carol, dave, round } from '../../../helpers/protocol/statements.ts'

const rows = Array.from({ length: 3 }, (_, index) => priceRow({ round: round(index) }))
const [first = assert.fail(), second = assert.fail(), third = assert.fail()] = rows
const extended = priceRow({ round: round(0) }, [alice, bob, carol, dave])
const getRowId = ({ attestation }: PriceRow) => attestation.id
const MINUTE_MS = 60_000

function createKeeper() {
  const parts = {
    store: new PendingRowsInMemory(),
    rowRules: () => ANY_SIGNER_RULES,
    clock: new ManualClock(),
    logger: new RecordingLogger(),
    counters: new RecordingCounters(),
  }
  return { ...parts, keeper: new PendingRows(parts) }
}

const FULL = new Error('database or disk is full')

describe('pending rows', () => {
  it('combines stored and released rows of one event-loop turn in one write', async () => {
    const { keeper, store, clock } = createKeeper()
    for (const row of [first, second, extended]) keeper.keep(row)
    keeper.settle(third, { kind: 'present' })
    assert.deepEqual(store.writes, [])
    await clock.advance(0)
    keeper.settle(first, { kind: 'rejected', reason: 'price_range' })
    await clock.advance(0)
    keeper.keep(second)
    await clock.advance(STORE_DELAY_MS)
    const none = { keep: [], release: [], reject: new Map() }
    assert.deepEqual(store.writes, [
      { ...none, keep: [extended, second], release: [third] },
      { ...none, keep: [first], reject: new Map([[getRowId(first), 'price_range']]) },
      { ...none, keep: [second] },
    ])
    assert.equal(clock.pending, 0)
  })

  it('writes immediately on flush, and writes nothing twice', async () => {
    const { keeper, store, clock } = createKeeper()
    keeper.flush()
    keeper.keep(first)
    keeper.flush()
    assert.deepEqual(store.loadWaiting(), [first])
    keeper.flush()
    await clock.advance(MINUTE_MS)
    assert.equal(store.writes.length, 1)
  })

  it('delays writing additional signatures of a stored row, unless a new row is written first', async () => {
    const { keeper, store, clock } = createKeeper()
    keeper.keep(first)
    await clock.advance(0)
    keeper.keep(extended)
    await clock.advance(STORE_DELAY_MS - 1)
    assert.deepEqual(store.loadWaiting(), [first])
    await clock.advance(1)
    assert.deepEqual(store.loadWaiting(), [extended])
    keeper.keep(first)
    keeper.keep(second)
    await clock.advance(0)
    assert.deepEqual(new Set(store.loadWaiting()), new Set([first, second]))
    assert.equal(clock.pending, 0)
  })
})

describe('a page of waiting rows', () => {
  it('omits rows that are in memory, or whose outcome the disk has not stored', () => {
    const { keeper, store } = createKeeper()
    for (const row of rows) keeper.keep(row)
    keeper.flush()
    store.refuses = FULL
    keeper.settle(second, { kind: 'written' })
    keeper.settle(third, { kind: 'rejected', reason: 'price_range' })
    assert.deepEqual(keeper.loadPage(undefined).rows, [])

    const wasUnloaded = rows.map((row) => keeper.unload(getRowId(row)))
    assert.deepEqual(wasUnloaded, [true, false, false])
    assert.deepEqual(keeper.loadPage(undefined).rows, [first])
  })

  it('is loaded only after earlier confirmations have been saved', () => {
    const { keeper, store } = createKeeper()
    keeper.settle(first, { kind: 'written' })
    keeper.loadPage(undefined)
    assert.equal(store.written.size, 1)
  })

  it('repeats no warning about an invalid row of an earlier page', () => {
    const { keeper, store, logger } = createKeeper()
    const corrupt = { ...first, attestation: { ...second.attestation, id: getRowId(first) } }
    store.write({ keep: [corrupt], release: [], reject: new Map() })
    keeper.loadPage(undefined)
    keeper.loadPage({ observedAt: corrupt.attestation.statement.observedAt, id: getRowId(corrupt) })
    assert.equal(logger.at('warn').length, 1)
  })
})

describe('a row with a write outcome', () => {
  for (const kind of ['written', 'present', 'slot-taken'] as const) {
    it(`is removed from the disk: ${kind}`, async () => {
      const { keeper, store, clock } = createKeeper()
      keeper.keep(first)
      await clock.advance(0)
      keeper.settle(first, { kind })
      await clock.advance(RELEASE_DELAY_MS)
      assert.deepEqual([store.loadWaiting(), store.countRejected()], [[], 0])
    })
  }

  it('shares a disk write with other rows that are in the table', async () => {
    const { keeper, store, clock } = createKeeper()
    keeper.settle(first, { kind: 'present' })
    await clock.advance(RELEASE_DELAY_MS - 1)
    keeper.settle(second, { kind: 'present' })
    await clock.advance(1)
    assert.deepEqual(store.writes, [{ keep: [], release: [first, second], reject: new Map() }])
  })

  it('is stored once when the outcome arrives before the write', async () => {
    const { keeper, store, clock } = createKeeper()
    keeper.keep(first)
    keeper.settle(first, { kind: 'written' })
    await clock.advance(0)
    assert.deepEqual(store.writes, [{ keep: [first], release: [first], reject: new Map() }])
    assert.deepEqual([store.loadWaiting(), [...store.written.values()]], [[], [first]])
  })

  it('is stored again immediately when it is added again', async () => {
    const { keeper, store, clock } = createKeeper()
    keeper.settle(first, { kind: 'present' })
    keeper.keep(first)
    await clock.advance(0)
    assert.deepEqual(store.loadWaiting(), [first])
    keeper.settle(first, { kind: 'present' })
    await clock.advance(0)
    keeper.keep(first)
    await clock.advance(0)
    assert.deepEqual(store.loadWaiting(), [first])
  })

  it('is not rewritten if it is corrupt on disk', () => {
    const { keeper, store } = createKeeper()
    const { id, ...others } = second.attestation
    const corrupt = { ...first, attestation: { ...first.attestation, ...others } }
    store.findLost = () => [corrupt, second]
    const time = { network: 'test-network', fromMs: 0, untilMs: 1 }
    assert.deepEqual(keeper.findLost(time, new Set()).map(getRowId), [id])
  })

  it('is found as lost, even behind more invalid rows than one query returns', (t) => {
    const { keeper, store } = createKeeper()
    const invalidRows = Array.from({ length: MAX_LOST_ROWS_PER_QUERY }, (_, index) => {
      const id = `0x${index.toString(16).padStart(64, '0')}` as StatementId
      return { ...first, attestation: { ...first.attestation, id } }
    })
    store.write({ keep: [], release: [...invalidRows, second], reject: new Map() })
    // An endless search would otherwise hang the whole batch.
    t.mock.method(store, 'findLost').mock.mockImplementationOnce(() => assert.fail('too many queries'), 2)
    const range = { network: second.attestation.statement.network, fromMs: 0, untilMs: Infinity }
    assert.deepEqual(keeper.findLost(range, new Set()).map(getRowId), [getRowId(second)])
  })

  it('is kept with the reason and counted when it was rejected', async () => {
    const { keeper, store, clock, counters } = createKeeper()
    keeper.keep(first)
    keeper.settle(first, { kind: 'rejected', reason: 'price_range' })
    await clock.advance(0)
    assert.deepEqual(store.loadWaiting(), [])
    assert.deepEqual([...store.reasons], [[getRowId(first), 'price_range']])
    assert.equal(counters.count('gp_outbox_parked_total'), 1)
  })
})

describe('a failed write', () => {
  it('is logged with a remedy, counted, and retried until it succeeds', async () => {
    const { keeper, store, clock, logger, counters } = createKeeper()
    store.refuses = FULL
    keeper.keep(first)
    keeper.flush()
    assert.match(logger.at('error').join('\n'), / GP_DATADIR, /)
    assert.equal(counters.count('gp_outbox_failures_total'), 1)
    await clock.advance(RETRY_MS - 1)
    assert.equal(counters.count('gp_outbox_failures_total'), 1)
    await clock.advance(1)
    assert.equal(counters.count('gp_outbox_failures_total'), 2)
    assert.equal(logger.at('error').length, 1)
    store.refuses = undefined
    await clock.advance(RETRY_MS)
    assert.deepEqual(store.loadWaiting(), [first])
    keeper.keep(second)
    await clock.advance(0)
    assert.match(logger.at('info').join('\n'), /^GP_DATADIR .*$/)
    assert.equal(clock.pending, 0)
  })

  it('is retried with the next row, but not by flush alone', async () => {
    const { keeper, store, clock, counters } = createKeeper()
    store.refuses = FULL
    keeper.keep(first)
    keeper.flush()
    keeper.flush()
    assert.equal(counters.count('gp_outbox_failures_total'), 1)
    store.refuses = undefined
    keeper.keep(second)
    await clock.advance(0)
    assert.deepEqual(new Set(store.loadWaiting()), new Set([first, second]))
    assert.equal(clock.pending, 0)
  })

  it('is logged once a minute', async () => {
    const { keeper, store, clock, logger } = createKeeper()
    store.refuses = FULL
    keeper.keep(first)
    await clock.advance(3 * MINUTE_MS)
    assert.equal(logger.at('error').length, 4)
  })

  it('leaves nothing to store or to report when the row is written to the database in the meantime', async () => {
    const { keeper, store, clock, logger } = createKeeper()
    store.refuses = FULL
    keeper.keep(first)
    keeper.flush()
    const failures = logger.lines.length
    keeper.settle(first, { kind: 'written' })
    await clock.advance(2 * MINUTE_MS)
    store.refuses = undefined
    await clock.advance(RETRY_MS)
    assert.deepEqual(store.loadWaiting(), [])
    keeper.stop()
    assert.equal(logger.lines.length, failures)
  })
})

describe('stopping', () => {
  it('writes remaining rows once, and leaves no timer', () => {
    const { keeper, store, clock, logger } = createKeeper()
    keeper.keep(first)
    keeper.stop()
    keeper.stop()
    assert.deepEqual(store.loadWaiting(), [first])
    assert.equal(store.writes.length, 1)
    assert.equal(clock.pending, 0)
    assert.deepEqual(logger.lines, [])
  })

  it('retries a failed write once, and logs that rows are lost', () => {
    const { keeper, store, clock, logger } = createKeeper()
    store.refuses = FULL
    keeper.keep(first)
    keeper.flush()
    for (let i = 0; i < 2; i++) keeper.stop()
    assert.equal(logger.at('error').length, 2)
    keeper.keep(second)
    assert.equal(clock.pending, 0)
  })
})
