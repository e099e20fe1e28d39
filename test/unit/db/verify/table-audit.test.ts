import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import type { RawRow } from '../../../../src/db/write/raw-row.ts'
import { ANY_SIGNER_RULES } from '../../../../src/protocol/price-rules.ts'
import { ANYONE, createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { InvalidRow } from '../../../../src/db/verify/validate-row.ts'
import { PASS_INTERVAL_MS, TableAudit, type TableAuditOptions } from '../../../../src/db/verify/table-audit.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { rawRow } from '../../../helpers/db/verify/raw-rows.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { RowsInMemory } from '../../../helpers/db/verify/rows-in-memory.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attestBy,
  bob,
  carol,
  statement,
} from '../../../helpers/protocol/statements.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

const curve = createKeyedHashCurve()
const attest = attestBy(curve)

let made = 0
function createValidRow(changes: Partial<RawRow> = {}): RawRow {
  const observedAt = OBSERVED_AT + INTERVAL_MS * made++
  return rawRow(attest(statement({ observedAt }), alice, bob, carol), changes)
}

function createInvalidRow(changes: Partial<RawRow> = {}): RawRow {
  return createValidRow({ price: '1.000000000000000000', ...changes })
}

function createAudit(
  t: TestContext,
  source: RowsInMemory,
  options: Partial<TableAuditOptions> = {},
  isBusy = () => false,
) {
  const clock = new ManualClock()
  const found: InvalidRow[] = []
  const logger = new RecordingLogger()
  const audit = new TableAudit(
    {
      clock,
      random: () => 0,
      logger,
      curve,
      source,
      onInvalidRow: (invalidRow) => found.push(invalidRow),
      isBusy,
    },
    { expected: () => ANY_SIGNER_RULES, ...options },
  )
  t.after(async () => {
    await audit.stop()
    assert.equal(clock.pending, 0)
  })
  return { audit, clock, found, logger, codes: () => found.map(({ faults }) => faults[0]?.code) }
}

/** Creates `count` blocks with `rowsPerBlock` rows each. */
function createRowsInBlocks(count: number, rowsPerBlock: number): RowsInMemory {
  const source = new RowsInMemory()
  for (let block = 0; block < count; block++)
    source.add(...Array.from({ length: rowsPerBlock }, () => createValidRow()))
  return source
}

