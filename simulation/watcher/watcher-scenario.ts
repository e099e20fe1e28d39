import type { Random } from '../../src/lib/clock.ts'
import { createRandomStreams, drawInteger, drawOne } from '../runtime/random-streams.ts'

/** From the start of round `from` to the start of round `to`. Rounds are counted from the one in which the watcher starts. */
export interface Period {
  readonly from: number
  readonly to: number
}

/** How a request fails: with an HTTP status, with a refused connection, or by never getting a response. */
export type RequestFailure = 404 | 429 | 503 | 'refused' | 'hangs'

const LIES = [
  'omits-rows',
  'forges-signatures',
  'random-cursor',
  'endless-pages',
  'cuts-pages',
  'hangs',
  'announces-old-rounds',
  'sends-resets',
] as const

/** How one node behaves. A dishonest node has a `lie`, and no other fault. */
export interface NodePlan {
  readonly latencyMs: number
  readonly lie?: (typeof LIES)[number]
  /** The node gets the rows of these rounds only two rounds after the period, either together or newest first. */
  readonly hole?: Period & { readonly isFilledGradually: boolean }
  /** All requests fail. The node gets the rows that it has missed `catchUpMs` after the period. */
  readonly outage?: Period & { readonly failure: RequestFailure; readonly catchUpMs: number }
  /** A fraction of the requests fails. */
  readonly flakiness?: Period & { readonly failure: RequestFailure; readonly fraction: number }
  /** Some rows arrive up to a minute after the others of their round. */
  readonly hasLateRows?: boolean
  /** A proxy doesn't forward the event stream, or half of the events are lost. */
  readonly streamFault?: 404 | 'hangs' | 'loses-events'
}

/** One run of `watchPrices`. Lies and faults of the stream last forever, and all other faults end by `faultRounds`. */
export interface WatcherScenario {
  readonly seed: number
  readonly intervalMs: number
  readonly faultRounds: number
  readonly nodes: readonly NodePlan[]
  /** The network signs nothing in these rounds. */
  readonly halt?: Period | undefined
  /** The program passes an `afterRound` that leaves this many earlier rounds to catch up on. */
  readonly backlog?: number | undefined
  /** How long the program needs for each price. */
  readonly workMs: number
  /** The program aborts this long after its start. By default, it does so once the watcher has had time to recover. */
  readonly abortAfterMs?: number | undefined
}

export function drawWatcherScenario(seed: number): WatcherScenario {
  const random = createRandomStreams(seed)('scenario')
  const intervalMs = drawOne(random, [10_000, 10_000, 60_000])
  const faultRounds = drawInteger(random, 30, 60)

  const nodes = Array.from({ length: drawInteger(random, 1, 3) }, () => drawHonestNode(random, faultRounds))
  if (nodes.length > 1 && random() < 0.5) nodes[0] = drawDishonestNode(random)

  // An early abort is likely to fall into a backlog.
  const abortAfterMs = drawInteger(random, 0, drawOne(random, [20_000, faultRounds * intervalMs]))
  return {
    seed,
    intervalMs,
    faultRounds,
    nodes,
    halt: random() < 0.2 ? drawPeriod(random, 1, faultRounds) : undefined,
    backlog: drawOne(random, [undefined, undefined, 0, 20, 300]),
    workMs: drawOne(random, [0, 1_000]),
    abortAfterMs: random() < 0.2 ? abortAfterMs : undefined,
  }
}

function drawHonestNode(random: Random, faultRounds: number): NodePlan {
  const hole = { ...drawPeriod(random, -30, faultRounds), isFilledGradually: random() < 0.5 }
  const outage = {
    ...drawPeriod(random, 0, faultRounds),
    failure: drawOne(random, [503, 'refused', 'hangs'] as const),
    catchUpMs: drawOne(random, [0, 45_000]),
  }
  const flakiness = {
    ...drawPeriod(random, 0, faultRounds),
    failure: drawOne(random, [429, 503, 'hangs'] as const),
    fraction: drawOne(random, [0.1, 0.3, 0.6]),
  }
  const streamFault = drawOne(random, [404, 'hangs', 'loses-events'] as const)
  return {
    latencyMs: drawLatencyMs(random),
    ...(random() < 0.35 && { hole }),
    ...(random() < 0.35 && { outage }),
    ...(random() < 0.35 && { flakiness }),
    ...(random() < 0.3 && { hasLateRows: true }),
    ...(random() < 0.4 && { streamFault }),
  }
}

function drawDishonestNode(random: Random): NodePlan {
  const latencyMs = drawLatencyMs(random)
  const lie = drawOne(random, LIES)
  // As the manual says, endless pages delay a read by one page per round. Slow ones would outlast the scenario.
  return { latencyMs: lie === 'endless-pages' ? Math.min(latencyMs, 50) : latencyMs, lie }
}

function drawLatencyMs(random: Random): number {
  return drawOne(random, [5, 50, 300, 1_500])
}

/** Draws up to 30 rounds, which end early enough for a hole to be filled by `faultRounds`. */
function drawPeriod(random: Random, firstRound: number, faultRounds: number): Period {
  const from = drawInteger(random, firstRound, faultRounds - 5)
  return { from, to: Math.min(from + drawInteger(random, 1, 30), faultRounds - 2) }
}

export function includesRound(period: Period | undefined, round: number): boolean {
  return period !== undefined && round >= period.from && round < period.to
}
