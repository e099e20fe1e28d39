import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { InvalidDataError } from '../lib/errors.ts'
import { isAscending } from '../lib/lists.ts'
import { formatCount, formatList } from '../lib/text.ts'
import {
  type DayIndex,
  serializeDayFile,
  serializeDayIndex,
  getIndexDays,
  getHistoryRecordIds,
  parseDayIndex,
} from '../protocol/days/day-files.ts'
import { parseDayRecord } from '../protocol/days/day-json.ts'
import { ONLY_FORMER_SIGNERS, validateDaySigners } from '../protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRules,
  HISTORY_DELAY_DAYS,
  formatDay,
  findMissingDays,
  computeRecordId,
  computeRecordsRoot,
} from '../protocol/days/day-record.ts'
import {
  type ListedDay,
  type PairRounds,
  matchesPricesRoot,
  hasAllRoundsOfDay,
  verifyDay,
} from '../protocol/days/verify-day.ts'
import { collectValidSignatures } from '../protocol/members/version-json.ts'
import { listSignatures, inferIntervalSeconds } from '../protocol/statement.ts'
import { type TrustSettings, createTrustedDayRules } from './trust-settings.ts'

/**
 * Verifies signed days as files, wherever they come from. Each file is made again from what was verified, so that nothing in it
 * can be anything else. All functions throw an InvalidDataError when a file was changed or damaged.
 */

export interface VerifiedFile extends PairRounds {
  readonly text: string
  readonly record: DayRecord
  /** Whether the pair is known to have all rounds of the day, in order. */
  readonly hasAllRounds: boolean
  /** Whether its rounds are in ascending order. The hashes don't depend on the order. */
  readonly isOrdered: boolean
}

export interface VerifiedIndex extends DayIndex {
  readonly text: string
  /** Whose signatures count. */
  readonly rules: DayRules
  /** The days that it does not prove yet, since most of their signers have left. */
  readonly unprovenDays: readonly DayNumber[]
  /**
   * Recent days that too few of the reader's signers have signed. After signers were replaced, every honest index has such days
   * for about a week, but a reader who knows only the current signers can't tell them from forgeries.
   */
  readonly unrecognizedDays: readonly DayNumber[]
}

/** The index may be intact, but the reader's current signers haven't signed its newest record, on which all others depend. */
export class UntrustedIndexError extends InvalidDataError {}

/** How a reader can get the {@link VerifiedIndex.unrecognizedDays} days accepted. */
export const UNRECOGNIZED_DAYS_ADVICE = `If signers have joined or left, use --pin, or list all of them in --signers with their rounds (ADDRESS@FIRST-LAST). You can also wait: a genuine day is confirmed by the day that is signed ${HISTORY_DELAY_DAYS} days later.`

/**
 * Whether these files contain all prices of their day.
 *
 * @param pairs - the pairs that the index lists
 */
export function hasAllPrices(files: readonly VerifiedFile[], pairs: readonly string[]): boolean {
  const record = files[0]?.record
  if (record === undefined) return false
  // This check needs no hashes. It also accepts the indexes of release 0.4, which omit pairs that never had a price.
  const areAllWhole = pairs.every((pair) => files.some((file) => file.pair === pair && file.hasAllRounds))
  const pricedFiles = files.filter(({ rounds }) => rounds.some(({ ids }) => ids.length > 0))
  if (areAllWhole && pricedFiles.length === record.closes.length) return true
  return matchesPricesRoot(record.prices, files)
}

/** Reads the text of an index, which {@link ArchiveVerifier.verifyIndex} verifies. */
export function parseArchiveIndex(text: string, network?: string): DayIndex {
  const json = parseJson(text)
  return parseDayIndex(json, network ?? findNetworkName(json))
}

/** The files of days, and the index that proves them. */
export class ArchiveVerifier {
  readonly #network: string
  readonly #trusted: TrustSettings
  /** The length of a round. Without that of a reader, it is the one of the first file: nobody has signed that of the index. */
  #intervalMs: number | undefined

  constructor(network: string, trusted: TrustSettings) {
    this.#network = network
    this.#trusted = trusted
    this.#intervalMs = trusted.intervalMs
  }

