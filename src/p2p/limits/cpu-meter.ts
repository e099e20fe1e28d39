import { AsyncLocalStorage } from 'node:async_hooks'
import { cpuUsage } from 'node:process'
import { promiseHooks } from 'node:v8'
import type { Clock } from '../../lib/clock.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'

/** libp2p continues its work in promises and in timers without a delay. CPU time is measured until those have run. */
export const SETTLE_MS = 5
/**
 * A task counts as waiting when none of its code has run for this long. Shorter waits are measured, because other code works for the
 * task in the meantime: the Postgres client parses its rows, or an inbox validates its message.
 */
export const WAITING_AFTER_MS = 50

interface MeterOptions {
  /** Returns the CPU time that this process has used. */
  readonly readCpuMs: () => number
  readonly onMeasured: (cpuMs: number) => void
}

interface Task {
  lastRanAtMs: number
}

/**
 * Measures the CPU time of the work that peers cause. The system only reports the time of the whole process, so the meter runs as briefly
 * as it can. In particular, it stops while tasks wait for a slow database, and starts again when one of them continues.
 */
export class CpuMeter {
  readonly #clock: Clock
  readonly #options: MeterOptions
  readonly #nextCheck: ScheduledTask
  readonly #tasks = new Set<Task>()
  readonly #currentTask = new AsyncLocalStorage<Task>()
  /** The hook runs for every promise in the process, so it is installed only while there are tasks. */
  #removeHook: (() => void) | undefined
  /** Undefined while the meter is stopped. */
  #reportedUntilCpuMs: number | undefined

  constructor({ clock }: { readonly clock: Clock }, options: MeterOptions) {
    this.#clock = clock
    this.#options = options
    this.#nextCheck = new ScheduledTask({ clock }, () => this.#stopUnlessBusy())
  }

  /** Measures from now until the work that is about to begin has settled. */
  start(): void {
    this.#reportedUntilCpuMs ??= this.#options.readCpuMs()
    this.#nextCheck.cancel()
    this.#nextCheck.runWithin(SETTLE_MS)
  }

  /** Measures until a task is done, except while it waits. */
  async measure<T>(run: () => Promise<T>): Promise<T> {
    const task: Task = { lastRanAtMs: this.#clock.now().monoMs }
    if (this.#tasks.size === 0) this.#removeHook = promiseHooks.onBefore(() => this.#onContinuation()) as () => void
    this.#tasks.add(task)
    this.start()
    try {
      return await this.#currentTask.run(task, run)
    } finally {
      this.#tasks.delete(task)
      if (this.#tasks.size === 0) this.#removeHook?.()
      this.start()
    }
  }

  /** Passes on what has been measured so far. */
  report(): void {
    if (this.#reportedUntilCpuMs === undefined) return
    const cpuMs = this.#options.readCpuMs()
    this.#options.onMeasured(cpuMs - this.#reportedUntilCpuMs)
    this.#reportedUntilCpuMs = cpuMs
  }

  #onContinuation(): void {
    const task = this.#currentTask.getStore()
    // The context of a finished task lives on in the timers that it has started.
    if (task === undefined || !this.#tasks.has(task)) return
    task.lastRanAtMs = this.#clock.now().monoMs
    if (this.#reportedUntilCpuMs === undefined) this.start()
  }

  #stopUnlessBusy(): void {
    this.report()
    const { monoMs } = this.#clock.now()
    const isBusy = [...this.#tasks].some(({ lastRanAtMs }) => monoMs - lastRanAtMs <= WAITING_AFTER_MS)
    if (isBusy) this.#nextCheck.runWithin(SETTLE_MS)
    else this.#reportedUntilCpuMs = undefined
  }
}

export function readCpuMs(): number {
  const { user, system } = cpuUsage()
  return (user + system) / 1_000
}
