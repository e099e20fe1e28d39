import { getErrorMessage } from '../lib/errors.ts'
import { TableUnavailableError } from '../core/consensus/price-rows.ts'
import type { Components } from '../lib/components.ts'
import { raceSignal } from '../lib/async.ts'
import { computeRetryDelayMs } from '../lib/backoff.ts'
import { RecentMap } from '../lib/recent-map.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { BlockRange, RowReader } from './row-reader.ts'
import { ROW_TABLES, type RawRow, type RowTable } from './row-sql.ts'
import { type ExpectedRules, type InvalidRow, findInvalidRows } from './validate-row.ts'

export interface TableAuditComponents extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly curve: Secp256k1
  readonly source: Pick<RowReader, 'read' | 'findConflicts' | 'findChanges'>
  /** Called with each false row, once; it is in the log already. */
  readonly onInvalidRow: (found: InvalidRow) => void
  /** Called with each row in which nothing is false. */
  readonly onValidRow?: ((row: RawRow) => void) | undefined
  /** Whether the process is overloaded, which slows the audit down. By default it never is. */
  readonly isBusy?: (() => boolean) | undefined
}

export interface TableAuditOptions {
  /** Rows that are validated a second, above 0; in large tables more. @default 100 */
  readonly rowsPerSecond?: number
  readonly expected?: ExpectedRules
  /** How long after the start of a pass through the tables the next one starts, milliseconds. @default 6 hours */
  readonly passIntervalMs?: number
}

const ROWS_PER_SECOND = 100
/** All rows are validated within this time, milliseconds. */
const FULL_PASS_MS = 16 * 3_600_000
const PASS_EVERY_MS = 6 * 3_600_000
/** How long after a check the next one comes, milliseconds; and up to so much longer, so that nodes differ. */
const CHECK_EVERY_MS = 60_000
const SPREAD = 0.5
/** Validated in one go: 16 signatures each are some milliseconds, and a node has other things to do. */
const ROWS_AT_ONCE = 4
/** A busy node pauses for this long between those batches, because new prices are more urgent than old rows. */
const BUSY_PAUSE_MS = 2_000
/** A quarter of a megabyte: some hundred rows a statement. */
const BLOCKS_AT_ONCE = 32
/** Of rows that were valid before, only the changed ones are read: 32 megabytes take some 30 ms. */
const CHANGED = { blocksAtOnce: 4_096, everyMs: 5_000 }
/**
 * A check covers the last 32 megabytes of each table: some 25,000 rows, and some milliseconds. A row of a full block that
 * is changed goes there as well; a pass finds what else is older.
 */
const BLOCKS_CHECKED = 4_096
const MOST_CHANGES = 500
const MOST_CLASHES = 100
/** Clashes of new rows are searched for in tables that a check covers. */
const CLASHES_EVERY_MS = 10 * 60_000
const MOST_REMEMBERED = 10_000
const MOST_LINES = 100
const UNAVAILABLE = { firstMs: 1_000, capMs: 60_000 }

interface Range extends BlockRange {
  readonly table: RowTable
  /** The mark of an earlier check: rows that did not change since then were validated before. */
  readonly since?: string | undefined
  /** A pass through both tables ends with it, and this is the mark of the check before the pass. */
  readonly endsPassOf?: string | undefined
}

/**
 * Validates the whole table in the background, the newest rows first, and later only those that were written or changed
 * since. It also checks every minute what was added or changed at the end of the table. A false row is an error in the log,
 * once. It costs a statement for some hundred rows, and one for each check. While the database is unavailable it waits, and
 * then continues.
 */
export class TableAudit {
  /** Rows that were validated since the start. */
  validatedRowCount = 0
  readonly #components: TableAuditComponents
  readonly #options: TableAuditOptions
  readonly #reported = new RecentMap<string, true>({ limit: MOST_REMEMBERED })
  readonly #stopping = new AbortController()
  #running: Promise<void> | undefined

