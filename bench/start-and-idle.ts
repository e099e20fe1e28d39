import { withNetworks } from './network.ts'
import { type NodeProcess, runCommand } from './node-process.ts'
import { type Measurement, computeMedian } from './report.ts'
import type { Workbench } from './workbench.ts'

const SIGNERS = 4
/** Rounds last a day, so that no second round starts during the measurement. */
const INTERVAL_SECONDS = 86_400
/**
 * A node runs for months, so its first minutes are not representative. After this time, V8 has compiled the recurring code and
 * has stopped shrinking the heap, and DHT searches are minutes apart.
 */
const WARM_UP_MS = 270_000
/** The length of the idle measurement: a multiple of the status and sync intervals. */
const IDLE_MS = 60_000
const HOUR_MS = 3_600_000
const HELP_RUNS = 30

/** Measures the CPU time of `gossip-price --help`. The versions take turns, so that other load affects them equally. */
export async function measureHelp({ versions }: Workbench): Promise<Measurement[]> {
  // The first run fills the compile cache.
  for (const version of versions) await runCommand(version, ['--help'])

  const values = versions.map(() => 0)
  for (let run = 0; run < HELP_RUNS; run++) {
    for (const [index, version] of versions.entries()) {
      values[index] = (values[index] ?? 0) + (await runCommand(version, ['--help'])) / HELP_RUNS
    }
  }
  return [{ name: 'gossip-price --help', unit: 'CPU ms', values, note: `mean of ${HELP_RUNS}` }]
}

/** Measures the CPU time that a signing node needs to start. */
export async function measureStart(workbench: Workbench): Promise<Measurement[]> {
  return withNetworks(workbench, { signers: SIGNERS, intervalSeconds: INTERVAL_SECONDS }, async (networks) => {
    const values: number[] = []
    for (const { signers } of networks) {
      const startupCpuMs = await Promise.all(signers.map((node) => node.started))
      values.push(computeMedian(startupCpuMs) / 1_000)
    }
    return [
      { name: 'signing node, until it listens', unit: 'CPU s', values, target: 0.8, note: `median of ${SIGNERS}` },
    ]
  })
}

/**
 * Measures the CPU time and memory of nodes between rounds.
 *
 * @param measureOthers - runs the other sections during the warm-up, when these nodes use almost no CPU time
 */
export async function measureIdle(workbench: Workbench, measureOthers: () => Promise<void>): Promise<Measurement[]> {
  return withNetworks(workbench, { signers: SIGNERS, intervalSeconds: INTERVAL_SECONDS }, async (networks) => {
    const warmUpEndMs = performance.now() + WARM_UP_MS
    await measureOthers()
    await workbench.sleep(warmUpEndMs - performance.now())

    const nodes = networks.flatMap(({ signers, bootstrap }) => [...signers, bootstrap])
    const cpuMsBefore = new Map(nodes.map((node) => [node, node.readCpuMs()]))
    const startedAtMs = performance.now()
    await workbench.sleep(IDLE_MS)
    const elapsedHours = (performance.now() - startedAtMs) / HOUR_MS

    const readCpuSecondsPerHour = (node: NodeProcess): number => {
      const cpuMs = node.readCpuMs() - (cpuMsBefore.get(node) ?? 0)
      return cpuMs / 1_000 / elapsedHours
    }
    const averageOverSigners = (measure: (node: NodeProcess) => number): number[] =>
      networks.map(({ signers }) => signers.reduce((total, node) => total + measure(node), 0) / SIGNERS)

    return [
      { name: 'signing node, per hour', unit: 'CPU s', values: averageOverSigners(readCpuSecondsPerHour), target: 12 },
      {
        name: 'bootstrap node, per hour',
        unit: 'CPU s',
        values: networks.map(({ bootstrap }) => readCpuSecondsPerHour(bootstrap)),
        target: 12,
      },
      {
        name: 'signing node, private memory',
        unit: 'MB',
        values: averageOverSigners((node) => node.readPrivateMb()),
        target: 70,
        note: `mean of ${SIGNERS}`,
      },
      {
        name: 'bootstrap node, private memory',
        unit: 'MB',
        values: networks.map(({ bootstrap }) => bootstrap.readPrivateMb()),
        target: 55,
      },
    ]
  })
}
