import { getEventListeners } from 'node:events'
import type { PriceOptions } from '../../src/client/client.d.ts'
import { watchPrices } from '../../src/client/index.ts'
import { verificationCurve } from '../../src/protocol/recover-address.ts'
import { createRandomStreams } from '../runtime/random-streams.ts'
import { MockNode } from './mock-node.ts'
import { NETWORK, PAIR, PriceHistory, SIGNERS, recoverStubSigner } from './price-history.ts'
import { VirtualClock } from './virtual-clock.ts'
import { type Delivery, MAX_AGE_MS, type WatcherRun } from './watcher-checks.ts'
import type { WatcherScenario } from './watcher-scenario.ts'

/**
 * Runs a program that uses `watchPrices` through a scenario. It replaces globals meanwhile, so runs must not overlap.
 *
 * @throws whatever the watcher throws
 */
export async function runWatcher(scenario: WatcherScenario): Promise<WatcherRun> {
  const { seed, faultRounds, backlog, workMs } = scenario
  const history = new PriceHistory(scenario)
  const clock = new VirtualClock(history.startMs)
  const createRandom = createRandomStreams(seed)
  const nodesByUrl = new Map(
    scenario.nodes.map((plan, index) => {
      const url = `http://node${index}.test`
      return [url, new MockNode(plan, { clock, history, faultRounds, random: createRandom(url) })]
    }),
  )
  const nodes = [...nodesByUrl.values()]

  const abort = new AbortController()
  const options = {
    nodes: [...nodesByUrl.keys()],
    network: NETWORK,
    signers: SIGNERS,
    minimum: 1,
    maxAgeMs: MAX_AGE_MS,
    afterRound: backlog === undefined ? undefined : history.roundOffset - backlog - 1,
    signal: abort.signal,
    fetch(address: string, { signal }: { readonly signal: AbortSignal }) {
      const url = new URL(address)
      return nodesByUrl.get(url.origin)?.fetch(url, signal)
    },
  } as PriceOptions

  const deliveries: Delivery[] = []
  const warnings: { message: string; atMs: number }[] = []
  let pricesAfterAbort = 0
  let hasEnded = false
  async function runProgram(): Promise<void> {
    for await (const { round, id } of watchPrices(PAIR, options)) {
      if (abort.signal.aborted) {
        pricesAfterAbort += 1
      } else {
        deliveries.push({ round: round - history.roundOffset, id, atMs: clock.nowMs })
        if (workMs > 0) await clock.sleep(workMs)
      }
    }
    if (!abort.signal.aborted) throw new Error('the loop has ended by itself')
    hasEnded = true
  }

  const restorers = [
    replace(globalThis, 'setTimeout', clock.setTimeout),
    replace(globalThis, 'clearTimeout', clock.clearTimeout),
    replace(Date, 'now', () => clock.nowMs),
    replace(performance, 'now', () => clock.nowMs),
    replace(console, 'warn', (message: string) => warnings.push({ message, atMs: clock.nowMs })),
    replace(verificationCurve, 'recover', recoverStubSigner),
  ]
  const errors: unknown[] = []
  try {
    runProgram().catch((error: unknown) => errors.push(error))
    clock.after(history.endMs - history.startMs, () => abort.abort())
    // After the abort, the program still finishes the price that it is working on.
    await clock.runUntil(history.endMs + workMs + 1, () => errors.length === 0)
  } finally {
    for (const restore of restorers) restore()
  }
  if (errors.length > 0) throw errors[0]

  const connectionCount = nodes.reduce((sum, node) => sum + node.openConnectionCount, 0)
  const leftovers = clock.clientTimerCount + connectionCount + getEventListeners(abort.signal, 'abort').length
  const honestNodes = nodes.filter(({ plan }) => plan.lie === undefined)
  return { scenario, history, honestNodes, deliveries, warnings, pricesAfterAbort, hasEnded, leftovers }
}

/** Returns a function that restores the property. The mocks of `node:test` are too slow, because they record every call. */
function replace<Target extends object>(target: Target, key: keyof Target, value: unknown): () => void {
  const original = target[key]
  Object.assign(target, { [key]: value })
  return () => Object.assign(target, { [key]: original })
}
