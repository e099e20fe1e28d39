import type { Random } from '../src/lib/clock.ts'
import type { SimulatedDatabase } from './database/database.ts'
import type { WriteFault } from './machine/disk.ts'
import { MAX_PAUSE_MS, type Machine } from './machine/machine.ts'
import { createSourceState } from './machine/price-source.ts'
import { drawInteger, drawOne, drawPlusMinusOne, drawSome } from './runtime/random-streams.ts'
import type { Fault } from './scenario.ts'
import type { World } from './world.ts'

/** The honest nodes of a run, with their databases and their shared environment. */
export interface Cluster {
  readonly world: World
  readonly machines: readonly Machine[]
  readonly databases: readonly SimulatedDatabase[]
}

type EndFault = () => void
type StartFault = (cluster: Cluster, random: Random) => EndFault

/** The pauses between faults of one kind, and their durations, are exponentially distributed. */
interface FaultSchedule {
  readonly meanPauseRounds: number
  readonly meanDurationRounds: number
  readonly start: StartFault
}

const CRASH_POINTS: readonly WriteFault[] = ['crash-before', 'crash-within', 'crash-after']
const MAX_CLOCK_JUMP_MS = 180_000
const MAX_DATABASE_LATENCY_MS = 20_000

/** The faults `skew`, `market`, `cache` and `dishonest` have no schedule, because they don't come and go. */
const SCHEDULES: Partial<Record<Fault, FaultSchedule>> = {
  loss: { meanPauseRounds: 1, meanDurationRounds: 2, start: createMessageFault('loss', 0.3) },
  duplication: { meanPauseRounds: 1, meanDurationRounds: 2, start: createMessageFault('duplication', 0.3) },
  reordering: { meanPauseRounds: 1, meanDurationRounds: 2, start: createMessageFault('reordering', 0.5) },
  delay: { meanPauseRounds: 1, meanDurationRounds: 2, start: createMessageFault('delay', 0.2) },
  partition: { meanPauseRounds: 2, meanDurationRounds: 1, start: partitionNetwork },
  crash: { meanPauseRounds: 0.7, meanDurationRounds: 0.7, start: crashProcess },
  restart: { meanPauseRounds: 1, meanDurationRounds: 0.2, start: restartProcess },
  pause: { meanPauseRounds: 1, meanDurationRounds: 0.1, start: pauseProcesses },
  'disk-full': { meanPauseRounds: 2, meanDurationRounds: 1, start: fillDisk },
  jump: { meanPauseRounds: 2, meanDurationRounds: 1.5, start: shiftClock },
  table: { meanPauseRounds: 1.5, meanDurationRounds: 1, start: degradeDatabase },
  failover: { meanPauseRounds: 4, meanDurationRounds: 0.1, start: failOverDatabase },
  feed: { meanPauseRounds: 1, meanDurationRounds: 1, start: degradePriceSources },
}

/**
 * Injects the scenario's faults at random times between `fromUs` and `untilUs`. Each kind of fault alternates between
 * on and off, independently of the other kinds. At `untilUs`, all faults end and every machine that is down is started.
 */
export function scheduleFaults(
  cluster: Cluster,
  { fromUs, untilUs }: { readonly fromUs: number; readonly untilUs: number },
): void {
  const { scheduler, streams, scenario, trace } = cluster.world
  const roundUs = scenario.settings.intervalMs * 1_000

  for (const fault of scenario.faults) {
    const schedule = SCHEDULES[fault]
    if (schedule === undefined) continue
    const random = streams(`fault ${fault}`)
    const drawPauseUs = (): number => drawExponential(random, schedule.meanPauseRounds * roundUs)

    const injectFault = (): void => {
      if (scheduler.nowUs >= untilUs) return
      trace.record('faults', `${fault} begins`)
      const endFault = schedule.start(cluster, random)

      const durationUs = drawExponential(random, schedule.meanDurationRounds * roundUs)
      scheduler.after(Math.min(durationUs, untilUs - scheduler.nowUs), () => {
        trace.record('faults', `${fault} ends`)
        endFault()
        scheduler.after(drawPauseUs(), injectFault)
      })
    }
    scheduler.after(fromUs + drawPauseUs() - scheduler.nowUs, injectFault)
  }

  // The extra microsecond lets the faults that end exactly at `untilUs` go first.
  scheduler.after(untilUs - scheduler.nowUs + 1, () => {
    trace.record('faults', 'are over')
    for (const machine of cluster.machines) recoverFromCrash(machine)
  })
}

function drawExponential(random: Random, mean: number): number {
  return Math.ceil(-Math.log(1 - random()) * mean)
}

/** Creates a fault that hits each message with some probability. Low probabilities are drawn more often. */
function createMessageFault(kind: 'loss' | 'duplication' | 'reordering' | 'delay', maxProbability: number): StartFault {
  return ({ world: { network } }, random) => {
    network.faults[kind] = random() ** 2 * maxProbability
    return () => {
      network.faults[kind] = 0
    }
  }
}

