import { simulate } from '../simulation/simulation.ts'
import { getTopicNames } from '../src/core/gossip/topics.ts'
import type { Measurement } from './report.ts'

const SEED = 1
/** The first rounds include connecting, so their traffic is subtracted. */
const WARM_UP_ROUNDS = 2
const MEASURED_ROUNDS = 4

/** Counts the messages of a simulated network without faults, in which every signer signs every statement. */
export async function measureSimulatedTraffic(signers: number): Promise<Measurement[]> {
  const options = {
    seed: SEED,
    nodes: signers,
    quorum: Math.floor((2 * signers) / 3) + 1,
    maximumSigners: signers,
    faults: [],
    tables: 'shared',
  } as const
  const warmUpRun = await simulate({ ...options, rounds: WARM_UP_ROUNDS })
  const fullRun = await simulate({ ...options, rounds: WARM_UP_ROUNDS + MEASURED_ROUNDS })
  const violation = warmUpRun.violation ?? fullRun.violation
  if (violation !== undefined) throw violation

  const { network, intervalMs } = fullRun.scenario.settings
  const { prices, status } = getTopicNames(network)
  const countPerRound = (topic: string, key: 'messages' | 'bytes'): number => {
    const total = fullRun.traffic.get(topic)?.[key] ?? 0
    const duringWarmUp = warmUpRun.traffic.get(topic)?.[key] ?? 0
    return (total - duringWarmUp) / MEASURED_ROUNDS
  }
  const roundsPerMinute = 60_000 / intervalMs
  const countPerMinute = (topic: string, key: 'messages' | 'bytes'): number =>
    countPerRound(topic, key) * roundsPerMinute

  return [
    { name: 'price messages per round', unit: '', values: [countPerRound(prices, 'messages')], target: 3_000 },
    { name: 'price traffic per round', unit: 'MB', values: [countPerRound(prices, 'bytes') / 1_000_000], target: 8 },
    { name: 'status messages per minute', unit: '', values: [countPerMinute(status, 'messages')] },
    { name: 'status traffic per minute', unit: 'MB', values: [countPerMinute(status, 'bytes') / 1_000_000] },
  ]
}
