// The entry point of a `WorkerPool` thread. It runs each scenario that it receives, and sends the summary back.

import { parentPort } from 'node:worker_threads'
import { runScenario } from './run-summary.ts'
import type { ScenarioOptions } from './scenario.ts'

async function runAndRespond(options: ScenarioOptions): Promise<void> {
  const summary = await runScenario(options)
  parentPort?.postMessage(summary)
}

parentPort?.on('message', (options: ScenarioOptions) => void runAndRespond(options))
