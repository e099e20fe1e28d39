import { ChainError } from '../chain/chain-client.ts'
import type { VerifiedPrice } from '../client/client.d.ts'
import type { Instant } from '../lib/clock.ts'
import { DAY_MS } from '../lib/time.ts'
import type { Address } from '../protocol/address.ts'
import { type Hex, fromHex } from '../protocol/hex.ts'
import { DEVIATION_SCALE } from '../protocol/network.ts'
import type { Price } from '../protocol/price.ts'
import { encodeSubmitCalldata } from '../protocol/proofs/price-calldata.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import type { Account, AccountState, TransactionRequest } from './account.ts'
import { FeedAudit } from './feed-audit.ts'
import {
  type FeedConstants,
  type FeedPrice,
  type FeedSigners,
  decodeRevertReason,
  encodeSetSigners,
} from './feed-contract.ts'
import { type FeedComponents, type FeedOptions, FeedState } from './feed-state.ts'
import { FeedStatus, REPORT_DELAY_MS } from './feed-status.ts'
import { getMaxSendableAgeMs } from './submission-window.ts'

type DueReason = 'first price' | 'heartbeat' | 'deviation' | 'replacing an unsigned price'

/** A transaction that a feed needs. */
export interface FeedPush extends TransactionRequest {
  readonly pusher: FeedPusher
  /** What it has, as `the price of round 5`. */
  readonly name: string
  /** What the feed has after it, as `ETH-USD 3021.455`. */
  readonly content: string
  readonly round: number
  readonly reason: DueReason | 'other signers'
  /** Since when it is due, milliseconds on the monotonic clock. */
  readonly dueSinceMs: number
  /** Whether the feed would need no other transaction at once after it. */
  readonly isUseful: () => boolean
}

/** So many of the largest fees are permitted in a day: more than the heartbeat of an hour needs. */
const DEFAULT_DAILY_FEE_MULTIPLE = 25n
/** A push is sent so long before the heartbeat ends, milliseconds, that its block is not late. */
const HEARTBEAT_LEAD_MS = 20_000
/** A version has a price so long after its beginning, milliseconds, at the latest. */
const FIRST_PRICE_MS = 90_000
/** Between requests to nodes, milliseconds, while a round may have a price, and otherwise. */
const EXPECTING_PAUSE_MS = 10_000
const IDLE_PAUSE_MS = 30_000
/** While a push is due. */
const BUSY_PAUSE_MS = 4_000
/** While it is due and cannot be made. */
const SLOW_PAUSE_MS = 15_000

/** Decides which transactions one feed needs, and when. */
export class FeedPusher {
  readonly #components: FeedComponents
  readonly account: Account<FeedPush>
  readonly state: FeedState
  readonly audit: FeedAudit
  readonly status: FeedStatus
  /** Why the feed needs the newest price, since when, and the round that it had then. */
  due: { readonly reason: DueReason; readonly since: Instant; readonly after: Round | undefined } | undefined

  constructor(components: FeedComponents, options: FeedOptions) {
    this.#components = components
    this.account = components.account
    this.state = new FeedState(components, options)
    this.audit = new FeedAudit(components, this.state)
    this.status = new FeedStatus(components, this.state, this.audit)
    this.account.pushesPerDay += DAY_MS / options.heartbeatMs
  }

