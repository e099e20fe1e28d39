import { parentPort } from 'node:worker_threads'
import { runScenario } from './run-summary.ts'
import type { ScenarioOptions } from './scenario.ts'

/** Runs scenarios in a thread of `WorkerPool`. */
async function run(options: ScenarioOptions): Promise<void> {
  const summary = await runScenario(options)
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread has no origin
  parentPort?.postMessage(summary)
}

parentPort?.on('message', (options: ScenarioOptions) => void run(options))
