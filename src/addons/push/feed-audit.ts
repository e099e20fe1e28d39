import { ChainError } from '../../core/sources/chain/chain-client.ts'
import { formatCount, formatUtcTime } from '../../lib/text.ts'
import { formatPrice } from '../../protocol/price.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import { getMajority } from '../../protocol/trust/thresholds.ts'
import { createTrust } from '../../protocol/trust/trust.ts'
import { type Block, formatBlockTag } from './endpoints.ts'
import type { FeedConstants, FeedPrice } from './feed-contract.ts'
import { FeedEventReader, LOOKBACK_MS } from './feed-event-reader.ts'
import type { SignersEvent, SubmittedPrice } from './feed-events.ts'
import type { FeedComponents, FeedState } from './feed-state.ts'
import { areSameSigners } from './pinned-network.ts'
import { type LookupResult, type PriceLookup, lookUpPrice } from './signed-price-lookup.ts'

/** If only a minority of the nodes contradicts a price, the others get this long to prove it before it is reported as unsigned. */
const GRACE_MS = 60_000
/** The pause between lookups of a price that is neither proven nor refuted. */
const RETRY_MS = 10_000
/** The pause between lookups of a price that has already been reported. Lookups continue, since a node may still return a proof. */
const SLOW_RETRY_MS = 60_000
/** A price is reported as unverified if it has no verdict after one round plus this margin. */
const VERDICT_MARGIN_MS = 300_000
/** Limits the load on the nodes when there is a backlog, as there is at startup. */
const MAX_LOOKUPS_PER_RUN = 8
/** The audit pauses after a transaction is sent, since sending uses most of the requests that a free RPC plan allows in a second. */
const PAUSE_AFTER_SEND_MS = 1_000
/** The default for `--acknowledge`. It is lower than any real round, so it silences no alert. */
const NO_ROUND = -1

/** A price that the feed has stored at some time. Times are on the monotonic clock. */
interface AuditedPrice extends SubmittedPrice {
  transaction: string | undefined
  verdict: 'pending' | 'signed' | 'unsigned'
  /** When the audit first saw the price. */
  readonly firstSeenMs: number
  nextLookupMs: number
  /** When a node first contradicted the price. */
  firstContradictedMs: number | undefined
}

/**
 * Compares every price that a feed contract stores with the network's signed prices. The owner of a feed can replace its signers,
 * so the contract's signature check proves nothing once the owner's key is stolen.
 *
 * The audit keeps nothing on disk. It reads its evidence from the chain, so restarted and backup processes reach the same verdicts.
 * An alert remains until the feed stores another price and the operator confirms it with `--acknowledge ROUND`.
 */
export class FeedAudit {
  readonly #components: FeedComponents
  readonly #state: FeedState
  readonly #events: FeedEventReader
  /** The key is the result of {@link getPriceKey}. */
  readonly #prices = new Map<string, AuditedPrice>()
  /** The key of the price that the feed stored at the last poll. */
  #lastStoredKey: string | undefined
  /** Events are read more than once, but each signer change is inspected only once. */
  readonly #seenSignerChanges = new Set<string>()
  /** The round from `--acknowledge`. It is undefined until the first poll, because checking it requires the round length. */
  #acknowledgedRound: number | undefined
  #isRunning = false

  constructor(components: FeedComponents, state: FeedState) {
    this.#components = components
    this.#state = state
    this.#events = new FeedEventReader(components, state.contract.address)
  }

  /** Prices that the network did not sign. A price stays listed until the operator acknowledges it and the feed replaces it. */
  get unsignedPrices(): readonly SubmittedPrice[] {
    return this.#listUnresolved().filter(({ verdict }) => verdict === 'unsigned')
  }

  /** Prices that no node has been able to prove or refute for a long time. They stay listed in the same way as unsigned prices. */
  get unverifiedPrices(): readonly SubmittedPrice[] {
    return this.#listUnresolved().filter((price) => price.verdict === 'pending' && this.#isOverdue(price))
  }

  /** The longest time until {@link run} should be called again. */
  get pauseMs(): number {
    const isWaiting = this.#listUnresolved().some((price) => price.verdict === 'pending' && !this.#isOverdue(price))
    return isWaiting ? RETRY_MS : Infinity
  }

  get problems(): readonly string[] {
    const prices = this.unsignedPrices
    const [newest] = prices
    if (newest === undefined) return []
    return [
      `the feed accepted ${formatCount(prices.length, 'price')} that the network did not sign, most recently ` +
        `${describePrice(newest)}. The key of the feed's owner may be stolen. Once you have dealt with it, ` +
        `restart push with --acknowledge ${newest.round}`,
    ]
  }

