import { sha256 } from '@noble/hashes/sha2.js'
import { DAY_MS } from '../lib/time.ts'
import { type Hex, fromHex, toHex } from './hex.ts'
import type { Attestation, StatementId } from './statement.ts'

/** Days since the Unix epoch, UTC, of when the price was observed. */
export type UtcDay = number & { readonly __brand: 'Day' }

/** A range of committed history: from the start of a day to a moment, which is not in it. */
export interface HistoryRange {
  readonly fromDay: UtcDay
  /** Milliseconds since the Unix epoch. */
  readonly untilMs: number
}

/** A statement that reached a quorum, as it is hashed. */
export interface HistoryLeaf {
  readonly id: StatementId
  /** Whether another statement of its slot reached a quorum, too; which of them came first does not matter. */
  readonly disputed: boolean
}

/** All leaves of a day in one hash. */
export interface UtcDayHash {
  readonly day: UtcDay
  readonly hash: Hex
  readonly leaves: number
}

/**
 * The committed statements of one network in one database, as a Merkle tree: a root over days, a day over its leaves.
 * Two databases that hold the same statements have the same root, whatever signatures they hold over them.
 */
export interface PriceHistory {
  /**
   * The days with any leaf in the range, in their order; the last may be cut off by the end of the range.
   *
   * @throws {TableUnavailableError} as all asynchronous methods do
   */
  readDays(range: HistoryRange): Promise<readonly UtcDayHash[]>
  /** The same from memory; undefined when the database would have to be asked. */
  getCachedDays(range: HistoryRange): readonly UtcDayHash[] | undefined
  /** When the newest undisputed row was observed, milliseconds since the Unix epoch; undefined until {@link readDays} has read it. */
  readonly newestObservedMs?: number | undefined
  /** The leaves of a day that lie in the range, in ascending order of id, the first `limit` of those beyond `after`. */
  readLeaves(
    day: UtcDay,
    range: HistoryRange,
    page: { readonly after?: StatementId | undefined; readonly limit: number },
  ): Promise<readonly HistoryLeaf[]>
  /** The statements with their signatures, disputed ones too, in no order; missing ones are left out. */
  readAttestations(ids: readonly StatementId[]): Promise<readonly Attestation[]>
}

/** The UTC day of a time, milliseconds since the Unix epoch. */
export function getUtcDay(timeMs: number): UtcDay {
  return Math.floor(timeMs / DAY_MS) as UtcDay
}

/** When a day begins, milliseconds since the Unix epoch. */
export function getUtcDayStartMs(day: UtcDay): number {
  return day * DAY_MS
}

/** Whether any part of a day lies in the range. */
export function rangeIncludesDay(range: HistoryRange, day: UtcDay): boolean {
  return day >= range.fromDay && getUtcDayStartMs(day) < range.untilMs
}

/** The root: SHA-256 over day ‖ hash of all days in ascending order, a day being four bytes, big-endian. */
export function computeHistoryRoot(days: Iterable<Pick<UtcDayHash, 'day' | 'hash'>>): Hex {
  const root = sha256.create()
  const number = new DataView(new ArrayBuffer(4))
  for (const { day, hash } of Array.from(days).toSorted((a, b) => a.day - b.day)) {
    number.setUint32(0, day)
    root.update(new Uint8Array(number.buffer)).update(fromHex(hash))
  }
  return toHex(root.digest())
}
