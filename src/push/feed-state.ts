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
import {
  PinnedNetwork,
  areSameSigners,
  type requestNode,
  fetchPriceSigners,
  type fetchVersions,
} from './network-members.ts'
import { getToleratedAgeMs } from './submission-window.ts'

export interface FeedOptions {
  readonly feed: Address
  /** The greatest age of the price in the feed, milliseconds. */
  readonly heartbeatMs: number
  /** The least difference of a new price that is worth a transaction, in parts of DEVIATION_SCALE. */
  readonly deviation: bigint
  /** Nodes of the network, see `readLatestPrice` of the client. */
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
  readonly fetchVersions: typeof fetchVersions
  readonly requestNode: typeof requestNode
}

/** The configuration cannot work, whatever the chain and the nodes do. */
export class FeedOptionsError extends Error {
  override readonly name = 'FeedOptionsError'
}

/** A price is in the database one quiet period after its round has begun, milliseconds. */
const MIN_HEARTBEAT_MARGIN_MS = 60_000
/** After this time, the signers are read again with the feed, milliseconds; at once while they seem to be wrong. */
const SIGNERS_REFRESH_MS = 240_000

const SIGNERS_ADVICE =
  '. If the network has other signers than the feed, call setSigners; deploy another feed if it differs in anything else'