  /** Blocks that are still to be validated; the last range first, each from its end. */
  readonly #ranges: Range[] = []
  readonly #blocks: Record<RowTable, number> = { prices: 0, equivocations: 0 }
  #mark: string | undefined
  #origin: string | undefined
  /** The mark of the check before the last complete pass. */
  #passedSince: string | undefined

  // On the monotonic clock.
  #checkAtMs = 0
  #passAtMs = 0
  #clashesAtMs = Number.POSITIVE_INFINITY
  #clashesEarliestMs = 0

  constructor(components: TableAuditComponents, options: TableAuditOptions = {}) {
    this.#components = components
    this.#options = options
  }

  /** Idempotent. */
  start(): void {
    this.#running ??= this.#run()
  }

  /** Idempotent; resolves when nothing is validated any more, without waiting for an answer of the database. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#running
  }

  get #nowMs(): number {
    return this.#components.clock.now().monoMs
  }

  async #run(): Promise<void> {
    const { random, logger } = this.#components
    const { signal } = this.#stopping
    let failures = 0
    let hasWarned = false
    while (!signal.aborted) {
      try {
        await this.#step()
        failures = 0
        hasWarned = false
      } catch (error) {
        if (signal.aborted) return
        logger.debug('rows could not be read for the audit', { error })
        // A database that is away comes back by itself; anything else somebody has to repair.
        const isAway = error instanceof TableUnavailableError && error.code === 'unreachable'
        if (!isAway && !hasWarned) {
          hasWarned = true
          logger.warn(`the table is not audited: ${getErrorMessage(error)}`)
        }
        await this.#pause(computeRetryDelayMs(random, { ...UNAVAILABLE, failures: failures++ }))
      }
    }
  }

  /** Does what is due, or else waits for it. */
  async #step(): Promise<void> {
    const nowMs = this.#nowMs
    if (nowMs >= this.#checkAtMs) return this.#check()
    if (nowMs >= this.#clashesAtMs) return this.#findClashes()
    const range = this.#ranges.at(-1)
    if (range !== undefined) return this.#validateEnd(range)
    if (nowMs >= this.#passAtMs) {
      this.#passAtMs = nowMs + (this.#options.passIntervalMs ?? PASS_EVERY_MS)
      const { prices, equivocations } = this.#blocks
      const since = this.#passedSince
      this.#ranges.push({ table: 'equivocations', from: 0, to: equivocations, since, endsPassOf: this.#mark })
      this.#ranges.push({ table: 'prices', from: 0, to: prices, since })
      return
    }
    const dueMs = Math.min(this.#checkAtMs, this.#clashesAtMs, this.#passAtMs)
    await this.#pause(dueMs - nowMs)
  }

  async #validateEnd(range: Range): Promise<void> {
    const { source } = this.#components
    const { table, since, endsPassOf } = range
    const from = Math.max(range.from, range.to - (since === undefined ? BLOCKS_AT_ONCE : CHANGED.blocksAtOnce))
    const blocks = { from, to: range.to }
    let rows: readonly RawRow[] = []
    if (from < range.to) {
      rows = await this.#answer(source.read(table, blocks, since === undefined ? {} : { since, limit: MOST_CHANGES }))
      const longestMs = (FULL_PASS_MS * (range.to - from)) / this.#blocks[table]
      await this.#validate(rows.toReversed(), longestMs / rows.length)
      if (since !== undefined && from > 0) await this.#pause(CHANGED.everyMs)
    }
    this.#ranges.pop()
    if (from > range.from) this.#ranges.push({ ...range, to: from })
    else if (endsPassOf !== undefined) {
      this.#passedSince = endsPassOf
      this.#clashesAtMs = this.#nowMs
    }
    if (since !== undefined && rows.length >= MOST_CHANGES) this.#ranges.push({ table, ...blocks })
  }

  /** Validates what was added or changed since the last check. */
  async #check(): Promise<void> {
    const { source, random } = this.#components
    const firstOf = (table: RowTable): number => Math.max(0, this.#blocks[table] - BLOCKS_CHECKED)
    const { mark, origin, blocks, rows } = await this.#answer(
      source.findChanges({
        since: this.#mark,
        from: { prices: firstOf('prices'), equivocations: firstOf('equivocations') },
        limit: MOST_CHANGES,
      }),
    )
    this.#checkAtMs = this.#nowMs + CHECK_EVERY_MS * (1 + SPREAD * random())
    this.#mark = mark
    if (origin !== this.#origin || ROW_TABLES.some((table) => blocks[table] < this.#blocks[table])) {
      // Another server or table: a restored database, or one that was rewritten.
      this.#origin = origin
      this.#ranges.length = 0
      this.#passedSince = undefined
      this.#passAtMs = this.#nowMs
    }
    for (const table of ROW_TABLES) {
      const known = this.#blocks[table]
      const isCut = rows.filter((row) => row.table === table).length >= MOST_CHANGES
      this.#blocks[table] = blocks[table]
      if (isCut && blocks[table] >= known) {
        // The last of the known blocks may have had room.
        this.#ranges.push({ table, from: Math.max(0, known - 1), to: blocks[table] })
      }
    }
    if (rows.length > 0 && ROW_TABLES.every((table) => blocks[table] <= BLOCKS_CHECKED)) {
      this.#clashesAtMs = Math.min(this.#clashesAtMs, Math.max(this.#nowMs, this.#clashesEarliestMs))
    }
    await this.#validate(rows)
  }

