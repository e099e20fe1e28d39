import { getRoundAt } from '../../src/protocol/statement.ts'
import { countOthersInQuorum } from '../../src/protocol/trust/round-rules.ts'
import type { Machine } from '../machine/machine.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import { MAX_DELAY_US } from '../network/link.ts'
import type { World } from '../world.ts'

const SAMPLE_INTERVAL_MS = 500
/** Once a fault has ended, a node needs time to connect again, and to give up on the requests that were lost. */
const RECOVERY_MS = 25_000

/**
 * Tracks when faults have kept each process from confirming the network version, without which it writes no row. Whether it is cut off
 * depends only on the faults, and not on what the process does to get the versions.
 */
export class CutOffs {
  readonly #world: World
  /** When each process could last reach too few signers. */
  readonly #cutOffAtUs = new WeakMap<NodeProcess, number>()
  /** When each process last held a row back. */
  readonly #heldAtUs = new WeakMap<NodeProcess, number>()
  /** Until when requests can be lost, or be stuck behind a delayed message. */
  #unreliableUntilUs = -Infinity

  constructor(world: World) {
    this.#world = world
  }

  /** Takes samples until the run ends. */
  watch(machines: readonly Machine[]): void {
    const { network, scheduler } = this.#world
    const { loss, delay } = network.faults
    if (loss > 0) this.#unreliableUntilUs = Math.max(this.#unreliableUntilUs, scheduler.nowUs)
    if (delay > 0) this.#unreliableUntilUs = scheduler.nowUs + MAX_DELAY_US
    for (const machine of machines) this.#sample(machine, machines)
    scheduler.after(SAMPLE_INTERVAL_MS * 1_000, () => this.watch(machines))
  }

  /** Whether a process has recently held rows back, and faults explain that. */
  mayAwaitVersions(process: NodeProcess): boolean {
    const isRecent = (atUs = -Infinity): boolean => this.#world.scheduler.nowUs - atUs < RECOVERY_MS * 1_000
    const hadFault = isRecent(this.#cutOffAtUs.get(process)) || isRecent(this.#unreliableUntilUs)
    return hadFault && isRecent(this.#heldAtUs.get(process))
  }

  #sample(machine: Machine, machines: readonly Machine[]): void {
    const { process } = machine
    if (process === undefined) return
    if (process.writer?.describeHold() !== undefined) this.#heldAtUs.set(process, this.#world.scheduler.nowUs)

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
    const { isPartitioned } = this.#world.network.faults
    const isCut = isPartitioned(machine.index, peer.index) || isPartitioned(peer.index, machine.index)
    return !isCut && isResponsive(machine) && isResponsive(peer)
  }
}

function isResponsive({ process, membership }: Machine): boolean {
  const isRunning = process !== undefined && !process.isStopping && !process.clock.isPaused
  return isRunning && membership?.lostMessages === 'none'
}
