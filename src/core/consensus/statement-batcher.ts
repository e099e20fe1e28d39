import type { Clock } from '../../lib/clock.ts'

/** A batch ends when no statement has arrived for this long, so an offline signer delays it by no more than this. */
export const BATCH_PAUSE_MS = 200
/**
 * A batch's time limit is this much per expected signer. The limit is first checked after {@link BATCH_PAUSE_MS}, so with up to
 * seven signers a batch simply ends at that time.
 */
const MAX_BATCH_MS_PER_SIGNER = 28
const MAX_BATCH_MS = 1_000

/** How many other signers and how many pairs there are. In each round, every signer is expected to propose for every pair. */
export interface ExpectedStatements {
  readonly signers: number
  readonly pairs: number
}

interface Batch {
  readonly ended: Promise<void>
  /** Ends the batch early, because all expected statements have arrived. */
  readonly complete: () => void
  missingStatements: number
  lastArrivalMs: number
}

/**
 * Groups the statements that arrive together, so that their signatures share one disk write and one message. Each
 * additional batch costs a message to every peer, so larger networks wait longer for the proposals of a round.
 */
export class StatementBatcher {
  readonly #clock: Clock
  readonly #getExpected: () => ExpectedStatements
  #batch: Batch | undefined

  constructor(clock: Clock, getExpected: () => ExpectedStatements) {
    this.#clock = clock
    this.#getExpected = getExpected
  }

  /**
   * Adds a statement to the current batch, and resolves when the batch ends. The last expected statement ends it immediately.
   *
   * @throws the signal's reason when it aborts
   */
  join(signal: AbortSignal): Promise<void> {
    this.#batch ??= this.#startBatch(signal)
    const batch = this.#batch
    batch.lastArrivalMs = this.#clock.now().monoMs
    batch.missingStatements -= 1
    if (batch.missingStatements <= 0) batch.complete()
    return batch.ended
  }

  #startBatch(signal: AbortSignal): Batch {
    const { signers, pairs } = this.#getExpected()
    const startedAtMs = this.#clock.now().monoMs
    const deadlineMs = startedAtMs + Math.min(MAX_BATCH_MS, signers * MAX_BATCH_MS_PER_SIGNER)
    const { promise: completed, resolve: complete } = Promise.withResolvers<void>()

    const waitForPause = async (): Promise<void> => {
      let waitMs = BATCH_PAUSE_MS
      while (waitMs > 0) {
        await this.#clock.sleep(waitMs, signal)
        waitMs = Math.min(deadlineMs, batch.lastArrivalMs + BATCH_PAUSE_MS) - this.#clock.now().monoMs
      }
    }

    const ended = Promise.race([completed, waitForPause()]).finally(() => {
      this.#batch = undefined
    })
    const batch: Batch = { ended, complete, missingStatements: signers * pairs, lastArrivalMs: startedAtMs }
    return batch
  }
}
