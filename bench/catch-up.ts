import { join } from 'node:path'
import { toHex } from '../src/protocol/hex.ts'
import { INTERVAL_MS, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { NodeProcess, type Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import { insertSignedRows } from './signed-rows.ts'
import { type Workbench, query } from './workbench.ts'

const HOST = '127.0.0.1'
const SIGNERS = testSigners(4)
const DAYS = 14
const ROUNDS = (DAYS * 86_400_000) / INTERVAL_MS
const TIMEOUT_MS = 300_000
const POLL_MS = 100

interface Result {
  /** From the start of the new node until it has the newest round that others share. */
  readonly newestMs: number
  readonly rowsPerSecond: number
  /** CPU time of the new node for a row. */
  readonly cpuMs: number
}

/** Measures how fast a new node copies the history of three others, which share a database. */
export async function measureCatchUp(workbench: Workbench): Promise<Measurement[]> {
  const results: Result[] = []
  for (const version of workbench.versions) results.push(await catchUp(workbench, version))
  const note = `${ROUNDS * SIGNERS.length} rows with ${SIGNERS.length} signatures each, from 3 nodes`
  return [
    { name: 'new node, until it has the newest price', unit: 'ms', values: results.map(({ newestMs }) => newestMs) },
    { name: 'rows copied', unit: 'per s', values: results.map(({ rowsPerSecond }) => rowsPerSecond), note },
    { name: 'CPU time of the new node per row', unit: 'ms', values: results.map(({ cpuMs }) => cpuMs) },
  ]
}

async function catchUp(workbench: Workbench, version: Version): Promise<Result> {
  const [full, empty] = [await workbench.createDatabase(version), await workbench.createDatabase(version)]
  await insertSignedRows(full, { signers: SIGNERS, rounds: ROUNDS, untilMs: Date.now() - 5 * INTERVAL_MS })
  const firstPort = await workbench.findPorts(SIGNERS.length + 2)
  const directory = workbench.newDirectory()
  const nodes: NodeProcess[] = []
  const start = async (index: number, own: Readonly<Record<string, string>>): Promise<NodeProcess> => {
    const node = new NodeProcess(version, join(directory, `${index}`), {
      GP_NETWORK: statement().network,
      GP_SIGNERS: SIGNERS.map(({ address }) => address).join(','),
      GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
      // Nobody listens there: no new prices.
      GP_PRICEURL: `http://${HOST}:${firstPort + SIGNERS.length + 1}/`,
      GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${firstPort + index}`,
      GP_HTTPADDR: '',
      ...own,
    })
    nodes.push(node)
    await node.started
    return node
  }
  const startSigner = (index: number, url: string): Promise<NodeProcess> =>
    start(index + 1, {
      GP_BOOTSTRAPADDR: `/ip4/${HOST}/tcp/${firstPort}`,
      GP_DATABASEURL: url,
      GP_PRIVATEKEY: toHex(SIGNERS[index]?.privateKey.reveal() ?? new Uint8Array()),
    })
  try {
    await start(0, { GP_BOOTSTRAP: 'true' })
    for (let index = 1; index < SIGNERS.length; index++) await startSigner(index, full)
    const startedAt = performance.now()
    const node = await startSigner(0, empty)
    const [expected] = await readProgress(full)
    let first: { readonly atMs: number; readonly rows: number; readonly cpuMs: number } | undefined
    let newestMs: number | undefined
    for (;;) {
      const [progress] = await readProgress(empty)
      const atMs = performance.now() - startedAt
      const { rows = 0 } = progress ?? {}
      if (rows > 0) first ??= { atMs, rows, cpuMs: node.cpuMs() }
      if (progress?.newest === expected?.newest) newestMs ??= atMs
      if (first !== undefined && newestMs !== undefined && rows === expected?.rows) {
        const copied = rows - first.rows
        return {
          newestMs,
          rowsPerSecond: (copied * 1_000) / (atMs - first.atMs),
          cpuMs: (node.cpuMs() - first.cpuMs) / copied,
        }
      }
      if (atMs > TIMEOUT_MS) throw new Error(`only ${rows} rows were copied`)
      await workbench.sleep(POLL_MS)
    }
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

function readProgress(url: string): Promise<{ readonly rows: number; readonly newest: string | null }[]> {
  return query(url, 'SELECT count(*)::integer AS rows, max(observed_time)::text AS newest FROM prices')
}
