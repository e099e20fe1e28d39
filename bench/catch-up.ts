import { join } from 'node:path'
import { toHex } from '../src/protocol/hex.ts'
import { INTERVAL_MS, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { HOST, NodeProcess, type Settings, type Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import { insertSignedRows } from './signed-rows.ts'
import { type Workbench, query } from './workbench.ts'

const SIGNERS = testSigners(4)
const DAYS = 14
const ROUNDS = (DAYS * 86_400_000) / INTERVAL_MS
const TIMEOUT_MS = 300_000
const POLL_MS = 100

interface CatchUpResult {
  /** The time from the new node's start until its table contains the newest row of its peers. */
  readonly newestRowMs: number
  readonly rowsPerSecond: number
  readonly cpuMsPerRow: number
}

interface Progress {
  readonly rows: number
  readonly newestObservedTime: string | null
}

/** Measures how fast a new node copies two weeks of history from three peers that share a database. */
export async function measureCatchUp(workbench: Workbench): Promise<Measurement[]> {
  const results: CatchUpResult[] = []
  for (const version of workbench.versions) results.push(await runCatchUp(workbench, version))

  const collect = (key: keyof CatchUpResult): number[] => results.map((result) => result[key])
  const note = `${ROUNDS * SIGNERS.length} rows with ${SIGNERS.length} signatures each, from 3 nodes`
  return [
    { name: 'time until a new node has the newest price', unit: 'ms', values: collect('newestRowMs') },
    { name: 'rows copied', unit: 'per s', values: collect('rowsPerSecond'), note },
    { name: 'CPU time of the new node per row', unit: 'ms', values: collect('cpuMsPerRow') },
  ]
}

async function runCatchUp(workbench: Workbench, version: Version): Promise<CatchUpResult> {
  const fullDatabaseUrl = await workbench.createDatabase(version)
  const emptyDatabaseUrl = await workbench.createDatabase(version)
  await insertSignedRows(fullDatabaseUrl, { signers: SIGNERS, rounds: ROUNDS, untilMs: Date.now() - 5 * INTERVAL_MS })

  // The bootstrap node and each signer get a port. One more port stays unused, and serves as an unreachable price source.
  const firstPort = await workbench.findPorts(SIGNERS.length + 2)
  const unusedPort = firstPort + SIGNERS.length + 1
  const directory = workbench.createDirectoryPath()
  const nodes: NodeProcess[] = []

  const startNode = async (index: number, settings: Settings): Promise<NodeProcess> => {
    const node = new NodeProcess(version, join(directory, `${index}`), {
      GP_NETWORK: statement().network,
      GP_SIGNERS: SIGNERS.map(({ address }) => address).join(','),
      GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
      // The price source is unreachable, so the nodes sign no new prices.
      GP_PRICEURL: `http://${HOST}:${unusedPort}/`,
      GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${firstPort + index}`,
      GP_HTTPADDR: '',
      ...settings,
    })
    nodes.push(node)
    await node.started
    return node
  }
  const startSigner = (index: number, databaseUrl: string): Promise<NodeProcess> =>
    startNode(index + 1, {
      GP_BOOTSTRAPADDR: `/ip4/${HOST}/tcp/${firstPort}`,
      GP_DATABASEURL: databaseUrl,
      GP_PRIVATEKEY: toHex(SIGNERS[index]?.privateKey.reveal() ?? new Uint8Array()),
    })

  try {
    await startNode(0, { GP_BOOTSTRAP: 'true' })
    for (let index = 1; index < SIGNERS.length; index++) await startSigner(index, fullDatabaseUrl)

    const expected = await readProgress(fullDatabaseUrl)
    const startedAtMs = performance.now()
    const node = await startSigner(0, emptyDatabaseUrl)
    return await watchCatchUp(workbench, { node, databaseUrl: emptyDatabaseUrl, expected, startedAtMs })
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

interface NewNode {
  readonly node: NodeProcess
  readonly databaseUrl: string
  readonly expected: Progress
  readonly startedAtMs: number
}

/** Polls the new node's table until it is complete. Rates are measured from the first copied row, so they exclude startup. */
async function watchCatchUp(workbench: Workbench, newNode: NewNode): Promise<CatchUpResult> {
  const { node, databaseUrl, expected, startedAtMs } = newNode
  let baseline: { readonly elapsedMs: number; readonly rows: number; readonly cpuMs: number } | undefined
  let newestRowMs: number | undefined

  for (;;) {
    const { rows, newestObservedTime } = await readProgress(databaseUrl)
    const elapsedMs = performance.now() - startedAtMs
    if (rows > 0) baseline ??= { elapsedMs, rows, cpuMs: node.readCpuMs() }
    if (newestObservedTime === expected.newestObservedTime) newestRowMs ??= elapsedMs

    if (baseline !== undefined && newestRowMs !== undefined && rows === expected.rows) {
      const copiedRows = rows - baseline.rows
      return {
        newestRowMs,
        rowsPerSecond: (copiedRows * 1_000) / (elapsedMs - baseline.elapsedMs),
        cpuMsPerRow: (node.readCpuMs() - baseline.cpuMs) / copiedRows,
      }
    }
    if (elapsedMs > TIMEOUT_MS) throw new Error(`timed out after copying ${rows} of ${expected.rows} rows`)
    await workbench.sleep(POLL_MS)
  }
}

async function readProgress(databaseUrl: string): Promise<Progress> {
  const sql = 'SELECT count(*)::integer AS rows, max(observed_time)::text AS "newestObservedTime" FROM prices'
  const [progress] = await query<Progress>(databaseUrl, sql)
  return progress ?? { rows: 0, newestObservedTime: null }
}
