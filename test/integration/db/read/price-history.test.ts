import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { PriceRow, PriceTable } from '../../../../src/core/consensus/price-rows.ts'
import type { NetworkDatabaseOptions } from '../../../../src/db/write/prepared-database.ts'
import { PostgresPriceHistory, ROWS_PER_QUERY } from '../../../../src/db/read/price-history.ts'
import type { KnownRow } from '../../../../src/core/events.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { type UtcDay, type HistoryRange, getUtcDay, computeHistoryRoot } from '../../../../src/protocol/history.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import {
  describePriceHistory,
  getRowId,
  createRows,
  createRowsInOneSlot,
  readHistoryRoot,
} from '../../../helpers/db/price-history-contract.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { fillLargeTable } from '../../../helpers/db/unsigned-rows.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { INTERVAL_MS, OBSERVED_AT, price } from '../../../helpers/protocol/statements.ts'

const ALL: HistoryRange = { fromDay: 0 as UtcDay, untilMs: OBSERVED_AT + 10 * DAY_MS }
const TODAY = getUtcDay(OBSERVED_AT)
/** The statements that read a history of few rows. */
const ONE_CHUNK = ['root_chunk', 'root_days']

const toKnownRow = ({ attestation }: PriceRow): KnownRow => ({ id: attestation.id, attestation })
const toUnknownRow = ({ attestation }: PriceRow): KnownRow => ({ id: attestation.id, attestation: undefined })

interface HistoryOnDatabase {
  readonly history: PostgresPriceHistory
  /** The table, whose writes are reported to the history. */
  readonly table: Pick<PriceTable, 'write'>
  /** Returns the statements sent since the previous call. */
  readonly statements: () => readonly string[]
}

function openHistory(
  database: Pick<TestDatabase, 'url' | 'defer'>,
  options: Partial<NetworkDatabaseOptions> & { readonly clock?: ManualClock } = {},
): HistoryOnDatabase {
  const { clock = systemClock, ...rest } = options
  let sent: string[] = []
  const counters = {
    add: (_name: string, { statement = '' }: Readonly<Record<string, string>> = {}, _amount?: number) =>
      void sent.push(statement),
  }
  const history = new PostgresPriceHistory(
    { clock, counters, logger: new RecordingLogger() },
    { url: database.url, network: 'test-network', intervalMs: INTERVAL_MS, ...rest },
  )
  database.defer(() => history.close())
  const table = openPriceTable(database, rest)
  return {
    history,
    table: {
      async write(rows) {
        const outcomes = await table.write(rows)
        const isDisputed = ({ attestation }: PriceRow): boolean => outcomes.get(attestation.id)?.kind === 'slot-taken'
        const { disputed = [], committed = [] } = Object.groupBy(rows, (row) =>
          isDisputed(row) ? 'disputed' : 'committed',
        )
        history.handle({ kind: 'disputed', rows: disputed.map(toKnownRow) })
        history.handle({ kind: 'committed', rows: committed.map(toKnownRow) })
        return outcomes
      },
    },
    statements: () => {
      const since = sent
      sent = []
      return since
    },
  }
}

describePriceHistory('in Postgres', async (t, options) => openHistory(await createTestDatabase(t), options))

