import { getOrInsert } from '../lib/memoize.ts'
import type { ObservationPeriod, LocalObservations, RecheckRequest } from './consensus/price-check.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { withTimeout } from '../lib/async.ts'
import type { Observation } from '../protocol/price.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import { PriceQueue, type PriceQueueComponents } from './price-queue.ts'
import { type PairsByRound, getBaseCurrency } from './price-source.ts'
import { RecheckScheduler } from './recheck-scheduler.ts'

/** Statements of other nodes cause requests, but no more often than this. */
const SPACING_MS = 2_000
/** Allows several attempts in the minute in which an answer is of use. */
const RETRY = { firstMs: 2_000, capMs: 15_000 }

/** Statements can be of the rounds before and after the current one. */
const OPEN_ROUNDS = 2

/** The prices that this node observes: those of its own rounds, and those that it compares with prices of others. */
export class LocalPrices implements LocalObservations {
  readonly #components: PriceQueueComponents
  readonly #constants: PairsByRound
  readonly #queues = new Map<string, PriceQueue>()
  readonly #secondLooks: RecheckScheduler
  #isStopping = false

  constructor(components: PriceQueueComponents, constants: PairsByRound) {
    this.#components = components
    this.#constants = constants
    this.#secondLooks = new RecheckScheduler(components.clock)
  }

  /**
   * The queue for the source of a round: another source need not be spared for what the one before was asked. Where each round
   * has one price, it has its own queue, since prices of other rounds say nothing about it.
   */
  getQueue(base: string, round: Round): PriceQueue {
    for (const [key, old] of this.#queues) if ((old.round ?? round) < round - OPEN_ROUNDS) this.#queues.delete(key)
    const { source } = this.#constants.at(round)
    const own = source === UNISWAP.source ? round : undefined
    return getOrInsert(this.#queues, `${source} ${base} ${own}`, () => new PriceQueue(this.#components, own))
  }

  async getNearest(
    pair: string,
    { untilMs, ...at }: ObservationPeriod & { readonly untilMs: number },
  ): Promise<Observation | { readonly reason: string }> {
    if (this.#isStopping) return { reason: 'this node is stopping' }
    const round = getRoundAt(at.observedAtMs, this.#constants.intervalMs)
    const { pairs } = this.#constants.at(round)
    if (!pairs.includes(pair)) return { reason: `${pair} is not among the pairs of this network` }
    const queue = this.getQueue(getBaseCurrency(pair), round)
    const kept = queue.findNearest(pair, at)
    if (kept !== undefined) return kept

    const { clock } = this.#components
    const leftMs = untilMs - clock.now().wallMs
    if (leftMs <= 0) return { reason: `there was no time left to ask for ${pair}` }
    // Statements of the other pairs usually follow.
    const ofBase = pairs.filter((each) => getBaseCurrency(each) === getBaseCurrency(pair))
    return withTimeout({ clock, ms: leftMs }, async (signal) => {
      for await (const _ of queue.poll({ pairs: () => ofBase, retry: RETRY, spacingMs: SPACING_MS, signal })) {
        const observation = queue.findNearest(pair, at)
        if (observation !== undefined) return observation
      }
      if (this.#isStopping) return { reason: 'this node is stopping' }
      return { reason: queue.getFailureReason(pair) ?? `no answer for ${pair} in time` }
    })
  }

  async recheck(pair: string, look: RecheckRequest): Promise<Observation | undefined> {
    const round = getRoundAt(look.observedAtMs, this.#constants.intervalMs)
    const queue = this.getQueue(getBaseCurrency(pair), round)
    const kept = queue.findNearest(pair, look)
    // A source with one price per round would return the same price again.
    if (kept !== undefined || queue.round !== undefined || look.signal.aborted || this.#isStopping) return kept

    const { source } = this.#constants.at(round)
    const release = this.#secondLooks.request(`${source} ${pair}`, (signal) => queue.requestOnce(pair, signal))
    try {
      return await queue.waitForMatch(pair, look)
    } finally {
      release()
    }
  }

  /** Answers all that wait, and ends the requests. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all([...this.#queues.values()].map((queue) => queue.stop()))
  }
}
