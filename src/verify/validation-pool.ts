import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { PACKAGE_DIRECTORY } from '../version.ts'
import type { RawRow, RowTable } from './row-sql.ts'
import type { InvalidRow } from './validate-row.ts'
import type { TrustSettings } from './trust-settings.ts'

const WORKER = join(PACKAGE_DIRECTORY, 'dist/validation-worker.js')

/** Below this a thread takes longer to start than to validate all that there is. */
const MIN_BLOCKS_PER_THREAD = 128
const MAX_THREADS = 16

/** How many threads are of use for tables of so many blocks, on this machine. */
export function chooseThreadCount({ prices, equivocations }: Readonly<Record<RowTable, number>>): number {
  const blocks = prices + equivocations
  return Math.max(1, Math.min(availableParallelism(), MAX_THREADS, Math.ceil(blocks / MIN_BLOCKS_PER_THREAD)))
}

interface Thread {
  readonly worker: Worker
  /** Answers that are still to come, in their order. */
  readonly pending: PromiseWithResolvers<readonly InvalidRow[]>[]
}

/** Validates rows in threads of their own: recovering signatures is nearly all the work. */
export class ValidationPool {
  readonly #threads: readonly Thread[]
  #failure: Error | undefined

  /** @param options - `threads`: at least 1 */
  constructor({ threads, expected = {} }: { readonly threads: number; readonly expected?: TrustSettings }) {
    this.#threads = Array.from({ length: threads }, () => {
      const thread: Thread = { worker: new Worker(WORKER, { workerData: expected }), pending: [] }
      thread.worker.on('message', (found: readonly InvalidRow[]) => thread.pending.shift()?.resolve(found))
      thread.worker.on('error', (cause) => this.#fail(new Error('a thread that validates rows failed', { cause })))
      thread.worker.on('exit', () => this.#fail(new Error('a thread that validates rows ended')))
      return thread
    })
  }

  /**
   * The false ones among `rows`, in their order.
   *
   * @throws when a thread ends by itself
   */
  async validate(rows: readonly RawRow[]): Promise<readonly InvalidRow[]> {
    if (this.#failure !== undefined) throw this.#failure
    const thread = this.#threads.reduce((least, each) => (each.pending.length < least.pending.length ? each : least))
    const answer = Promise.withResolvers<readonly InvalidRow[]>()
    thread.pending.push(answer)
    thread.worker.postMessage(rows)
    return answer.promise
  }

  /** Idempotent. */
  async close(): Promise<void> {
    this.#fail(new Error('the threads that validate rows are closed'))
    await Promise.all(this.#threads.map(({ worker }) => worker.terminate()))
  }

  /** Rows that were not validated must not pass for true ones. */
  #fail(error: Error): void {
    this.#failure ??= error
    for (const { pending } of this.#threads) for (const { reject } of pending.splice(0)) reject(this.#failure)
  }
}