  get #now(): Instant {
    return this.#components.clock.now()
  }

  /** For how long the feed has needed another price, whether or not there is one, milliseconds. */
  get dueForMs(): number {
    const { ageMs = 0, options } = this.state
    return Math.max(this.#now.monoMs - (this.due?.since.monoMs ?? Infinity), ageMs - options.heartbeatMs, 0)
  }

  /** Which part of `--max-fee-per-day` the transactions of 24 hours can cost. */
  get dailyFeeRatio(): number {
    const fee = this.account.getSignedTransactions(this.state.options.feed).getDailyFees(this.#now.monoMs)
    return fee === 0n ? 0 : Number(fee) / Number(this.#limits.maxFeePerDay)
  }

  get #limits(): Pick<TransactionRequest, 'maxFee' | 'maxFeePerDay'> {
    const { maxFee = this.#components.chain.traits.maxFee, maxFeePerDay = DEFAULT_DAILY_FEE_MULTIPLE * maxFee } =
      this.state.options
    return { maxFee, maxFeePerDay }
  }

  /** How long to wait before the next step, milliseconds. */
  get pauseMs(): number {
    const { constants, networkPrice: price, ageMs = 0, network, options } = this.state
    if (this.due !== undefined) return this.dueForMs > options.delayMs + REPORT_DELAY_MS ? SLOW_PAUSE_MS : BUSY_PAUSE_MS
    if (constants === undefined || price === undefined) return BUSY_PAUSE_MS
    const roundMs = (price.round + 1) * constants.intervalMs - this.#now.wallMs
    const changeMs = network?.untilChangeMs ?? Infinity
    const eventsMs = [options.heartbeatMs - HEARTBEAT_LEAD_MS - ageMs, changeMs - HEARTBEAT_LEAD_MS, changeMs].filter(
      (ms) => ms > 0,
    )
    return Math.max(1_000, Math.min(IDLE_PAUSE_MS, roundMs > 0 ? roundMs : EXPECTING_PAUSE_MS, ...eventsMs))
  }

  /** Finds out whether a price is due, after something was read. @returns whether one is */
  updateDue(): boolean {
    const { storedPrice: stored } = this.state
    const reason = this.#getDueReason(stored)
    // After another price, other programs have their time again.
    const since = (this.due?.after === stored?.round ? this.due?.since : undefined) ?? this.#now
    this.due = reason && { reason, since, after: stored?.round }
    if (reason === undefined) this.status.recordUpToDate()
    return reason !== undefined
  }

  /** Why the feed needs the newest price while it has this one. */
  #getDueReason(stored: FeedPrice | undefined): DueReason | undefined {
    const { networkPrice: price, network, blockTimeMs: blockMs, options } = this.state
    const isReplaceable = stored !== undefined && price !== undefined && price.round > stored.round
    if (isReplaceable && this.audit.isUnsigned(stored)) return 'replacing an unsigned price'
    // The next signers have not signed this price, so it has to last until there is one of theirs.
    const changeMs = network?.untilChangeMs ?? Infinity
    const leadMs = changeMs <= HEARTBEAT_LEAD_MS ? changeMs + FIRST_PRICE_MS : HEARTBEAT_LEAD_MS
    // Contracts compute the age from the time of the block.
    const nowMs = Math.max(this.#now.wallMs, blockMs) + leadMs
    return price && getDueReason(stored, toFeedPrice(price), { ...options, nowMs })
  }

  /**
   * What the feed needs now, the most urgent first; no price while that is left to another program.
   *
   * @param pending - stays as it is, if it is enough
   */
  listDuePushes(pending: FeedPush | undefined): readonly FeedPush[] {
    const { constants, signers } = this.state
    if (pending?.pusher === this && pending.isUseful()) return [pending]
    if (constants === undefined || signers === undefined) return []
    return [this.#createSignersPush(constants), this.#createPricePush(constants, signers)].filter(
      (push) => push !== undefined,
    )
  }

  #createSignersPush({ intervalMs }: FeedConstants): FeedPush | undefined {
    const { expectedSigners: missed, shouldUpdateSigners: needsSigners, storedPrice: stored } = this.state
    if (missed === undefined || !needsSigners) return undefined
    const { signers, minimum, version } = missed
    const round = getRoundAt(this.#now.wallMs, intervalMs)
    return {
      ...this.#createCall(encodeSetSigners(missed)),
      name: `the list of signers in version ${version.number} of the network`,
      content: `the ${signers.length} signers of version ${version.number}, and a minimum of ${minimum}`,
      round,
      reason: 'other signers',
      // Once before the next price, whatever servers answer.
      order: stored?.round === round ? round + 0.5 : round - 0.5,
      dueSinceMs: -Infinity,
      isUseful: () => this.state.expectedSigners?.version.number === version.number,
    }
  }

  #createPricePush({ maxAgeMs }: FeedConstants, { minimum }: FeedSigners): FeedPush | undefined {
    const { networkPrice: price, options } = this.state
    const { due } = this
    if (price === undefined || due === undefined || this.#now.monoMs < due.since.monoMs + options.delayMs)
      return undefined
    if (this.#isExpiring(price)) return undefined
    const { round } = price
    return {
      ...this.#createCall(encodeSubmission(price, minimum)),
      name: `the price of round ${round}`,
      content: `${price.pair} ${price.price}`,
      round,
      reason: due.reason,
      // Changes of the price leave what the heartbeat alone needs.
      reservedTransactions: due.reason === 'deviation' ? BigInt(Math.ceil(DAY_MS / options.heartbeatMs)) : 0n,
      order: round,
      dueSinceMs: due.since.monoMs,
      isUseful: () => {
        const isTaken =
          round > (this.state.storedPrice?.round ?? -1) && price.time.getTime() + maxAgeMs > this.#now.wallMs
        return isTaken && this.#getDueReason(toFeedPrice(price)) === undefined
      },
    }
  }

  /** Whether the network's newest price is too old to send, so that the feed has to wait for the next round. */
  get isWaitingForRound(): boolean {
    return this.state.networkPrice !== undefined && this.#isExpiring(this.state.networkPrice)
  }

  #isExpiring({ time }: VerifiedPrice): boolean {
    const { constants, blockTimeMs: blockMs } = this.state
    const ageMs = Math.max(this.#now.wallMs, blockMs) - time.getTime()
    return ageMs > getMaxSendableAgeMs(constants?.maxAgeMs ?? Infinity)
  }

  #createCall(data: Hex): Omit<TransactionRequest, 'order'> & Pick<FeedPush, 'pusher'> {
    const { contract } = this.state
    const estimateGas = (): Promise<bigint> => contract.estimateGas(this.account.address, data)
    return { pusher: this, to: contract.address, data, estimateGas, ...this.#limits, reservedTransactions: 0n }
  }

  /** Sends what {@link listDuePushes} returned. @returns whether other transactions of the account have to wait for it */
  async send(push: FeedPush, state: AccountState): Promise<boolean> {
    try {
      const result = await this.account.send(push, state)
      this.status.recordAttempt(result, push)
      return ['sent', 'replaced', 'pending', 'refused'].includes(result)
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      const revert = decodeRevertReason(error)
      // Another program was faster.
      if (revert?.startsWith('NotNewer') === true) return false
      const isRevert = revert !== undefined || error.kind === 'reverted'
      this.status.recordAttempt(isRevert ? 'reverts' : 'fails', push, revert ?? error.message)
      if (!isRevert) this.#components.chain.demoteEndpoint()
      else if (push.reason !== 'other signers') this.state.forgetPrice()
      // A failure of the server is no reason to let a price pass the signers.
      return !isRevert && push.reason === 'other signers'
    }
  }
}

/** Why a feed needs a price now; undefined while it does not, or when the price is not newer than that of the feed. */
export function getDueReason(
  stored: FeedPrice | undefined,
  next: { readonly price: Price; readonly round: Round },
  { nowMs, heartbeatMs, deviation }: Pick<FeedOptions, 'heartbeatMs' | 'deviation'> & { readonly nowMs: number },
): DueReason | undefined {
  if (stored === undefined) return 'first price'
  if (next.round <= stored.round) return undefined
  if (nowMs - stored.timeMs >= heartbeatMs) return 'heartbeat'
  const difference = next.price > stored.price ? next.price - stored.price : stored.price - next.price
  return difference * DEVIATION_SCALE >= stored.price * deviation ? 'deviation' : undefined
}

function toFeedPrice({ value, round, time }: VerifiedPrice): FeedPrice {
  return { price: value as Price, round: round as Round, timeMs: time.getTime() }
}

/** With as many signatures as the feed needs: each further one costs gas. */
function encodeSubmission({ value, time, proposer, signatures }: VerifiedPrice, minimum: number): Hex {
  const needed = signatures.slice(0, minimum)
  return encodeSubmitCalldata({
    statement: { price: value as Price, observedAt: time.getTime(), proposer: proposer as Address },
    signatures: new Map(needed.map(({ signer, signature }) => [signer as Address, fromHex(signature)])),
  })
}