  async #findClashes(): Promise<void> {
    const clashes = await this.#answer(this.#components.source.findConflicts(MOST_CLASHES, {}))
    this.#clashesEarliestMs = this.#nowMs + CLASHES_EVERY_MS
    this.#clashesAtMs = Number.POSITIVE_INFINITY
    this.#report(clashes)
  }

  /** @param rowMs - the longest time for a row, milliseconds */
  async #validate(rows: readonly RawRow[], rowMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { rowsPerSecond = ROWS_PER_SECOND, expected } = this.#options
    for (let from = 0; from < rows.length; from += ROWS_AT_ONCE) {
      const some = rows.slice(from, from + ROWS_AT_ONCE)
      for (const row of some) {
        const found = findInvalidRows([row], { curve: this.#components.curve, expected })
        this.#report(found)
        if (found.length === 0) this.#components.onValidRow?.(row)
      }
      this.validatedRowCount += some.length
      const isBusy = this.#components.isBusy?.() ?? false
      await this.#pause(isBusy ? BUSY_PAUSE_MS : some.length * Math.min(1_000 / rowsPerSecond, rowMs))
      this.#stopping.signal.throwIfAborted()
    }
  }

  #report(found: readonly InvalidRow[]): void {
    const { logger, onInvalidRow: onFalse } = this.#components
    for (const each of found) {
      const { row, faults } = each
      const key = [row.table, row.place, row.id, ...faults.map(({ code }) => code)].join(' ')
      if (this.#reported.has(key)) continue
      this.#reported.set(key, true)
      onFalse(each)
      if (this.#reported.size > MOST_LINES) continue
      logger.error(
        `FALSE ROW in table ${row.table}: ${faults.map(({ message }) => message).join('; ')}. Somebody wrote or changed ` +
          'it by hand: find out who may write there; gossip-price verify lists all such rows',
        { id: row.id, place: row.place },
      )
      if (this.#reported.size < MOST_LINES) continue
      logger.error(`FALSE ROWS: ${MOST_LINES} were found; further ones are counted, and gossip-price verify lists them`)
    }
  }

  /** The answer of the database, unless the audit is stopped: whoever closes the connection ends the question. */
  #answer<T>(asked: Promise<T>): Promise<T> {
    return raceSignal(asked, this.#stopping.signal)
  }

  async #pause(ms: number): Promise<void> {
    await this.#components.clock.sleep(ms, this.#stopping.signal).catch(() => undefined)
  }
}
