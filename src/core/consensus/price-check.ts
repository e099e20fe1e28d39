import { withTimeout } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import { type Observation, type Price, formatPrice } from '../../protocol/price.ts'
import type { PriceStatement } from '../../protocol/statement.ts'
import { exceedsDeviation, formatDeviation, formatPercent } from './deviation.ts'
import {
  type RangeSettings,
  type RangeVerdict,
  type RoundProposals,
  confirmsPrice,
  getPatienceMs,
  getRequestIntervalMs,
  includesHonestProposer,
  isNearSignedPrice,
  judgeRange,
} from './honest-range.ts'
import type { Objection } from './objection.ts'
import type { ProposalChanges } from './proposal-changes.ts'
import { MAX_CO_SIGN_AGE_MS, getDecisionDeadlineMs } from './timing.ts'

/** The period in which a local observation must have been made: up to `withinMs` before or after `observedAtMs`. */
export interface ObservationPeriod {
  readonly observedAtMs: number
  readonly withinMs: number
}

/** A second search for a local price that is close to a proposal. It is needed if the price nearest in time deviates too much. */
export interface RecheckRequest extends ObservationPeriod {
  /** Whether an observation is close enough to the proposal. */
  readonly fits: (observation: Observation) => boolean
  /** Ends the search. If it is already aborted, only stored observations are searched. */
  readonly signal: AbortSignal
}

/**
 * The prices that this node observes itself. Some sources, such as Uniswap, provide only one price per round. For those, both
 * methods use the price of the round that contains `observedAtMs`.
 */
export interface LocalObservations {
  /**
   * Returns the observation of `pair` that is nearest to `observedAtMs`. If there is none in the period, it fetches the price
   * now, and retries until the wall clock reaches `untilMs`.
   */
  getNearest(
    pair: string,
    options: ObservationPeriod & { readonly untilMs: number },
  ): Promise<Observation | { readonly reason: string }>
  /** Returns an observation in the period for which `fits` is true. It fetches prices until there is one or the signal aborts. */
  recheck(pair: string, options: RecheckRequest): Promise<Observation | undefined>
}

export interface PriceCheckComponents {
  readonly observations: LocalObservations
  readonly changes: ProposalChanges
  readonly clock: Clock
  /** Requests the missing proposals for the statement's pair and round from their signers. They arrive like any other proposal. */
  readonly requestMissingProposals: (statement: PriceStatement) => void
}

export interface PriceCheck {
  readonly statement: PriceStatement
  readonly settings: RangeSettings
  /** The local price that is nearest in time to the statement. */
  readonly localPrice: Price
  readonly getProposals: () => RoundProposals
  /** Returns false once the statement can't be signed regardless of its price, which ends all waiting. */
  readonly isSignable: () => boolean
  readonly signal?: AbortSignal | undefined
}

export const LATE_OBJECTION: Objection = {
  code: 'outside-window',
  message: 'the price was observed after the round already had a price',
}

/**
 * Checks the price of a statement, first against the other proposals of its round and then against the local source.
 * Both steps can wait for more data, but in a calm market only the first does, and only until the next proposal arrives.
 *
 * @returns undefined if the price may be signed
 * @throws the signal's reason when it aborts
 */
export async function checkPrice(components: PriceCheckComponents, check: PriceCheck): Promise<Objection | undefined> {
  const { statement, settings, localPrice, getProposals } = check
  const { maxDeviation } = settings
  const isClose = (price: Price): boolean => !exceedsDeviation(statement.price, { price, maxDeviation })
  const isConfirmation = (price: Price): boolean =>
    isClose(price) && confirmsPrice(price, statement, getProposals(), settings)

  // In a fast market, a price that this node observes a few seconds earlier or later may be close enough. The search starts
  // during the range check, because the market may have moved on by the time that ends.
  const isFarFromLocalPrice = !isClose(localPrice)
  const [verdict, hasClosePrice] = await Promise.all([
    waitForRangeVerdict(components, check),
    isFarFromLocalPrice ? recheckLocalPrice(components, check, isClose) : true,
  ])
  if (verdict === 'late') return LATE_OBJECTION
  if (verdict === 'pass' && hasClosePrice) return undefined
  if (verdict === 'needs-confirmation' && (await recheckLocalPrice(components, check, isConfirmation))) return undefined

  const comparison = `proposed ${formatPrice(statement.price)}, observed here ${formatPrice(localPrice)}`
  let cause = "at the edge of this round's proposals"
  if (isFarFromLocalPrice) {
    cause = `${formatDeviation(statement.price, localPrice)} apart, more than ${formatPercent(maxDeviation)}`
  }
  const isRoutine = verdict !== 'pass' && isNearSignedPrice(statement, getProposals(), settings)
  return { code: 'deviation', message: `${comparison}: ${cause}`, ownPrice: localPrice, isRoutine }
}

