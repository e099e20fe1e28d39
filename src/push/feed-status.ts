import type { Instant } from '../lib/clock.ts'
import { formatUtcTime } from '../lib/text.ts'
import { type Price, formatPrice } from '../protocol/price.ts'
import type { Account, SendResult, SettledTransaction } from './account.ts'
import type { FeedAudit } from './feed-audit.ts'
import { encodeSetSigners } from './feed-contract.ts'
import type { FeedPush, FeedPusher } from './feed-pusher.ts'
import type { FeedComponents, FeedState } from './feed-state.ts'

/** After this time, a fault or a push that is due is reported, milliseconds. */
export const REPORT_DELAY_MS = 60_000

/** `reverts`: the feed would not take it; `fails`: the servers do not say whether it would. Nothing was sent. */
type AttemptResult = SendResult | 'reverts' | 'fails'
/** With these, the price that is due was not sent. */
const BLOCKING_RESULTS = new Set<AttemptResult | undefined>(['fee-limit', 'day-limit', 'no-balance', 'reverts'])

/** What happens with a feed, in sentences for operators: in the log and in `/readyz`. */
export class FeedStatus {
  readonly #components: FeedComponents
  readonly #state: FeedState
  readonly #audit: FeedAudit
  /** What happened with the transaction that is due. */
  #attempt: { readonly result: AttemptResult; readonly text: string } | undefined
  /** Transactions by what happened with them. */
  readonly transactions = { sent: 0, replaced: 0, refused: 0, taken: 0, reverted: 0, displaced: 0 }
  /** Those that the feed has taken, without lists of signers. */
  acceptedPrices = 0
  #hasStarted = false
  #hasWarned = false
  /** Why the feed may not be up to date. */
  #updateProblems: readonly string[] = ['the feed has not been read yet']
  /** What can become a problem. */
  warnings: readonly string[] = []

  constructor(components: FeedComponents, state: FeedState, audit: FeedAudit) {
    this.#components = components
    this.#state = state
    this.#audit = audit
  }

