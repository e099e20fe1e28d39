import type { VerifiedPrice } from '../client/client.d.ts'
import { PriceError, type latestPrice } from '../client/index.ts'
import { ChainError } from '../chain/chain-client.ts'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import type { Address } from '../protocol/address.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import type { Account } from './account.ts'
import type { Block, Chain } from './chain.ts'
import {
  type FeedConstants,
  FeedContract,
  type FeedPrice,
  type FeedSigners,
  type OwnedSigners,
} from './feed-contract.ts'
import type { FeedPush } from './feed-pusher.ts'
import { PinnedNetwork, areSame, type requestNode, signersOfPrice, type versionsOf } from './network-members.ts'
import { getToleratedAgeMs } from './submission-window.ts'

export interface FeedOptions {
  readonly feed: Address
  /** The greatest age of the price in the feed, milliseconds. */
  readonly heartbeatMs: number
  /** The least difference of a new price that is worth a transaction, in parts of DEVIATION_SCALE. */
  readonly deviation: bigint
  /** Nodes of the network, see `latestPrice` of the client. */
  readonly nodes: readonly string[]
  /** The hash of a version of the network, whose signers the feed then follows. */
  readonly pin: VersionId | undefined
  /** A push waits for so long, so that another pusher can make it, milliseconds. */
  readonly delayMs: number
  /** The largest fee of a transaction, and of all in 24 hours, wei; undefined for what fits the chain. */
  readonly maxFee: bigint | undefined
  readonly maxFeePerDay: bigint | undefined
  /** The operator knows about the unsigned and unverified prices up to this round, so they are no longer reported. */
  readonly acknowledgedRound: number | undefined
}

export interface FeedComponents {
  readonly clock: Clock
  readonly logger: Logger
  readonly chain: Chain
  readonly account: Account<FeedPush>
  readonly latestPrice: typeof latestPrice
  readonly versionsOf: typeof versionsOf
  readonly requestNode: typeof requestNode
}

/** The configuration cannot work, whatever the chain and the nodes do. */
export class FeedOptionsError extends Error {
  override readonly name = 'FeedOptionsError'
}

/** A price is in the database one quiet period after its round has begun, milliseconds. */
const SHORTEST_MARGIN_MS = 60_000
/** After this time, the signers are read again with the feed, milliseconds; at once while they seem to be wrong. */
const SIGNERS_MS = 240_000

const SIGNERS_ADVICE =
  '. If the network has other signers than the feed, call setSigners; deploy another feed if it differs in anything else'

type FaultSource = 'chain' | 'nodes' | 'versions' | 'signers'

/** What a feed and its network had when they were last read. */
export class FeedState {
  readonly #components: FeedComponents
  readonly options: FeedOptions
  readonly contract: FeedContract
  /** Undefined if nobody has pinned it. */
  readonly network: PinnedNetwork | undefined
  constants: FeedConstants | undefined
  signers: OwnedSigners | undefined
  /** When they were read, on the monotonic clock; undefined if they have to be read now. */
  #signersReadMs: number | undefined
  /** The signer list with which a price from the nodes was last verified. */
  workingSigners: FeedSigners | undefined
  /** The signers that the last observed change of the feed's list removed. */
  #removedSigners: readonly Address[] = []
  stored: FeedPrice | undefined
  /** When the block was made in which the feed was read, milliseconds since the Unix epoch. */
  blockMs = 0
  /** The newest price of the network that the feed would take. */
  price: VerifiedPrice | undefined
  /** Its signers that the feed does not know: new members of the network, if the nodes are honest. */
  unlisted: readonly Address[] = []
  /** What does not work, and since when, on the monotonic clock. */
  readonly faults = new Map<FaultSource, { readonly text: string; readonly sinceMs: number }>()
  /** Why nothing more happens with this feed. */
  endedBy: Error | undefined

  constructor(components: FeedComponents, options: FeedOptions) {
    this.#components = components
    this.options = options
    this.contract = new FeedContract(components.chain, options.feed)
    this.network = options.pin && new PinnedNetwork(components, options.pin)
  }

  /** Milliseconds; undefined while the feed has no price. */
  get ageMs(): number | undefined {
    return this.stored && this.#components.clock.now().wallMs - this.stored.timeMs
  }

  /** The present signers of the network, if the feed has others. */
  get missedSigners(): ReturnType<PinnedNetwork['missedBy']> {
    return this.signers && this.network?.missedBy(this.signers)
  }

  /** For how long it has had other signers than the network, milliseconds; undefined if nobody has pinned that. */
  get outdatedMs(): number | undefined {
    const { wallMs } = this.#components.clock.now()
    return this.network && wallMs - (this.missedSigners?.sinceMs ?? wallMs)
  }

  /** Whether the feed has other signers than the network, and this program replaces them. */
  get needsSigners(): boolean {
    const isOwner = this.signers?.owner === this.#components.account.address
    return isOwner && this.missedSigners !== undefined && this.missedSigners.fault === undefined
  }

