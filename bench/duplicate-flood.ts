import { getTopicNames } from '../src/core/gossip/topics.ts'
import { floodWithDuplicates, startKeylessPeer } from '../test/helpers/p2p/duplicate-flood.ts'
import { type Network, readMetrics, withNetworks } from './network.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

/** Four rounds. The measurement includes the burst that the limits allow at the start. */
const FLOOD_MS = 40_000

interface FloodResult {
  readonly cpuPercent: number
  readonly duplicatesPerSecond: number
}

/** Measures the CPU time of one of four signers while a peer without a key sends it duplicates, which no validator ever sees. */
export function measureDuplicateFlood(workbench: Workbench): Promise<Measurement[]> {
  return withNetworks(workbench, { signers: 4, intervalSeconds: 10 }, async (networks) => {
    const results: FloodResult[] = []
    for (const network of networks) results.push(await floodFirstSigner(workbench, network))
    return [
      {
        name: 'CPU time of the signer, as a share of a core',
        unit: '%',
        values: results.map(({ cpuPercent }) => cpuPercent),
        target: 10,
      },
      {
        name: 'duplicates that it reads',
        unit: 'per s',
        values: results.map(({ duplicatesPerSecond }) => duplicatesPerSecond),
      },
    ]
  })
}

async function floodFirstSigner(workbench: Workbench, network: Network): Promise<FloodResult> {
  const [signer] = network.signers
  const [address] = network.multiaddrs
  if (signer === undefined || address === undefined) throw new Error('the network has no signer')

  const peer = await startKeylessPeer()
  const stopping = new AbortController()
  const cpuMsBefore = signer.readCpuMs()
  const flood = floodWithDuplicates(peer, { address, topic: getTopicNames('bench').prices, signal: stopping.signal })
  try {
    await workbench.sleep(FLOOD_MS)
    const cpuMs = signer.readCpuMs() - cpuMsBefore
    const sumMetric = await readMetrics(network.httpUrls.slice(0, 1))
    const duplicates = sumMetric('gossipsub_pre_validation_duplicate_total')
    return { cpuPercent: (100 * cpuMs) / FLOOD_MS, duplicatesPerSecond: duplicates / (FLOOD_MS / 1_000) }
  } finally {
    stopping.abort()
    await flood
    await peer.stop()
  }
}
