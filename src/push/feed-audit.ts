import { ChainError } from '../chain/chain-client.ts'
import { formatCount, formatUtcTime } from '../lib/text.ts'
import { formatPrice } from '../protocol/price.ts'
import { createSignerSet } from '../protocol/signer-set.ts'
import { getRoundAt } from '../protocol/statement.ts'
import { type Block, formatBlockTag } from './chain.ts'
import type { FeedConstants, FeedPrice } from './feed-contract.ts'
import type { SignersEvent, SubmittedPrice } from './feed-events.ts'
import { FeedHistory, LOOKBACK_MS } from './feed-history.ts'
import type { FeedComponents, FeedState } from './feed-state.ts'
import { areSameSigners } from './network-members.ts'
import { type LookupResult, type PriceLookup, lookUpPrice } from './signed-price-lookup.ts'

/** How long the other nodes get to prove a price when the evidence against it could come from one dishonest or lagging node. */
const GRACE_MS = 60_000
/** The pause between lookups of a price that is neither proven nor refuted. */
const RETRY_MS = 10_000
/** The pause between lookups of a price that has been reported, since a node may still come up with its proof. */
const SLOW_RETRY_MS = 60_000
/** A price is reported as unverified if there is still no verdict one round and this long after it was seen. */
const VERDICT_MARGIN_MS = 300_000
/** Limits the load on the nodes when there is a backlog, as there is at startup. */
const LOOKUPS_PER_PASS = 8
/** Sending a transaction uses up most of the requests that a free RPC plan allows in a second. */
const AFTER_SEND_MS = 1_000
const NO_ROUND = -1

/** A price that the feed has stored at some time. Times are on the monotonic clock. */
interface AuditedPrice extends SubmittedPrice {
  transaction: string | undefined
  verdict: 'pending' | 'signed' | 'unsigned'
  readonly seenMs: number
  nextLookupMs: number
  /** When a node first contradicted the price. */
  contradictedMs: number | undefined
}

/**
 * Compares every price that a feed stores with the network's signed prices. The owner of a feed can replace its signers, so
 * the feed's own signature check proves nothing once the owner's key is stolen.
 *
 * The audit keeps nothing on disk. The chain is its record, so restarts and backup processes reach the same verdicts.
 */
export class FeedAudit {
  readonly #components: FeedComponents
  readonly #state: FeedState
  readonly #history: FeedHistory
  /** By {@link getPriceKey}. */
  readonly #prices = new Map<string, AuditedPrice>()
  #lastStoredKey: string | undefined
  /** Events are read more than once, but each is logged once. */
  readonly #seenSignerChanges = new Set<string>()
  /** Undefined until the feed's round length is known, without which `--acknowledge` can't be validated. */
  #acknowledgedRound: number | undefined
  #isRunning = false

  constructor(components: FeedComponents, state: FeedState) {
    this.#components = components
    this.#state = state
    this.#history = new FeedHistory(components, state.contract)
  }

  /** Prices that the network did not sign, unless they have been both acknowledged and replaced. */
  get unsignedPrices(): readonly SubmittedPrice[] {
    return this.#listOpen().filter(({ verdict }) => verdict === 'unsigned')
  }

  /** Prices that no node has been able to prove or refute for a long time, with the same exception. */
  get unverifiedPrices(): readonly SubmittedPrice[] {
    return this.#listOpen().filter((price) => price.verdict === 'pending' && this.#isOverdue(price))
  }

  /** The longest time until {@link run} should be called again. */
  get pauseMs(): number {
    const isWaiting = this.#listOpen().some((price) => price.verdict === 'pending' && !this.#isOverdue(price))
    return isWaiting ? RETRY_MS : Infinity
  }

  get problems(): readonly string[] {
    const { unsignedPrices: unsigned } = this
    if (unsigned.length === 0) return []
    return [
      `the feed accepted ${formatCount(unsigned.length, 'price')} that the network did not sign, ${describeNewest(unsigned)}. ` +
        `The key of the feed's owner may be stolen. Once you have dealt with it, ${describeAcknowledgement(unsigned)}`,
    ]
  }

