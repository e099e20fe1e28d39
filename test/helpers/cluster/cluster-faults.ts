import assert from 'node:assert/strict'
import process from 'node:process'
import type { TestContext } from 'node:test'
import { waitForCollectWindows, waitUntilFinal } from './cluster-checks.ts'
import { query } from '../db/postgres-server.ts'
import type { OwnPostgres } from '../db/postgres.ts'
import type { ClusterNode, ProcessCluster } from './process-cluster.ts'
import type { Host } from './namespace-network.ts'
import type { SeededRandom } from '../seeded-random.ts'
import { watchTable } from './table-watch.ts'
import { until } from '../until.ts'

/** The duration of a fault. */
export interface FaultOptions {
  /** The number of rounds with committed rows during the fault. */
  readonly rounds: number
}

const MOST_DOWN = 2
const LONGEST_PAUSE_LINES = 60

/**
 * Kills one or two nodes at a time with `kill -9`, at random times, and restarts them immediately or later. Time is
 * measured in log lines, so that more kills happen during busy phases.
 */
export async function killAtRandom(
  { cluster, random, t }: { readonly cluster: ProcessCluster; readonly random: SeededRandom; readonly t: TestContext },
  { rounds }: FaultOptions,
): Promise<void> {
  const { log, nodes } = cluster
  t.diagnostic(`TEST_SEED=${random.seed}`)
  const enough = log.countCommittedRounds() + rounds
  const isUp = (): ClusterNode[] => nodes.filter(({ hasJoined }) => hasJoined)
  let kills = 0
  while (log.countCommittedRounds() < enough || kills < 2) {
    await log.until(() => isUp().length === nodes.length, 'all nodes have joined')
    await log.waitForLines(1 + random.below(LONGEST_PAUSE_LINES))
    const victims = drawNodes(isUp(), { random, count: random.below(3) === 0 ? MOST_DOWN : 1 })
    await Promise.all(victims.map((victim) => victim.kill()))
    kills += victims.length
    for (const victim of victims) {
      if (random.below(2) === 0) await log.waitForLines(1 + random.below(2 * LONGEST_PAUSE_LINES))
      victim.start()
    }
  }
  await log.until(() => isUp().length === nodes.length, 'all nodes have joined')
  await log.waitForRounds(1)
  t.diagnostic(`${kills} nodes killed`)
}

function drawNodes(
  from: readonly ClusterNode[],
  { random, count }: { readonly random: SeededRandom; readonly count: number },
): ClusterNode[] {
  const left = [...from]
  return Array.from({ length: count }, () => left.splice(random.below(left.length), 1)).flat()
}

/** The ways to stop Postgres: a regular shutdown, an immediate shutdown without a checkpoint, and SIGKILL. */
export const POSTGRES_ENDS = ['fast', 'immediate', 'kill'] as const
type PostgresEnd = (typeof POSTGRES_ENDS)[number]

interface OnOnePostgres {
  readonly cluster: ProcessCluster
  readonly postgres: OwnPostgres
}

/** Stops the cluster's Postgres under load, and restarts it once this many rounds have pending statements. */
export async function stopPostgres(
  { cluster, postgres }: OnOnePostgres,
  { rounds, how }: FaultOptions & { readonly how: PostgresEnd },
): Promise<void> {
  const { log } = cluster
  await endHow(postgres, how)
  await log.waitForClosedRounds(rounds)
  await startAgain(postgres)
  await log.waitForRounds(rounds)
}

/**
 * Like {@link stopPostgres}, but also kills all nodes during the outage, and restarts them after the collect windows
 * have ended. The pending rows then exist only on the nodes' disks.
 */
export async function stopAll(
  { cluster, postgres }: OnOnePostgres,
  { rounds, how }: FaultOptions & { readonly how: PostgresEnd },
): Promise<void> {
  const { log, nodes } = cluster
  await endHow(postgres, how)
  await log.waitForClosedRounds(rounds)
  await Promise.all(nodes.map((node) => node.kill()))
  await waitForCollectWindows(cluster)
  for (const node of nodes) node.start()
  await startAgain(postgres)
  await log.waitForRounds(rounds)
}

const SIGNALS = { immediate: 'SIGQUIT', kill: 'SIGKILL' } as const

