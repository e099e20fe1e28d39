import process from 'node:process'
import { createFixedConstants } from '../src/protocol/network.ts'
import { InvariantChecker, type RunCounters, describeRow } from './checks/invariant-checker.ts'
import { SimulatedDatabase } from './database/database.ts'
import { DishonestSigner } from './dishonest/dishonest-signer.ts'
import { type Cluster, scheduleFaults } from './fault-plan.ts'
import type { Traffic } from './network/gossip-network.ts'
import { Machine, SYNC_INTERVAL_MS, getSimulatedPeerId } from './machine/machine.ts'
import { type Scenario, type ScenarioOptions, createScenario } from './scenario.ts'
import { checkSameHistory, checkSamePending, checkNoLostRows } from './checks/final-checks.ts'
import { Violation } from './checks/violation.ts'
import { type World, createWorld } from './world.ts'

/** Faults begin when the nodes are connected, and end this number of rounds, and this time, before the last round. */
const FIRST_FAULT_MS = 20_000
const LAST_ROUNDS = 2
const LAST_MS = 120_000

/** Safeguards that can be disabled, to test that the checks detect it. */
export type Guard = 'sync' | 'sign-once' | 'honest-range'

export interface SimulationOptions {
  /** @default none */
  readonly disabledGuards?: readonly Guard[] | undefined
  /** Receives a line for every event. */
  readonly trace?: ((line: string) => void) | undefined
  /** Receives the completed part, 0 to 1. */
  readonly onProgress?: ((done: number) => void) | undefined
}

/** The result of a run. */
export interface SimulationResult {
  readonly scenario: Scenario
  readonly violation: Violation | undefined
  readonly tally: RunCounters
  readonly crashes: number
  /** Total of all nodes. */
  readonly messages: number
  readonly bytes: number
  /** The same totals by topic name. */
  readonly traffic: ReadonlyMap<string, Readonly<Traffic>>
  readonly questions: number
  readonly statements: SimulatedDatabase['queryCounts']
  readonly steps: number
  readonly elapsedMs: number
  /** Hash of all events. */
  readonly digest: string
}

/** Runs a network for all rounds and some time afterwards, and checks the invariants. */
export async function simulate(
  options: ScenarioOptions,
  { trace, onProgress, disabledGuards: without = [] }: SimulationOptions = {},
): Promise<SimulationResult> {
  const startMs = performance.now()
  const scenario = createScenario(options)
  const world = createWorld(scenario, { write: trace })
  const { scheduler, streams } = world
  let violation: Violation | undefined
  const fail = (found: Violation): void => {
    if (violation === undefined) world.trace.record('checks', `${found.invariant}: ${found.message}`)
    violation ??= found
  }
  const honest = scenario.keys.slice(0, scenario.nodes - scenario.dishonest)
  const checks = new InvariantChecker(world, {
    honestPeers: new Set(honest.map((_, index) => getSimulatedPeerId(index))),
    honestSigners: new Set(honest.map(({ address }) => address)),
    fail,
  })
  const cluster = createCluster({ world, checks, honest, without })
  const onRejection = (error: unknown): void => {
    fail(
      new Violation('no-internal-error', `unhandled rejection: ${String(error)}`, {
        cause: error,
      }),
    )
  }
  process.on('unhandledRejection', onRejection)
  try {
    const roundUs = scenario.constants.intervalMs * 1_000
    const lastRounds = Math.max(LAST_ROUNDS, Math.ceil(LAST_MS / scenario.constants.intervalMs))
    const faultsOverUs = Math.max(1, scenario.rounds - lastRounds) * roundUs
    const starts = streams('starts')
    for (const machine of cluster.machines) scheduler.after(starts() * 3_000_000, () => machine.start())
    for (let index = honest.length; index < scenario.nodes; index++) {
      const key = scenario.keys[index]
      if (key !== undefined) new DishonestSigner(world, { index, key }).start({ untilUs: faultsOverUs })
    }
    scheduleFaults(cluster, { fromUs: FIRST_FAULT_MS * 1_000, untilUs: faultsOverUs })
    const recoveredUs = faultsOverUs + RECOVERY_MS * 1_000
    // In shorter rounds no statement from the time of the faults would be pending.
    if (scenario.constants.intervalMs > RECOVERY_MS) {
      scheduler.after(recoveredUs - scheduler.nowUs, () => checkSamePending(cluster, { checks, fail }))
    }
    const shouldContinue = (): boolean => violation === undefined
    for (let round = 1; round <= scenario.rounds && shouldContinue(); round++) {
      await scheduler.run(round * roundUs, shouldContinue)
      onProgress?.(round / scenario.rounds)
    }
    if (shouldContinue()) await settle(cluster, { checks, shouldContinue })
  } catch (error) {
    fail(error instanceof Violation ? error : new Violation('no-internal-error', String(error), { cause: error }))
  } finally {
    process.off('unhandledRejection', onRejection)
  }
  return {
    ...totalsOf(cluster),
    scenario,
    violation,
    tally: checks.tally,
    elapsedMs: performance.now() - startMs,
    digest: world.trace.digest,
  }

  /** Stops the price feeds, and waits until all statements are committed or expired. */
  async function settle(
    { machines }: Cluster,
    { shouldContinue }: { readonly checks: InvariantChecker; readonly shouldContinue: () => boolean },
  ): Promise<void> {
    const { intervalMs, quietPeriodMs } = scenario.constants
    for (const { sourceState } of machines) sourceState.isDown = true
    // Before the last collect window ends, and after all nodes have synchronised.
    await scheduler.run(scheduler.nowUs + Math.min(intervalMs * PART_OF_WINDOW, RECOVERY_MS) * 1_000, shouldContinue)
    if (!shouldContinue()) return
    checkSamePending(cluster, { checks, fail })
    await scheduler.run(scheduler.nowUs + (2 * intervalMs + 4 * quietPeriodMs + RECOVERY_MS) * 1_000, shouldContinue)
    if (shouldContinue()) checkNoLostRows(cluster, { checks, fail, describeRow })
    if (shouldContinue()) checkSameHistory(cluster, { fail })
    if (shouldContinue()) checks.checkHonestRange()
  }
}