  /**
   * The members that the owner has removed from the feed by hand, and that following the network adds back. After a restart,
   * the only sign of that is a list that the network has never had.
   */
  get signersToRestore(): readonly Address[] {
    const { signers: feed, missedSigners, network } = this
    if (feed === undefined || missedSigners === undefined) return []
    const missing = missedSigners.signers.filter((signer) => !feed.signers.includes(signer))
    return network?.hasHad(feed) === true ? missing.filter((signer) => this.#removedSigners.includes(signer)) : missing
  }

  get needsReading(): boolean {
    return this.#signersReadMs === undefined || this.needsSigners
  }

  /** Notes that something does not work, or that it does. */
  noteFault(source: FaultSource, text?: string): void {
    const sinceMs = this.faults.get(source)?.sinceMs ?? this.#components.clock.now().monoMs
    if (text === undefined) this.faults.delete(source)
    else this.faults.set(source, { text, sinceMs })
  }

  /** The feed would not take the price: it may have other signers now. */
  forgetPrice(): void {
    this.#signersReadMs = undefined
    this.price = undefined
  }

  /** Reads the newest price of the nodes, and the versions of the network. */
  async readNodes(): Promise<void> {
    const { nodes } = this.options
    // No price waits for the slowest node.
    void this.network?.read(nodes).then((fault) => this.noteFault('versions', fault))
    if (this.constants === undefined || this.signers === undefined) return
    const { pair, source, ...rules } = this.constants
    const { signers, minimum } = this.signers
    try {
      const price = await this.#components.latestPrice(pair, { nodes, signers, minimum, ...rules })
      this.workingSigners = { signers, minimum }
      if (price.source !== source) {
        this.noteFault('nodes', `the network has prices from ${price.source}, and this feed takes only ${source}`)
        return
      }
      if (price.id !== this.price?.id && this.network === undefined) {
        this.unlisted = (await signersOfPrice(nodes, price.id)).filter((signer) => !signers.includes(signer))
      }
      this.price = price
      this.noteFault('nodes')
    } catch (error) {
      if (!(error instanceof PriceError)) throw error
      // A single missed round exceeds a short submission window, but the feed only needs a price by its next heartbeat.
      const ageMs = this.#components.clock.now().wallMs - (this.price?.time.getTime() ?? -Infinity)
      if (error.code === 'too-old' && ageMs < getToleratedAgeMs(rules.intervalMs)) {
        this.noteFault('nodes')
        return
      }
      const isUnverified = ['too-few-signers', 'invalid'].includes(error.code)
      if (isUnverified) this.#signersReadMs = undefined
      this.noteFault('nodes', `${error.message}${isUnverified && this.network === undefined ? SIGNERS_ADVICE : ''}`)
    }
  }

  /** @returns whether it could be read */
  async readFeed({ tag, timeMs }: Block): Promise<boolean> {
    const { logger, account, chain } = this.#components
    try {
      if (this.constants === undefined) {
        this.constants = await this.contract.constants()
        const { pair, network } = this.constants
        logger.info(`the feed has ${pair} of ${network}; ${account.address} pays on chain ${chain.id}`)
      }
      const feed = { ...this.constants, ...(await this.#readSigners(tag)) }
      checkOptions(feed, { ...this.options, payer: account.address })
      const { network } = this.network?.versions[0]?.version ?? feed
      if (network !== feed.network) {
        throw new FeedOptionsError(`--pin is of the network ${network}, and the feed of ${feed.network}`)
      }
      const [earlier, stored] = [this.stored, await this.contract.latest(tag)]
      if (earlier !== undefined && (stored?.round ?? -1) < earlier.round) {
        logger.warn('a reorganisation of the chain has removed a price of the feed', { round: earlier.round })
      }
      this.stored = stored
      this.blockMs = timeMs
      this.noteFault('chain')
      return true
    } catch (error) {
      if (error instanceof FeedOptionsError) this.endedBy = error
      else if (error instanceof ChainError) this.noteFault('chain', error.message)
      else throw error
      return false
    }
  }

  async #readSigners(block: Block['tag']): Promise<OwnedSigners> {
    const nowMs = this.#components.clock.now().monoMs
    const known = this.signers
    const isRecent = nowMs < (this.#signersReadMs ?? -Infinity) + SIGNERS_MS
    if (known !== undefined && isRecent && this.unlisted.length === 0 && this.missedSigners === undefined) return known
    this.signers = await this.contract.signers(block)
    this.#signersReadMs = nowMs
    if (known !== undefined && !areSame(known, this.signers)) {
      const { signers } = this.signers
      this.#removedSigners = known.signers.filter((signer) => !signers.includes(signer))
      // The price carries only the signatures that the previous list needed.
      this.price = undefined
    }
    if (!this.needsSigners) this.noteFault('signers')
    return this.signers
  }
}

/** @throws {FeedOptionsError} when a feed cannot be kept up to date with this heartbeat and account */
export function checkOptions(
  { intervalMs, signers }: Pick<FeedConstants & OwnedSigners, 'intervalMs' | 'signers'>,
  { heartbeatMs, payer }: { readonly heartbeatMs: number; readonly payer: Address },
): void {
  if (heartbeatMs < intervalMs + SHORTEST_MARGIN_MS) {
    const [least, given] = [(intervalMs + SHORTEST_MARGIN_MS) / 1_000, heartbeatMs / 1_000]
    throw new FeedOptionsError(
      `a heartbeat of ${given} s cannot be kept: the network has a price every ${intervalMs / 1_000} s, so it must be ${least} s or more`,
    )
  }
  if (signers.includes(payer)) {
    throw new FeedOptionsError(`${payer} is a signer of the feed: use a key of its own, which signs no prices`)
  }
}