  get warnings(): readonly string[] {
    const { unverifiedPrices: unverified } = this
    const warnings = [this.#history.warning].filter((warning) => warning !== undefined)
    if (unverified.length > 0) {
      warnings.push(
        `no node can prove or refute ${formatCount(unverified.length, 'price')} that the feed accepted, ` +
          `${describeNewest(unverified)}. Check each --node, or ${describeAcknowledgement(unverified)}`,
      )
    }
    return warnings
  }

  isUnsigned(price: FeedPrice): boolean {
    return this.#prices.get(getPriceKey(price))?.verdict === 'unsigned'
  }

  /** Records the price that has just been read from the feed in this block. */
  recordPoll(block: Block): void {
    const { storedPrice: stored } = this.#state
    this.#acknowledgedRound ??= this.#validateAcknowledgedRound(block)
    const key = stored && getPriceKey(stored)
    this.#history.recordPoll(block, key !== this.#lastStoredKey)
    this.#lastStoredKey = key
    if (stored !== undefined) this.#add({ ...stored, transaction: undefined })
  }

  /** Reads new events and looks up the prices that have no verdict yet. Does nothing while an earlier call is running. */
  async run(): Promise<void> {
    const { constants } = this.#state
    const getRules = this.#getTrustedRules()
    if (this.#isRunning || constants === undefined) return
    this.#isRunning = true
    try {
      await this.#readHistory()
      if (getRules !== undefined) await this.#checkDuePrices(constants, getRules)
      this.#forgetOldPrices()
    } finally {
      this.#isRunning = false
    }
  }

  /** A future round is ignored, because it would silence alerts that haven't been raised yet. */
  #validateAcknowledgedRound({ timeMs }: Block): number {
    const { clock, logger } = this.#components
    const { acknowledgedRound = NO_ROUND } = this.#state.options
    const currentRound = getRoundAt(Math.max(timeMs, clock.now().wallMs), this.#state.constants?.intervalMs ?? Infinity)
    if (acknowledgedRound <= currentRound) return acknowledgedRound
    logger.warn(
      `ignoring --acknowledge ${acknowledgedRound}, because the current round is only ${currentRound}. ` +
        'Pass the round that /readyz reports',
    )
    return NO_ROUND
  }

  /**
   * With `--pin`, the network's signed versions decide whose signatures count. Without it, the best evidence is the signer
   * list with which the nodes' newest price was last verified, because the feed's current list may be the attacker's.
   */
  #getTrustedRules(): PriceLookup['getRules'] | undefined {
    const { network, workingSigners, constants } = this.#state
    if (network !== undefined) return network.rules
    if (workingSigners === undefined) return undefined
    const entries = workingSigners.signers.map((address) => ({ address, fromRound: undefined, toRound: undefined }))
    const signers = createSignerSet(entries)
    return () => ({ signers, minimumSigners: workingSigners.minimum, intervalMs: constants?.intervalMs })
  }

  async #readHistory(): Promise<void> {
    const { account, clock } = this.#components
    if (account.isPending) await clock.sleep(AFTER_SEND_MS)
    const oldestMs = clock.now().wallMs - LOOKBACK_MS
    for (const { prices, signerChanges } of await this.#history.read()) {
      for (const price of prices) if (price.timeMs >= oldestMs) this.#add(price)
      for (const change of signerChanges) await this.#inspectSignerChange(change)
    }
  }

  /** Feeds of releases before 0.5 emit no event for a price, so an unknown signer list is the only trace of a forgery. */
  async #inspectSignerChange(change: SignersEvent): Promise<void> {
    const { network, workingSigners, signers, contract } = this.#state
    const knownLists = network?.rules === undefined ? [workingSigners ?? signers] : network.versions
    const key = `${change.transaction} ${change.signers.join()}`
    if (this.#seenSignerChanges.has(key)) return
    this.#seenSignerChanges.add(key)
    const { logger, clock } = this.#components
    if (!knownLists.some((list) => list !== undefined && areSameSigners(list, change))) {
      logger.warn(
        `transaction ${change.transaction} set the feed's signers to ${change.signers.join(', ')}, with a minimum of ` +
          `${change.minimum}. If the feed's owner did not intend this, the owner's key is stolen`,
      )
    }
    try {
      // A forged price is usually still stored when the attacker restores the list.
      const price = await contract.readLatestPrice(formatBlockTag(change.block))
      const isRecent = price !== undefined && price.timeMs >= clock.now().wallMs - LOOKBACK_MS
      if (isRecent) this.#add({ ...price, transaction: undefined })
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      // Only archive nodes keep the state of older blocks.
      logger.debug(`cannot read the feed in block ${change.block}: ${error.message}`)
    }
  }

