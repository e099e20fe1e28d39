import type { DailyHours } from '../../lib/time.ts'
import type { Address } from '../../protocol/address.ts'
import type { Round, StatementId } from '../../protocol/statement.ts'
import type { StoredRow } from '../write/stored-row.ts'
import type { PostgresPriceReader } from './postgres-price-reader.ts'

/** Reads the committed prices of one network. The other types in this file are its questions and answers. */
export type PriceReader = Omit<PostgresPriceReader, 'close'>

/** A row of the table, and whether it counts for the price of its round. */
export interface CommittedRow extends StoredRow {
  /** It counts for no price: another statement of its slot reached a quorum too, or it came too late for a signed day. */
  readonly excluded: boolean
}

/** Where a page of prices ends: the next begins after it, in descending time and then ascending id. */
export interface PricePosition {
  readonly observedAt: number
  readonly id: StatementId
}

export interface NetworkRound {
  readonly network: string
  readonly pair: string
  readonly round: Round
}

/** Where a row belongs that was written to the table of prices or of equivocations. */
export interface WrittenRow extends NetworkRound {
  readonly id: StatementId
}

export interface TableChanges {
  /** The clock of the database, milliseconds since the Unix epoch. */
  readonly nowMs: number
  /** Oldest first, with those of two minutes before the earlier look. */
  readonly written: readonly WrittenRow[]
  /** Statements whose slots other rows hold. */
  readonly disputed: readonly WrittenRow[]
}

export interface PriceFilter {
  readonly pair?: string | undefined
  /** Observed at or after, milliseconds since the Unix epoch. */
  readonly fromMs?: number | undefined
  /** Observed before, milliseconds since the Unix epoch. */
  readonly toMs?: number | undefined
}

export interface PriceQuery extends PriceFilter {
  readonly proposer?: Address | undefined
  readonly after?: PricePosition | undefined
  readonly limit: number
}

export interface PricePage {
  /** Newest observed first. Invalid rows are left out, so a page can have fewer than `limit`. */
  readonly prices: readonly CommittedRow[]
  /** Undefined when there is nothing after this page. */
  readonly next: PricePosition | undefined
}

/** Where a page of rounds ends: the next begins after it, in descending round and then ascending pair. */
export type RoundPosition = Omit<NetworkRound, 'network'>

export interface RoundQuery {
  readonly pair?: string | undefined
  readonly after?: RoundPosition | undefined
  readonly limit: number
}

export interface RoundPrice extends RoundPosition {
  /** Exact decimal text: the middle price, or the mean of the two middle ones. */
  readonly median: string
  /**
   * The price of the round: its median statement. It may change until the round is final, and later if a slot becomes
   * disputed.
   */
  readonly price: CommittedRow
  /** Whether the collect window has ended: no further statement of the round can reach a quorum. */
  readonly isFinal: boolean
}

/** The price of a round, and the undisputed proposals that it follows from. */
export interface CommittedRound extends RoundPrice {
  /** Ascending by proposer; prices are decimal text. */
  readonly proposals: readonly { readonly proposer: Address; readonly price: string }[]
}

export interface RoundPage {
  readonly rounds: readonly CommittedRound[]
  /** Undefined when there is nothing after this page. */
  readonly next: RoundPosition | undefined
}

/** The newest round of a pair that has an undisputed row. */
export interface LatestRound extends RoundPrice {
  /** Newest observed first; none is disputed. */
  readonly prices: readonly CommittedRow[]
}

export interface PriceAtTimeQuery {
  readonly pair: string
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number
  /** An older price does not count, milliseconds. @default two rounds */
  readonly maxAgeMs?: number | undefined
}

/** The price at a moment: the last one that was observed before or at it. */
export interface PriceAtTime extends PriceAtTimeQuery {
  /** Undefined if the last price is too old, there is none, or the moment is in the future. */
  readonly price: CommittedRound | undefined
  readonly isFuture: boolean
  /** Whether no other price can become the last one: all rounds up to this moment are final. */
  readonly isFinal: boolean
  readonly maxAgeMs: number
  /** When the last price before it and the first one after it were observed, if there are any. */
  readonly beforeMs: number | undefined
  readonly afterMs: number | undefined
}

export interface DayQuery {
  /** @default all */
  readonly pair?: string | undefined
  /** `UTC`, or the name of an IANA time zone. */
  readonly timezone: string
  /** Only the rounds that begin in these hours of each day. */
  readonly hours?: DailyHours | undefined
  /** The first day, as 2026-01-31. @default that of the first price */
  readonly from?: string | undefined
  /** The day after the last one. @default tomorrow */
  readonly to?: string | undefined
}

/** The prices of a day, those of the rounds that begin in it, as the API returns them: exact decimal text. */
export type DailyPrices = {
  readonly pair: string
  /** As 2026-01-31. */
  readonly day: string
  /** All are null for a day without a price. */
  readonly open: string | null
  readonly high: string | null
  readonly low: string | null
  readonly close: string | null
  readonly mean: string | null
  /** Number of rounds with a price. */
  readonly rounds: number
  /** Number of final rounds without a price. */
  readonly missing: number
  /** Whether all rounds of the day are final. */
  readonly final: boolean
  /** The id of the statement with the last price. */
  readonly closeId: StatementId | null
  /** Whether the signers have signed all rounds of the day. */
  readonly signed: boolean
}
