import type { VerifiedPrice } from '../../client/client.d.ts'
import { PriceError, type latestPrice } from '../../client/index.ts'
import { ChainError } from '../../core/sources/chain/chain-client.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { getClientOptions } from '../../lib/http/node-http.ts'
import type { Err } from '../../lib/result.ts'
import { HOUR_MS } from '../../lib/time.ts'
import type { Address } from '../../protocol/address.ts'
import type { Account } from './account.ts'
import type { Chain } from './chain.ts'
import type { Block } from './endpoints.ts'
import {
  type FeedConstants,
  FeedContract,
  type FeedPrice,
  type FeedSigners,
  type SignersWithOwner,
} from './feed-contract.ts'
import { type FeedOptions, validateFeedOptions } from './feed-options.ts'
import { MAX_RESPONSE_BYTES, fetchPriceSigners, type fetchVersions, type requestNode } from './node-requests.ts'
import { formatOutsideText } from './outside-text.ts'
import { PinnedNetwork, type SignerPeriod, areSameSigners } from './pinned-network.ts'
import { getToleratedAgeMs } from './submission-window.ts'

/** The dependencies of the classes that manage a feed. Tests replace the three functions that contact nodes. */
export interface FeedComponents {
  readonly clock: Clock
  readonly logger: Logger
  readonly chain: Chain
  readonly account: Account
  readonly latestPrice: typeof latestPrice
  readonly fetchVersions: typeof fetchVersions
  readonly requestNode: typeof requestNode
}

/** How long the feed's signer list is cached, unless there is a sign that it has changed or is wrong. */
const SIGNERS_REFRESH_MS = 240_000

const SIGNERS_ADVICE =
  "Ask the network's members for its signers and settings, because a node can misreport them. If the signers differ from " +
  "the feed's, call setSigners. If any other setting differs, deploy a new feed"

/**
 * What failed: polling the chain (`chain`), fetching the newest price (`nodes`), fetching the network's signed membership documents
 * (`versions`), or updating the feed's signers (`signers`).
 */
type ProblemSource = 'chain' | 'nodes' | 'versions' | 'signers'

interface Problem {
  readonly message: string
  /** When the source started to fail, on the monotonic clock. */
  readonly sinceMs: number
}

/** Reads a feed contract and the nodes of its network, and holds the most recent results. It never sends a transaction. */
export class FeedState {
  readonly options: FeedOptions
  readonly contract: FeedContract
  /** Follows the network's membership. It is undefined without `--pin`. */
  readonly network: PinnedNetwork | undefined

  /** Undefined until the feed has been read. */
  constants: FeedConstants | undefined
  /** The signer list in the feed contract. */
  signers: SignersWithOwner | undefined
  /** The price in the feed contract. */
  storedPrice: FeedPrice | undefined
  /** The time of the block in which the feed was last read, in milliseconds since the Unix epoch. */
  blockTimeMs = 0

  /** The network's newest price that the feed would accept. */
  networkPrice: VerifiedPrice | undefined
  /** The signer list with which a price from the nodes was last verified. */
  lastVerifiedSigners: FeedSigners | undefined
  /** The signers of {@link networkPrice} that are missing from the feed's list. They are usually new members of the network. */
  unlistedSigners: readonly Address[] = []

  /** The current failures. Each of them may resolve itself. */
  readonly problems = new Map<ProblemSource, Problem>()
  /** Set if the options can never work for this feed, which is then no longer updated. */
  fatalError: Error | undefined

  readonly #components: FeedComponents
  /** When {@link signers} was read, on the monotonic clock. Undefined forces a new read. */
  #signersReadAtMs: number | undefined
  /** The signers that were removed when the feed's list was last seen to change. */
  #removedSigners: readonly Address[] = []
  #isRefreshingVersions = false

  constructor(components: FeedComponents, options: FeedOptions) {
    this.#components = components
    this.options = options
    this.contract = new FeedContract(components.chain, options.feed)
    this.network = options.pin && new PinnedNetwork(components, options.pin)
  }

  /** The age of the stored price, or undefined if the feed has none. */
  get ageMs(): number | undefined {
    if (this.storedPrice === undefined) return undefined
    return this.#components.clock.now().wallMs - this.storedPrice.timeMs
  }

