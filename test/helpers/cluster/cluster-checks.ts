import assert from 'node:assert/strict'
import { readdir } from 'node:fs/promises'
import { getCollectWindowEndMs } from '../../../src/core/consensus/timing.ts'
import { getEvidenceDirectory } from '../../../src/db/disk/evidence.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { responders } from '../core/sources/coinbase-mock.ts'
import { query } from '../db/postgres-server.ts'
import type { ClusterNode, ProcessCluster } from './process-cluster.ts'
import { type TableRow, prove } from '../protocol/row-proof.ts'
import { watchTable } from './table-watch.ts'
import { until } from '../until.ts'

/**
 * Checks a cluster's invariants after injected faults, once all nodes are running again. Every cursor passes the current
 * round, and every node is healthy. Every statement that reached quorum on any node is in every table exactly once,
 * every row is valid, no signer signed two statements for one slot, every process exits with code 0, and the only
 * logged errors are those that the fault causes.
 */
export async function checkCluster(
  cluster: ProcessCluster,
  { expectedErrors = [] }: { readonly expectedErrors?: readonly RegExp[] } = {},
): Promise<void> {
  const { log, nodes } = cluster
  await waitUntilFinal(cluster, nodes)
  for (const node of nodes) await waitUntilHealthy(node)

  cluster.coinbase.always(responders.status(503))
  await waitForCollectWindows(cluster)
  const urls = new Set(await Promise.all(nodes.map((node) => node.getDatabaseUrl())))
  const tables: (readonly TableRow[])[] = []
  for (const url of urls) tables.push(await completeTable(url, cluster))

  assert.ok(log.atQuorum.size > 0)
  for (const rows of tables) await checkRows(rows)
  for (const url of urls) assert.deepEqual(await query(url, 'SELECT id FROM equivocations'), [])
  checkSlots(tables.flat())

  const ends = await Promise.all(nodes.map((node) => node.stop()))
  assert.deepEqual(ends, Array(nodes.length).fill(0), 'every node exits with code 0 when it is stopped')
  for (const node of nodes) {
    const evidence = await readdir(getEvidenceDirectory(node.dataDir)).catch(() => [])
    assert.deepEqual(evidence, [], `${node.name} has no evidence of equivocation`)
  }
  assert.deepEqual(log.findDoubleSigners(), [], 'no signer signs two statements of a slot')
  assert.deepEqual(log.strays, [])
  const unexpected = log.getErrors().filter(({ msg }) => !expectedErrors.some((pattern) => pattern.test(msg)))
  assert.deepEqual(
    unexpected.map((record) => JSON.stringify(record)),
    [],
    'no node logs an unexpected error',
  )
}

/** Resolves when the round that is running now is final in the databases of these nodes. */
export async function waitUntilFinal({ interval }: ProcessCluster, nodes: readonly ClusterNode[]): Promise<void> {
  const round = getRoundAt(Date.now(), interval * 1_000)
  for (const node of nodes) {
    const url = await node.getDatabaseUrl()
    const isFinal = async () =>
      (await query(url, 'SELECT FROM price_finality WHERE first_open_round > $1', [round])).length > 0
    await until(isFinal, `round ${round} is final in the database of ${node.name}`)
  }
}

async function waitUntilHealthy(node: ClusterNode): Promise<void> {
  let problem: string | undefined
  async function isHealthy(): Promise<boolean> {
    problem = await node.findHealthProblem()
    return problem === undefined
  }
  await until(isHealthy, `${node.name} is healthy`).catch((cause: unknown) => {
    throw new Error(problem, { cause })
  })
}

/** Resolves when the collect windows of all statements proposed so far have ended. */
export async function waitForCollectWindows({ interval }: Pick<ProcessCluster, 'interval'>): Promise<void> {
  const over = getCollectWindowEndMs(getRoundAt(Date.now(), interval * 1_000), interval * 1_000)
  await until(() => Date.now() > over, 'the last collect window has ended')
}

async function completeTable(url: string, { log }: ProcessCluster): Promise<readonly TableRow[]> {
  const watch = await watchTable(url)
  try {
    return await watch.until((rows) => {
      const ids = new Set<string>(rows.map(({ id }) => id))
      const missing = [...log.atQuorum].filter((id) => !ids.has(id))
      return missing.length === 0 || `these reached quorum and are not in the table: ${missing.join(', ')}`
    })
  } finally {
    await watch.close()
  }
}

async function checkRows(rows: readonly TableRow[]): Promise<void> {
  for (const row of rows) {
    const signers = await prove(row)
    assert.ok(signers.length >= 3)
  }
  assert.equal(new Set(rows.map(({ id }) => id)).size, rows.length, 'every row occurs once')
}

/** Checks across all tables that each slot has one statement, and that no signer signed two. */
function checkSlots(rows: readonly TableRow[]): void {
  const slots = Map.groupBy(rows, ({ pair, round, proposer }) => `${pair} ${round} ${proposer}`)
  for (const [slot, slotRows] of slots) {
    assert.equal(new Set(slotRows.map(({ id }) => id)).size, 1, `one statement of the slot ${slot}`)
  }
}
