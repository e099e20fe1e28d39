import { getErrorMessage } from '../lib/errors.ts'
import { RecentMap } from '../lib/recent-map.ts'
import { parseSignedDay, parseStoredDay } from '../protocol/days/day-json.ts'
import { validateDaySigners } from '../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRules,
  HISTORY_DELAY_DAYS,
  type RoundContent,
  type SignedDay,
  getDayOfRound,
  formatDay,
  getFirstRoundOfDay,
  computeRecordsRoot,
} from '../protocol/days/day-record.ts'
import type { Hex } from '../protocol/hex.ts'
import type { Curve } from '../protocol/signature.ts'
import type { Round } from '../protocol/statement.ts'
import type { ListedRecord, RowReader } from './row-reader.ts'
import type { RawRow } from './row-sql.ts'
import type { InvalidRow, RowProblemCode } from './validate-row.ts'
import { type TrustSettings, createTrustedDayRules } from './trust-settings.ts'

/** What differs from the signed record of a day. */
export interface DayProblem {
  /** The record itself, or rows of one round. */
  readonly code: 'false-record' | 'missing-record' | 'missing-rows' | 'added-rows' | 'changed-rows' | 'excluded-rows'
  readonly network: string
  readonly day: DayNumber
  /** In words, in one line. */
  readonly message: string
  /** The rows that are missing, added or changed. */
  readonly content?: RoundContent & { readonly startMs: number }
  /**
   * Set if this day and all earlier ones have no rows at all, as after old rows were deleted. It is the time at which this day
   * ends.
   */
  readonly removedBeforeMs?: number
}

export interface RecordOptions {
  readonly source: RowReader['days']
  readonly curve: Curve
  readonly expected: TrustSettings
}

/** Rows of one day mostly lie next to each other. */
const MAX_CACHED_DAYS = 8

/** What makes a row false only because others have signed it than a reader expects. */
const SIGNER_PROBLEM_CODES: ReadonlySet<RowProblemCode> = new Set(['signer-not-allowed', 'below-threshold'])

/**
 * Reads the records of each network, and verifies which of them count. Their rounds are not in memory.
 *
 * @returns undefined if they cannot be read
 * @throws {TableUnavailableError}
 */
export async function loadSignedRecords(options: RecordOptions): Promise<readonly SignedRecords[] | undefined> {
  const listed = await options.source.list(options.expected.network)
  if (listed === undefined) return undefined
  const networks = Array.from(Map.groupBy(listed, ({ network }) => network).values(), async (days) => {
    const records = new SignedRecords(options, days[0] as ListedRecord)
    await records.load(days)
    return records
  })
  return Promise.all(networks)
}

/**
 * The false ones among some rows, without those that a signed day contains.
 *
 * @param rows - all that were validated together
 */
export async function excludeProvenRows(
  found: readonly InvalidRow[],
  rows: readonly RawRow[],
  networks: readonly SignedRecords[] = [],
): Promise<readonly InvalidRow[]> {
  const remaining: InvalidRow[] = []
  for (const each of found) {
    const row = rows.find(({ place }) => place === each.row.place) as RawRow
    const records = networks.find(({ network }) => network === row.network)
    if ((await records?.provesRow(each, row)) !== true) remaining.push(each)
  }
  return remaining
}

/** The records of one network. */
export class SignedRecords {
  readonly network: string
  readonly rules: DayRules
  /** What is wrong with the records, in order of day. */
  readonly problems: DayProblem[] = []
  readonly #options: RecordOptions
  readonly #places = new Map<DayNumber, string>()
  /** In ascending order of day. */
  readonly #records = new Map<DayNumber, SignedDay>()
  /** Those that present signers have signed, or a later record that contains them. */
  readonly #proven = new Set<DayNumber>()
  readonly #ids = new RecentMap<DayNumber, ReadonlySet<string>>({ limit: MAX_CACHED_DAYS })

  constructor(options: RecordOptions, { network, intervalMs }: ListedRecord) {
    this.#options = options
    this.network = network
    this.rules = createTrustedDayRules(options.expected, network, intervalMs ?? Number.NaN)
  }

  async load(listed: readonly ListedRecord[]): Promise<void> {
    for (const day of listed) await this.#readRecord(day)
    this.#findProven()
    this.#verifyHistory()
    this.problems.sort((a, b) => a.day - b.day)
  }

