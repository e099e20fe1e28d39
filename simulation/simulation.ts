import process from 'node:process'
import { checkNoLostRows, checkSameHistory, checkSamePending } from './checks/final-checks.ts'
import { InvariantChecker, type RunCounters } from './checks/invariant-checker.ts'
import { Violation } from './checks/violation.ts'
import type { QueryCounts, SimulatedDatabase } from './database/database.ts'
import { type Cluster, scheduleFaults } from './fault-plan.ts'
import { Liar } from './liar/liar.ts'
import { createStaticMembership } from './machine/machine-agreement.ts'
import { Machine, SYNC_INTERVAL_MS } from './machine/machine.ts'
import type { Traffic } from './network/gossip-network.ts'
import { drawPlusMinusOne } from './runtime/random-streams.ts'
import { type Scenario, type ScenarioOptions, createScenario } from './scenario.ts'
import { type World, createWorld } from './world.ts'

/** The machines start at random times within this period. */
const MAX_START_DELAY_US = 3_000_000
/** Faults begin once the nodes have had time to connect. */
const FIRST_FAULT_MS = 20_000
/** The end of a run is free of faults for at least this many rounds, and for at least this long. */
const MIN_FAULT_FREE_ROUNDS = 2
const MIN_FAULT_FREE_MS = 120_000
/** After the faults end, the nodes get ten sync intervals to catch up with each other. */
export const RECOVERY_MS = 10 * SYNC_INTERVAL_MS
/** Pending statements are compared this far into a round, early enough that no node's clock shows the next round. */
const PENDING_CHECK_ROUND_FRACTION = 0.7
/** The fault `skew` makes each clock wrong by up to 4 seconds, and fast or slow by up to 0.01%. */
const MAX_CLOCK_OFFSET_MS = 4_000
const MAX_CLOCK_DRIFT = 0.000_1

/** A safeguard in the node that tests can disable, to show that the invariant checks detect the consequences. */
export type Guard = 'fsync' | 'sign-once'

export interface SimulationOptions {
  readonly disabledGuards?: readonly Guard[] | undefined
  /** Receives a line for every event. */
  readonly trace?: ((line: string) => void) | undefined
  /** Called after each round, with the completed fraction of the rounds. */
  readonly onProgress?: ((fraction: number) => void) | undefined
}

/** The outcome of a run. The numbers are totals over all nodes. */
export interface SimulationResult {
  readonly scenario: Scenario
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined
  readonly counters: RunCounters
  /** The incomplete rounds that became final by closing. */
  readonly closedRounds: number
  readonly restarts: number
  readonly messages: number
  readonly bytes: number
  /** The messages and bytes of each topic. */
  readonly traffic: ReadonlyMap<string, Readonly<Traffic>>
  readonly syncRequests: number
  readonly queryCounts: QueryCounts
  /** The number of events that the scheduler ran. */
  readonly events: number
  /** The real time that the run took. */
  readonly elapsedMs: number
  /** A hash of the trace. */
  readonly digest: string
}

/**
 * Runs a network of real nodes on a virtual clock, injects faults, and checks the invariants. The run has three phases:
 * rounds with faults, a few rounds without, and a final phase without new prices in which everything has to settle.
 *
 * A violated invariant ends the run. It is returned, not thrown.
 */
export async function simulate(
  options: ScenarioOptions,
  { trace, onProgress, disabledGuards = [] }: SimulationOptions = {},
): Promise<SimulationResult> {
  const startMs = performance.now()
  const scenario = createScenario(options)
  const world = createWorld(scenario, { write: trace })
  const checker = new InvariantChecker(world)
  const cluster = createCluster(world, checker, disabledGuards)

  await recordErrors(checker, async () => {
    scheduleRun(cluster, checker)
    await runRounds(world, checker, onProgress)
    if (!checker.hasFailed) await settle(cluster, checker)
  })

  return {
    ...computeTotals(cluster),
    scenario,
    violation: checker.violation,
    counters: checker.counters,
    closedRounds: checker.earlyFinality.closedRounds.size,
    elapsedMs: performance.now() - startMs,
    digest: world.trace.digest,
  }
}

/** Records anything that a run throws, and any unhandled rejection during the run, as a violation. */
export async function recordErrors(checker: InvariantChecker, run: () => Promise<void>): Promise<void> {
  const onUnhandledRejection = (error: unknown): void => {
    checker.fail('no-internal-error', `unhandled rejection: ${String(error)}`, error)
  }
  process.on('unhandledRejection', onUnhandledRejection)
  try {
    await run()
  } catch (error) {
    if (error instanceof Violation) checker.fail(error.code, error.message, error.cause)
    else checker.fail('no-internal-error', String(error), error)
  } finally {
    process.off('unhandledRejection', onUnhandledRejection)
  }
}

