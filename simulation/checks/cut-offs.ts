import { getRoundAt } from '../../src/protocol/statement.ts'
import { countOthersInQuorum } from '../../src/protocol/trust/round-rules.ts'
import type { Machine } from '../machine/machine.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import type { World } from '../world.ts'

const SAMPLE_INTERVAL_MS = 500
/** Once a fault has ended, a node needs time to connect again, and to give up on the requests that were lost. */
const RECOVERY_MS = 25_000

/**
 * Tracks when faults have kept each process from the network versions of a quorum, without which it writes no row. This depends only on
 * the faults, and not on what the process does to get the versions.
 */
export class CutOffs {
  readonly #world: World
  /** When each process could last reach too few signers. */
  readonly #cutOffAtUs = new WeakMap<NodeProcess, number>()

  constructor(world: World) {
    this.#world = world
  }

  /** Takes samples until the run ends. */
  watch(machines: readonly Machine[]): void {
    for (const machine of machines) this.#sample(machine, machines)
    this.#world.scheduler.after(SAMPLE_INTERVAL_MS * 1_000, () => this.watch(machines))
  }

  wasCutOffRecently(process: NodeProcess): boolean {
    return this.#world.scheduler.nowUs - (this.#cutOffAtUs.get(process) ?? -Infinity) < RECOVERY_MS * 1_000
  }

  #sample(machine: Machine, machines: readonly Machine[]): void {
    const { process } = machine
    if (process === undefined) return
    const { settings, clock } = process
    const { wallMs } = clock.now()
    const signers = settings.signers.getSignersAt(getRoundAt(wallMs, settings.intervalMs))
    const reachable = machines.filter(
      (peer) => peer !== machine && signers.includes(peer.key.address) && this.#canExchange(machine, peer),
    )
    if (reachable.length < countOthersInQuorum(settings, machine.key.address, wallMs)) {
      this.#cutOffAtUs.set(process, this.#world.scheduler.nowUs)
    }
  }

  #canExchange(machine: Machine, peer: Machine): boolean {
    const isPartitioned = this.#world.network.faults.isPartitioned(machine.index, peer.index)
    return !isPartitioned && isResponsive(machine) && isResponsive(peer)
  }
}

function isResponsive({ process, membership }: Machine): boolean {
  const isRunning = process !== undefined && !process.isStopping && !process.clock.isPaused
  return isRunning && membership?.lostMessages === 'none'
}