  #add(price: SubmittedPrice): void {
    const known = this.#prices.get(getPriceKey(price))
    if (known !== undefined) {
      known.transaction ??= price.transaction
      return
    }
    const { monoMs } = this.#components.clock.now()
    const progress = { seenMs: monoMs, nextLookupMs: monoMs, contradictedMs: undefined }
    this.#prices.set(getPriceKey(price), { ...price, ...progress, verdict: 'pending' })
  }

  async #checkDuePrices(feed: FeedConstants, getRules: PriceLookup['getRules']): Promise<void> {
    const { clock, requestNode } = this.#components
    const nodes = [...new Set(this.#state.options.nodes)]
    const due = this.#listOpen().filter(({ nextLookupMs }) => nextLookupMs <= clock.now().monoMs)
    // The stored price is the most urgent one. The others take turns, so that none of them starves.
    due.sort((a, b) => Number(this.#isStored(b)) - Number(this.#isStored(a)) || a.nextLookupMs - b.nextLookupMs)
    const lookups = due.slice(0, LOOKUPS_PER_PASS).map(async (price) => {
      const results = await Promise.all(nodes.map((node) => lookUpPrice(requestNode, node, { feed, price, getRules })))
      this.#updateVerdict(price, results)
      const isReported = price.verdict === 'unsigned' || this.#isOverdue(price)
      price.nextLookupMs = clock.now().monoMs + (isReported ? SLOW_RETRY_MS : RETRY_MS)
    })
    await Promise.all(lookups)
  }

  /**
   * One valid proof settles the matter, so no node can raise a false alarm while an honest one responds. Nor can a node
   * suppress the alarm: without a proof, all that it can do is delay the verdict by the grace period.
   */
  #updateVerdict(price: AuditedPrice, results: readonly LookupResult[]): void {
    const { clock, logger } = this.#components
    const { monoMs } = clock.now()
    const { round, transaction } = price
    if (results.includes('signed')) {
      if (price.verdict === 'unsigned') {
        const cause = 'The nodes that responded earlier were missing this row, or were hiding it'
        logger.warn(`false alarm: a node has now proven that the network signed ${describePrice(price)}. ${cause}`, {
          round,
        })
      }
      price.verdict = 'signed'
      return
    }
    if (price.verdict === 'unsigned' || results.every((result) => result === 'unknown')) return

    price.contradictedMs ??= monoMs
    const hasMajority = 2 * results.filter((result) => result === 'other-prices').length > results.length
    if (!hasMajority && monoMs < price.contradictedMs + GRACE_MS) return
    price.verdict = 'unsigned'
    logger.error(
      `the feed accepted a price that the network did not sign: ${describePrice(price)}. The key of the feed's owner may be ` +
        'stolen. See "If a feed stores a forged price" in docs/contracts.md',
      { round, transaction },
    )
  }

  #forgetOldPrices(): void {
    const oldestMs = this.#components.clock.now().wallMs - LOOKBACK_MS
    for (const [key, price] of this.#prices) {
      if (price.verdict === 'signed' && price.timeMs < oldestMs && !this.#isStored(price)) this.#prices.delete(key)
    }
  }

  /** The prices that still need attention, newest first. */
  #listOpen(): readonly AuditedPrice[] {
    const acknowledgedRound = this.#acknowledgedRound ?? NO_ROUND
    const unproven = Array.from(this.#prices.values()).filter(({ verdict }) => verdict !== 'signed')
    const open = unproven.filter((price) => price.round > acknowledgedRound || this.#isStored(price))
    return open.toSorted((a, b) => b.round - a.round)
  }

  #isStored(price: FeedPrice): boolean {
    return getPriceKey(price) === this.#lastStoredKey
  }

  #isOverdue({ seenMs }: AuditedPrice): boolean {
    const { intervalMs = 0 } = this.#state.constants ?? {}
    return this.#components.clock.now().monoMs >= seenMs + intervalMs + VERDICT_MARGIN_MS
  }
}

/** A round alone is not enough, because a reorg can give it another price. */
function getPriceKey({ round, price }: FeedPrice): string {
  return `${round} ${price}`
}

function describePrice({ price, round, timeMs, transaction }: SubmittedPrice): string {
  const origin = transaction === undefined ? '' : `, in transaction ${transaction}`
  return `${formatPrice(price)} for round ${round} (${formatUtcTime(timeMs)})${origin}`
}

/** @param prices - newest first */
function describeNewest([newest]: readonly SubmittedPrice[]): string {
  return `most recently ${newest && describePrice(newest)}`
}

/** @param prices - newest first */
function describeAcknowledgement([newest]: readonly SubmittedPrice[]): string {
  return `restart push with --acknowledge ${newest?.round}`
}
