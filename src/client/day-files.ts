import { getOrInsert, memoize } from '../lib/memoize.ts'
import { tryParseJson } from '../lib/text.ts'
import {
  type DayFile,
  type DayIndex,
  DAY_INDEX_PATH,
  getDayFilePath,
  getHistoryRecordIds,
  parseDayIndex,
} from '../protocol/days/day-files.ts'
import type { SignedRecord, TimestampProof } from '../protocol/days/day-proof.ts'
import {
  type DayNumber,
  HISTORY_DELAY_DAYS,
  computeRecordsPath,
  computeRecordsRoot,
  getDayStartMs,
} from '../protocol/days/day-record.ts'
import { type ListedDays, hasAllRoundsOfDay } from '../protocol/days/verify-day.ts'
import { toHex } from '../protocol/hex.ts'
import { findTimestamps, createFileTimestampSource } from '../protocol/timestamps/day-timestamps.ts'
import { NodeError, toNodeError } from './price-error.ts'
import { requestFromAllNodes, isNotFound, requestBody, requestJson, getResourceUrl } from './request.ts'
import type { Period, Settings } from './settings.ts'

/** The signed days that an address has as files: that of a node, or of a web server with an archive. */
export class DayFiles {
  readonly index: DayIndex
  readonly #node: string
  readonly #settings: Settings
  readonly #history: ReturnType<typeof getHistoryRecordIds>

  constructor(node: string, index: DayIndex, settings: Settings) {
    this.index = index
    this.#node = node
    this.#settings = settings
    this.#history = getHistoryRecordIds(index)
  }

  /** Its newest record, and those of a period that prove themselves. The newest one contains all others. */
  getRecords({ fromMs, toMs }: Period): ListedDays {
    const { index } = this
    const isInPeriod = (day: number): boolean =>
      getDayStartMs(day, index) < toMs && getDayStartMs(day + 1, index) > fromMs
    const signed = index.signed.filter(({ record }, place) => place === 0 || isInPeriod(record.day))
    return { days: [], signed, next: 'more' }
  }