/** Pending statements are compared at this part of the round, before it ends on any node's clock. */
const PART_OF_WINDOW = 0.7
/** Nodes have synchronised after ten sync intervals without faults, milliseconds. */
const RECOVERY_MS = 10 * SYNC_INTERVAL_MS

function createCluster({
  world,
  checks,
  honest,
  without,
}: {
  readonly world: Cluster['world']
  readonly checks: InvariantChecker
  readonly honest: Scenario['keys']
  readonly without: readonly Guard[]
}): Cluster {
  const { scenario, streams } = world
  const open = (index: number): SimulatedDatabase =>
    new SimulatedDatabase((row, where, writer) => checks.onRow(row, where, writer), index)
  const shared = open(0)
  const databases = scenario.tables === 'shared' ? [shared] : honest.map((_, index) => open(index))
  const isSkewed = scenario.faults.includes('skew')
  const random = streams('skew')
  const machines = honest.map((key, index) => {
    const [ahead, fast] = [random(), random()]
    return new Machine(
      { world: without.includes('honest-range') ? withoutRangeCheck(world) : world, observer: checks },
      {
        index,
        key,
        database: databases[index] ?? shared,
        aheadMs: isSkewed ? Math.round((2 * ahead - 1) * 4_000) : 0,
        rate: isSkewed ? 1 + (2 * fast - 1) * 0.000_1 : 1,
        isSynced: !without.includes('sync'),
        forgetsSigned: without.includes('sign-once'),
      },
    )
  })
  return { world, machines, databases }
}

/** Nodes skip the range check when the network has no signer to spare, so this world makes them believe that. */
function withoutRangeCheck(world: World): World {
  const { constants } = world.scenario
  const signers = { ...constants.signers, getSizeAt: () => constants.minimumSigners }
  return { ...world, constants: createFixedConstants({ ...constants, signers }) }
}

function totalsOf({ world, machines, databases }: Cluster) {
  const { network, router, scheduler } = world
  const statements: SimulatedDatabase['queryCounts'] = {
    insert: 0,
    'find-holders': 0,
    'insert-equivocations': 0,
    'find-statements': 0,
  }
  for (const database of databases) {
    for (const [name, count] of Object.entries(database.queryCounts))
      statements[name as keyof typeof statements] += count
  }
  return {
    crashes: machines.reduce((sum, { startCount: starts }) => sum + starts - 1, 0),
    messages: [...network.traffic.values()].reduce((sum, { messages }) => sum + messages, 0),
    bytes: [...network.traffic.values()].reduce((sum, { bytes }) => sum + bytes, 0),
    traffic: network.traffic,
    questions: router.traffic.requests,
    statements,
    steps: scheduler.steps,
  }
}
