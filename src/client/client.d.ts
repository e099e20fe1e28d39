/** Reads prices of a gossip-price network, and verifies their signatures where they are used. */

/**
 * The newest price of a pair: the median of the statements that the nodes have of its round.
 *
 * @param pair - such as `ETH-USD`
 * @throws {PriceError} when no node has a price that meets the options
 */
export declare function latestPrice(pair: string, options: PriceOptions): Promise<VerifiedPrice>

/**
 * The newest price, and then the price of every later round. A round comes again, with another `id`, when its median
 * changes because more of its statements are stored, or with `provisional: false` when a provisional price is stored.
 * Reconnects and continues after interruptions, for as long as it takes. Without `onProblem`, it warns on the console once
 * per interruption, so that a wrong option doesn't look like the wait for the next round.
 *
 * @throws {PriceError} with the code `options`, and no other
 */
export declare function watchPrices(pair: string, options: PriceOptions): AsyncGenerator<VerifiedPrice, void, undefined>

/**
 * The price of each round that was observed from `start` until before `end`, in ascending order. Rounds that have no price are
 * left out: see `round`.
 *
 * @param end - undefined: now
 * @throws {PriceError} unless the whole period was read. The message names what is missing
 */
export declare function prices(
  pair: string,
  start: Moment,
  end: Moment | undefined,
  options: PriceOptions,
): Promise<VerifiedPrice[]>

/**
 * The price at a moment: the last one that was observed before or at it, unless that is older than `maxAgeMs`, by default two
 * rounds. For a list, the price at each moment, in the same order.
 *
 * @throws {PriceError} when there is none. The message names the gap
 */
export declare function priceAt(pair: string, time: Moment, options: PriceOptions): Promise<VerifiedPrice>
export declare function priceAt(
  pair: string,
  times: readonly (Moment | null | undefined)[],
  options: PriceOptions & { readonly onMissing: NonNullable<PriceOptions['onMissing']> },
): Promise<(VerifiedPrice | undefined)[]>
export declare function priceAt(pair: string, times: readonly Moment[], options: PriceOptions): Promise<VerifiedPrice[]>

/**
 * The prices of each day from that of `start` until before `end`. A price belongs to the day in which its round begins, in
 * `timeZone`.
 *
 * @param end - undefined: now
 * @throws {PriceError} as {@link prices} does
 */
export declare function dailyPrices(
  pair: string,
  start: Moment,
  end: Moment | undefined,
  options: PriceOptions,
): Promise<DailyPrice[]>

/**
 * All prices of the days that some moments need, with what proves them to others. Nodes learn the days, and not the moments.
 *
 * @param moments - a time needs the prices among which {@link priceAt} finds the last one before it, and a day such as
 *   `2026-11-20` those of all its rounds, in `timeZone`
 * @returns each UTC day once, in ascending order. Days of simulated prices are shorter
 * @throws {PriceError} when no node has prices. If only some days cannot be read, they have an `error`
 */
export declare function pricesWithProof(
  pair: string,
  moments: readonly Moment[],
  options: PriceOptions,
): Promise<PricesOfDay[]>

/** A time, or as text `2026-11-20T14:05:00Z`, also with an offset, or a day such as `2026-11-20`, which begins in `timeZone`. */
export type Moment = Date | string

export type PriceOptions = NodeOptions & (SignerOptions | PinOptions)

/** Whom you trust: the signers of a network. */
export interface SignerOptions {
  /**
   * All signers of the network, as in `GP_SIGNERS`: `ADDRESS` or `ADDRESS@FROM-TO`. Those of today are enough for past prices
   * whose days are signed.
   */
  readonly signers: readonly string[]
  /** How many of them must have signed a price, as in `GP_MINIMUMSIGNERCOUNT`. @default 3 */
  readonly minimum?: number | undefined
  /** The name of the network, as in `GP_NETWORK`. @default 'gossip-price' */
  readonly network?: string | undefined
  /**
   * The length of a round, milliseconds: `GP_FETCHPRICEINTERVAL` times 1,000. Needed if the key of a former signer may be
   * stolen: it could sign old rounds today. @default any whole number of seconds that fits
   */
  readonly intervalMs?: number | undefined
  readonly pin?: undefined
}

/** Whom you trust: the members of a network that is described by signed versions. */
export interface PinOptions {
  /** The hash of any of its versions. Signers and quorum of each round follow from it, also after changes. */
  readonly pin: string
  readonly signers?: undefined
  readonly minimum?: undefined
  readonly network?: undefined
  readonly intervalMs?: undefined
}