  get warnings(): readonly string[] {
    const warnings: string[] = []
    const eventsWarning = this.#events.warning
    if (eventsWarning !== undefined) warnings.push(eventsWarning)

    const prices = this.unverifiedPrices
    const [newest] = prices
    if (newest !== undefined) {
      warnings.push(
        `no node can prove or refute ${formatCount(prices.length, 'price')} that the feed accepted, most recently ` +
          `${describePrice(newest)}. Check each --node, or restart push with --acknowledge ${newest.round}`,
      )
    }
    return warnings
  }

  isUnsigned(price: FeedPrice): boolean {
    return this.#prices.get(getPriceKey(price))?.verdict === 'unsigned'
  }

  /** Records the price that has just been read from the feed in this block. */
  recordPoll(block: Block): void {
    const { storedPrice } = this.#state
    this.#acknowledgedRound ??= this.#resolveAcknowledgedRound(block)
    const key = storedPrice && getPriceKey(storedPrice)
    this.#events.recordPoll(block, key !== this.#lastStoredKey)
    this.#lastStoredKey = key
    if (storedPrice !== undefined) this.#track({ ...storedPrice, transaction: undefined })
  }

  /** Reads new events and looks up the prices that have no verdict yet. Does nothing while an earlier call is running. */
  async run(): Promise<void> {
    const { constants } = this.#state
    const getRules = this.#getTrustedRules()
    if (this.#isRunning || constants === undefined) return
    this.#isRunning = true
    try {
      await this.#readEvents()
      if (getRules !== undefined) await this.#checkDuePrices(constants, getRules)
      this.#forgetOldPrices()
    } finally {
      this.#isRunning = false
    }
  }

  /** Returns the round from `--acknowledge`. A future round is ignored, because it would silence alerts that are yet to come. */
  #resolveAcknowledgedRound(block: Block): number {
    const { clock, logger } = this.#components
    const { acknowledgedRound = NO_ROUND } = this.#state.options
    const nowMs = Math.max(block.timeMs, clock.now().wallMs)
    const currentRound = getRoundAt(nowMs, this.#state.constants?.intervalMs ?? Infinity)
    if (acknowledgedRound <= currentRound) return acknowledgedRound

    logger.warn(
      `ignoring --acknowledge ${acknowledgedRound}, because the current round is only ${currentRound}. ` +
        'Pass the round that /readyz reports',
    )
    return NO_ROUND
  }

  /**
   * Returns a function that gives the trusted signers and the quorum of a round. With `--pin`, they come from the network's signed
   * membership documents. Without `--pin`, the audit trusts the signer list with which the nodes' newest price was last verified,
   * because an attacker may have set the feed's current list.
   */
  #getTrustedRules(): PriceLookup['getRules'] | undefined {
    const { network, lastVerifiedSigners, constants } = this.#state
    if (network !== undefined) return network.rules
    if (lastVerifiedSigners === undefined) return undefined

    const { signers: addresses, minimum } = lastVerifiedSigners
    const signers = addresses.map((address) => ({ address, fromRound: undefined, toRound: undefined }))
    return createTrust({ signers, minimumSigners: minimum, intervalMs: constants?.intervalMs }).at
  }

  async #readEvents(): Promise<void> {
    const { account, clock } = this.#components
    if (account.isPending) await clock.sleep(PAUSE_AFTER_SEND_MS)

