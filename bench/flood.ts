import * as fc from 'fast-check'
import { generateInputs } from '../fuzz/mutations/generate-inputs.ts'
import { priceMessage } from '../fuzz/targets/price-message.ts'
import { measureMemory } from '../test/helpers/p2p/hostile-flood.ts'
import type { Measurement } from './report.ts'

/** Long enough for V8 to compile the code, and for all caches to fill up. */
const WARM_UP_MS = 15_000
const FLOOD_MS = 60_000

/**
 * Measures how much memory a flood of invalid price messages leaves behind. The messages go straight to the inbox, because the
 * network and the per-peer limits would stop them earlier.
 */
export async function measureFlood(): Promise<Measurement[]> {
  const messages = generateInputs(priceMessage)
  const receive = priceMessage.createDecoder()
  let messageCount = 0

  /** Sends messages for the given time, and returns the memory in use afterwards, in MB. */
  const floodFor = async (durationMs: number): Promise<number> => {
    const endMs = performance.now() + durationMs
    while (performance.now() < endMs) {
      for (const message of await fc.sample(messages, { seed: messageCount, numRuns: 100 })) {
        await receive(message)
        messageCount++
      }
    }
    return measureMemory() / 1_000_000
  }

  const beforeMb = await floodFor(WARM_UP_MS)
  const warmUpCount = messageCount
  const afterMb = await floodFor(FLOOD_MS)
  const note = `${beforeMb.toFixed(1)} MB before, ${afterMb.toFixed(1)} MB after ${messageCount - warmUpCount} messages`
  return [{ name: 'heap growth', unit: 'MB', values: [afterMb - beforeMb], target: 5, note }]
}
