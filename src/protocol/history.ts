import { sha256 } from '@noble/hashes/sha2.js'
import { DAY_MS } from '../lib/time.ts'
import { type Hex, fromHex, toHex } from './hex.ts'
import type { Attestation, StatementId } from './statement.ts'

/** The number of UTC days since the Unix epoch. A statement belongs to the day on which its price was observed. */
export type UtcDay = number & { readonly __brand: 'Day' }

/** A time range that starts at the beginning of a day. */
export interface HistoryRange {
  readonly fromDay: UtcDay
  /** The exclusive end of the range, in milliseconds since the Unix epoch. */
  readonly untilMs: number
}

/** The part of a committed statement that goes into the hash of its day. */
export interface HistoryLeaf {
  readonly id: StatementId
  /** Whether another statement with the same pair, round and proposer also reached a quorum, either earlier or later. */
  readonly disputed: boolean
}

/** Selects up to `limit` leaves in ascending order of id, starting after the id `after`. */
export interface LeafPage {
  readonly after?: StatementId | undefined
  readonly limit: number
}

/** The leaves that one day had when they were read. */
export interface LeafList {
  getPage(page: LeafPage): readonly HistoryLeaf[]
}

/** The hash of all leaves of one day. */
export interface UtcDayHash {
  readonly day: UtcDay
  readonly hash: Hex
  /** The number of leaves, which is the number of committed statements on that day. */
  readonly leaves: number
}

/**
 * Presents the committed statements in a node's database as a hash tree with two levels: a root over the days, and one hash per
 * day over that day's statements. Nodes compare these hashes to find the statements that they are missing. Signatures are not
 * hashed, so two databases with the same statements have the same root.
 *
 * All asynchronous methods throw a `TableUnavailableError` if the database can't be read.
 */
export interface PriceHistory {
  /** Reads the hash of each day that has statements in the range, oldest first. The range may end partway through the last day. */
  readDays(range: HistoryRange): Promise<readonly UtcDayHash[]>
  /** Like {@link readDays}, but returns undefined if that would require a database query. */
  getCachedDays(range: HistoryRange): readonly UtcDayHash[] | undefined
  /** When the newest undisputed row was observed, in milliseconds since the Unix epoch. Undefined until {@link readDays} has run. */
  readonly newestObservedMs?: number | undefined
  /** Reads one page of a day's leaves within the range. */
  readLeaves(day: UtcDay, range: HistoryRange, page: LeafPage): Promise<readonly HistoryLeaf[]>
  /** Reads all pages at once. A database offers this because it has no index of a day's ids, and so scans the day for each page. */
  readLeafList?(day: UtcDay, range: HistoryRange): Promise<LeafList>
  /** Reads statements with their signatures, in any order. Disputed statements are included, and unknown ids are skipped. */
  readAttestations(ids: readonly StatementId[]): Promise<readonly Attestation[]>
}

export function getUtcDay(timeMs: number): UtcDay {
  return Math.floor(timeMs / DAY_MS) as UtcDay
}

export function getUtcDayStartMs(day: UtcDay): number {
  return day * DAY_MS
}

/** Returns whether any part of a day lies within the range. */
export function rangeIncludesDay(range: HistoryRange, day: UtcDay): boolean {
  return day >= range.fromDay && getUtcDayStartMs(day) < range.untilMs
}

/** Computes the history root: the SHA-256 hash of each day's number (4 bytes, big-endian) and hash, oldest day first. */
export function computeHistoryRoot(days: Iterable<Pick<UtcDayHash, 'day' | 'hash'>>): Hex {
  const hasher = sha256.create()
  const dayBytes = new DataView(new ArrayBuffer(4))
  for (const { day, hash } of Array.from(days).toSorted((a, b) => a.day - b.day)) {
    dayBytes.setUint32(0, day)
    hasher.update(new Uint8Array(dayBytes.buffer)).update(fromHex(hash))
  }
  return toHex(hasher.digest())
}