    const oldestMs = clock.now().wallMs - LOOKBACK_MS
    for (const { prices, signerChanges } of await this.#events.read()) {
      for (const price of prices) {
        if (price.timeMs >= oldestMs) this.#track(price)
      }
      for (const change of signerChanges) await this.#inspectSignerChange(change)
    }
  }

  /**
   * Warns if the feed was given an unknown signer list, and audits the price that the feed stored at that time. Feeds from
   * releases before 0.5 emit no event for a price, so a signer change may be the only trace of a forgery.
   */
  async #inspectSignerChange(change: SignersEvent): Promise<void> {
    const { logger, clock } = this.#components
    const key = `${change.transaction} ${change.signers.join()}`
    if (this.#seenSignerChanges.has(key)) return
    this.#seenSignerChanges.add(key)

    if (!this.#isKnownSignerList(change)) {
      logger.warn(
        `transaction ${change.transaction} set the feed's signers to ${change.signers.join(', ')}, with a minimum of ` +
          `${change.minimum}. If the feed's owner did not intend this, the owner's key is stolen`,
      )
    }

    try {
      // A forged price is usually still stored when the attacker restores the original list.
      const price = await this.#state.contract.readLatestPrice(formatBlockTag(change.block))
      const isRecent = price !== undefined && price.timeMs >= clock.now().wallMs - LOOKBACK_MS
      if (isRecent) this.#track({ ...price, transaction: undefined })
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      // Only archive nodes keep the state of older blocks.
      logger.debug(`cannot read the feed in block ${change.block}: ${error.message}`)
    }
  }

  #isKnownSignerList(change: SignersEvent): boolean {
    const { network, lastVerifiedSigners, signers } = this.#state
    if (network?.rules !== undefined) return network.hasEverHadSigners(change)
    const trusted = lastVerifiedSigners ?? signers
    return trusted !== undefined && areSameSigners(trusted, change)
  }

  /** Adds a price to the audit. If the price is already known, it only fills in the transaction. */
  #track(price: SubmittedPrice): void {
    const key = getPriceKey(price)
    const known = this.#prices.get(key)
    if (known !== undefined) {
      known.transaction ??= price.transaction
      return
    }

    const { monoMs } = this.#components.clock.now()
    this.#prices.set(key, {
      ...price,
      verdict: 'pending',
      firstSeenMs: monoMs,
      nextLookupMs: monoMs,
      firstContradictedMs: undefined,
    })
  }

  async #checkDuePrices(feed: FeedConstants, getRules: PriceLookup['getRules']): Promise<void> {
    const { clock, requestNode } = this.#components
    const nodes = [...new Set(this.#state.options.nodes)]
    const due = this.#listUnresolved().filter(({ nextLookupMs }) => nextLookupMs <= clock.now().monoMs)
    // The price that the feed stores now is the most urgent. The others go in the order in which they became due, so that every
    // price gets its turn.
    due.sort((a, b) => Number(this.#isStored(b)) - Number(this.#isStored(a)) || a.nextLookupMs - b.nextLookupMs)
    const lookups = due.slice(0, MAX_LOOKUPS_PER_RUN).map(async (price) => {
      const results = await Promise.all(nodes.map((node) => lookUpPrice(requestNode, node, { feed, price, getRules })))
      this.#updateVerdict(price, results)
      const isReported = price.verdict === 'unsigned' || this.#isOverdue(price)
      price.nextLookupMs = clock.now().monoMs + (isReported ? SLOW_RETRY_MS : RETRY_MS)
    })
    await Promise.all(lookups)
  }

  /**
   * Decides whether a price is signed, from the nodes' lookup results. One valid proof is enough, so no node can raise a false
   * alarm as long as an honest node responds. A node can't suppress an alarm either: without a proof, it can only delay the verdict
   * by the grace period.
   */
  #updateVerdict(price: AuditedPrice, results: readonly LookupResult[]): void {
    const { clock, logger } = this.#components
    const { monoMs } = clock.now()
    const { round, transaction } = price
    if (results.includes('signed')) {
      if (price.verdict === 'unsigned') {
        logger.warn(
          `false alarm: a node has now proven that the network signed ${describePrice(price)}. ` +
            'The nodes that responded earlier were missing this row, or were hiding it',
          { round },
        )
      }
      price.verdict = 'signed'
      return
    }
    if (price.verdict === 'unsigned' || results.every((result) => result === 'unknown')) return

    price.firstContradictedMs ??= monoMs
    const refutations = results.filter((result) => result === 'other-prices').length
    const isRefutedByMajority = refutations >= getMajority(results.length)
    const isInGracePeriod = monoMs < price.firstContradictedMs + GRACE_MS
    if (!isRefutedByMajority && isInGracePeriod) return

    price.verdict = 'unsigned'
    logger.error(
      `the feed accepted a price that the network did not sign: ${describePrice(price)}. The key of the feed's owner may be ` +
        'stolen. See docs/forged-feed-prices.md',
      { round, transaction },
    )
  }

  #forgetOldPrices(): void {
    const oldestMs = this.#components.clock.now().wallMs - LOOKBACK_MS
    for (const [key, price] of this.#prices) {
      if (price.verdict === 'signed' && price.timeMs < oldestMs && !this.#isStored(price)) this.#prices.delete(key)
    }
  }

  /** Returns the prices that are not proven, newest first. An acknowledged price is left out once the feed no longer stores it. */
  #listUnresolved(): readonly AuditedPrice[] {
    const acknowledgedRound = this.#acknowledgedRound ?? NO_ROUND
    const unproven = Array.from(this.#prices.values()).filter(({ verdict }) => verdict !== 'signed')
    const unresolved = unproven.filter((price) => price.round > acknowledgedRound || this.#isStored(price))
    return unresolved.toSorted((a, b) => b.round - a.round)
  }

  #isStored(price: FeedPrice): boolean {
    return getPriceKey(price) === this.#lastStoredKey
  }

  #isOverdue({ firstSeenMs }: AuditedPrice): boolean {
    const { intervalMs = 0 } = this.#state.constants ?? {}
    return this.#components.clock.now().monoMs >= firstSeenMs + intervalMs + VERDICT_MARGIN_MS
  }
}

/** The round alone doesn't identify a price, because a reorg can give the same round a different price. */
function getPriceKey({ round, price }: FeedPrice): string {
  return `${round} ${price}`
}

function describePrice({ price, round, timeMs, transaction }: SubmittedPrice): string {
  const origin = transaction === undefined ? '' : `, in transaction ${transaction}`
  return `${formatPrice(price)} for round ${round} (${formatUtcTime(timeMs)})${origin}`
}
