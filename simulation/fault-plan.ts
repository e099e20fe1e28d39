import type { Random } from '../src/lib/clock.ts'
import type { SimulatedDatabase } from './database/database.ts'
import type { WriteFault } from './machine/disk.ts'
import type { Machine } from './machine/machine.ts'
import { DEFAULT_LATENCY_MS } from './machine/price-source.ts'
import { drawOne, drawSome, drawInteger } from './runtime/random-streams.ts'
import type { Fault } from './scenario.ts'
import type { World } from './world.ts'

export interface Cluster {
  readonly world: World
  readonly machines: readonly Machine[]
  readonly databases: readonly SimulatedDatabase[]
}

/** Starts a fault, and returns a function that ends it. */
type StartFault = (cluster: Cluster, random: Random) => () => void

interface FaultSchedule {
  /** Average time between two faults, and average duration, in rounds. */
  readonly gapRounds: number
  readonly durationRounds: number
  readonly start: StartFault
}

const WRITE_FAULTS: readonly WriteFault[] = ['crash-before', 'crash-within', 'crash-after']
const MINUTE_MS = 60_000

const SCHEDULES: Partial<Record<Fault, FaultSchedule>> = {
  loss: { gapRounds: 1, durationRounds: 2, start: degradeNetwork('loss', 0.3) },
  duplication: { gapRounds: 1, durationRounds: 2, start: degradeNetwork('duplication', 0.3) },
  reordering: { gapRounds: 1, durationRounds: 2, start: degradeNetwork('reordering', 0.5) },
  delay: { gapRounds: 1, durationRounds: 2, start: degradeNetwork('delay', 0.2) },
  partition: { gapRounds: 2, durationRounds: 1, start: partition },
  crash: { gapRounds: 0.7, durationRounds: 0.7, start: crash },
  restart: { gapRounds: 1, durationRounds: 0.2, start: restart },
  'disk-full': { gapRounds: 2, durationRounds: 1, start: fillDisk },
  jump: { gapRounds: 2, durationRounds: 1.5, start: jump },
  table: { gapRounds: 1.5, durationRounds: 1, start: disturbTable },
  failover: { gapRounds: 4, durationRounds: 0.1, start: failOver },
  feed: { gapRounds: 1, durationRounds: 1, start: disturbFeeds },
}

/** Schedules faults from `fromUs` until `untilUs`. Then all faults end, and every machine is started. */
export function scheduleFaults(
  cluster: Cluster,
  { fromUs, untilUs }: { readonly fromUs: number; readonly untilUs: number },
): void {
  const { scheduler, streams, scenario, trace } = cluster.world
  const roundUs = scenario.constants.intervalMs * 1_000
  for (const fault of scenario.faults) {
    const schedule = SCHEDULES[fault]
    if (schedule === undefined) continue
    const random = streams(`fault ${fault}`)
    const next = (): void => {
      if (scheduler.nowUs >= untilUs) return
      trace.record('faults', `${fault} begins`)
      const undo = schedule.start(cluster, random)
      const durationUs = Math.min(drawExponential(random, schedule.durationRounds * roundUs), untilUs - scheduler.nowUs)
      scheduler.after(durationUs, () => {
        trace.record('faults', `${fault} ends`)
        undo()
        scheduler.after(drawExponential(random, schedule.gapRounds * roundUs), next)
      })
    }
    scheduler.after(fromUs + drawExponential(random, schedule.gapRounds * roundUs) - scheduler.nowUs, next)
  }
  scheduler.after(untilUs - scheduler.nowUs + 1, () => {
    trace.record('faults', 'are over')
    for (const machine of cluster.machines) {
      machine.nextWriteFault = undefined
      machine.start()
    }
  })
}

function drawExponential(random: Random, mean: number): number {
  return Math.ceil(-Math.log(1 - random()) * mean)
}

function degradeNetwork(what: 'loss' | 'duplication' | 'reordering' | 'delay', most: number): StartFault {
  return ({ world: { network } }, random) => {
    network.faults[what] = random() ** 2 * most
    return () => {
      network.faults[what] = 0
    }
  }
}