  /** Why the feed can't be relied on. Verdicts of the audit appear immediately, and the audit logs them itself. */
  get problems(): readonly string[] {
    return [...this.#audit.problems, ...this.#updateProblems]
  }

  /** The warnings, and what happens with a transaction while there is no problem. */
  get notes(): readonly string[] {
    if (this.problems.length > 0 || this.#attempt === undefined) return this.warnings
    return [...this.warnings, this.#attempt.text]
  }

  get isFeeLimited(): boolean {
    return this.#attempt?.result === 'fee-limit'
  }

  /** Whether a transaction is in no block yet. */
  get isPending(): boolean {
    return ['sent', 'replaced', 'pending'].includes(this.#attempt?.result ?? '')
  }

  /** Notes that the feed needs no other price. */
  recordUpToDate(): void {
    if (BLOCKING_RESULTS.has(this.#attempt?.result)) this.#attempt = undefined
  }

  /** Notes what happened with a transaction. @param failure - why it reverts or fails */
  recordAttempt(result: AttemptResult, push: FeedPush, failure = ''): void {
    const { logger, account } = this.#components
    const { round, name, content, reason } = push
    const text = describeAttempt(result, push, { account, failure })
    if (result === 'sent') logger.info(`sent ${content}: ${reason}`, { round })
    if (result === 'replaced') logger.info(`sent ${content} in the place of what was pending`, { round })
    if (result === 'refused' && text !== this.#attempt?.text) logger.warn(text, { round })
    if (result === 'sent' || result === 'replaced' || result === 'refused') this.transactions[result]++
    this.#attempt = { result, text }
    if (reason === 'other signers' && (result === 'sent' || result === 'replaced')) this.#warnOfRestoredSigners()
    // The cause stays known while prices of the remaining signers are sent.
    if (reason === 'other signers' && result !== 'signed') {
      this.#state.recordProblem('signers', `the feed still lacks ${name}: ${text}`)
    }
  }

  #warnOfRestoredSigners(): void {
    const { signersToRestore } = this.#state
    if (signersToRestore.length === 0) return
    this.#components.logger.warn(
      `restoring signers that were removed from the feed by hand but are still members of the network: ` +
        `${signersToRestore.join(', ')}. To keep them out, stop push --pin and call setSigners again, and don't use --pin ` +
        'until the network has removed them too',
    )
  }

  /** Notes what became of a transaction. */
  recordOutcome({ outcome, push: { round, name, content, reason } }: SettledTransaction<FeedPush>): void {
    const { logger, account } = this.#components
    this.#attempt = undefined
    this.transactions[outcome]++
    if (outcome === 'reverted') {
      logger.warn(`a transaction was paid for, but the feed did not take ${name}`, { round })
    } else if (outcome === 'displaced') {
      logger.warn('another program has sent a transaction with this key: give each its own', { round })
    } else {
      if (reason !== 'other signers') this.acceptedPrices++
      const [fee, balance] = [account.lastFee, account.balance].map((wei = 0n) => formatPrice(wei as Price))
      logger.info(`the feed has ${content}`, { round, fee, balance, balanceDays: Math.floor(account.balanceDays ?? 0) })
    }
  }

  /** Updates {@link problems} and {@link warnings}, and logs new ones. */
  update({
    due,
    dailyFeeRatio,
    isWaitingForRound,
  }: Pick<FeedPusher, 'due' | 'dailyFeeRatio' | 'isWaitingForRound'>): void {
    const { logger } = this.#components
    const { fatalError: endedBy, networkPrice: price } = this.#state
    this.#hasStarted ||= price !== undefined
    // While there is no price to send, only the age of the stored price can be a problem.
    const dueSince = isWaitingForRound ? undefined : due?.since
    const problems = endedBy === undefined ? this.#collectProblems(dueSince) : [endedBy.message]
    const warnings = [...this.#collectWarnings(dailyFeeRatio), ...this.#audit.warnings]
    const known = new Set([...this.problems, ...this.warnings])
    for (const sentence of [...problems, ...warnings]) if (!known.has(sentence)) logger.warn(sentence)
    if (problems.length === 0 && this.#hasWarned && this.#audit.problems.length === 0)
      logger.info('there are no problems any more')
    this.#hasWarned = problems.some((sentence) => this.#hasWarned || !known.has(sentence))
    this.#updateProblems = problems
    this.warnings = warnings
  }

  #collectProblems(dueSince: Instant | undefined): readonly string[] {
    const { monoMs } = this.#components.clock.now()
    const { problems: faults, ageMs = 0, options } = this.#state
    // Servers and nodes fail for a moment now and then.
    const lasting = [...faults.values()].filter(
      ({ sinceMs }) => !this.#hasStarted || monoMs >= sinceMs + REPORT_DELAY_MS,
    )
    const problems = lasting.map(({ text }) => text).concat(this.#components.chain.blockTimeProblem ?? [])
    if (dueSince === undefined) {
      if (problems.length > 0) return problems
      if (!this.#hasStarted) return this.#updateProblems
      if (ageMs > options.heartbeatMs + REPORT_DELAY_MS) problems.push('the network has no newer price')
    } else if (this.#attempt !== undefined && BLOCKING_RESULTS.has(this.#attempt.result)) {
      problems.push(this.#attempt.text)
    } else if (monoMs >= dueSince.monoMs + options.delayMs + REPORT_DELAY_MS) {
      const { text = 'other feeds of its account are first' } = this.#attempt ?? {}
      problems.push(`the feed has needed a price since ${formatUtcTime(dueSince.wallMs)}: ${text}`)
    }
    return problems
  }

  #collectWarnings(dailyFeeRatio: number): readonly string[] {
    const {
      networkPrice: price,
      unlistedSigners: unlisted,
      constants,
      network,
      signers,
      expectedSigners: missed,
      shouldUpdateSigners: needsSigners,
      problems: faults,
    } = this.#state
    const warnings = (price?.problems ?? []).map(({ node, message }) => `${node}: ${message}`)
    if (unlisted.length > 0) {
      warnings.push(`the feed does not know these signers of the network, call setSigners: ${unlisted.join(', ')}`)
    }
    const isLate = this.#components.clock.now().monoMs >= (faults.get('signers')?.sinceMs ?? Infinity) + REPORT_DELAY_MS
    if (missed !== undefined && signers !== undefined && (!needsSigners || isLate)) {
      const since = `the feed has had other signers than its network since ${formatUtcTime(missed.sinceMs)}`
      const remedy = missed.fault ?? `its owner ${signers.owner} has to send it this data: ${encodeSetSigners(missed)}`
      const removed = signers.signers.filter((signer) => !missed.signers.includes(signer)).join(', ')
      warnings.push(
        `${since}: ${remedy}${removed && `. Until then, former members can still sign prices for it: ${removed}`}`,
      )
    }
    if (dailyFeeRatio >= 0.5) warnings.push('transactions of 24 hours can cost half of --max-fee-per-day, or more')
    return warnings.concat((constants && network?.listWarnings(constants)) ?? [], this.#components.chain.warnings)
  }
}

/** What happened with a transaction. @param failure - why it reverts or fails */
export function describeAttempt(
  result: AttemptResult,
  { name, reason }: Pick<FeedPush, 'name'> & Partial<FeedPush>,
  { account, failure }: { readonly account: Account; readonly failure?: string },
): string {
  const { address, rejectionReason: refusal, isPending } = account
  const texts: Readonly<Record<AttemptResult, string>> = {
    sent: `${name} was sent, and is in no block yet`,
    replaced: `${name} was sent in the place of what was pending, and is in no block yet`,
    pending: isPending
      ? `${name} is in no block yet`
      : `a transaction of ${address} is pending that this process has not sent`,
    refused: `the transaction is refused: ${refusal}`,
    signed: `${name} was sent before, without effect: the next one will be sent`,
    'fee-limit': 'the fees of the chain are higher than --max-fee permits',
    'day-limit':
      reason === 'deviation'
        ? 'the fees of 24 hours are near --max-fee-per-day, which leaves the rest for the heartbeat'
        : 'the fees of 24 hours have reached --max-fee-per-day',
    'no-balance': `the balance of ${address} is too low for a transaction`,
    reverts: `the feed would not take ${name}: ${failure}`,
    fails: `${name} could not be sent: ${failure}`,
  }
  return texts[result]
}
