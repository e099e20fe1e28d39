import { type VersionChain, isBetterChain } from '../../src/protocol/members/version-chain.ts'
import { type Machine, SYNC_INTERVAL_MS } from '../machine/machine.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import type { World } from '../world.ts'

const SAMPLE_INTERVAL_MS = 500
/**
 * A node whose connections have stayed open gets a version with its next periodic sync. This is less than the quiet period, so a
 * node is never excused for a row that it has collected while it could have got the change.
 */
const MAX_LEARNING_MS = SYNC_INTERVAL_MS + 5_000

interface Delay {
  /** The versions that the process had meanwhile. */
  readonly chain: VersionChain
  readonly ms: number
}

/**
 * Measures for how long each process has been missing a version although no fault kept it from that version. This depends only on
 * the faults and on who has the version, and not on what the process does to get it.
 */
export class LearningDelays {
  readonly #world: World
  readonly #delays = new WeakMap<NodeProcess, Delay>()

  constructor(world: World) {
    this.#world = world
  }

  /** Takes samples until the run ends. */
  watch(machines: readonly Machine[]): void {
    for (const machine of machines) this.#sample(machine, machines)
    this.#world.scheduler.after(SAMPLE_INTERVAL_MS * 1_000, () => this.watch(machines))
  }

  /** Whether the process has had enough time to get a version that it is still missing. */
  isOverdue(process: NodeProcess): boolean {
    return this.#getDelayMs(process) > MAX_LEARNING_MS
  }

  #getDelayMs(process: NodeProcess): number {
    const delay = this.#delays.get(process)
    const hasLearnedSince = delay === undefined || isBetterChain(getChain(process), delay.chain)
    return hasLearnedSince ? 0 : delay.ms
  }

  #sample(machine: Machine, machines: readonly Machine[]): void {
    const { process } = machine
    if (process === undefined) return
    const chain = getChain(process)
    const isAvailable = machines.some(
      (peer) => this.#canExchange(machine, peer) && isBetterChain(getChain(peer.process), chain),
    )
    if (isAvailable) this.#delays.set(process, { chain, ms: this.#getDelayMs(process) + SAMPLE_INTERVAL_MS })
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

function getChain(process: NodeProcess | undefined): VersionChain {
  return process?.agreement?.chain ?? []
}
