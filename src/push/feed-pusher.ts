import { PriceError, type latestPrice } from '../client/index.ts'
import type { VerifiedPrice } from '../client/client.d.ts'
import type { Clock, Instant } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import type { Address } from '../protocol/address.ts'
import { type Hex, fromHex } from '../protocol/hex.ts'
import { type Price, formatPrice } from '../protocol/price.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import { type Round, roundAt } from '../protocol/statement.ts'
import { priceCalldata } from '../protocol/proofs/price-calldata.ts'
import type { Account, AccountState, Push, Settled } from './account.ts'
import type { Chain } from './chain.ts'
import { ChainError } from '../chain/chain-client.ts'
import { type DueReason, type PushRules, whyDue } from './due.ts'
import {
  type FeedConstants,
  FeedContract,
  type FeedPrice,
  type FeedSigners,
  revertOf,
  signersCalldata,
} from './feed-contract.ts'
import { FeedStatus, LATE_MS } from './feed-status.ts'
import {
  type NetworkSigners,
  PinnedNetwork,
  outdatedText,
  unlistedSigners,
  type versionsOf,
} from './network-members.ts'

export interface FeedOptions extends PushRules {
  readonly feed: Address
  /** Nodes of the network, see `latestPrice` of the client. */
  readonly nodes: readonly string[]
  /** The hash of a version of the network, whose signers the feed then follows. */
  readonly pin: VersionId | undefined
  /** A push waits for so long, so that another pusher can make it, milliseconds. */
  readonly delayMs: number
  /** The largest fee of a transaction, wei; undefined for what fits the chain. */
  readonly maxFee: bigint | undefined
  /** The largest fee of all transactions in 24 hours, wei; undefined for {@link DAILY_FEES} times that of one. */
  readonly maxFeePerDay: bigint | undefined
}

/** The configuration cannot work, whatever the chain and the nodes do. */
export class FeedOptionsError extends Error {
  override readonly name = 'FeedOptionsError'
}

const DAY_MS = 86_400_000
/** So many of the largest fees are permitted in a day: more than the heartbeat of an hour needs. */
const DAILY_FEES = 25n
/** A price is in the database one quiet period after its round has begun, milliseconds. */
const SHORTEST_MARGIN_MS = 60_000
/** A push is sent so long before the heartbeat ends, milliseconds, that its block is not late. */
const LEAD_MS = 20_000
/** A version has a price so long after its beginning, milliseconds, at the latest. */
const FIRST_PRICE_MS = 90_000
/** How often the signers are read, milliseconds. They are also read while they seem to be others than those of the network. */
const SIGNERS_MS = 3_600_000
/** Between requests to nodes, milliseconds, while a round may have a price, and otherwise. */
const EXPECTING_PAUSE_MS = 10_000
const IDLE_PAUSE_MS = 30_000
/** While a push is due. */
const BUSY_PAUSE_MS = 4_000
/** While it is due and cannot be made. */
const SLOW_PAUSE_MS = 15_000

const SIGNERS_ADVICE =
  '. If the network has other signers than the feed, call setSigners; deploy another feed if it differs in anything else'

/** Knows what one feed needs, and says why it does not have it. */
export class FeedPusher {
  readonly options: FeedOptions
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #chain: Chain
  readonly #account: Account
  readonly #contract: FeedContract
  readonly #latestPrice: typeof latestPrice
  readonly #network: PinnedNetwork | undefined
  #constants: FeedConstants | undefined
  #signers: (FeedSigners & { readonly owner: string; readonly readMs: number }) | undefined
  #stored: FeedPrice | undefined
  /** When the block was made in which the feed was read, milliseconds since the Unix epoch. */
  #blockMs = 0
  #price: VerifiedPrice | undefined
  /** Why the feed needs the newest price. */
  #reason: DueReason | undefined
  /** Since when. */
  #dueSince: Instant | undefined
  readonly status: FeedStatus
  balance: bigint | undefined
  /** Signers of the newest price that the feed does not know. */
  unlisted: readonly Address[] = []
  /** Why nothing more happens with this feed. */
  endedBy: Error | undefined

  constructor(
    components: {
      readonly clock: Clock
      readonly logger: Logger
      readonly chain: Chain
      readonly account: Account
      readonly latestPrice: typeof latestPrice
      readonly versionsOf: typeof versionsOf
    },
    options: FeedOptions,
  ) {
    this.options = options
    this.#clock = components.clock
    this.#logger = components.logger
    this.#chain = components.chain
    this.#account = components.account
    this.#latestPrice = components.latestPrice
    this.#network = options.pin && new PinnedNetwork(components, options.pin)
    this.status = new FeedStatus(components)
    this.#contract = new FeedContract(components.chain, options.feed)
    this.#account.pushesPerDay += DAY_MS / options.heartbeatMs
  }

