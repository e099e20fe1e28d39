import { statSync } from 'node:fs'
import { join } from 'node:path'
import { toHex } from '../src/protocol/hex.ts'
import { getRoundAt } from '../src/protocol/statement.ts'
import { addRowsToDisk } from '../test/helpers/db/old-disk.ts'
import { alice, testSigners } from '../test/helpers/protocol/statements.ts'
import { startPriceServer } from './network.ts'
import { HOST, NodeProcess, type Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import { type Workbench, query } from './workbench.ts'

const FEED = {
  network: 'bench',
  source: 'bench',
  intervalMs: 60_000,
  pairs: ['ETH-USD', 'ETH-EUR'],
  signers: testSigners(4),
}
const ROWS_PER_ROUND = FEED.pairs.length * FEED.signers.length
/** The Helm chart's limit of 512 MiB. */
const MEMORY_LIMIT_MB = 536
const POLL_MS = 1_000
const TIMEOUT_MS = 1_200_000
const COUNT_ROWS = `
SELECT count(*) FILTER (WHERE round < $1)::int AS "oldRows", count(*) FILTER (WHERE round >= $1)::int AS "newRows" FROM prices`

interface BacklogCost {
  readonly peakMb: number
  readonly cpuMs: number
  readonly diskKbPerRow: number
  /** The rows that the node has signed and written before it was done with the old ones. */
  readonly overtakingRows: number
}

/** Measures a signer from its start until it has written all waiting rows. Its quorum is 1, so that it signs without peers. */
export async function measureBacklog(workbench: Workbench): Promise<Measurement[]> {
  const costs: Record<'small' | 'large', BacklogCost>[] = []
  for (const version of workbench.versions) {
    const small = await measureVersion(workbench, version, 20_000)
    costs.push({ small, large: await measureVersion(workbench, version, 200_000) })
  }
  return [
    { name: 'peak memory, 20,000 rows', unit: 'MB', values: costs.map(({ small }) => small.peakMb) },
    {
      name: 'peak memory, 200,000 rows',
      unit: 'MB',
      values: costs.map(({ large }) => large.peakMb),
      target: MEMORY_LIMIT_MB,
    },
    { name: 'ratio', unit: '', values: costs.map(({ small, large }) => large.peakMb / small.peakMb), target: 1.5 },
    { name: 'writing 200,000 rows', unit: 'CPU s', values: costs.map(({ large }) => large.cpuMs / 1_000) },
    {
      name: 'new rows that overtook them',
      unit: '',
      values: costs.map(({ large }) => large.overtakingRows),
      target: 0,
    },
    { name: 'node.sqlite per waiting row', unit: 'kB', values: costs.map(({ large }) => large.diskKbPerRow) },
  ]
}

async function measureVersion(workbench: Workbench, version: Version, rowCount: number): Promise<BacklogCost> {
  const databaseUrl = await workbench.createDatabase(version)
  const dataDir = workbench.createDirectoryPath()
  const roundCount = rowCount / ROWS_PER_ROUND
  const endRound = getRoundAt(Date.now(), FEED.intervalMs) - 2
  addRowsToDisk(dataDir, { ...FEED, state: 'waiting', firstRound: endRound - roundCount, roundCount })
  const diskKbPerRow = statSync(join(dataDir, 'node.sqlite')).size / 1_000 / rowCount

  const port = await workbench.findPorts(2)
  const priceServer = await startPriceServer(['USD', 'EUR'], () => 0)
  const node = new NodeProcess(version, dataDir, {
    GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${port}`,
    GP_DATABASEURL: databaseUrl,
    GP_FETCHPRICEINTERVAL: String(FEED.intervalMs / 1_000),
    GP_HTTPADDR: `${HOST}:${port + 1}`,
    GP_MINIMUMSIGNERCOUNT: '1',
    GP_NETWORK: FEED.network,
    GP_PAIRS: FEED.pairs.join(),
    GP_PRICEURL: priceServer.url,
    GP_PRIVATEKEY: toHex(alice.privateKey.reveal()),
    GP_QUIETPERIOD: '2',
    GP_SIGNERS: FEED.signers.map(({ address }) => address).join(),
    GP_SOURCE: FEED.source,
  })
  try {
    await node.started
    const deadlineMs = performance.now() + TIMEOUT_MS
    let overtakingRows = 0
    while (performance.now() < deadlineMs) {
      const [counts] = await query<Record<'oldRows' | 'newRows', number>>(databaseUrl, COUNT_ROWS, [endRound])
      // This throws if the node has exited.
      const cost = { peakMb: node.readPeakMb(), cpuMs: node.readCpuMs(), diskKbPerRow }
      if (counts?.oldRows === rowCount) return { ...cost, overtakingRows }
      overtakingRows = counts?.newRows ?? 0
      await workbench.sleep(POLL_MS)
    }
    throw new Error(`timed out waiting for the node to write ${rowCount} rows`)
  } finally {
    await node.stop()
    await priceServer.close()
  }
}
