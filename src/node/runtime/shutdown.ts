import { waitAtMost } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'

interface ShutdownLimits {
  readonly clock: Clock
  /** The timeout for the whole shutdown. */
  readonly allMs: number
  /** The timeout for each step that doesn't set its own. */
  readonly stepMs: number
}

interface StepOptions {
  /** The timeout for this step. It is ignored if the shutdown has no limits. */
  readonly atMostMs?: number
}

interface Step extends StepOptions {
  /** The resource's name in log messages, as in "failed to stop the NAME". */
  readonly name: string
  readonly release: () => unknown
}

/** A stack of cleanup steps. Resources are released in the reverse order in which they were added. */
export class Shutdown {
  readonly #limits: ShutdownLimits | undefined
  readonly #steps: Step[] = []
  #running: Promise<void> | undefined

  /** Without limits, the shutdown waits for each step however long it takes. */
  constructor(limits?: ShutdownLimits) {
    this.#limits = limits
  }

  add(name: string, release: () => unknown, options: StepOptions = {}): void {
    this.#steps.push({ name, release, ...options })
  }

  /**
   * Runs the steps one after another. A step that fails or times out is logged and doesn't hold up the rest, and one that timed
   * out keeps running in the background. Every step is started, even after the overall timeout. Idempotent.
   */
  run({ logger }: { readonly logger: Logger }): Promise<void> {
    this.#running ??= this.#run(logger)
    return this.#running
  }

  async #run(logger: Logger): Promise<void> {
    const limits = this.#limits
    const startedAtMs = limits?.clock.now().monoMs ?? 0
    for (const { name, release, atMostMs } of this.#steps.toReversed()) {
      try {
        const releasing = Promise.resolve(release())
        if (limits === undefined) {
          await releasing
          continue
        }

        const untilOverallTimeoutMs = startedAtMs + limits.allMs - limits.clock.now().monoMs
        const timeoutMs = Math.max(0, Math.min(atMostMs ?? limits.stepMs, untilOverallTimeoutMs))
        const result = await waitAtMost(limits.clock, timeoutMs, releasing)
        if (result === 'timeout') {
          logger.warn(`stopping the ${name} timed out: continuing without it`)
          releasing.catch((error: unknown) => logger.debug(`failed to stop the ${name} after the timeout`, { error }))
        }
      } catch (error) {
        logger.error(`failed to stop the ${name}`, { error })
      }
    }
  }
}