/**
 * Isolates up to half of the nodes from the others, in one direction or both. Their connections either break or hang.
 */
function partitionNetwork({ world: { network, scenario } }: Cluster, random: Random): EndFault {
  const allIndexes = Array.from({ length: scenario.nodes }, (_, index) => index)
  const isolatedCount = drawInteger(random, 1, Math.max(1, Math.floor(scenario.nodes / 2)))
  const isolated = new Set(drawSome(random, allIndexes, isolatedCount))
  const blockedDirection = drawOne(random, ['both', 'both', 'outgoing', 'incoming'] as const)

  network.faults.isPartitioned = (fromIndex, toIndex) => {
    if (isolated.has(fromIndex) === isolated.has(toIndex)) return false
    const direction = isolated.has(fromIndex) ? 'outgoing' : 'incoming'
    return blockedDirection === 'both' || blockedDirection === direction
  }
  if (random() < 0.5) network.closePartitionedConnections()

  return () => {
    network.faults.isPartitioned = () => false
  }
}

/** Kills a process, either immediately or at its next disk write. It is restarted when the fault ends. */
function crashProcess({ machines }: Cluster, random: Random): EndFault {
  const machine = drawOne(random, machines)
  machine.losesPowerOnKill = random() < 0.7
  if (random() < 0.3) machine.kill()
  else machine.nextWriteFault = drawOne(random, CRASH_POINTS)
  return () => recoverFromCrash(machine)
}

/** Cancels a crash that hasn't happened yet, and starts the machine's process if it is down. */
function recoverFromCrash(machine: Machine): void {
  machine.nextWriteFault = undefined
  machine.start()
}

function restartProcess({ machines }: Cluster, random: Random): EndFault {
  const machine = drawOne(random, machines)
  machine.stop()
  return () => machine.start()
}

/** Makes one or two processes stand still. They resume on their own. */
function pauseProcesses({ machines }: Cluster, random: Random): EndFault {
  const durationUs = random() * MAX_PAUSE_MS * 1_000
  for (const machine of drawSome(random, machines, drawInteger(random, 1, 2))) machine.pause(durationUs)
  return () => undefined
}

function fillDisk({ machines }: Cluster, random: Random): EndFault {
  const machine = drawOne(random, machines)
  machine.isDiskFull = true
  return () => {
    machine.isDiskFull = false
  }
}

/** Sets a wall clock forward or back, and corrects it when the fault ends. */
function shiftClock({ machines }: Cluster, random: Random): EndFault {
  const machine = drawOne(random, machines)
  const jumpMs = Math.round(drawPlusMinusOne(random) * MAX_CLOCK_JUMP_MS)
  machine.clock.jump(jumpMs)
  return () => machine.clock.jump(-jumpMs)
}

/** Takes a database down, slows it down, makes it lose responses, or combines these. */
function degradeDatabase({ databases, world: { scheduler } }: Cluster, random: Random): EndFault {
  const database = drawOne(random, databases)
  const mode = drawOne(random, ['down', 'slow', 'lossy', 'combined'] as const)
  if (mode === 'down' || mode === 'combined') {
    // An outage would hide the slowness and the lost responses, so in the combined mode the database sometimes stays up.
    const mayStayUp = random() < 0.3
    database.isUp = mode === 'combined' && mayStayUp
  }
  if (mode === 'slow' || mode === 'combined') database.maxExtraLatencyMs = MAX_DATABASE_LATENCY_MS * random()
  if (mode === 'lossy' || mode === 'combined') database.responseLossRate = random()
  database.recordFaultChange(scheduler.nowUs)

  return () => {
    database.isUp = true
    database.maxExtraLatencyMs = 0
    database.responseLossRate = 0
    database.recordFaultChange(scheduler.nowUs)
  }
}

/** Restores a backup of any age, or promotes a standby that is missing up to a tenth of the writes. */
function failOverDatabase({ databases, world: { scheduler, trace } }: Cluster, random: Random): EndFault {
  const database = drawOne(random, databases)
  const isBackupRestore = random() < 0.2
  const survivingFraction = isBackupRestore ? random() : 1 - 0.1 * random()
  database.failOver(survivingFraction)
  database.recordFaultChange(scheduler.nowUs)
  trace.record('table', `fails over to a server with ${database.rows.size} rows`)
  return () => undefined
}

/** Slows down the price sources of some or all machines, and makes them either fail or report wrong prices. */
function degradePriceSources({ machines }: Cluster, random: Random): EndFault {
  const reportsWrongPrices = random() < 0.5
  const affectsAll = random() < 0.2
  const affected = affectsAll ? machines : drawSome(random, machines, drawInteger(random, 1, 2))
  for (const { sourceState } of affected) {
    if (reportsWrongPrices) sourceState.priceFactor = 0.5 + random()
    else sourceState.isDown = random() < 0.7
    sourceState.maxJitterMs *= 1 + 40 * random() ** 2
  }

  return () => {
    for (const { sourceState } of affected) Object.assign(sourceState, createSourceState())
  }
}