/** Functions ignore those that only concern others. */
export interface NodeOptions {
  /**
   * Addresses of nodes, such as `https://prices.example.com`, also with a path. All are asked, and one that responds is
   * enough. With three or more, no single one can influence which of the signed prices is chosen.
   */
  readonly nodes: readonly string[]
  /** The greatest age of a price, milliseconds. @default 900_000; two rounds for `priceAt` */
  readonly maxAgeMs?: number | undefined
  /**
   * How long a node may take for each response, milliseconds. For the newest price, the others have one second more than the
   * first. @default 10_000
   */
  readonly timeoutMs?: number | undefined
  /**
   * Whether prices count as soon as they are signed, within seconds, and not only when they are written: as soon as
   * `minimum` proposals of a round have enough signatures. Such a price may still change. @default false
   */
  readonly provisional?: boolean | undefined
  /** In which days begin, such as `Europe/Berlin`. @default 'UTC' */
  readonly timeZone?: string | undefined
  /** For `dailyPrices`: only the rounds that begin in these hours of each day, in `timeZone`, such as `['15:00', '16:00']`. */
  readonly hours?: readonly [from: string, to: string] | undefined
  /**
   * For `priceAt` with a list: is told of each moment without a price, also where the list has no time, and of its index. The
   * result then has `undefined` there; without this function, the whole request fails.
   */
  readonly onMissing?: ((error: PriceError, index: number) => void) | undefined
  /** For `watchPrices`: begin with the round after this one, to continue where an earlier process stopped. */
  readonly afterRound?: number | undefined
  /** Ends the iteration of `watchPrices`; other functions throw its reason. */
  readonly signal?: AbortSignal | undefined
  /** Called for each node that doesn't respond or returns invalid data. It replaces the warnings of `watchPrices`. */
  readonly onProblem?: ((problem: NodeProblem) => void) | undefined
  /** Is told how much of a long request is done, from 0 to 1. */
  readonly onProgress?: ((part: number) => void) | undefined
}

export type WatchOptions = PriceOptions

/** A price that enough signers have signed. */
export interface VerifiedPrice {
  readonly network: string
  readonly pair: string
  /** Exact decimal text, such as `3021.455`. */
  readonly price: string
  /** The price times 10^18; as text in JSON. */
  readonly value: bigint
  /** When it was observed. */
  readonly time: Date
  readonly round: number
  /**
   * Whether some statements of the round are not written yet, so that its price may still change. Always false without the
   * option `provisional`.
   */
  readonly provisional: boolean
  /** Of the statement that was signed: its EIP-712 digest. */
  readonly id: string
  /** The exchange or other source. */
  readonly source: string
  /** The signer that observed the price. */
  readonly proposer: string
  /**
   * Those of your signers that signed it, in ascending order, with their signatures: r, s, v. Empty if `dayRecord` proves it:
   * then nobody needs them.
   */
  readonly signatures: readonly { readonly signer: string; readonly signature: string }[]
  /** The id of the signed record of its day, which proves past prices; undefined if its own signatures do. */
  readonly dayRecord?: string | undefined
  /** Nodes that did not contribute to this price. */
  readonly problems: readonly NodeProblem[]
}

/** Prices are exact decimal text, and undefined if no round of the day has one. */
export interface DailyPrice {
  /** Such as `2026-11-20`. */
  readonly day: string
  readonly open: string | undefined
  readonly high: string | undefined
  readonly low: string | undefined
  readonly close: string | undefined
  /** Of the statement with the last price: its proof is at `/v1/prices/ID` of every node. */
  readonly closeId: string | undefined
  /** Of the prices of all rounds, rounded to 18 decimals. */
  readonly mean: string | undefined
  /** How many rounds have a price. */
  readonly rounds: number
  /** How many have none, until now. */
  readonly missing: number
  /** Whether signed records prove all of the day: nobody can add, remove or change a price of it any more. */
  readonly signed: boolean
}

/** The price of each round of a day. */
export interface PricesOfDay {
  readonly start: Date
  readonly end: Date
  /** All prices that were observed before it are there: it is `end`, unless there is an `error`. */
  readonly until: Date
  /** The length of a round, milliseconds. */
  readonly intervalMs: number
  /** The network's longest quiet period during this day. It is only known with the option `pin`. */
  readonly quietPeriodMs?: number | undefined
  /** In ascending order, without rounds that have none. */
  readonly prices: readonly VerifiedPrice[]
  /**
   * JSON text: what the signers have signed of the day, as `/v1/rounds/signed` lists it, and `signed`, the record that proves it.
   * `stamp` is its timestamp, if a node has one: this client does not verify it. Undefined before they have signed it;
   * then each price has their `signatures`.
   */
  readonly proof: string | undefined
  /** The leaf of each round of `proof` in the Merkle tree of the day, 32 bytes each: paths to single rounds follow from them. */
  readonly leaves?: Uint8Array | undefined
  /** Why prices are missing. */
  readonly error: PriceError | undefined
}

/**
 * - `too-old`: the newest price is older than `maxAgeMs`
 * - `too-few-signers`: fewer than `minimum` of the signers signed it
 * - `invalid`: the data is not what was signed, or of another network
 * - `no-price`: there is no price of this pair
 * - `unreachable`: no response, or an HTTP error
 */
export type ProblemCode = 'too-old' | 'too-few-signers' | 'invalid' | 'no-price' | 'unreachable'

export interface NodeProblem {
  readonly node: string
  readonly code: ProblemCode
  readonly message: string
}

export declare class PriceError extends Error {
  /** `options`: an option is missing or invalid. */
  readonly code: ProblemCode | 'options'
  /** What is wrong with each node. */
  readonly problems: readonly NodeProblem[]
  constructor(code: ProblemCode | 'options', message: string, problems?: readonly NodeProblem[])
}