type ProblemSource = 'chain' | 'nodes' | 'versions' | 'signers'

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
  storedPrice: FeedPrice | undefined
  /** When the block was made in which the feed was read, milliseconds since the Unix epoch. */
  blockTimeMs = 0
  /** The newest price of the network that the feed would take. */
  networkPrice: VerifiedPrice | undefined
  /** Its signers that the feed does not know: new members of the network, if the nodes are honest. */
  unlistedSigners: readonly Address[] = []
  /** What does not work, and since when, on the monotonic clock. */
  readonly problems = new Map<ProblemSource, { readonly text: string; readonly sinceMs: number }>()
  /** Why nothing more happens with this feed. */
  fatalError: Error | undefined

  constructor(components: FeedComponents, options: FeedOptions) {
    this.#components = components
    this.options = options
    this.contract = new FeedContract(components.chain, options.feed)
    this.network = options.pin && new PinnedNetwork(components, options.pin)
  }

  /** Milliseconds; undefined while the feed has no price. */
  get ageMs(): number | undefined {
    return this.storedPrice && this.#components.clock.now().wallMs - this.storedPrice.timeMs
  }

  /** The present signers of the network, if the feed has others. */
  get expectedSigners(): ReturnType<PinnedNetwork['findExpectedSigners']> {
    return this.signers && this.network?.findExpectedSigners(this.signers)
  }

  /** For how long it has had other signers than the network, milliseconds; undefined if nobody has pinned that. */
  get signersOutdatedMs(): number | undefined {
    const { wallMs } = this.#components.clock.now()
    return this.network && wallMs - (this.expectedSigners?.sinceMs ?? wallMs)
  }

  /** Whether the feed has other signers than the network, and this program replaces them. */
  get shouldUpdateSigners(): boolean {
    const isOwner = this.signers?.owner === this.#components.account.address
    return isOwner && this.expectedSigners !== undefined && this.expectedSigners.fault === undefined
  }

  /**
   * The members that the owner has removed from the feed by hand, and that following the network adds back. After a restart,
   * the only sign of that is a list that the network has never had.
   */
  get signersToRestore(): readonly Address[] {
    const { signers: feed, expectedSigners: missedSigners, network } = this
    if (feed === undefined || missedSigners === undefined) return []
    const missing = missedSigners.signers.filter((signer) => !feed.signers.includes(signer))
    return network?.hasEverHadSigners(feed) === true
      ? missing.filter((signer) => this.#removedSigners.includes(signer))
      : missing
  }

  get needsReading(): boolean {
    return this.#signersReadMs === undefined || this.shouldUpdateSigners
  }

  /** Notes that something does not work, or that it does. */
  recordProblem(source: ProblemSource, text?: string): void {
    const sinceMs = this.problems.get(source)?.sinceMs ?? this.#components.clock.now().monoMs
    if (text === undefined) this.problems.delete(source)
    else this.problems.set(source, { text, sinceMs })
  }

  /** The feed would not take the price: it may have other signers now. */
  forgetPrice(): void {
    this.#signersReadMs = undefined
    this.networkPrice = undefined
  }

  /** Reads the newest price of the nodes, and the versions of the network. */
  async readNodes(): Promise<void> {
    const { nodes } = this.options
    // No price waits for the slowest node.
    void this.network?.read(nodes).then((fault) => this.recordProblem('versions', fault))
    if (this.constants === undefined || this.signers === undefined) return
    const { pair, source, ...rules } = this.constants
    const { signers, minimum } = this.signers
    try {
      const price = await this.#components.latestPrice(pair, { nodes, signers, minimum, ...rules })
      this.workingSigners = { signers, minimum }
      if (price.source !== source) {
        this.recordProblem('nodes', `the network has prices from ${price.source}, and this feed takes only ${source}`)
        return
      }
      if (price.id !== this.networkPrice?.id && this.network === undefined) {
        this.unlistedSigners = (await fetchPriceSigners(nodes, price.id)).filter((signer) => !signers.includes(signer))
      }
      this.networkPrice = price
      this.recordProblem('nodes')
    } catch (error) {
      if (!(error instanceof PriceError)) throw error
      // A single missed round exceeds a short submission window, but the feed only needs a price by its next heartbeat.
      const ageMs = this.#components.clock.now().wallMs - (this.networkPrice?.time.getTime() ?? -Infinity)
      if (error.code === 'too-old' && ageMs < getToleratedAgeMs(rules.intervalMs)) {
        this.recordProblem('nodes')
        return
      }
      const isUnverified = ['too-few-signers', 'invalid'].includes(error.code)
      if (isUnverified) this.#signersReadMs = undefined
      this.recordProblem('nodes', `${error.message}${isUnverified && this.network === undefined ? SIGNERS_ADVICE : ''}`)
    }
  }

  /** @returns whether it could be read */
  async readFeed({ tag, timeMs }: Block): Promise<boolean> {
    const { logger, account, chain } = this.#components
    try {
      if (this.constants === undefined) {
        this.constants = await this.contract.readConstants()
        const { pair, network } = this.constants
        logger.info(`the feed has ${pair} of ${network}; ${account.address} pays on chain ${chain.id}`)
      }
      const feed = { ...this.constants, ...(await this.#readSigners(tag)) }
      requireUsableOptions(feed, { ...this.options, payer: account.address })
      const { network } = this.network?.versions[0]?.version ?? feed
      if (network !== feed.network) {
        throw new FeedOptionsError(`--pin is of the network ${network}, and the feed of ${feed.network}`)
      }
      const [earlier, stored] = [this.storedPrice, await this.contract.readLatestPrice(tag)]
      if (earlier !== undefined && (stored?.round ?? -1) < earlier.round) {
        logger.warn('a reorganisation of the chain has removed a price of the feed', { round: earlier.round })
      }
      this.storedPrice = stored
      this.blockTimeMs = timeMs
      this.recordProblem('chain')
      return true
    } catch (error) {
      if (error instanceof FeedOptionsError) this.fatalError = error
      else if (error instanceof ChainError) this.recordProblem('chain', error.message)
      else throw error
      return false
    }
  }

  async #readSigners(block: Block['tag']): Promise<OwnedSigners> {
    const nowMs = this.#components.clock.now().monoMs
    const known = this.signers
    const isRecent = nowMs < (this.#signersReadMs ?? -Infinity) + SIGNERS_REFRESH_MS
    if (known !== undefined && isRecent && this.unlistedSigners.length === 0 && this.expectedSigners === undefined)
      return known
    this.signers = await this.contract.readSigners(block)
    this.#signersReadMs = nowMs
    if (known !== undefined && !areSameSigners(known, this.signers)) {
      const { signers } = this.signers
      this.#removedSigners = known.signers.filter((signer) => !signers.includes(signer))
      // The price carries only the signatures that the previous list needed.
      this.networkPrice = undefined
    }
    if (!this.shouldUpdateSigners) this.recordProblem('signers')
    return this.signers
  }
}

/** @throws {FeedOptionsError} when a feed cannot be kept up to date with this heartbeat and account */
export function requireUsableOptions(
  { intervalMs, signers }: Pick<FeedConstants & OwnedSigners, 'intervalMs' | 'signers'>,
  { heartbeatMs, payer }: { readonly heartbeatMs: number; readonly payer: Address },
): void {
  if (heartbeatMs < intervalMs + MIN_HEARTBEAT_MARGIN_MS) {
    const [least, given] = [(intervalMs + MIN_HEARTBEAT_MARGIN_MS) / 1_000, heartbeatMs / 1_000]
    throw new FeedOptionsError(
      `a heartbeat of ${given} s cannot be kept: the network has a price every ${intervalMs / 1_000} s, so it must be ${least} s or more`,
    )
  }
  if (signers.includes(payer)) {
    throw new FeedOptionsError(`${payer} is a signer of the feed: use a key of its own, which signs no prices`)
  }
}
