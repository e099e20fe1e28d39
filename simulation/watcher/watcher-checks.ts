import { computeFinalTimeMs } from '../../src/protocol/finality.ts'
import type { MockNode } from './mock-node.ts'
import { type PriceHistory, SIGNERS } from './price-history.ts'
import type { NodePlan, Period, WatcherScenario } from './watcher-scenario.ts'

export const MAX_AGE_MS = 60_000
/** A due price or warning may take this long, because of timeouts, retries and reconnects. */
const TOLERANCE_MS = 120_000

interface Cost {
  readonly rows: number
  readonly requests: number
}

/** What the watcher may request from each honest node. A round has four rows. */
const BUDGET = {
  start: { rows: 600, requests: 40 },
  perRound: { rows: 55, requests: 7 },
  // A backlog is read by the first two polls, by the node's checker, and again if any node's prices differ.
  perBacklogRound: { rows: 36, requests: 0.2 },
  // The checkers request the cursor, and without a stream the watcher polls.
  perMinute: { rows: 10, requests: 10 },
  // The manual allows a node's events to cause reads of ten old rounds per second. Pages can be twice as long as needed.
  perMinuteOfFalseEvents: { rows: 2 * 10 * 60 * SIGNERS.length, requests: 30 },
} satisfies Record<string, Cost>

/** A price that the program has received. Its round is counted as in the scenario. */
export interface Delivery {
  readonly round: number
  readonly id: string
  readonly atMs: number
}

/** What a program has seen of its watcher. */
export interface WatcherRun {
  readonly scenario: WatcherScenario
  readonly history: PriceHistory
  readonly honestNodes: readonly MockNode[]
  /** The prices before the abort. */
  readonly deliveries: readonly Delivery[]
  readonly warnings: readonly { readonly message: string; readonly atMs: number }[]
  readonly pricesAfterAbort: number
  /** Whether the loop had ended once the program had finished its last price. */
  readonly hasEnded: boolean
  /** The timers, connections and abort listeners that remained at that time. */
  readonly leftovers: number
}

/** Each check describes the first violation of its promise, or returns undefined. */
const CHECKS = {
  'final-prices': checkFinalPrices,
  'first-round': checkFirstRound,
  repeats: checkRepeats,
  delay: checkDelay,
  'missing-warning': checkMissingWarning,
  'needless-warning': checkNeedlessWarning,
  abort: checkAbort,
  budget: checkBudget,
} satisfies Record<string, (run: WatcherRun) => string | undefined>

export function findViolations(run: WatcherRun): string[] {
  return Object.entries(CHECKS).flatMap(([name, check]) => {
    const violation = check(run)
    return violation === undefined ? [] : [`${name}: ${violation}`]
  })
}

/** The last price that the watcher yields for a round is the one that the honest nodes have when the round is final. */
function checkFinalPrices(run: WatcherRun): string | undefined {
  const { scenario, history, deliveries } = run
  if (scenario.abortAfterMs !== undefined) return undefined

  const lastIds = new Map(deliveries.map(({ round, id }) => [round, id]))
  for (let round = getFirstRound(run); round <= scenario.faultRounds; round++) {
    if (lastIds.get(round) === history.finalIds.get(round)) continue
    return `round ${round} ${lastIds.has(round) ? 'has the wrong price' : 'is missing'}`
  }
  return undefined
}

/** No round is from before the start. */
function checkFirstRound(run: WatcherRun): string | undefined {
  const early = run.deliveries.find(({ round }) => round < getFirstRound(run))
  return early && `round ${early.round} is from before the start`
}

function getFirstRound({ scenario: { backlog }, deliveries }: WatcherRun): number {
  return backlog === undefined ? (deliveries[0]?.round ?? 0) : -backlog
}

/** A round is only yielded again if its price has changed. */
function checkRepeats({ deliveries }: WatcherRun): string | undefined {
  const lastIds = new Map<number, string>()
  for (const { round, id } of deliveries) {
    if (lastIds.get(round) === id) return `round ${round} was yielded twice with the same price`
    lastIds.set(round, id)
  }
  return undefined
}

/** Once all honest nodes have a new round and respond to requests, the program soon gets that round or a later one. */
function checkDelay(run: WatcherRun): string | undefined {
  const { scenario, history, honestNodes, deliveries } = run
  // Only the next event or the next check of final rounds makes up for a lost event.
  const losesEvents = honestNodes.some(({ plan }) => plan.streamFault === 'loses-events')
  const maxWaitMs = TOLERANCE_MS + (losesEvents ? 2 * scenario.intervalMs : 0)

  for (let round = 0; round <= history.lastRound; round++) {
    const availableAtMs = Math.max(...honestNodes.map(({ table }) => table.completeAtMs.get(round) ?? Infinity))
    const deliveredAtMs = deliveries.find((delivery) => delivery.round >= round)?.atMs ?? history.endMs
    const waitedMs = computeWaitedMs(run, availableAtMs, deliveredAtMs)
    const faults = honestNodes.flatMap(({ plan }) => [plan.outage, plan.flakiness])
    if (waitedMs > maxWaitMs && !faults.some((fault) => isAffectedBy(history, fault, availableAtMs, deliveredAtMs))) {
      return `the program waited ${waitedMs} ms for round ${round}`
    }
  }
  return undefined
}

