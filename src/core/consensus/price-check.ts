import { withTimeout } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import { type Observation, type Price, formatPrice } from '../../protocol/price.ts'
import type { PriceStatement } from '../../protocol/statement.ts'
import { exceedsDeviation, formatDeviation, formatPercent } from './deviation.ts'
import {
  type RangeRules,
  type RangeVerdict,
  type RoundProposals,
  includesHonestProposer,
  isNearSignedPrice,
  judgeRange,
} from './honest-range.ts'
import type { Objection } from './objection.ts'
import type { ProposalChanges } from './proposal-changes.ts'
import { MAX_CO_SIGN_AGE_MS, getDecisionDeadline } from './timing.ts'

/** The period in which a local observation must have been made: up to `withinMs` before or after `observedAtMs`. */
export interface ObservationPeriod {
  readonly observedAtMs: number
  readonly withinMs: number
}

export interface RecheckRequest extends ObservationPeriod {
  readonly fits: (observation: Observation) => boolean
  /** Ends the requests. If it is already aborted, only stored observations are searched. */
  readonly signal: AbortSignal
}

/** The prices that this node observes itself. A source with one price per round gives that of the round of `observedAtMs`. */
export interface LocalObservations {
  /**
   * The observation of `pair` that is nearest to `observedAtMs`. If the period has none, the price is fetched now, with
   * retries until the wall clock reaches `untilMs`.
   */
  getNearest(
    pair: string,
    options: ObservationPeriod & { readonly untilMs: number },
  ): Promise<Observation | { readonly reason: string }>
  /** Any observation of the period that fits. Keeps fetching new ones until one fits or the signal aborts. */
  recheck(pair: string, options: RecheckRequest): Promise<Observation | undefined>
}

export interface PriceCheckComponents {
  readonly observations: LocalObservations
  readonly changes: ProposalChanges
  readonly clock: Clock
}

export interface PriceCheck {
  readonly statement: PriceStatement
  readonly constants: RangeRules
  /** The local price that is nearest in time to the statement. */
  readonly localPrice: Price
  readonly getProposals: () => RoundProposals
  /** False once the statement can't be signed whatever its price, which ends all waiting. */
  readonly isSignable: () => boolean
  readonly signal?: AbortSignal | undefined
}

export const LATE_OBJECTION: Objection = {
  code: 'outside-window',
  message: 'it was observed after the round already had a price',
}

/**
 * Checks the price of a statement, first against the other proposals of its round and then against the local source.
 * In a calm market neither step waits for more than the next proposal.
 *
 * @returns undefined if the price may be signed
 * @throws the reason of the signal when it aborts
 */
export async function checkPrice(components: PriceCheckComponents, check: PriceCheck): Promise<Objection | undefined> {
  const { statement, constants, localPrice: ownPrice, getProposals } = check
  const { maxDeviation } = constants
  const verdict = await waitForRangeVerdict(components, check)
  if (verdict === 'late') return LATE_OBJECTION

  const isFarFromOwnPrice = exceedsDeviation(statement.price, { price: ownPrice, maxDeviation })
  if (verdict === 'pass' && (!isFarFromOwnPrice || (await recheckLocalPrice(components, check)))) return undefined

  const comparison = `proposed ${formatPrice(statement.price)}, observed here ${formatPrice(ownPrice)}`
  const cause = isFarFromOwnPrice
    ? `${formatDeviation(statement.price, ownPrice)} apart, more than ${formatPercent(maxDeviation)}`
    : "at the edge of this round's proposals"
  const isRoutine = verdict === 'edge' && isNearSignedPrice(statement, getProposals(), constants)
  return { code: 'deviation', message: `${comparison}: ${cause}`, ownPrice, isRoutine }
}

async function waitForRangeVerdict(
  components: PriceCheckComponents,
  check: PriceCheck,
): Promise<Exclude<RangeVerdict['kind'], 'wait'>> {
  const { changes, clock } = components
  const { statement, constants, getProposals, isSignable, signal } = check
  await waitForRoundStart(components, check)

  const deadlineMs = getDecisionDeadline(statement, constants.intervalMs)
  const startedAtMs = clock.now().monoMs
  for (;;) {
    const { monoMs, wallMs } = clock.now()
    const time = { waitedMs: monoMs - startedAtMs, leftMs: isSignable() ? deadlineMs - wallMs : 0 }
    const verdict = judgeRange(statement, getProposals(), constants, time)
    if (verdict.kind !== 'wait') return verdict.kind
    await changes.waitForChange(statement, verdict.forMs, signal)
  }
}

/**
 * Waits until the round has started by the local clock or by that of an honest proposer. Otherwise a signer could use up
 * the others' patience by proposing before the round, when no honest proposal can exist yet.
 */
async function waitForRoundStart(
  { changes, clock }: PriceCheckComponents,
  { statement, constants, getProposals, isSignable, signal }: PriceCheck,
): Promise<void> {
  for (;;) {
    const untilStartMs = statement.round * constants.intervalMs - clock.now().wallMs
    if (untilStartMs <= 0 || !isSignable() || includesHonestProposer(getProposals().all, constants)) return
    await changes.waitForChange(statement, untilStartMs, signal)
  }
}

/** Whether any local observation is close to the statement's price. New ones are fetched only while the round has no price. */
async function recheckLocalPrice(
  { observations, changes, clock }: PriceCheckComponents,
  { statement, constants, getProposals, isSignable, signal }: PriceCheck,
): Promise<boolean> {
  const { maxDeviation, intervalMs } = constants
  const leftMs = getDecisionDeadline(statement, intervalMs) - clock.now().wallMs
  const search = new AbortController()
  const endIfUnnecessary = (): void => {
    if (leftMs <= 0 || !isSignable() || getProposals().withQuorum.length > 0) search.abort()
  }
  endIfUnnecessary()
  signal?.throwIfAborted()
  const unsubscribe = changes.subscribe(statement, endIfUnnecessary)
  try {
    const observation = await withTimeout({ clock, ms: leftMs, signal }, (ended) => {
      ended.addEventListener('abort', () => search.abort())
      return observations.recheck(statement.pair, {
        observedAtMs: statement.observedAt,
        withinMs: MAX_CO_SIGN_AGE_MS,
        fits: ({ price }) => !exceedsDeviation(statement.price, { price, maxDeviation }),
        signal: search.signal,
      })
    })
    signal?.throwIfAborted()
    return observation !== undefined
  } finally {
    unsubscribe()
  }
}