describe('the price history in Postgres', { timeout: 300_000 }, () => {
  it('is read on first use, once for concurrent callers', async (t) => {
    const { history, table, statements } = openHistory(await createTestDatabase(t), { clock: new ManualClock() })
    await table.write(createRows(3))
    assert.deepEqual([history.getCachedDays(ALL), statements()], [undefined, []])
    const roots = await Promise.all(Array.from({ length: 5 }, () => readHistoryRoot(history, ALL)))
    assert.deepEqual([new Set(roots).size, statements()], [1, ONE_CHUNK])
    assert.equal(computeHistoryRoot(history.getCachedDays({ ...ALL, fromDay: TODAY }) ?? []), roots[0])
    assert.equal(history.newestObservedMs, OBSERVED_AT + 2 * INTERVAL_MS)
  })

  it('lists a day with one query, and gets the same pages as with a query for each', async (t) => {
    const { history, table, statements } = openHistory(await createTestDatabase(t))
    const rows = [...createRows(9), ...createRowsInOneSlot(2)]
    await table.write(rows)
    for (const range of [ALL, { ...ALL, untilMs: OBSERVED_AT + 4 * INTERVAL_MS }]) {
      statements()
      const list = await history.readLeafList(TODAY, range)
      assert.deepEqual(statements(), ['root_days'])
      for (const after of [undefined, ...rows.map(getRowId)]) {
        assert.deepEqual(list.getPage({ after, limit: 3 }), await history.readLeaves(TODAY, range, { after, limit: 3 }))
      }
    }
  })

  it('includes a row that was committed during the first read but missed by it', async (t) => {
    const database = await createTestDatabase(t)
    const { history, statements } = openHistory(database, { clock: new ManualClock() })
    const rows = createRows(1)
    const reading = history.readDays(ALL)
    await nextTurn()
    assert.deepEqual(statements(), ['root_chunk'])
    history.handle({ kind: 'committed', rows: rows.map(toKnownRow) })
    assert.deepEqual(await reading, history.getCachedDays(ALL))
    await openPriceTable(database).write(rows)
    assert.equal(await readHistoryRoot(history, ALL), await readHistoryRoot(openHistory(database).history, ALL))
  })

  it('needs no query for new rows from any writer', async (t) => {
    const database = await createTestDatabase(t)
    const clock = new ManualClock()
    const { history, table, statements } = openHistory(database, { clock })
    await history.readDays(ALL)
    statements()
    const [own, others] = [createRows(5).slice(0, 2), createRows(5).slice(2)]
    await table.write(own)
    await openPriceTable(database).write(others)
    history.handle({ kind: 'committed', rows: others.map(toKnownRow) })
    for (const untilMs of [OBSERVED_AT + INTERVAL_MS + 1, ALL.untilMs]) {
      const range = { ...ALL, untilMs }
      assert.deepEqual(history.getCachedDays(range), await openHistory(database).history.readDays(range))
    }
    assert.deepEqual(statements(), [])
  })

  it('reads an old day again after this node wrote to it', async (t) => {
    const { history, table, statements } = openHistory(await createTestDatabase(t), { clock: new ManualClock() })
    await history.readDays(ALL)
    await table.write([priceRow({ observedAt: OBSERVED_AT - 5 * DAY_MS })])
    statements()
    const [days, again] = [await history.readDays(ALL), await history.readDays(ALL)]
    assert.deepEqual(statements(), ONE_CHUNK)
    assert.deepEqual([days.map(({ day, leaves }) => [day, leaves]), again], [[[TODAY - 5, 1]], days])
  })

  it('is read again after an unknown row or dispute, and after a switch to another server', async (t) => {
    const database = await createTestDatabase(t)
    const { history } = openHistory(database, { clock: new ManualClock() })
    const rows = createRowsInOneSlot(2)
    const events = [
      () => history.handle({ kind: 'committed', rows: rows.slice(0, 1).map(toUnknownRow) }),
      () => history.handle({ kind: 'disputed', rows: rows.slice(1).map(toUnknownRow) }),
      () => history.handle({ kind: 'invalidated' }),
    ]
    for (const [index, announce] of events.entries()) {
      const before = await readHistoryRoot(history, ALL)
      await openPriceTable(database).write([rows[index] ?? priceRow({ observedAt: OBSERVED_AT - 300 * DAY_MS })])
      assert.equal(await readHistoryRoot(history, ALL), before)
      announce()
      assert.notEqual(await readHistoryRoot(history, ALL), before)
    }
  })

  it('rereads only the most recent days when other nodes have written unknown rows', async (t) => {
    const database = await createTestDatabase(t)
    const { history, statements } = openHistory(database, { clock: new ManualClock() })
    const old = [0, 1, 300, 2_000].map((days) => priceRow({ observedAt: OBSERVED_AT - days * DAY_MS }))
    await openPriceTable(database).write(old.slice(2))
    await history.readDays(ALL)
    statements()
    await openPriceTable(database).write(old.slice(0, 2))
    history.handle({ kind: 'committed', rows: old.slice(0, 2).map(toUnknownRow) })
    assert.equal(history.getCachedDays(ALL), undefined)
    assert.deepEqual(await history.readDays(ALL), await openHistory(database).history.readDays(ALL))
    assert.deepEqual(statements(), ONE_CHUNK)
  })

  it('is cached for six hours', async (t) => {
    const database = await createTestDatabase(t)
    const clock = new ManualClock()
    const { history } = openHistory(database, { clock })
    await history.readDays(ALL)
    await openPriceTable(database).write([priceRow()])
    await clock.advance(6 * 3_600_000 - 1)
    assert.deepEqual(history.getCachedDays(ALL), [])
    await clock.advance(1)
    assert.equal(history.getCachedDays(ALL), undefined)
    assert.equal((await history.readDays(ALL)).length, 1)
  })

  it('matches the table during concurrent reads and writes', async (t) => {
    const database = await createTestDatabase(t)
    const clock = new ManualClock({ wallMs: OBSERVED_AT })
    const { history, table } = openHistory(database, { clock })
    const other = openPriceTable(database)
    const reads: Promise<unknown>[] = []
    for (let step = 0; step < 60; step++) {
      // Days before and after those whose leaves are cached, and sometimes two statements of one slot.
      const daysAgo = (step * 7) % 5
      const observedAt = OBSERVED_AT - daysAgo * DAY_MS + (step % 11) * INTERVAL_MS
      const row = priceRow({ observedAt, price: price(`${1_000 + (step % 3)}`) })
      const isOwn = step % 2 === 0
      const written = isOwn ? table.write([row]) : other.write([row])
      if (step % 3 === 0) reads.push(history.readDays(ALL))
      const kind = (await written).get(getRowId(row))?.kind
      const known = daysAgo === 0 ? toUnknownRow(row) : toKnownRow(row)
      if (!isOwn) history.handle({ kind: kind === 'slot-taken' ? 'disputed' : 'committed', rows: [known] })
      if (step % 10 === 9)
        assert.deepEqual(await history.readDays(ALL), await openHistory(database).history.readDays(ALL), `${step}`)
    }
    await Promise.all(reads)
  })

  it('contains only the rows of its network', async (t) => {
    const database = await createTestDatabase(t)
    const { history, table } = openHistory(database)
    await table.write(createRows(2))
    const before = await readHistoryRoot(history, ALL)
    const other = priceRow({ network: 'another', observedAt: OBSERVED_AT + 1 })
    const elsewhere = openHistory(database, { network: 'another' })
    await openPriceTable(database, { network: 'another' }).write([other])
    assert.equal(await readHistoryRoot(openHistory(database).history, ALL), before)
    assert.deepEqual(await history.readAttestations([getRowId(other)]), [])
    assert.equal((await elsewhere.history.readDays(ALL))[0]?.leaves, 1)
  })

  it('counts an id that is in both tables once, as disputed', async (t) => {
    const database = await createTestDatabase(t)
    const { history, table } = openHistory(database)
    const [row] = createRowsInOneSlot(1)
    assert.ok(row)
    await table.write([row])
    await database.query('INSERT INTO equivocations SELECT * FROM prices')
    assert.deepEqual(await history.readLeaves(TODAY, ALL, { limit: 10 }), [{ id: getRowId(row), disputed: true }])
    assert.equal((await history.readDays(ALL))[0]?.leaves, 1)
    assert.equal((await history.readAttestations([getRowId(row)])).length, 1)
  })

  it('is read in one chunk if it has few rows, however many years they span', async (t) => {
    const database = await createTestDatabase(t)
    const clock = new ManualClock()
    const { table } = openHistory(database, { clock })
    const old = [0, 1, 364, 365, 366, 1_200].map((days) =>
      priceRow({ observedAt: OBSERVED_AT + 5_000 - days * DAY_MS }),
    )
    await table.write([...old, ...createRowsInOneSlot(2), priceRow({ observedAt: OBSERVED_AT + DAY_MS / 2 + 123 })])
    await openPriceTable(database, { network: 'another' }).write([priceRow({ network: 'another' })])
    for (const fromDay of [0, TODAY - 366, TODAY - 30]) {
      const { history, statements } = openHistory(database, { clock })
      const days = await history.readDays({ fromDay: fromDay as UtcDay, untilMs: OBSERVED_AT + DAY_MS })
      assert.deepEqual(statements(), ONE_CHUNK)
      const expected = [-1_200, -366, -365, -364, -1, 0].map((ago) => TODAY + ago).filter((day) => day >= fromDay)
      assert.deepEqual(
        days.map(({ day }) => day),
        expected,
      )
      for (const ms of [0, 1, 5_000, 5_001, DAY_MS / 2 + 123, DAY_MS / 2 + 124]) {
        // The other history has only the hash of that day in memory, so the database computes the truncated day.
        const later = openHistory(database, { clock: new ManualClock({ wallMs: OBSERVED_AT + 9 * DAY_MS }) })
        const range = { fromDay: fromDay as UtcDay, untilMs: OBSERVED_AT + ms }
        assert.deepEqual(history.getCachedDays(range), await later.history.readDays(range), `${fromDay} ${ms}`)
      }
    }
  })

  it('is read in chunks of whole days if it has many rows', async (t) => {
    const database = await createTestDatabase(t)
    const pairs = Array.from({ length: 20 }, (_, index) => `COIN${index}-USD`)
    await fillLargeTable(database.url, { network: 'test-network', pairs, rows: 1.3 * ROWS_PER_QUERY })
    const { history, statements } = openHistory(database)
    const days = await history.readDays({ fromDay: 0 as UtcDay, untilMs: Date.now() + DAY_MS })
    assert.deepEqual(statements(), [...ONE_CHUNK, ...ONE_CHUNK])

    const expected = await database.query(`
      SELECT
        floor(extract(epoch FROM observed_time) / 86400)::integer AS day,
        '0x' || encode(sha256(decode(string_agg(substr(id, 3) || '00', '' ORDER BY id COLLATE "C"), 'hex')), 'hex') AS hash,
        count(*)::integer AS leaves
      FROM prices GROUP BY 1 ORDER BY 1`)
    assert.deepEqual(days, expected)
  })

  it('can be read when the table contains out-of-range timestamps', async (t) => {
    const database = await createTestDatabase(t)
    const { history, table } = openHistory(database)
    await database.query('ALTER TABLE prices DROP CONSTRAINT observed_time_exact')
    const times = ['-infinity', 'infinity', '294276-12-31 23:59:59.999999Z']
    const rows = createRows(times.length + 1)
    await table.write(rows)
    await database.query('ALTER TABLE prices DISABLE TRIGGER prices_append_only')
    for (const [index, time] of times.entries()) {
      const ids = rows.slice(index, index + 1).map(getRowId)
      await database.query('UPDATE prices SET observed_time = $2 WHERE id = ANY ($1::text[])', [ids, time])
    }
    assert.deepEqual(
      (await history.readDays(ALL)).map(({ leaves }) => leaves),
      [1],
    )
  })

  it('has the same days regardless of the time zone of the database', async (t) => {
    const database = await createTestDatabase(t)
    const { history, table } = openHistory(database)
    await table.write([priceRow({ observedAt: OBSERVED_AT - 1 }), priceRow()])
    const days = await history.readDays(ALL)
    const [name] = await database.query<{ name: string }>('SELECT current_database() AS name')
    await database.query(`ALTER DATABASE ${name?.name} SET timezone = 'Pacific/Kiritimati'`)
    assert.deepEqual(await openHistory(database).history.readDays(ALL), days)
    assert.equal(days.length, 2)
  })

  it('reports why it is unavailable while its tables are missing, and works once they exist', async (t) => {
    const database = await createTestDatabase(t, { migrated: false })
    const { history, table } = openHistory(database)
    await assert.rejects(readHistoryRoot(history, ALL), { name: 'TableUnavailableError', code: 'not-migrated' })
    await table.write([])
    assert.equal(await readHistoryRoot(history, ALL), computeHistoryRoot([]))
  })

  it('is read again after a write with an unknown outcome', async (t) => {
    const database = await createTestDatabase(t)
    const { history } = openHistory(database)
    const before = await readHistoryRoot(history, ALL)
    const rows = createRows(1)
    await openPriceTable(database).write(rows)
    history.handle({ kind: 'unanswered', rows })
    assert.notEqual(await readHistoryRoot(history, ALL), before)
  })
})