/**
 * The range check is relaxed for signers that haven't proposed, but gossip may merely have failed to deliver their proposals. So once
 * half of the patience has passed without a price, this keeps requesting them directly. The requests never prolong the wait.
 */
async function waitForRangeVerdict(
  components: PriceCheckComponents,
  check: PriceCheck,
): Promise<Exclude<RangeVerdict['kind'], 'wait'>> {
  const { changes, clock, requestMissingProposals } = components
  const { statement, settings, getProposals, isSignable, signal } = check
  await waitForRoundStart(components, check)

  const deadlineMs = getDecisionDeadlineMs(statement, settings.intervalMs)
  const startedAtMs = clock.now().monoMs
  for (;;) {
    const { monoMs, wallMs } = clock.now()
    const waitedMs = monoMs - startedAtMs
    const untilDeadlineMs = isSignable() ? deadlineMs - wallMs : 0
    const proposals = getProposals()
    const verdict = judgeRange(statement, proposals, settings, { waitedMs, untilDeadlineMs })
    if (verdict.kind !== 'wait') return verdict.kind

    let untilRequestMs = Math.ceil(getPatienceMs(settings.intervalMs) / 2 - waitedMs)
    if (untilRequestMs <= 0) {
      if (proposals.withQuorum.length === 0) requestMissingProposals(statement)
      untilRequestMs = getRequestIntervalMs(settings.intervalMs)
    }
    await changes.waitForChange(statement, Math.min(verdict.forMs, untilRequestMs), signal)
  }
}

/**
 * Waits until the round has started according to the local clock or an honest proposer's clock. The timeout for supporting
 * proposals must not start before that. Otherwise a dishonest signer could propose early, so that the timeout would expire
 * before any honest proposal could exist.
 */
async function waitForRoundStart(
  { changes, clock }: PriceCheckComponents,
  { statement, settings, getProposals, isSignable, signal }: PriceCheck,
): Promise<void> {
  for (;;) {
    const untilStartMs = statement.round * settings.intervalMs - clock.now().wallMs
    if (untilStartMs <= 0 || !isSignable() || includesHonestProposer(getProposals().all, settings)) return
    await changes.waitForChange(statement, untilStartMs, signal)
  }
}

/**
 * Checks whether this node observes a price that `fits`, at about the time of the statement. New prices are fetched only as long
 * as the round has no price yet.
 */
async function recheckLocalPrice(
  { observations, changes, clock }: PriceCheckComponents,
  { statement, settings, getProposals, isSignable, signal }: PriceCheck,
  fits: (price: Price) => boolean,
): Promise<boolean> {
  const untilDeadlineMs = getDecisionDeadlineMs(statement, settings.intervalMs) - clock.now().wallMs
  const search = new AbortController()
  const abortIfPointless = (): void => {
    const roundHasPrice = getProposals().withQuorum.length > 0
    if (untilDeadlineMs <= 0 || !isSignable() || roundHasPrice) search.abort()
  }
  abortIfPointless()
  signal?.throwIfAborted()

  const unsubscribe = changes.subscribe(statement, abortIfPointless)
  try {
    const observation = await withTimeout({ clock, ms: untilDeadlineMs, signal }, (timeoutSignal) => {
      timeoutSignal.addEventListener('abort', () => search.abort())
      return observations.recheck(statement.pair, {
        observedAtMs: statement.observedAt,
        withinMs: MAX_CO_SIGN_AGE_MS,
        fits: ({ price }) => fits(price),
        signal: search.signal,
      })
    })
    signal?.throwIfAborted()
    return observation !== undefined
  } finally {
    unsubscribe()
  }
}
