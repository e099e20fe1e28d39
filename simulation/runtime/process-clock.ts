import type { Clock, Instant } from '../../src/lib/clock.ts'
import type { Scheduler } from './scheduler.ts'
import { sleepOnClock } from './timer-sleep.ts'

/**
 * Start of the simulation, milliseconds since the Unix epoch. Rounds of all simulated lengths begin then, and a new day
 * twelve minutes later.
 */
export const SIMULATION_START_MS = Date.UTC(2025, 0, 1, 23, 48)

/** The wall clock of a machine; it continues while no process runs. */
export class MachineClock {
  readonly #scheduler: Scheduler
  /** Speed relative to the virtual time. */
  readonly rate: number
  #aheadMs: number

  constructor(scheduler: Scheduler, options: { readonly aheadMs: number; readonly rate: number }) {
    this.#scheduler = scheduler
    this.rate = options.rate
    this.#aheadMs = options.aheadMs
  }

  get wallMs(): number {
    return Math.floor(SIMULATION_START_MS + (this.#scheduler.nowUs / 1_000) * this.rate + this.#aheadMs)
  }

  get aheadMs(): number {
    return this.#aheadMs
  }

  jump(byMs: number): void {
    this.#aheadMs += byMs
  }
}

/** Clock and timers of a process; the timers end with it. */
export class ProcessClock implements Clock {
  readonly #scheduler: Scheduler
  readonly #machine: MachineClock
  readonly #startedAtUs: number
  #isTimeUp = false

  constructor(scheduler: Scheduler, machine: MachineClock) {
    this.#scheduler = scheduler
    this.#machine = machine
    this.#startedAtUs = scheduler.nowUs
  }

  get monoMs(): number {
    return ((this.#scheduler.nowUs - this.#startedAtUs) / 1_000) * this.#machine.rate
  }

  now(): Instant {
    return { wallMs: this.#machine.wallMs, monoMs: this.monoMs }
  }

  after(delayMs: number, task: () => void): () => void {
    return this.#scheduler.after((Math.max(0, delayMs) * 1_000) / this.#machine.rate, () => {
      if (!this.#isTimeUp) task()
    })
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return sleepOnClock(this, { delayMs, signal })
  }

  /** Cancels all timers. */
  end(): void {
    this.#isTimeUp = true
  }
}
