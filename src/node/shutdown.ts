import { waitAtMost } from '../lib/async.ts'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'

/** How long letting go may take, milliseconds: all of it, and each step that does not say otherwise. */
interface ShutdownLimits {
  readonly clock: Clock
  readonly allMs: number
  readonly stepMs: number
}

/** What must be let go of, the last taken first. */
export class Shutdown {
  readonly #limits: ShutdownLimits | undefined
  readonly #steps: { readonly what: string; readonly release: () => unknown; readonly atMostMs?: number }[] = []
  #running: Promise<void> | undefined

  /** @param limits - without them each step is waited for, however long it takes */
  constructor(limits?: ShutdownLimits) {
    this.#limits = limits
  }

  /** @param options - `atMostMs`: how long this step may take, where there are limits at all */
  add(what: string, release: () => unknown, options: { readonly atMostMs?: number } = {}): void {
    this.#steps.push({ what, release, ...options })
  }

  /**
   * Runs every step in turn, once. One that fails is reported; one that takes too long is, too, and goes on by itself.
   * Neither holds up the others: every step is begun, even when the time for all is over.
   */
  run({ logger }: { readonly logger: Logger }): Promise<void> {
    this.#running ??= this.#run(logger)
    return this.#running
  }

  async #run(logger: Logger): Promise<void> {
    const limits = this.#limits
    const startedAtMs = limits?.clock.now().monoMs ?? 0
    for (const { what, release, atMostMs } of this.#steps.toReversed()) {
      try {
        const releasing = Promise.resolve(release())
        if (limits === undefined) {
          await releasing
          continue
        }
        const leftMs = startedAtMs + limits.allMs - limits.clock.now().monoMs
        const waitMs = Math.max(0, Math.min(atMostMs ?? limits.stepMs, leftMs))
        if ((await waitAtMost(limits.clock, waitMs, releasing)) !== 'timeout') continue
        logger.warn(`stopping the ${what} takes too long: it is not waited for`)
        releasing.catch((error: unknown) => logger.debug(`stopping the ${what} failed, late`, { error }))
      } catch (error) {
        logger.error(`stopping the ${what} failed`, { error })
      }
    }
  }
}