async function endHow(postgres: OwnPostgres, how: PostgresEnd): Promise<void> {
  if (how !== 'fast') {
    const [row] = await query<{ pid: number }>(
      postgres.url,
      `SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1)::integer AS pid`,
    )
    if (row === undefined) throw new Error('Postgres returned no row')
    process.kill(row.pid, SIGNALS[how])
  }
  await postgres.stop()
}

/** Sessions of a killed server may outlive it briefly, and prevent a restart. */
async function startAgain(postgres: OwnPostgres): Promise<void> {
  let failure: unknown
  const start = async (): Promise<boolean> => {
    try {
      await postgres.start()
      return true
    } catch (error) {
      failure = error
      return false
    }
  }
  await until(start, 'Postgres has restarted').catch(() => {
    throw failure
  })
}

/** Suspends a node, and resumes it when the others have committed this many rounds. */
export async function pauseNode(
  { cluster, node }: { readonly cluster: ProcessCluster; readonly node: ClusterNode },
  { rounds }: FaultOptions,
): Promise<void> {
  const { log } = cluster
  node.send('SIGSTOP')
  try {
    await log.waitForRounds(rounds)
  } finally {
    node.send('SIGCONT')
  }
  await waitUntilActive({ cluster, node })
}

interface DisconnectOptions extends FaultOptions {
  readonly from?: Parameters<Host['disconnect']>[0]
  /** Keeps the node disconnected until the others have also made those rounds final. */
  readonly untilFinal?: boolean
}

/** Disconnects a node from the network, and reconnects it when the others have committed this many rounds. */
export async function disconnectNode(
  {
    cluster,
    hosts,
    number,
  }: { readonly cluster: ProcessCluster; readonly hosts: readonly Host[]; readonly number: number },
  { rounds, from: cut = 'everything', untilFinal = false }: DisconnectOptions,
): Promise<void> {
  const { log, nodes } = cluster
  const [node, host] = [nodes[number], hosts[number]]
  if (node === undefined || host === undefined) throw new Error(`there is no node ${number}`)
  await host.disconnect(cut)
  const disconnectedAtMs = Date.now()
  const listLaterProposals = () =>
    log.records.filter(({ msg, time }) => msg.startsWith('proposed ') && Date.parse(time) > disconnectedAtMs)
  try {
    await log.until(() => listLaterProposals().length > 0, 'a price is proposed')
    await log.waitForRounds(1 + rounds)
    // The node may still co-sign earlier proposals, because it waits for others that support their price.
    const laterIds = new Set(listLaterProposals().map(({ id }) => id))
    const coSigned = log.findRecords(node.name, /^co-signed /).filter(({ id }) => laterIds.has(id))
    assert.deepEqual(coSigned, [], 'a disconnected node receives no statements')
    if (untilFinal)
      await waitUntilFinal(
        cluster,
        nodes.filter((other) => other !== node),
      )
  } finally {
    await host.reconnect()
  }
  await waitUntilActive({ cluster, node })
}

/** Starts a new node, and waits until its table has all rows that were committed before. */
export async function addNode(
  { cluster, node }: { readonly cluster: ProcessCluster; readonly node: ClusterNode },
  { rounds }: FaultOptions,
): Promise<void> {
  const { log } = cluster
  await log.waitForRounds(rounds)
  const history = new Set(log.committed)
  node.start()
  await waitUntilActive({ cluster, node })
  // A node signs even before it has created its tables.
  await log.until(() => log.findRecords(node.name, /^committed /).length > 0, `${node.name} has stored a row`)
  const watch = await watchTable(await node.getDatabaseUrl())
  try {
    await watch.until((rows) => {
      const there = new Set<string>(rows.map(({ id }) => id))
      const missing = [...history].filter((id) => !there.has(id))
      return missing.length === 0 || `${node.name} joined late and lacks ${missing.join(', ')}`
    })
  } finally {
    await watch.close()
  }
}

/** Resolves once the node's new statements are committed and it co-signs other nodes' statements. */
export async function waitUntilActive({
  cluster,
  node,
}: {
  readonly cluster: ProcessCluster
  readonly node: ClusterNode
}): Promise<void> {
  const { log } = cluster
  const from = log.records.length
  await log.until(
    () =>
      log.findRecords(node.name, /^co-signed /, from).length > 0 &&
      log.findRecords(node.name, /^proposed /, from).some(({ id }) => log.committed.has(String(id))),
    `${node.name} participates again`,
  )
}
