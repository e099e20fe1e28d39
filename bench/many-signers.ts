// Measures large networks. A small machine can't run two of them at once, so compared versions run one after the other.

import { REFUSAL_REASONS } from '../src/protocol/refusal.ts'
import { type Network, type NetworkPlan, readMetrics, withNetworks } from './network.ts'
import type { Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import { SETTLE_MS } from './running-cost.ts'
import { type SocketCounters, countIncrease, readSocketCounters } from './sockets.ts'
import { type Workbench, query } from './workbench.ts'

/** Time for the nodes to finish the peer searches and syncs that follow their start. */
const WARM_UP_MS = 30_000
/** The length of the idle phase and of the phase with prices: a multiple of the status and sync intervals. */
const PHASE_MS = 60_000
/** Usage is read this long before a round starts, while the nodes are idle. */
const BEFORE_ROUND_MS = 700
/** How long to wait after the last round for its rows to be written. */
const LAST_ROWS_WAIT_MS = 5_000
const HOUR_MS = 3_600_000

interface NetworkSize {
  readonly signers: number
  readonly intervalSeconds: number
}

interface ColdStartPlan extends NetworkSize {
  /** How long the network may settle after its launch. Rounds that start during this time are not measured. */
  readonly settleSeconds: number
  readonly rounds: number
}

/** What the average signing node used during one phase. */
interface Usage {
  readonly cpuMs: number
  readonly sentBytes: number
  readonly priceMessages: number
}

interface ColdStartResult {
  /** The percentage of rounds that have at least one row. */
  readonly roundsWithPricePercent: number
  /** The percentage of the expected rows (one per signer and round) that were written. */
  readonly rowsPercent: number
  readonly cpuMs: number
  readonly warnings: number
  /** The refusals to co-sign of all nodes since the launch, by code. */
  readonly refusals: ReadonlyMap<string, number>
}

/** Measures whether a network recovers from starting all of its nodes at the same time. */
export async function measureColdStart(workbench: Workbench, plan: ColdStartPlan): Promise<Measurement[]> {
  const results: ColdStartResult[] = []
  for (const version of workbench.versions) results.push(await runColdStart(workbench, version, plan))

  const collect = (key: Exclude<keyof ColdStartResult, 'refusals'>): number[] => results.map((result) => result[key])
  const codes = new Set(results.flatMap(({ refusals }) => [...refusals.keys()]))
  return [
    { name: 'rounds with a price', unit: '%', values: collect('roundsWithPricePercent'), target: 100, atLeast: true },
    { name: 'rows written', unit: '%', values: collect('rowsPercent'), target: 100, atLeast: true },
    { name: 'CPU time per node and round', unit: 'CPU ms', values: collect('cpuMs'), note: 'including idle time' },
    { name: 'warnings of all nodes since the launch', unit: '', values: collect('warnings') },
    {
      name: 'refusals of all nodes since the launch',
      unit: '',
      values: results.map(({ refusals }) => refusals.values().reduce((total, count) => total + count, 0)),
    },
    ...Array.from(codes, (code): Measurement => ({
      name: `  ${code}`,
      unit: '',
      values: results.map(({ refusals }) => refusals.get(code) ?? 0),
    })),
  ]
}

async function runColdStart(workbench: Workbench, version: Version, plan: ColdStartPlan): Promise<ColdStartResult> {
  const { signers, rounds } = plan
  const intervalMs = plan.intervalSeconds * 1_000
  let launchedAtMs = Number.NaN
  const onLaunchedTogether = (): void => {
    launchedAtMs = Date.now()
  }
  return withNetworks(workbench, { ...planNetwork(version, plan), onLaunchedTogether }, async ([network]) => {
    if (network === undefined) throw new Error('the network did not start')
    const fromMs = roundUp(launchedAtMs + plan.settleSeconds * 1_000, intervalMs)
    const untilMs = fromMs + rounds * intervalMs

    // Only /proc is read, because an overloaded node may take minutes to serve its metrics.
    await workbench.sleep(fromMs - BEFORE_ROUND_MS - Date.now())
    const cpuMsBefore = readAverageCpuMs(network)
    await workbench.sleep(untilMs - BEFORE_ROUND_MS - Date.now())
    const cpuMs = readAverageCpuMs(network) - cpuMsBefore

    await workbench.sleep(LAST_ROWS_WAIT_MS)
    const written = await summarizeRows(network, fromMs, untilMs)
    return {
      roundsWithPricePercent: (100 * written.rounds) / rounds,
      rowsPercent: (100 * written.rows) / (signers * rounds),
      cpuMs: cpuMs / rounds,
      warnings: network.signers.reduce((total, node) => total + node.countWarnings(), 0),
      refusals: await countRefusals(network),
    }
  })
}

async function countRefusals({ httpUrls }: Network): Promise<ReadonlyMap<string, number>> {
  const sumMetric = await readMetrics(httpUrls)
  const counts = REFUSAL_REASONS.map((code) => [code, sumMetric('gp_refusals_total', `code="${code}"`)] as const)
  return new Map(counts.filter(([, count]) => count > 0))
}

/** Measures what one node costs once its network is connected: first in rounds without prices, and then with them. */
export async function measureNodeCost(workbench: Workbench, size: NetworkSize): Promise<Measurement[]> {
  const results: NodeCost[] = []
  for (const version of workbench.versions) results.push(await runNodeCost(workbench, version, size))

  const rounds = PHASE_MS / (size.intervalSeconds * 1_000)
  const computeExtraUsagePerRound = (key: keyof Usage, divisor = 1): number[] =>
    results.map(({ idle, busy }) => (busy[key] - idle[key]) / rounds / divisor)
  return [
    {
      name: 'CPU time per node and round',
      unit: 'CPU ms',
      values: results.map(({ busy }) => busy.cpuMs / rounds),
      note: `including idle time, with rounds of ${size.intervalSeconds} s`,
    },
    { name: "CPU time that a round's prices add", unit: 'CPU ms', values: computeExtraUsagePerRound('cpuMs') },
    { name: 'traffic sent per round', unit: 'kB', values: computeExtraUsagePerRound('sentBytes', 1_000) },
    {
      name: 'traffic sent per hour without prices',
      unit: 'MB',
      values: results.map(({ idle }) => (idle.sentBytes * HOUR_MS) / PHASE_MS / 1_000_000),
    },
    { name: 'price messages validated per round', unit: '', values: computeExtraUsagePerRound('priceMessages') },
    {
      name: 'table data per round',
      unit: 'kB',
      values: results.map(({ written }) => written.bytes / rounds / 1_000),
      note: 'without indexes',
    },
    {
      name: 'rows written',
      unit: '%',
      values: results.map(({ written }) => (100 * written.rows) / (size.signers * rounds)),
      target: 100,
      atLeast: true,
    },
  ]
}

/** Measures what one node costs between rounds, once its network has settled. Rounds last a day, so that no other one starts. */
export async function measureSettledCost(workbench: Workbench, signers: number): Promise<Measurement[]> {
  const results: Usage[] = []
  for (const version of workbench.versions) {
    const plan = planNetwork(version, { signers, intervalSeconds: 86_400 })
    const usage = await withNetworks(workbench, plan, ([network]) => {
      if (network === undefined) throw new Error('the network did not start')
      return measurePhase(workbench, network, Date.now() + SETTLE_MS)
    })
    results.push(usage)
  }

  const perHour = (key: keyof Usage, divisor: number): number[] =>
    results.map((usage) => (usage[key] * HOUR_MS) / PHASE_MS / divisor)
  return [
    { name: 'CPU time per idle hour', unit: 'CPU s', values: perHour('cpuMs', 1_000) },
    { name: 'traffic sent per idle hour', unit: 'MB', values: perHour('sentBytes', 1_000_000) },
  ]
}

interface NodeCost {
  readonly idle: Usage
  readonly busy: Usage
  readonly written: WrittenRows
}

async function runNodeCost(workbench: Workbench, version: Version, size: NetworkSize): Promise<NodeCost> {
  const intervalMs = size.intervalSeconds * 1_000
  let pricesFromMs = Number.POSITIVE_INFINITY
  // Until `pricesFromMs`, the price source is off, and tells the nodes to retry when the next round starts.
  const getSourceOffSeconds = (): number => {
    const nowMs = Date.now()
    if (nowMs >= pricesFromMs) return 0
    const nextRoundMs = roundUp(nowMs + 1, intervalMs)
    return Math.ceil((nextRoundMs - nowMs) / 1_000)
  }
  return withNetworks(workbench, { ...planNetwork(version, size), getSourceOffSeconds }, async ([network]) => {
    if (network === undefined) throw new Error('the network did not start')
    const idleFromMs = roundUp(Date.now() + WARM_UP_MS, intervalMs)
    pricesFromMs = idleFromMs + PHASE_MS
    const idle = await measurePhase(workbench, network, idleFromMs)

    // The first round with prices is not measured, because V8 is still compiling the signing code.
    const busyFromMs = pricesFromMs + intervalMs
    const busy = await measurePhase(workbench, network, busyFromMs)
    await workbench.sleep(LAST_ROWS_WAIT_MS)
    return { idle, busy, written: await summarizeRows(network, busyFromMs, busyFromMs + PHASE_MS) }
  })
}

/** Every signer signs every statement, and a quorum is more than two thirds of them: the most expensive settings. */
function planNetwork(version: Version, { signers, intervalSeconds }: NetworkSize): NetworkPlan {
  const settings = {
    GP_MINIMUMSIGNERCOUNT: String(Math.floor((2 * signers) / 3) + 1),
    GP_MAXIMUMSIGNERCOUNT: String(signers),
  }
  return { signers, intervalSeconds, settings, versions: [version] }
}

async function measurePhase(workbench: Workbench, network: Network, fromMs: number): Promise<Usage> {
  const readCounters = async (atMs: number): Promise<{ cpuMs: number; messages: number; bytes: SocketCounters }> => {
    await workbench.sleep(atMs - BEFORE_ROUND_MS - Date.now())
    const cpuMs = readAverageCpuMs(network)
    const bytes = await readSocketCounters(network, 'bytes_sent')
    // Only one node's metrics are read, because serving them costs CPU time too.
    const sumMetric = await readMetrics(network.httpUrls.slice(0, 1))
    return { cpuMs, bytes, messages: sumMetric('gp_messages_received_total', 'topic="prices"') }
  }
  const before = await readCounters(fromMs)
  const after = await readCounters(fromMs + PHASE_MS)
  return {
    cpuMs: after.cpuMs - before.cpuMs,
    sentBytes: countIncrease(before.bytes, after.bytes) / network.signers.length,
    priceMessages: after.messages - before.messages,
  }
}

function readAverageCpuMs({ signers }: Network): number {
  return signers.reduce((total, node) => total + node.readCpuMs(), 0) / signers.length
}

interface WrittenRows {
  readonly rows: number
  readonly rounds: number
  readonly bytes: number
}

async function summarizeRows({ databaseUrl }: Network, fromMs: number, untilMs: number): Promise<WrittenRows> {
  const sql = `SELECT count(*)::int AS rows, count(DISTINCT round)::int AS rounds,
    coalesce(sum(pg_column_size(prices.*)), 0)::int AS bytes
    FROM prices WHERE observed_time >= $1 AND observed_time < $2`
  const [summary] = await query<WrittenRows>(databaseUrl, sql, [new Date(fromMs), new Date(untilMs)])
  return summary ?? { rows: 0, rounds: 0, bytes: 0 }
}

function roundUp(value: number, step: number): number {
  return Math.ceil(value / step) * step
}
