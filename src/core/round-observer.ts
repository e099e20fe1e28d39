import { MAX_CO_SIGN_AHEAD_MS } from './consensus/timing.ts'
import type { Components } from '../lib/components.ts'
import { sleepUnlessAborted } from '../lib/backoff.ts'
import { formatCount } from '../lib/text.ts'
import type { Observation } from '../protocol/price.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import type { LocalPrices } from './local-prices.ts'
import { type PairsByRound, getBaseCurrency } from './price-source.ts'

const FIRST_RETRY_MS = 1_000
const MAX_RETRY_MS = 30_000
/** Short rounds need several attempts too: no delay is longer than this part of a round. */
const MIN_RETRIES_PER_ROUND = 4
/** Timers do not notice when the wall clock jumps, so it is checked this often. */
const CLOCK_CHECK_MS = 30_000

interface RoundObserverComponents extends Pick<Components, 'clock' | 'logger' | 'counters'> {
  readonly prices: Pick<LocalPrices, 'getQueue'>
  /** Called with each price to propose: once for each pair and round, and again when the clock was set. */
  readonly onObservation: (observation: Observation, round: Round) => void
  /** Called for each pair that an attempt left without a price. */
  readonly onFailure?: (failure: { readonly pair: string; readonly round: Round; readonly reason: string }) => void
}

/**
 * Asks the feed at the start of the node and of each round, and hands on one observation for each pair.
 *
 * Failed requests are repeated until the round ends, no sooner than the feed allows. The time of the answer decides the
 * round of a price: answers that come after the end of the round they were requested for are dropped. Rounds follow the
 * wall clock wherever it jumps. When it was set, the feed is asked again, since what was observed before may not have been
 * proposed.
 */
export class RoundObserver {
  readonly #components: RoundObserverComponents
  readonly #constants: PairsByRound
  /** Failed attempts in a row, by base currency. */
  readonly #failures = new Map<string, number>()
  #stopping = new AbortController()
  #running: Promise<void> | undefined

  constructor(components: RoundObserverComponents, constants: PairsByRound) {
    this.#components = components
    this.#constants = constants
  }

  start(): void {
    if (this.#running !== undefined) return
    this.#stopping = new AbortController()
    this.#running = this.#run(this.#stopping.signal)
  }

  /** Resolves when no request is running any more. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#running
    this.#running = undefined
  }

  #currentRound(): Round {
    return getRoundAt(this.#components.clock.now().wallMs, this.#constants.intervalMs)
  }

  async #run(stopping: AbortSignal): Promise<void> {
    const { logger } = this.#components
    const requests = new Set<Promise<void>>()
    let previous: Round | undefined
    while (!stopping.aborted) {
      const round = this.#currentRound()
      if (previous !== undefined && round < previous) {
        const effect = 'rounds that had a price already get no second one'
        const message = `The clock of this machine was set back, to round ${round}: ${effect}. Check its time synchronisation`
        logger.warn(message, { round })
      }
      previous = round
      const over = new AbortController()
      // One request can serve all pairs of a base currency.
      for (const [base, pairs] of Map.groupBy(this.#constants.at(round).pairs, getBaseCurrency)) {
        // Not awaited before the next round, which a feed that hangs must not delay.
        const request = this.#observe(base, pairs, round, over.signal)
          .catch((error: unknown) => logger.error(`Observing prices failed in round ${round}`, { error }))
          .finally(() => requests.delete(request))
        requests.add(request)
      }
      await this.#roundOver(round, stopping)
      over.abort()
    }
    await Promise.all(requests)
  }

  /** Resolves when the round ends, or the clock was set so far that others judge a proposal differently. */
  async #roundOver(round: Round, signal: AbortSignal): Promise<void> {
    const { clock } = this.#components
    const wallMinusMonoMs = (): number => clock.now().wallMs - clock.now().monoMs
    const startedMs = wallMinusMonoMs()
    const isSet = (): boolean => Math.abs(wallMinusMonoMs() - startedMs) >= MAX_CO_SIGN_AHEAD_MS
    while (!signal.aborted && this.#currentRound() === round && !isSet()) {
      const delayMs = Math.min((round + 1) * this.#constants.intervalMs - clock.now().wallMs, CLOCK_CHECK_MS)
      await sleepUnlessAborted(clock, delayMs, signal)
    }
  }

  /** Requests prices until every pair has one for this round, or the round is over. */
  async #observe(base: string, pairs: readonly string[], round: Round, over: AbortSignal): Promise<void> {
    const { counters, logger, prices, onObservation, onFailure } = this.#components
    const missing = new Set(pairs)
    const capMs = Math.min(MAX_RETRY_MS, this.#constants.intervalMs / MIN_RETRIES_PER_ROUND)
    const answers = prices.getQueue(base, round).poll({
      pairs: () => (this.#currentRound() === round ? [...missing] : []),
      retry: { firstMs: FIRST_RETRY_MS, capMs },
      spacingMs: 0,
      signal: over,
    })
    let level: 'warn' | 'debug' = 'warn'
    for await (const answer of answers) {
      for (const observation of answer.observations) {
        const { pair, observedAtMs } = observation
        if (getRoundAt(observedAtMs, this.#constants.intervalMs) !== round) {
          counters.add('gp_observations_late_total', { pair })
        } else if (missing.delete(pair)) {
          onObservation(observation, round)
        }
      }
      if (this.#currentRound() !== round) break
      if (missing.size === 0) this.#logRecovery(base, pairs)
      // None of a pair that a request did not include, because it was sent before this round.
      const faults = answer.failures.filter(({ pair }) => missing.has(pair))
      if (faults.length === 0) continue

      this.#failures.set(base, (this.#failures.get(base) ?? 0) + 1)
      for (const { pair, reason } of faults) onFailure?.({ pair, round, reason })
      const failed = faults.map(({ pair }) => pair)
      const reasons = [...new Set(faults.map(({ reason }) => reason))].join('; ')
      const retryInMs = Math.ceil(answer.retryInMs)
      const again = `asking again in ${(retryInMs / 1000).toFixed(1)} s`
      const message = `${reasons}. No price for ${failed.join(', ')} in round ${round} yet; ${again}`
      logger[level](message, { pairs: failed, round, retryInMs })
      level = 'debug'
    }
    if (this.#stopping.signal.aborted || this.#currentRound() === round) return
    for (const pair of missing) {
      counters.add('gp_rounds_missed_total', { pair })
      logger.info(`Round ${round} ended without a price for ${pair}: this node proposed none`, { pair })
    }
  }

  #logRecovery(base: string, pairs: readonly string[]): void {
    const failures = this.#failures.get(base)
    if (failures === undefined) return
    this.#failures.delete(base)
    const attempts = formatCount(failures, 'failed attempt')
    this.#components.logger.info(`The price feed answers again for ${pairs.join(', ')}, after ${attempts}`)
  }
}