/** Creates the machines and databases of the honest nodes. */
function createCluster(world: World, checker: InvariantChecker, disabledGuards: readonly Guard[]): Cluster {
  const { scenario, streams } = world
  const honestKeys = scenario.keys.slice(0, scenario.nodes - scenario.dishonest)
  const databaseCount = scenario.tables === 'shared' ? 1 : honestKeys.length
  const databases = Array.from({ length: databaseCount }, (_, index) => checker.createDatabase(index))

  const isSkewed = scenario.faults.includes('skew')
  const skewRandom = streams('skew')
  const machines = honestKeys.map((key, index) => {
    const offsetMs = Math.round(drawPlusMinusOne(skewRandom) * MAX_CLOCK_OFFSET_MS)
    const drift = drawPlusMinusOne(skewRandom) * MAX_CLOCK_DRIFT
    return new Machine(
      { world, observer: checker },
      {
        index,
        key,
        database: databases[index % databaseCount] as SimulatedDatabase,
        aheadMs: isSkewed ? offsetMs : 0,
        rate: isSkewed ? 1 + drift : 1,
        syncsWrites: !disabledGuards.includes('fsync'),
        losesSigningHistory: disabledGuards.includes('sign-once'),
      },
    )
  })
  // The agreement signs no change here, but each node has to confirm the network version before it writes a row.
  for (const machine of machines) {
    if (machine.syncsWithPeers) machine.membership = createStaticMembership(scenario.settings)
  }
  checker.cutOffs.watch(machines)
  return { world, machines, databases }
}

/** Schedules the start of all signers, the faults, and the check that follows the faults. */
function scheduleRun(cluster: Cluster, checker: InvariantChecker): void {
  const { world, machines } = cluster
  const { scheduler, streams, scenario } = world
  const { intervalMs } = scenario.settings
  const faultFreeRounds = Math.max(MIN_FAULT_FREE_ROUNDS, Math.ceil(MIN_FAULT_FREE_MS / intervalMs))
  const faultsEndUs = Math.max(1, scenario.rounds - faultFreeRounds) * intervalMs * 1_000

  const startRandom = streams('starts')
  for (const machine of machines) scheduler.after(startRandom() * MAX_START_DELAY_US, () => machine.start())
  for (const [index, key] of scenario.keys.entries()) {
    const isDishonest = index >= machines.length
    if (isDishonest) new Liar(world, { index, key, untilUs: faultsEndUs }).start()
  }
  scheduleFaults(cluster, { fromUs: FIRST_FAULT_MS * 1_000, untilUs: faultsEndUs })

  // This check needs long rounds. Otherwise no statement from the time of the faults is still pending after recovery.
  if (intervalMs > RECOVERY_MS) {
    const recoveredUs = faultsEndUs + RECOVERY_MS * 1_000
    scheduler.after(recoveredUs - scheduler.nowUs, () => checkSamePending(cluster, checker))
  }
}

async function runRounds(
  { scheduler, scenario }: World,
  checker: InvariantChecker,
  onProgress: SimulationOptions['onProgress'],
): Promise<void> {
  const roundUs = scenario.settings.intervalMs * 1_000
  for (let round = 1; round <= scenario.rounds && !checker.hasFailed; round++) {
    await scheduler.run(round * roundUs, () => !checker.hasFailed)
    onProgress?.(round / scenario.rounds)
  }
}

/**
 * Stops the price sources, waits until every statement has been committed or has expired, and runs the final checks.
 */
async function settle(cluster: Cluster, checker: InvariantChecker): Promise<void> {
  const { scheduler, scenario } = cluster.world
  const { intervalMs, quietPeriodMs } = scenario.settings
  const runFor = (ms: number): Promise<void> => scheduler.run(scheduler.nowUs + ms * 1_000, () => !checker.hasFailed)
  for (const { sourceState } of cluster.machines) sourceState.isDown = true

  // Give the nodes time to synchronize, but compare them while the last round's statements are still pending.
  await runFor(Math.min(intervalMs * PENDING_CHECK_ROUND_FRACTION, RECOVERY_MS))
  if (checker.hasFailed) return
  checkSamePending(cluster, checker)

  // Wait for the last statements to stop collecting signatures, to be written, and to be synchronized.
  await runFor(2 * intervalMs + 4 * quietPeriodMs + RECOVERY_MS)
  if (!checker.hasFailed) checkNoLostRows(cluster, checker)
  if (!checker.hasFailed) checkSameHistory(cluster, checker)
  if (!checker.hasFailed) checker.checkProposalRange()
}

function computeTotals({ world, machines, databases }: Cluster) {
  const { network, router, scheduler } = world
  const topics = [...network.traffic.values()]
  return {
    restarts: sum(machines.map(({ startCount }) => startCount - 1)),
    messages: sum(topics.map(({ messages }) => messages)),
    bytes: sum(topics.map(({ bytes }) => bytes)),
    traffic: network.traffic,
    syncRequests: router.requestCount,
    queryCounts: {
      writes: sum(databases.map(({ queryCounts }) => queryCounts.writes)),
      reads: sum(databases.map(({ queryCounts }) => queryCounts.reads)),
    },
    events: scheduler.eventCount,
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