  /** Makes an index again. */
  verifyIndex(listed: DayIndex): VerifiedIndex {
    const { curve } = loadSecp256k1()
    const intervalMs = this.#intervalMs ?? listed.intervalMs
    const rules = createTrustedDayRules(this.#trusted, this.#network, intervalMs)
    const unproven: DayNumber[] = []
    const unrecognized: DayNumber[] = []
    const newestDay = listed.signed[0]?.record.day ?? 0
    // Network versions list all former members, but --signers usually doesn't.
    const knowsAllSigners = this.#trusted.versions !== undefined
    const signed = listed.signed.map(({ record, signatures: all }, position) => {
      const signatures = collectValidSignatures(curve, computeRecordId(record), all)
      const fault = validateDaySigners(record, signatures.keys(), rules)?.error
      if (fault !== undefined) {
        const message = `${fault} (${formatDay(record.day, this.#network)})`
        const isRecent = record.day > newestDay - HISTORY_DELAY_DAYS
        if (signatures.size === 0) throw new InvalidDataError(message)
        if (position === 0) throw new UntrustedIndexError(message)
        if (fault === ONLY_FORMER_SIGNERS) unproven.push(record.day)
        else if (isRecent && !knowsAllSigners) unrecognized.push(record.day)
        else throw new InvalidDataError(message)
      }
      if (listed.days[record.day] !== computeRecordId(record))
        throw new InvalidDataError('it has another id for a signed record')
      return { record, signatures: listSignatures(signatures) }
    })
    const newest = signed[0]?.record
    // It contains the ids of records, and not their days.
    if (
      newest?.history !== computeRecordsRoot(getHistoryRecordIds(listed)) ||
      getIndexDays(listed).some((day) => day > newest.day)
    ) {
      throw new InvalidDataError('its days are not those that the newest record contains')
    }
    const index = { ...listed, intervalMs, signed }
    return { ...index, text: serializeDayIndex(index), rules, unprovenDays: unproven, unrecognizedDays: unrecognized }
  }

  /** Verifies the file of a pair. Whether its record counts depends on the index. */
  async verifyDayFile(pair: string, day: DayNumber, text: string): Promise<VerifiedFile> {
    const network = this.#network
    const { record: ownRecord, pairPath, rounds } = (parseJson(text) ?? {}) as Partial<ListedDay>
    const record = parseDayRecord(ownRecord, network)
    if (record.day !== day || !Array.isArray(rounds) || rounds.length === 0 || !Array.isArray(pairPath)) {
      throw new InvalidDataError('it has no prices of this day')
    }
    const prices = await verifyDay(record, { rounds, pairPath }, { pair })
    const [first] = prices
    if (first !== undefined) {
      const { round, observedAt } = first.statement
      const [shortest, longest] = inferIntervalSeconds(round, observedAt)
      if (shortest === longest) this.#intervalMs ??= 1_000 * shortest
      const seconds = this.#intervalMs === undefined ? shortest : this.#intervalMs / 1_000
      if (seconds < shortest || seconds > longest)
        throw new InvalidDataError(`its rounds last ${shortest} s, not ${seconds} s`)
    }
    const priceOf = new Map(prices.map(({ statement }) => [statement.round, statement]))
    const made = rounds.map(({ round, ids }) => {
      const statement = priceOf.get(round)
      if (statement === undefined) return { round, ids, price: null }
      const { price, observedAt, source, proposer } = statement
      return { round, ids, price: { price: `${price}`, observedAt: `${observedAt}`, source, proposer } }
    })
    const intervalMs = this.#intervalMs
    const isWhole = intervalMs !== undefined && hasAllRoundsOfDay(day, rounds, { network, intervalMs })
    const isOrdered = isAscending(rounds, (a, b) => a.round < b.round)
    return {
      text: serializeDayFile({ record, pairPath, rounds: made }),
      record,
      pair,
      rounds: made,
      hasAllRounds: isWhole,
      isOrdered,
    }
  }
}

/**
 * Describes which days an archive contains, and what it can't prove, in one phrase each.
 *
 * @param omitted - days that have a record but were left out, which the caller reports itself
 */
export function describeDays(
  index: VerifiedIndex,
  omitted: readonly DayNumber[] = [],
): { readonly summary: string; readonly gaps: readonly string[] } {
  const { network, pairs, unprovenDays: unproven } = index
  const days = getIndexDays(index)
  const newest = formatDays(days.slice(-1), network)
  const unsigned = formatDays(
    findMissingDays(days).filter((day) => !omitted.includes(day)),
    network,
  )
  const ofFormer = formatDays(unproven, network)
  const gaps = [`prices after ${newest}`]
  if (ofFormer !== '') gaps.unshift(`${ofFormer}, which former members have signed, until a later record contains them`)
  if (unsigned !== '') gaps.unshift(`${unsigned}, without a signed record`)
  return { summary: `${formatCount(days.length, 'day')} of ${formatList(pairs)} in ${network}, until ${newest}`, gaps }
}

export function formatDays(days: readonly DayNumber[], network: string): string {
  return formatList(days.toSorted((a, b) => a - b).map((day) => formatDay(day, network)))
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new InvalidDataError('it is not valid JSON')
  }
}

/** The name that most members of an index have: one of them can be damaged. */
function findNetworkName(json: unknown): string | undefined {
  const { network, signed } = (json ?? {}) as Partial<DayIndex>
  const names = [network, ...(Array.isArray(signed) ? signed : []).map((each) => each?.record?.network as unknown)]
  const countOf = (name: unknown): number => names.filter((each) => each === name).length
  return names.toSorted((a, b) => countOf(b) - countOf(a))[0] as string | undefined
}