  /** Whether the newest record contains all earlier ones, so that none is missing or added. */
  get isIndexComplete(): boolean {
    return computeRecordsRoot(this.#history) === this.index.signed[0]?.record.history
  }

  /**
   * Reads a day, as nodes list it at `/v1/rounds/signed`. If the pair lacks rounds, the others show whether it had more.
   *
   * @param isSuspect - whether to read the others also where it has no file
   * @throws {NodeError} when there is no response
   */
  async read(day: DayNumber, isSuspect = false): Promise<ListedDays> {
    const { signed, days, pairs } = this.index
    const { pair } = this.#settings
    const id = days[day]
    const own = id === undefined || !pairs.includes(pair) ? undefined : await this.#request(pair, day)
    const isWhole = own === undefined ? !isSuspect : hasAllRoundsOfDay(day, own.rounds, this.index)
    const otherPairs = isWhole ? [] : pairs.filter((each) => each !== pair)
    const files = await Promise.all(otherPairs.map((other) => this.#request(other, day)))
    const others = files.flatMap((file) => (file === undefined ? [] : { pair: file.pair, rounds: file.rounds }))
    const { record } = own ?? files.find((file) => file !== undefined) ?? {}
    if (record === undefined || id === undefined) return { days: [], signed: [], next: null }
    const itself = signed.find((each) => each.record.day === day)
    const historyPath = itself === undefined ? computeRecordsPath(this.#history, id).map(toHex) : []
    const { rounds = [], pairPath = [] } = own ?? {}
    const listed = { record, historyPath, signedBy: 0, pairPath, rounds, ...(others.length > 0 && { others }) }
    return { days: [listed], signed: [itself ?? signed[0]].flatMap((each) => each ?? []), next: null }
  }

  /** The timestamps of those of these days that have one. They are not verified. @throws {NodeError} */
  fetchTimestamps(days: readonly DayNumber[]): Promise<ReadonlyMap<DayNumber, TimestampProof>> {
    const read = (path: string) => requestBody(`${this.#node}${path}`, this.#settings, bytesOf).catch(unlessMissing)
    return findTimestamps(days, createFileTimestampSource(read, this.index))
  }

  /** Undefined if there is no such file, or something else in its place. */
  async #request(pair: string, day: DayNumber): Promise<(DayFile & { readonly pair: string }) | undefined> {
    const url = `${this.#node}${getDayFilePath(pair, day, this.index.network)}`
    const file = (await requestJson(url, this.#settings).catch(unlessMissing)) as DayFile | undefined
    return Array.isArray(file?.rounds) ? { ...file, pair } : undefined
  }
}

async function bytesOf(response: Response): Promise<Uint8Array> {
  return new Uint8Array(await response.arrayBuffer())
}

function unlessMissing(error: NodeError): undefined {
  if (!isNotFound(error)) throw error
}

const known = /* @__PURE__ */ memoize((_settings: Settings) => new Map<string, Promise<DayFiles | undefined>>())

/**
 * Opens the day files at an address. Returns undefined if it serves none, as in release 0.3.
 *
 * @throws {NodeError}
 */
export async function openDayFiles(
  node: string,
  settings: Settings,
  signal?: AbortSignal,
): Promise<DayFiles | undefined> {
  const opened = getOrInsert(known(settings), node, () => requestIndex(node, settings, signal))
  return opened.catch((error: unknown) => {
    known(settings).delete(node)
    throw error
  })
}

async function requestIndex(node: string, settings: Settings, signal?: AbortSignal): Promise<DayFiles | undefined> {
  const json = await requestJson(`${node}${DAY_INDEX_PATH}`, { ...settings, signal }).catch(unlessMissing)
  if ((json as Partial<DayIndex> | null | undefined)?.days === undefined) return undefined
  try {
    return new DayFiles(node, parseDayIndex(json), settings)
  } catch (error) {
    throw new NodeError('invalid', `its ${DAY_INDEX_PATH} is invalid: ${(error as Error).message}`)
  }
}

/** The newest signed days that a node has of a period, or their records, or why it returned none. */
export interface NewestDaysResult {
  readonly node: string
  readonly answer: ListedDays | NodeError
}

/**
 * Asks all nodes for the newest signed days of a period, so that their records can be compared: these contain those of all
 * earlier days.
 */
export function queryNewestDays(settings: Settings, period: Period): Promise<readonly NewestDaysResult[]> {
  return requestFromAllNodes(settings, async (node, { signal, onDelivered }): Promise<NewestDaysResult> => {
    const answer = await openDayFiles(node, settings, signal)
      .then(
        (files) =>
          files?.getRecords(period) ?? fetchSignedDays(node, { ...settings, signal }, period, HISTORY_DELAY_DAYS),
      )
      .catch(toNodeError)
    if (!(answer instanceof NodeError) || answer.status !== undefined) onDelivered()
    return { node, answer }
  })
}

/** The newest signed days of a period at a node that does not have them as files. @throws {NodeError} */
export async function fetchSignedDays(
  node: string,
  { pair, timeoutMs, signal }: Settings,
  { fromMs, toMs }: Period,
  limit: number,
): Promise<ListedDays> {
  const [from, to] = [fromMs, toMs].map((ms) => new Date(ms).toISOString()) as [string, string]
  const url = getResourceUrl(node, 'v1/rounds/signed', { pair, from, to, limit: String(limit) })
  const json = (await requestJson(url, { signal, timeoutMs })) as Partial<ListedDays> | undefined
  const { days, signed, next = null } = json ?? {}
  if (Array.isArray(days) && Array.isArray(signed)) return { days, signed, next }
  throw new NodeError('invalid', 'it returned no list of signed days')
}

/** The earliest timestamps of these days that any node or archive has. They are not verified. */
export async function queryTimestamps(
  settings: Settings,
  days: readonly DayNumber[],
): Promise<ReadonlyMap<DayNumber, TimestampProof>> {
  const stamps = new Map<DayNumber, TimestampProof>()
  if (days.length === 0) return stamps
  // Those that do not answer were reported when the days were read.
  const opened = await requestFromAllNodes(settings, async (node, { signal, onDelivered }) => {
    const files = await openDayFiles(node, settings, signal).catch((error: unknown) => void toNodeError(error))
    if (files !== undefined) onDelivered()
    return { node, files }
  })
  for (const { node, files } of opened) {
    try {
      // A node that began late, or whose database was restored, has later stamps than others.
      const open = days.filter((day) => stampedDay(stamps.get(day)) !== day)
      for (const [day, stamp] of (await files?.fetchTimestamps(open)) ?? []) {
        if (stampedDay(stamp) < stampedDay(stamps.get(day))) stamps.set(day, stamp)
      }
    } catch (error) {
      const message = `its timestamps cannot be read: ${toNodeError(error).message}`
      settings.signal?.throwIfAborted()
      settings.onProblem?.({ node, code: 'unreachable', message })
    }
  }
  return stamps
}

function stampedDay(stamp: TimestampProof | undefined): number {
  return (tryParseJson(stamp?.text ?? '') as Partial<SignedRecord> | null | undefined)?.record?.day ?? Infinity
}