  /** The pinned network's current signer list, if it differs from the feed's. */
  get signerUpdate(): SignerPeriod | undefined {
    if (this.signers === undefined) return undefined
    return this.network?.findSignerUpdate(this.signers)
  }

  /** How long the feed's signers have differed from the network's. It is 0 if they match, and undefined without `--pin`. */
  get signersOutdatedMs(): number | undefined {
    if (this.network === undefined) return undefined
    const { wallMs } = this.#components.clock.now()
    return wallMs - (this.signerUpdate?.sinceMs ?? wallMs)
  }

  /** Whether the feed's signer list is outdated, the paying account owns the feed, and nothing blocks the update. */
  get shouldUpdateSigners(): boolean {
    const isOwner = this.signers?.owner === this.#components.account.address
    if (!isOwner) return false
    const { signerUpdate } = this
    return signerUpdate !== undefined && signerUpdate.blocker === undefined
  }

  /** The members that the feed's owner has removed by hand, and that {@link signerUpdate} would add back. */
  get signersToRestore(): readonly Address[] {
    const { signers: feedSigners, signerUpdate, network } = this
    if (feedSigners === undefined || signerUpdate === undefined) return []
    const added = signerUpdate.signers.filter((signer) => !feedSigners.signers.includes(signer))

    // If the network has never had the feed's list, the owner must have set it by hand, so every missing member counts as removed.
    // Unlike `#removedSigners`, this check also works after a restart.
    const isListFromNetwork = network?.hasEverHadSigners(feedSigners) === true
    if (!isListFromNetwork) return added
    return added.filter((signer) => this.#removedSigners.includes(signer))
  }

  /** Whether the feed should be read right away, even if no price is due. */
  get needsReading(): boolean {
    return this.#signersReadAtMs === undefined || this.shouldUpdateSigners
  }

  /** Records a failure. If the source was already failing, the time when it started to fail is kept. */
  recordProblem(source: ProblemSource, message: string): void {
    const sinceMs = this.problems.get(source)?.sinceMs ?? this.#components.clock.now().monoMs
    this.problems.set(source, { message, sinceMs })
  }

  /** Discards the network's price after the feed has rejected it, and forces a new read of the signers, which may have changed. */
  discardNetworkPrice(): void {
    this.#signersReadAtMs = undefined
    this.networkPrice = undefined
  }

  /** Fetches the newest price from the nodes, and starts to refresh the network's versions. */
  async readNodes(): Promise<void> {
    const { nodes } = this.options
    // The refresh waits for the slowest node, so it runs in the background and never delays a price.
    if (this.network !== undefined) void this.#refreshVersions(this.network)
    if (this.constants === undefined || this.signers === undefined) return

    const { pair, source, ...terms } = this.constants
    const { signers, minimum } = this.signers
    const clientOptions = getClientOptions(nodes, { maxResponseBytes: MAX_RESPONSE_BYTES })
    try {
      const price = await this.#components.latestPrice(pair, { ...clientOptions, signers, minimum, ...terms })
      this.lastVerifiedSigners = { signers, minimum }
      if (price.source !== source) {
        this.recordProblem('nodes', `the network's source is ${price.source}, but this feed only accepts ${source}`)
        return
      }

      // Look for signers that the feed doesn't list. With `--pin`, that is unnecessary, because the network's members are known.
      if (price.id !== this.networkPrice?.id && this.network === undefined) {
        const priceSigners = await fetchPriceSigners(nodes, price.id, this.#components.requestNode)
        // If the request fails, the finding about the previous price still stands.
        this.unlistedSigners = (priceSigners ?? this.unlistedSigners).filter((signer) => !signers.includes(signer))
      }
      this.networkPrice = price
      this.problems.delete('nodes')
    } catch (error) {
      if (!(error instanceof PriceError)) throw error
      this.#recordPriceError(error, terms.intervalMs)
    }
  }

  async #refreshVersions(network: PinnedNetwork): Promise<void> {
    // One node can make a refresh slow, and overlapping refreshes would then pile up.
    if (this.#isRefreshingVersions) return
    this.#isRefreshingVersions = true
    const failure = await network.refresh(this.options.nodes)
    this.#isRefreshingVersions = false
    if (failure === undefined) this.problems.delete('versions')
    else this.recordProblem('versions', failure.error)
  }

  #recordPriceError(error: PriceError, intervalMs: number): void {
    const { code } = error
    // A feed only accepts prices that are younger than its submission window. If that window is short, one missed round makes the
    // newest price too old. That is not reported yet, because the feed only needs a price by its next heartbeat.
    const priceAgeMs = this.#components.clock.now().wallMs - (this.networkPrice?.time.getTime() ?? -Infinity)
    if (code === 'too-old' && priceAgeMs < getToleratedAgeMs(intervalMs)) {
      this.problems.delete('nodes')
      return
    }

    // The cached signer list may be the reason why a price fails verification.
    const hasFailedVerification = code === 'too-few-signers' || code === 'invalid'
    if (hasFailedVerification) this.#signersReadAtMs = undefined
    const message = describePriceError(error)
    const needsAdvice = hasFailedVerification && this.network === undefined
    this.recordProblem('nodes', needsAdvice ? `${message}. ${SIGNERS_ADVICE}` : message)
  }

  /**
   * Reads the feed contract's state in a block.
   *
   * @returns whether it succeeded. If not, the reason is in {@link problems} or {@link fatalError}.
   */
  async readFeed(block: Block): Promise<boolean> {
    const { logger, account, chain } = this.#components
    try {
      if (this.constants === undefined) {
        this.constants = await this.contract.readConstants()
        const { pair, network } = this.constants
        logger.info(`found a feed for ${pair} of network ${network}; ${account.address} pays on chain ${chain.id}`)
      }

      const invalid = this.#validateOptions(this.constants, await this.#readSigners(block))
      if (invalid !== undefined) {
        this.fatalError = new Error(invalid.error)
        return false
      }

      const previous = this.storedPrice
      const current = await this.contract.readLatestPrice(block.tag)
      if (current !== undefined) this.#assertPossibleRound(current, this.constants, block)
      if (previous !== undefined && (current?.round ?? -1) < previous.round) {
        logger.warn('a chain reorg removed a price from the feed', { round: previous.round })
      }
      this.storedPrice = current
      this.blockTimeMs = block.timeMs
      return true
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      this.recordProblem('chain', error.message)
      return false
    }
  }

  /** A feed rejects prices from the future. If such a round were believed, no price would ever seem newer. */
  #assertPossibleRound({ round }: FeedPrice, { intervalMs }: FeedConstants, block: Block): void {
    const nowMs = Math.max(block.timeMs, this.#components.clock.now().wallMs)
    if (round * intervalMs > nowMs + HOUR_MS) {
      throw new ChainError(`the RPC endpoint reports that the feed stores round ${round}, which is in the future`)
    }
  }

  #validateOptions({ network, intervalMs }: FeedConstants, { signers }: FeedSigners): Err | undefined {
    const { heartbeatMs } = this.options
    const payer = this.#components.account.address
    const invalid = validateFeedOptions({ intervalMs, signers }, { heartbeatMs, payer })
    if (invalid !== undefined) return invalid

    const pinnedNetwork = this.network?.periods[0]?.version.network
    if (pinnedNetwork !== undefined && pinnedNetwork !== network) {
      return { error: `--pin belongs to the network ${pinnedNetwork}, but the feed belongs to ${network}` }
    }
    return undefined
  }

  /** Returns the feed's signer list, from the cache if possible. */
  async #readSigners(block: Block): Promise<SignersWithOwner> {
    const nowMs = this.#components.clock.now().monoMs
    const cached = this.signers
    const isFresh = nowMs < (this.#signersReadAtMs ?? -Infinity) + SIGNERS_REFRESH_MS
    const isChangeExpected = this.unlistedSigners.length > 0 || this.signerUpdate !== undefined
    if (cached !== undefined && isFresh && !isChangeExpected) return cached

    const current = await this.contract.readSigners(block.tag)
    this.signers = current
    this.#signersReadAtMs = nowMs
    if (cached !== undefined && !areSameSigners(cached, current)) {
      this.#removedSigners = cached.signers.filter((signer) => !current.signers.includes(signer))
      // The cached price was verified against the previous list, so it may be missing signatures that the new list requires.
      this.networkPrice = undefined
    }
    if (!this.shouldUpdateSigners) this.problems.delete('signers')
    return current
  }
}

/** Shortens each node's part of the message separately, so that one node can't crowd out the others. */
function describePriceError({ message, problems }: PriceError): string {
  let description = message
  for (const problem of problems) description = description.replace(problem.message, formatOutsideText)
  return description
}
