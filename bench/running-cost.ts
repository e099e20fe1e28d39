// Measures what a node costs its operator in the long run, idle time included.

import { type Network, withNetworks } from './network.ts'
import type { Measurement } from './report.ts'
import { type Workbench, query } from './workbench.ts'

/** Until then, V8 is still compiling the recurring code and shrinking the heap. */
export const SETTLE_MS = 360_000
/** Usage is read this long before a round starts, while the nodes are idle. */
const BEFORE_ROUND_MS = 1_000
const HOUR_MS = 3_600_000

interface RunningCostPlan {
  readonly signers: number
  readonly intervalSeconds: number
  /** The number of rounds to measure. */
  readonly rounds: number
}

/** Runs the networks of all versions at the same time, so that other load on the machine affects them equally. */
export async function measureRunningCost(workbench: Workbench, plan: RunningCostPlan): Promise<Measurement[]> {
  const { signers: signerCount, intervalSeconds, rounds } = plan
  const intervalMs = intervalSeconds * 1_000
  const networkPlan = {
    signers: signerCount,
    intervalSeconds,
    settings: { GP_MINIMUMSIGNERCOUNT: String(Math.floor((2 * signerCount) / 3) + 1) },
    // The nodes have time to connect while they settle.
    onLaunchedTogether: () => undefined,
  }

  return withNetworks(workbench, networkPlan, async (networks) => {
    const firstRound = Math.ceil((Date.now() + SETTLE_MS) / intervalMs)
    const readCpuMsBefore = async (round: number): Promise<number[]> => {
      await workbench.sleep(round * intervalMs - BEFORE_ROUND_MS - Date.now())
      return networks.map(({ signers }) => computeMean(signers.map((node) => node.readCpuMs())))
    }
    const before = await readCpuMsBefore(firstRound)
    const after = await readCpuMsBefore(firstRound + rounds)

    const hours = (rounds * intervalMs) / HOUR_MS
    const cpuSecondsPerHour = after.map((cpuMs, index) => (cpuMs - (before[index] ?? 0)) / 1_000 / hours)
    const privateMb = networks.map(({ signers }) => computeMean(signers.map((node) => node.readPrivateMb())))
    const rows = await Promise.all(networks.map((network) => countRows(network, firstRound, rounds)))
    const note = `mean of ${signerCount}`
    return [
      { name: 'signing node, per hour', unit: 'CPU s', values: cpuSecondsPerHour, note },
      { name: 'signing node, private memory', unit: 'MB', values: privateMb, note },
      { name: 'rows written', unit: '', values: rows, target: rounds * signerCount, atLeast: true },
    ]
  })
}

async function countRows({ databaseUrl }: Network, firstRound: number, rounds: number): Promise<number> {
  const sql = 'SELECT count(*)::int AS count FROM prices WHERE round >= $1 AND round < $2'
  const [row] = await query<{ count: number }>(databaseUrl, sql, [firstRound, firstRound + rounds])
  return row?.count ?? 0
}

function computeMean(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0) / values.length
}
