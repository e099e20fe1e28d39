import * as fc from 'fast-check'
import { inputsOf } from '../fuzz/mutate.ts'
import { priceMessage } from '../fuzz/price-message.ts'
import { memoryInUse } from '../test/helpers/p2p/hostile-flood.ts'
import type { Measurement } from './report.ts'

/** By then, code is compiled, and caches have reached their limits. */
const WARM_UP_MS = 15_000
const FLOOD_MS = 60_000

/** Measures what invalid price messages leave in memory, without network and peer limits, which would stop them earlier. */
export async function measureFlood(): Promise<Measurement[]> {
  const messages = inputsOf(priceMessage)
  const receive = priceMessage.open()
  let count = 0
  const receiveFor = async (ms: number): Promise<number> => {
    for (const end = performance.now() + ms; performance.now() < end;) {
      for (const message of fc.sample(messages, { seed: count, numRuns: 100 })) {
        await receive(message)
        count++
      }
    }
    return memoryInUse() / 1_000_000
  }
  const before = await receiveFor(WARM_UP_MS)
  const warmUpCount = count
  const after = await receiveFor(FLOOD_MS)
  const note = `${before.toFixed(1)} MB before, ${after.toFixed(1)} MB after ${count - warmUpCount} messages`
  return [{ name: 'growth of the heap', unit: 'MB', values: [after - before], target: 5, note }]
}