  /** The pair, once it is known. */
  get pair(): string | undefined {
    return this.#constants?.pair
  }

  /** Milliseconds; undefined while the feed has no price. */
  get ageMs(): number | undefined {
    return this.#stored && this.#clock.now().wallMs - this.#stored.timeMs
  }

  /** For how long the feed has needed another price, whether or not there is one, milliseconds. */
  get dueMs(): number {
    return Math.max(this.#possibleMs, (this.ageMs ?? 0) - this.options.heartbeatMs, 0)
  }

  /** For how long a push has been due that can be made. */
  get #possibleMs(): number {
    return this.#dueSince === undefined ? 0 : this.#clock.now().monoMs - this.#dueSince.monoMs
  }

  /** The present signers of the network, if the feed has others. */
  get #missedSigners(): NetworkSigners | undefined {
    return this.#signers && this.#network?.missedBy(this.#signers)
  }

  /** For how long it has had other signers than the network, milliseconds; undefined if nobody has pinned that. */
  get outdatedMs(): number | undefined {
    const { wallMs } = this.#clock.now()
    return this.#network && wallMs - (this.#missedSigners?.sinceMs ?? wallMs)
  }

  /** How long the balance lasts at the current fees, if nothing but the heartbeat makes pushes due. */
  get balanceDays(): number | undefined {
    const { lastFee, pushesPerDay } = this.#account
    if (lastFee === undefined || lastFee === 0n || this.balance === undefined) return undefined
    return Number(this.balance / lastFee) / pushesPerDay
  }

  /** Which part of `--max-fee-per-day` the transactions of 24 hours can cost. */
  get dailyFeeRatio(): number {
    if (this.#constants === undefined) return 0
    const fee = this.#account.signedFor(this.options.feed).feeOfDay(this.#clock.now().monoMs)
    return Number(fee) / Number(this.#limits.maxFeePerDay)
  }

  get #limits(): Pick<Push, 'maxFee' | 'maxFeePerDay'> {
    const { maxFee = this.#chain.traits.maxFee, maxFeePerDay = DAILY_FEES * maxFee } = this.options
    return { maxFee, maxFeePerDay }
  }

  /** How long to wait before the next step, milliseconds. */
  get pauseMs(): number {
    if (this.#dueSince !== undefined) return this.dueMs > this.options.delayMs + LATE_MS ? SLOW_PAUSE_MS : BUSY_PAUSE_MS
    if (this.#constants === undefined || this.#price === undefined) return BUSY_PAUSE_MS
    const roundMs = (this.#price.round + 1) * this.#constants.intervalMs - this.#clock.now().wallMs
    const heartbeatMs = this.options.heartbeatMs - LEAD_MS - (this.ageMs ?? 0)
    const { untilChangeMs: changeMs = Infinity } = this.#network ?? {}
    const pauses = [
      IDLE_PAUSE_MS,
      roundMs > 0 ? roundMs : EXPECTING_PAUSE_MS,
      heartbeatMs,
      changeMs - LEAD_MS,
      changeMs,
    ]
    return Math.max(1_000, Math.min(...pauses.filter((pauseMs) => pauseMs > 0)))
  }

  /** Reads the newest price of the nodes. */
  async readPrice(): Promise<void> {
    const [fault] = await Promise.all([this.#network?.read(this.options.nodes), this.#readNodes()])
    this.status.noteFault('versions', fault)
    this.#updateReason()
  }

  async #readNodes(): Promise<void> {
    if (this.#constants === undefined || this.#signers === undefined) return
    const { pair, source, ...rules } = this.#constants
    const { signers, minimum } = this.#signers
    const { nodes } = this.options
    try {
      const price = await this.#latestPrice(pair, { nodes, signers, minimum, ...rules })
      if (price.source !== source) {
        const text = `the network has prices from ${price.source}, and the feed takes those from ${source} for ever: replace it by another feed`
        throw new PriceError('invalid', text)
      }
      if (price.id !== this.#price?.id && this.#network === undefined)
        this.unlisted = await unlistedSigners(nodes, price, signers)
      this.#price = price
      this.status.noteFault('nodes')
    } catch (error) {
      if (!(error instanceof PriceError)) throw error
      const isUnverified = ['too-few-signers', 'invalid'].includes(error.code)
      if (isUnverified) this.#signers = undefined
      const advice = isUnverified && this.#network === undefined ? SIGNERS_ADVICE : ''
      this.status.noteFault('nodes', `${error.message}${advice}`)
    }
  }

  /** Reads the feed. @returns whether it could be read */
  async readFeed({ block, balance }: AccountState): Promise<boolean> {
    try {
      this.#constants ??= await this.#readConstants()
      const [{ network } = this.#constants] = this.#network?.signers ?? []
      if (network !== this.#constants.network) {
        throw new FeedOptionsError(`--pin is of the network ${network}, and the feed of ${this.#constants.network}`)
      }
      const { signers } = await this.#readSigners(block.tag)
      if (signers.includes(this.#account.address)) {
        const text = 'is a signer of the feed: use a key of its own, which has nothing but the fees to lose'
        throw new FeedOptionsError(`${this.#account.address} ${text}`)
      }
      const stored = await this.#contract.latest(block.tag)
      if (this.#stored !== undefined && (stored?.round ?? -1) < this.#stored.round) {
        this.#logger.warn('a reorganisation of the chain has removed a price of the feed', {
          round: this.#stored.round,
        })
      }
      // The next push is due for another price, and other programs have their time again.
      if (stored?.round !== this.#stored?.round) this.#dueSince = undefined
      this.#stored = stored
      this.#blockMs = block.timeMs
      this.balance = balance
      this.#updateReason()
      this.status.noteFault('chain')
      return true
    } catch (error) {
      if (error instanceof FeedOptionsError) this.endedBy = error
      else if (error instanceof ChainError) this.status.noteFault('chain', error.message)
      else throw error
      return false
    }
  }

  async #readSigners(block: Hex): Promise<FeedSigners> {
    const nowMs = this.#clock.now().monoMs
    const known = this.#signers
    const isComplete = this.unlisted.length === 0 && this.#missedSigners === undefined
    if (known !== undefined && isComplete && nowMs < known.readMs + SIGNERS_MS) return known
    this.#signers = { ...(await this.#contract.signers(block)), readMs: nowMs }
    return this.#signers
  }

  async #readConstants(): Promise<FeedConstants> {
    const constants = await this.#contract.constants()
    const { intervalMs } = constants
    const { heartbeatMs } = this.options
    if (heartbeatMs < intervalMs + SHORTEST_MARGIN_MS) {
      const [least, given] = [(intervalMs + SHORTEST_MARGIN_MS) / 1_000, heartbeatMs / 1_000]
      throw new FeedOptionsError(
        `a heartbeat of ${given} s cannot be kept: the network has a price every ${intervalMs / 1_000} s, so it must be ${least} s or more`,
      )
    }
    const { address } = this.#account
    this.#logger.info(
      `the feed has ${constants.pair} of ${constants.network}; ${address} pays on chain ${this.#chain.id}`,
    )
    return constants
  }

  /**
   * What the feed needs now; undefined if nothing, or while it is left to another program.
   *
   * @param pending - stays as it is, if it is enough
   */
  next(pending: Push | undefined): Push | undefined {
    if (pending?.to === this.options.feed && pending.isUseful()) return pending
    const [price, reason] = [this.#price, this.#reason]
    if (this.#signers === undefined || this.#constants === undefined) return undefined
    const missed = this.#missedSigners
    if (missed !== undefined && this.#isOwner) {
      const round = roundAt(this.#clock.now().wallMs, this.#constants.intervalMs)
      return this.#pushOf(signersCalldata(missed), {
        name: `the list of signers in version ${missed.version} of the network`,
        content: `the ${missed.signers.length} signers of version ${missed.version}, and a minimum of ${missed.minimum}`,
        round,
        // Before the price of the round, and once in it, whatever servers answer.
        order: round - 0.5,
        reason: 'other signers',
        sinceMs: -Infinity,
        isUseful: () => this.#missedSigners?.version === missed.version,
      })
    }
    if (price === undefined || reason === undefined || this.#dueSince === undefined) return undefined
    if (this.#possibleMs < this.options.delayMs) return undefined
    return this.#pushOf(calldataOf(price, this.#signers), {
      name: `the price of round ${price.round}`,
      content: `${price.pair} ${price.price}`,
      round: price.round as Round,
      order: price.round,
      reason,
      sinceMs: this.#dueSince.monoMs,
      isUseful: () => this.#isUseful(price),
    })
  }

  #pushOf(
    data: Hex,
    push: Pick<Push, 'name' | 'content' | 'round' | 'order' | 'reason' | 'sinceMs' | 'isUseful'>,
  ): Push {
    return {
      ...push,
      to: this.options.feed,
      data,
      estimateGas: () => this.#contract.gasOf(this.#account.address, data),
      ...this.#limits,
      heartbeatsPerDay: BigInt(Math.ceil(DAY_MS / this.options.heartbeatMs)),
    }
  }

  get #isOwner(): boolean {
    return this.#signers?.owner === this.#account.address
  }

  /** Whether the feed can still take a price that was sent, and would not need the newest one at once after that. */
  #isUseful({ value, round, time }: VerifiedPrice): boolean {
    const { intervalMs, maxAgeMs } = this.#constants as FeedConstants
    if (round <= (this.#stored?.round ?? -1) || round * intervalMs + maxAgeMs <= this.#clock.now().wallMs) return false
    return this.#whyDue({ price: value as Price, round: round as Round, timeMs: time.getTime() }) === undefined
  }

  /** Whether the feed has to be read: it seems to need the newest price, or to have other signers. */
  get needsReading(): boolean {
    const lacksSigners = this.#isOwner && this.#missedSigners !== undefined
    return this.#reason !== undefined || this.#signers === undefined || lacksSigners
  }

  #updateReason(): void {
    if (this.#price === undefined) return
    this.#reason = this.#whyDue(this.#stored)
    this.#dueSince = this.#reason && (this.#dueSince ?? this.#clock.now())
    if (this.#reason === undefined) this.status.noteUpToDate()
  }

  /** Why the feed needs the newest price while it has this one. */
  #whyDue(stored: FeedPrice | undefined): DueReason | undefined {
    if (this.#price === undefined) return undefined
    const price = { price: this.#price.value as Price, round: this.#price.round as Round }
    // The next signers have not signed this price, so it has to last until there is one of theirs.
    const { untilChangeMs: changeMs = Infinity } = this.#network ?? {}
    const leadMs = changeMs <= LEAD_MS ? changeMs + FIRST_PRICE_MS : LEAD_MS
    // Contracts compute the age from the time of the block.
    const nowMs = Math.max(this.#clock.now().wallMs, this.#blockMs) + leadMs
    return whyDue(stored, price, { ...this.options, nowMs })
  }

  /** Sends what {@link next} returned. @returns whether other feeds of the account have to wait for it */
  async send(push: Push, state: AccountState): Promise<boolean> {
    try {
      const result = await this.#account.send(push, state)
      this.status.noteResult(result, push)
      return ['sent', 'replaced', 'pending', 'refused'].includes(result)
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      const revert = revertOf(error)
      // Another program was faster.
      if (revert?.startsWith('NotNewer') === true) return false
      const isRevert = revert !== undefined || /revert/i.test(error.message)
      this.status.noteResult(isRevert ? 'reverts' : 'fails', push, revert ?? error.message)
      if (isRevert) {
        // The feed may have other signers now, of whom too few have signed this price.
        this.#signers = undefined
        this.#price = undefined
      } else this.#chain.changeServer()
      return false
    }
  }

  /** Notes what became of a transaction. */
  settle(settled: Settled): void {
    const [fee, balance] = [this.#account.lastFee ?? 0n, this.balance ?? 0n].map((wei) => formatPrice(wei as Price))
    this.status.noteOutcome(settled, { fee, balance, balanceDays: Math.floor(this.balanceDays ?? 0) })
  }

  /** Updates the status. @param chain - what concerns all feeds of the account */
  report(chain: { readonly problems: readonly string[]; readonly warnings: readonly string[] }): void {
    const warnings = (this.#price?.problems ?? []).map(({ node, message }) => `${node}: ${message}`)
    if (this.unlisted.length > 0) {
      warnings.push(`the feed does not know these signers of the network, call setSigners: ${this.unlisted.join(', ')}`)
    }
    const missed = this.#missedSigners
    if (missed !== undefined && this.#signers !== undefined && (this.outdatedMs ?? 0) >= LATE_MS) {
      warnings.push(outdatedText(missed, this.#signers))
    }
    if (this.dailyFeeRatio >= 0.5) warnings.push('transactions of 24 hours can cost half of --max-fee-per-day, or more')
    const { delayMs, heartbeatMs } = this.options
    this.status.update({
      endedBy: this.endedBy,
      hasPrice: this.#price !== undefined,
      dueSince: this.#dueSince && { wallMs: this.#dueSince.wallMs, monoMs: this.#dueSince.monoMs + delayMs },
      overdueMs: (this.ageMs ?? 0) - heartbeatMs,
      problems: chain.problems,
      warnings: [...warnings, ...chain.warnings],
    })
  }
}

/** With as many signatures as the feed needs: each further one costs gas. */
function calldataOf({ value, time, proposer, signatures }: VerifiedPrice, { minimum }: FeedSigners): Hex {
  const needed = signatures.slice(0, minimum)
  return priceCalldata({
    statement: { price: value as Price, observedAt: time.getTime(), proposer: proposer as Address },
    signatures: new Map(needed.map(({ signer, signature }) => [signer as Address, fromHex(signature)])),
  })
}