/** Returns how much of a period the program has spent waiting for the watcher, rather than working on prices. */
function computeWaitedMs({ scenario: { workMs }, deliveries }: WatcherRun, fromMs: number, toMs: number): number {
  const workedOn = deliveries.filter(({ atMs }) => atMs + workMs > fromMs && atMs < toMs)
  return toMs - fromMs - workedOn.length * workMs
}

/** Whether a fault overlaps a period, or has ended so shortly before it that the watcher may still back off. */
function isAffectedBy(history: PriceHistory, fault: Period | undefined, fromMs: number, toMs: number): boolean {
  if (fault === undefined) return false
  return history.getStartMs(fault.from) < toMs && fromMs < history.getStartMs(fault.to) + TOLERANCE_MS
}

/** If the next price is overdue, the watcher warns. */
function checkMissingWarning(run: WatcherRun): string | undefined {
  const { scenario, history, deliveries, warnings } = run
  for (const { round, atMs } of deliveries) {
    const roundStartMs = history.getStartMs(round)
    const nextFinalMs = computeFinalTimeMs(history.roundOffset + round + 1, scenario.intervalMs)
    const overdueAtMs = Math.max(roundStartMs + MAX_AGE_MS, nextFinalMs, atMs)
    const nextAtMs = deliveries.find((delivery) => delivery.round > round)?.atMs ?? history.endMs
    // The warning may be from before this price, if the same interruption has delayed it too.
    const hasWarned = warnings.some((warning) => warning.atMs >= roundStartMs && warning.atMs <= nextAtMs)
    // The watcher doesn't warn in the middle of a read, which lasts as long as a node keeps returning some of the pages.
    const mayBeReading = scenario.nodes.some(({ flakiness }) => isAffectedBy(history, flakiness, overdueAtMs, nextAtMs))
    if (!hasWarned && !mayBeReading && computeWaitedMs(run, overdueAtMs, nextAtMs) > TOLERANCE_MS) {
      return `the price after round ${round} was overdue`
    }
  }
  return undefined
}

/** The watcher doesn't warn if all is well, and warns only once per interruption. */
function checkNeedlessWarning({ scenario, deliveries, warnings }: WatcherRun): string | undefined {
  if (scenario.halt === undefined && scenario.nodes.every(isHealthy)) return warnings[0]?.message

  const stallTimes = warnings.filter(({ message }) => message.includes('is not getting')).map(({ atMs }) => atMs)
  for (const [index, warnedAtMs] of stallTimes.entries()) {
    const previousMs = stallTimes[index - 1]
    if (previousMs === undefined) continue
    const haveResumed = deliveries.some(({ atMs }) => atMs >= previousMs && atMs <= warnedAtMs)
    if (!haveResumed) return `warning ${index + 1} is about the same interruption as the one before`
  }
  return undefined
}

function isHealthy({ latencyMs: _latencyMs, ...faults }: NodePlan): boolean {
  return Object.keys(faults).length === 0
}

/** An abort ends the loop without another price, and nothing keeps running. */
function checkAbort({ pricesAfterAbort, hasEnded, leftovers }: WatcherRun): string | undefined {
  if (pricesAfterAbort > 0) return `${pricesAfterAbort} prices arrived after the abort`
  if (!hasEnded) return 'the loop is still running'
  return leftovers > 0 ? `${leftovers} timers, connections or listeners remain` : undefined
}

/** What the watcher requests from an honest node grows only linearly with the time and with the backlog. */
function checkBudget(run: WatcherRun): string | undefined {
  const { rows, requests } = computeBudget(run)
  for (const { rowCount, requestCount } of run.honestNodes) {
    if (rowCount > rows) return `a node has served ${rowCount} rows, and the budget is ${rows}`
    if (requestCount > requests) return `a node has served ${requestCount} requests, and the budget is ${requests}`
  }
  return undefined
}

function computeBudget({ scenario, history }: WatcherRun): Cost {
  const hasFalseEvents = scenario.nodes.some(({ lie }) => lie === 'announces-old-rounds' || lie === 'sends-resets')
  const minutes = (history.endMs - history.startMs) / 60_000
  const computeTotal = (unit: keyof Cost): number =>
    BUDGET.start[unit] +
    BUDGET.perRound[unit] * history.lastRound +
    BUDGET.perBacklogRound[unit] * (scenario.backlog ?? 0) +
    BUDGET.perMinute[unit] * minutes +
    BUDGET.perMinuteOfFalseEvents[unit] * (hasFalseEvents ? minutes : 0)
  return { rows: Math.ceil(computeTotal('rows')), requests: Math.ceil(computeTotal('requests')) }
}