  /** The days whose records count, in ascending order. */
  get days(): readonly DayNumber[] {
    return [...this.#records.keys()]
  }

  getRecordId(day: DayNumber): SignedDay['id'] | undefined {
    return this.#records.get(day)?.id
  }

  /** The rounds of a day, as they were signed; or what is wrong with those in the table. */
  async readRounds(day: DayNumber): Promise<readonly RoundContent[] | string> {
    const json = await this.#options.source.record(this.#places.get(day) ?? '')
    try {
      return parseStoredDay(this.#options.curve, json, this.network).rounds
    } catch (error) {
      return getErrorMessage(error)
    }
  }

  /** Whether a row has no fault but its signers, who may have left since: the signed record of its day contains it. */
  async provesRow({ faults }: InvalidRow, { round, id }: RawRow): Promise<boolean> {
    if (id === null || !faults.every(({ code }) => SIGNER_PROBLEM_CODES.has(code))) return false
    const day = getDayOfRound(Number(round) as Round, this.rules)
    if (!this.#proven.has(day)) return false
    let ids = this.#ids.get(day)
    if (ids === undefined) {
      const rounds = await this.readRounds(day)
      ids = new Set(typeof rounds === 'string' ? [] : rounds.flatMap((each) => each.ids))
      this.#ids.set(day, ids)
    }
    return ids.has(id)
  }

  #note(code: DayProblem['code'], day: DayNumber, message: string): void {
    this.problems.push({ code, network: this.network, day, message })
  }

  async #readRecord({ place, day, id, firstRound, endRound }: ListedRecord): Promise<void> {
    if (place === null) return
    const json = await this.#options.source.record(place)
    try {
      const signed = parseSignedDay(this.#options.curve, json, this.network)
      const { record } = signed
      const rounds = [getFirstRoundOfDay(record.day, this.rules), getFirstRoundOfDay(record.day + 1, this.rules)]
      if ([day, id, firstRound, endRound].join() !== [record.day, signed.id, ...rounds].join()) {
        throw new Error('its columns are not what was signed')
      }
      this.#records.set(day, signed)
      this.#places.set(day, place)
    } catch (error) {
      this.#note('false-record', day, getErrorMessage(error))
    }
  }

  /** Former signers can sign a record as easily as a price. So it has to be by present ones, or in the history of theirs. */
  #findProven(): void {
    for (const signed of [...this.#records.values()].toReversed()) {
      const { record, historyDays } = signed
      if (!this.#proven.has(record.day) && this.#signersFault(signed) !== undefined) continue
      this.#proven.add(record.day)
      const isNew = historyDays.some((day) => !this.#proven.has(day))
      if (isNew && this.#historyOf(signed) === record.history) for (const day of historyDays) this.#proven.add(day)
    }
  }

  #signersFault({ record, signatures }: SignedDay): string | undefined {
    return validateDaySigners(record, signatures.keys(), this.rules)?.error
  }

  /** The root over the records in the table that a record contains; undefined if one is missing. */
  #historyOf({ historyDays }: SignedDay): Hex | undefined {
    const ids = historyDays.flatMap((day) => this.getRecordId(day) ?? [])
    return ids.length === historyDays.length ? computeRecordsRoot(ids) : undefined
  }

  #verifyHistory(): void {
    const all = [...this.#records.values()]
    const newest = all.findLast(({ record }) => this.#proven.has(record.day))
    const decided = (newest?.record.day ?? -Infinity) - HISTORY_DELAY_DAYS
    const unknown = newest === undefined ? ', and no record by present ones contains it' : ''
    for (const signed of all) {
      const { day } = signed.record
      if (day > decided ? this.#proven.has(day) : newest?.historyDays.includes(day)) continue
      const late = 'later records do not contain it: it was signed too late, and does not count'
      this.#records.delete(day)
      this.#note('false-record', day, day > decided ? `${this.#signersFault(signed)}${unknown}` : late)
    }
    const contradicts = (signed: SignedDay): boolean =>
      ![undefined, signed.record.history].includes(this.#historyOf(signed))
    const recent = all.filter(({ record }) => record.day > decided && this.#proven.has(record.day))
    const faulty = new Set(this.problems.map(({ day }) => day))
    const missing = new Set(recent.flatMap(({ historyDays }) => historyDays).filter((day) => !this.#records.has(day)))
    for (const day of missing) {
      if (!faulty.has(day)) this.#note('missing-record', day, 'a later record contains it, and the table does not')
    }
    // The newest ones contain all others: those are only searched for the first that is wrong.
    const first = missing.size > 0 || recent.some(contradicts) ? all.find(contradicts) : undefined
    if (first === undefined) return
    const last = formatDay(first.historyDays.at(-1) ?? first.record.day, this.network)
    const message = `its history is not that of the records in the table up to ${last}: one of them was replaced`
    this.#note('false-record', first.record.day, message)
  }
}