describe('TableAudit', () => {
  it('limits the number of rows verified per second', async (t) => {
    const source = createRowsInBlocks(20, 10)
    const { audit, clock } = createAudit(t, source, { rowsPerSecond: 10 })
    audit.start()
    await clock.advance(10_000)
    assert.ok(
      audit.validatedRowCount >= 96 && audit.validatedRowCount <= 108,
      `${audit.validatedRowCount} rows in 10 s`,
    )
    await clock.advance(11_000)
    assert.equal(audit.validatedRowCount, 200)
    const reads = source.queries.filter((what) => what.startsWith('read'))
    assert.equal(reads.length, 1)
  })

  it('slows down while the node is busy, and catches up afterwards', async (t) => {
    let isBusy = true
    const { audit, clock } = createAudit(t, createRowsInBlocks(20, 10), {}, () => isBusy)
    audit.start()
    await clock.advance(9_000)
    assert.equal(audit.validatedRowCount, 20)
    isBusy = false
    await clock.advance(4_000)
    assert.equal(audit.validatedRowCount, 200)
  })

  it('points to GP_SIGNERS only if the signatures are genuine and a signer is not listed', async (t) => {
    const entries = [alice, bob].map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
    const expected = () => ({ signers: createSignerSet(entries), minimumSigners: 3 })
    const tooFewSigners = rawRow(attest(statement(), alice, bob))
    const cases = [
      { row: createValidRow(), pointsToSigners: true },
      { row: createInvalidRow(), pointsToSigners: false },
      { row: tooFewSigners, pointsToSigners: false },
    ]
    for (const { row, pointsToSigners } of cases) {
      const source = new RowsInMemory()
      source.add(row)
      const { audit, clock, logger } = createAudit(t, source, { expected })
      audit.start()
      await clock.advance(MINUTE_MS)
      const [message = ''] = logger.at('error')
      assert.match(message, /^FALSE ROW/)
      assert.deepEqual(
        [message.includes('GP_SIGNERS'), message.includes('by hand')],
        [pointsToSigners, !pointsToSigners && row !== tooFewSigners],
      )
      assert.equal(message.includes('GP_MINIMUMSIGNERCOUNT'), row === tooFewSigners)
      // A single dishonest signer can produce a row with too few signatures, so it needs the same search as a changed row.
      assert.equal(message.includes('gossip-price verify'), !pointsToSigners)
    }
  })

  it('reports each invalid row once, newest first', async (t) => {
    const source = new RowsInMemory()
    const [oldest] = source.add(createInvalidRow(), createValidRow())
    for (let block = 0; block < 40; block++) source.add(createValidRow())
    const [older, newest] = source.add(createInvalidRow(), createInvalidRow(), createValidRow())
    const { audit, clock, found, logger } = createAudit(t, source)
    audit.start()
    await clock.advance(2 * PASS_INTERVAL_MS)
    assert.equal(logger.at('error').length, 3)
    assert.match(logger.at('error')[0] ?? '', /^FALSE ROW .* prices: .* digest is 0x/)
    assert.deepEqual(
      found.map(({ row }) => row.place),
      [newest?.place, older?.place, oldest?.place],
    )
    assert.equal(audit.validatedRowCount, 45)
  })

  it('validates a large table within 16 hours', async (t) => {
    const { audit, clock } = createAudit(t, createRowsInBlocks(40, 2), { rowsPerSecond: 1 / 3_600 })
    audit.start()
    await clock.advance(8 * HOUR_MS)
    assert.ok(
      audit.validatedRowCount >= 36 && audit.validatedRowCount <= 44,
      `${audit.validatedRowCount} rows in half of the time`,
    )
    await clock.advance(8 * HOUR_MS + MINUTE_MS)
    assert.equal(audit.validatedRowCount, 80)
  })

  it('validates only changed rows in later passes, but all rows if the server or table has changed', async (t) => {
    const source = createRowsInBlocks(3, 10)
    const [row] = source.add(createValidRow())
    const { audit, clock, found } = createAudit(t, source)
    audit.start()
    await clock.advance(MINUTE_MS)
    assert.equal(audit.validatedRowCount, 31)
    // As for a row that is far from the end of the table.
    const changes = source.findChanges.bind(source)
    source.findChanges = async (query) => ({ ...(await changes(query)), rows: [] })
    source.change(row ?? assert.fail(), { price: '2.000000000000000000' })
    await clock.advance(PASS_INTERVAL_MS)
    assert.deepEqual([found.length, audit.validatedRowCount], [1, 32])
    source.origin = 'another'
    await clock.advance(2 * MINUTE_MS)
    assert.deepEqual([found.length, audit.validatedRowCount], [1, 32 + 31])
  })

  it('finds added and changed rows within about a minute, even during a pass through a large table', async (t) => {
    const source = new RowsInMemory()
    source.add(createInvalidRow())
    const [row] = source.add(createValidRow())
    for (let block = 0; block < 298; block++) source.add(createValidRow())
    const { audit, clock, found } = createAudit(t, source, { rowsPerSecond: 2 })
    const getRowLocations = (): string[] => found.map((invalidRow) => invalidRow.row.place)
    audit.start()
    await clock.advance(1_000)
    source.fill(createInvalidRow({ place: '(299,2)' }))
    source.add(createInvalidRow())
    source.change(row ?? assert.fail(), { price: '2.000000000000000000' })
    await clock.advance(MINUTE_MS + 20_000)
    assert.deepEqual(getRowLocations(), ['(1,1)', '(300,1)', '(299,2)'])
    assert.ok(audit.validatedRowCount < 200)
    await clock.advance(2 * MINUTE_MS)
    assert.deepEqual(getRowLocations().slice(3), ['(0,1)'])
    source.fill(createInvalidRow({ place: '(300,2)' }))
    await clock.advance(MINUTE_MS + 1_000)
    assert.deepEqual(getRowLocations().slice(4), ['(300,2)'])
  })

  it('verifies all added rows, even if they exceed the limit of one check', async (t) => {
    const source = createRowsInBlocks(2, 10)
    const { audit, clock, found } = createAudit(t, source)
    audit.start()
    await clock.advance(10_000)
    source.add(createInvalidRow())
    for (let block = 0; block < 80; block++) source.add(...Array.from({ length: 10 }, () => createValidRow()))
    await clock.advance(5 * MINUTE_MS)
    assert.equal(found.length, 1)
  })

  it('does not read rows again if a check has verified all added rows', async (t) => {
    const source = createRowsInBlocks(2, 10)
    const { audit, clock } = createAudit(t, source)
    audit.start()
    await clock.advance(10_000)
    source.queries.length = 0
    source.add(createValidRow(), createValidRow())
    await clock.advance(MINUTE_MS)
    assert.deepEqual(source.queries, ['changes'])
    assert.equal(audit.validatedRowCount, 22)
    await clock.advance(10 * MINUTE_MS)
    assert.deepEqual(
      source.queries.filter((what) => what !== 'changes'),
      ['clashes'],
    )
  })

  it('finds invalid equivocations and conflicting rows in each pass', async (t) => {
    const source = new RowsInMemory()
    source.add(createValidRow())
    const { audit, clock, codes } = createAudit(t, source)
    audit.start()
    await clock.advance(MINUTE_MS)
    assert.deepEqual(codes(), [])
    source.add(createInvalidRow({ table: 'equivocations' }))
    source.clashing = [
      { row: { table: 'prices', place: '(0,1)', id: null }, faults: [{ code: 'slot-taken', message: 'taken' }] },
    ]
    await clock.advance(PASS_INTERVAL_MS + HOUR_MS)
    assert.deepEqual(new Set(codes()), new Set(['slot-taken', 'wrong-id']))
  })

  it('verifies rows against the configured network and quorum', async (t) => {
    const source = new RowsInMemory()
    source.add(createValidRow())
    const { audit, clock, codes } = createAudit(t, source, { expected: () => ({ signers: ANYONE, minimumSigners: 4 }) })
    audit.start()
    await clock.advance(MINUTE_MS)
    assert.deepEqual(codes(), ['below-threshold'])
  })

  it('pauses while the database is unavailable and continues at the same position', async (t) => {
    const source = createRowsInBlocks(64, 1)
    const { audit, clock, found } = createAudit(t, source, { rowsPerSecond: 1 })
    audit.start()
    await clock.advance(20_000)
    source.away = true
    await clock.advance(HOUR_MS)
    const validated = audit.validatedRowCount
    assert.equal(validated, 32)
    source.away = false
    await clock.advance(2 * MINUTE_MS)
    assert.equal(audit.validatedRowCount, 64)
    assert.deepEqual(found, [])
    assert.deepEqual(
      source.queries.filter((what) => what.startsWith('read')),
      ['read prices 32-64', 'read prices 0-32'],
    )
  })

  it('logs one warning for a database error that requires operator action', async (t) => {
    const source = createRowsInBlocks(1, 1)
    const { audit, clock, logger } = createAudit(t, source)
    source.away = true
    audit.start()
    await clock.advance(HOUR_MS)
    assert.deepEqual(logger.at('warn'), [])
    source.failure = new TableUnavailableError('no-permission', 'The role lacks a right.')
    await clock.advance(HOUR_MS)
    assert.match(logger.at('warn').join('\n'), /^.* The role lacks a right\.$/)
  })

  it('restarts when the table has been replaced', async (t) => {
    const source = createRowsInBlocks(5, 1)
    const { audit, clock, found } = createAudit(t, source)
    audit.start()
    await clock.advance(MINUTE_MS)
    source.clear()
    source.add(createInvalidRow())
    source.add(createValidRow())
    await clock.advance(2 * MINUTE_MS)
    assert.equal(found.length, 1)
  })

  it('logs at most 100 invalid rows individually, then one summary', async (t) => {
    const source = new RowsInMemory()
    for (let block = 0; block < 15; block++) source.add(...Array.from({ length: 10 }, () => createInvalidRow()))
    const { audit, clock, found, logger } = createAudit(t, source)
    audit.start()
    await clock.advance(MINUTE_MS)
    assert.equal(found.length, 150)
    assert.equal(logger.at('error').length, 101)
    assert.match(logger.at('error').at(-1) ?? '', /^FALSE ROWS: 100 /)
  })

  it('does not wait for a pending query on stop', async (t) => {
    const source = createRowsInBlocks(1, 1)
    source.read = () => new Promise(() => undefined)
    const { audit, clock, logger } = createAudit(t, source)
    audit.start()
    await clock.settle()
    await audit.stop()
    assert.deepEqual(logger.lines, [])
  })

  it('sends no queries after stop, and can be stopped twice or before the start', async (t) => {
    const source = createRowsInBlocks(3, 100)
    const { audit, clock } = createAudit(t, source, { rowsPerSecond: 1 })
    audit.start()
    audit.start()
    await clock.advance(10_000)
    await audit.stop()
    await audit.stop()
    const queryCount = source.queries.length
    await clock.advance(HOUR_MS)
    assert.equal(source.queries.length, queryCount)
    await createAudit(t, source).audit.stop()
  })

  it('sends at most one query per minute to an idle database', async (t) => {
    const source = createRowsInBlocks(2, 10)
    const { audit, clock } = createAudit(t, source)
    audit.start()
    await clock.advance(HOUR_MS)
    source.queries.length = 0
    await clock.advance(HOUR_MS)
    assert.ok(source.queries.length <= 60, `${source.queries.length} statements`)
  })
})