/** Separates some nodes from the others, in one direction or both; their connections break or hang. */
function partition({ world: { network, scenario } }: Cluster, random: Random): () => void {
  const places = Array.from({ length: scenario.nodes }, (_, index) => index)
  const some = new Set(drawSome(random, places, drawInteger(random, 1, Math.max(1, Math.floor(scenario.nodes / 2)))))
  const how = drawOne(random, ['both', 'both', 'outgoing', 'incoming'])
  const isPartitioned = (from: number, to: number): boolean => {
    if (some.has(from) === some.has(to)) return false
    return how === 'both' || (how === 'outgoing') === some.has(from)
  }
  network.faults.isPartitioned = isPartitioned
  if (random() < 0.5) {
    for (const member of network.getPeers()) {
      for (const peerId of member.connectedPeers()) {
        const peer = network.findPeer(peerId)
        if (peer !== undefined && isPartitioned(member.index, peer.index)) network.disconnect(member, peerId)
      }
    }
  }
  return () => {
    network.faults.isPartitioned = () => false
  }
}

/** Kills a process at once or during its next write. It is restarted when the fault ends. */
function crash({ machines }: Cluster, random: Random): () => void {
  const machine = drawOne(random, machines)
  machine.losesPower = random() < 0.7
  if (random() < 0.3) machine.kill()
  else machine.nextWriteFault = drawOne(random, WRITE_FAULTS)
  return () => {
    machine.nextWriteFault = undefined
    machine.start()
  }
}

function restart({ machines }: Cluster, random: Random): () => void {
  const machine = drawOne(random, machines)
  machine.stop()
  return () => machine.start()
}

function fillDisk({ machines }: Cluster, random: Random): () => void {
  const machine = drawOne(random, machines)
  machine.isDiskFull = true
  return () => {
    machine.isDiskFull = false
  }
}

/** Moves a wall clock by up to three minutes, and back when the fault ends. */
function jump({ machines }: Cluster, random: Random): () => void {
  const machine = drawOne(random, machines)
  const byMs = Math.round((2 * random() - 1) * 3 * MINUTE_MS)
  machine.clock.jump(byMs)
  return () => machine.clock.jump(-byMs)
}

function disturbTable({ databases, world: { scheduler } }: Cluster, random: Random): () => void {
  const database = drawOne(random, databases)
  const noteChange = (): void => {
    database.faultChanges += 1
    database.faultChangedAtUs = scheduler.nowUs
  }
  const how = drawOne(random, ['down', 'slow', 'lost', 'all'])
  if (how === 'down' || how === 'all') database.isUp = random() < 0.3 && how === 'all'
  if (how === 'slow' || how === 'all') database.extraLatencyMs = 20_000 * random()
  if (how === 'lost' || how === 'all') database.responseLoss = random()
  noteChange()
  return () => {
    database.isUp = true
    database.extraLatencyMs = 0
    database.responseLoss = 0
    noteChange()
  }
}

/** A standby that lacks the newest rows takes over, or a backup is restored. */
function failOver({ databases, world: { scheduler, trace } }: Cluster, random: Random): () => void {
  const database = drawOne(random, databases)
  database.failOver(random() < 0.2 ? random() : 1 - 0.1 * random())
  database.faultChanges += 1
  database.faultChangedAtUs = scheduler.nowUs
  trace.record('table', `fails over to a server with ${database.rows.size} rows`)
  return () => undefined
}

/** Some or all feeds fail, or return false prices. */
function disturbFeeds({ machines }: Cluster, random: Random): () => void {
  const isFalsePrice = random() < 0.5
  const some = random() < 0.2 ? machines : drawSome(random, machines, drawInteger(random, 1, 2))
  for (const { sourceState } of some) {
    if (isFalsePrice) sourceState.factor = 0.5 + random()
    else sourceState.isDown = random() < 0.7
    sourceState.latencyMs *= 1 + 40 * random() ** 2
  }
  return () => {
    for (const { sourceState } of some) {
      sourceState.factor = 1
      sourceState.isDown = false
      sourceState.latencyMs = DEFAULT_LATENCY_MS
    }
  }
}
