import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { RunSummary } from './run-summary.ts'
import type { ScenarioOptions } from './scenario.ts'

/** Most of a run's objects are short-lived, so a larger young generation saves a lot of garbage collection. */
const YOUNG_GENERATION_MB = 96

/** Runs scenarios in parallel on worker threads. There is no queue: the caller must limit the concurrency. */
export class WorkerPool {
  readonly #workers: readonly Worker[]
  readonly #idleWorkers: Worker[]

  constructor(count: number) {
    this.#workers = Array.from({ length: count }, startWorker)
    this.#idleWorkers = [...this.#workers]
  }

  /** @throws {RangeError} if all workers are busy */
  async run(options: ScenarioOptions): Promise<RunSummary> {
    const worker = this.#idleWorkers.pop()
    if (worker === undefined) throw new RangeError('all workers are busy')

    worker.postMessage(options)
    const [summary] = (await once(worker, 'message')) as [RunSummary]
    this.#idleWorkers.push(worker)
    return summary
  }

  async stop(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.terminate()))
  }
}

function startWorker(): Worker {
  const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB }
  return new Worker(new URL('worker.ts', import.meta.url), { resourceLimits })
}
