import { statSync } from 'node:fs'
import { join } from 'node:path'
import { DAY_MS } from '../src/lib/time.ts'
import { toHex } from '../src/protocol/hex.ts'
import { writeOldNetwork } from '../test/helpers/agreements/days/old-network.ts'
import { alice, testSigners } from '../test/helpers/protocol/statements.ts'
import { measureLongestStall } from './input-cost.ts'
import { startPriceServer } from './network.ts'
import { HOST, NodeProcess, type Settings, type Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

const NETWORK = 'bench'
const SIGNERS = testSigners(4)
const POLL_MS = 100
const LOAD_TIMEOUT_MS = 600_000

interface StartCost {
  readonly cpuMs: number
  readonly peakMb: number
  readonly stallMs: number
}

interface OldNetworkCost extends StartCost {
  /** The CPU time of the first start, which finds the disk as release 1.5 has left it. */
  readonly firstCpuMs: number
  readonly diskMb: number
}

/** Measures the start of one of four signers, until it serves the signed days. The days have no prices, so there are no rows to audit. */
export async function measureOldNetwork(workbench: Workbench, dayCount: number): Promise<Measurement[]> {
  const costs: OldNetworkCost[] = []
  for (const version of workbench.versions) costs.push(await measureVersion(workbench, version, dayCount))
  return [
    { name: 'start', unit: 'CPU s', values: costs.map(({ cpuMs }) => cpuMs / 1_000), note: `${dayCount} days` },
    { name: 'peak memory', unit: 'MB', values: costs.map(({ peakMb }) => peakMb) },
    { name: 'longest standstill', unit: 'CPU ms', values: costs.map(({ stallMs }) => stallMs) },
    { name: 'node.sqlite', unit: 'MB', values: costs.map(({ diskMb }) => diskMb) },
    { name: 'first start after 1.5', unit: 'CPU s', values: costs.map(({ firstCpuMs }) => firstCpuMs / 1_000) },
  ]
}

async function measureVersion(workbench: Workbench, version: Version, dayCount: number): Promise<OldNetworkCost> {
  const databaseUrl = await workbench.createDatabase(version)
  const dataDir = workbench.createDirectoryPath()
  const lastDay = Math.floor(Date.now() / DAY_MS) - 1
  await writeOldNetwork({
    network: NETWORK,
    intervalMs: 600_000,
    dayCount,
    lastDay,
    signers: SIGNERS,
    databaseUrl,
    dataDir,
  })

  const port = await workbench.findPorts(2)
  const priceServer = await startPriceServer(['USD'], () => 0)
  const settings = {
    GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${port}`,
    GP_DATABASEURL: databaseUrl,
    GP_HTTPADDR: `${HOST}:${port + 1}`,
    GP_NETWORK: NETWORK,
    GP_PRICEURL: priceServer.url,
    GP_PRIVATEKEY: toHex(alice.privateKey.reveal()),
    GP_SIGNERS: SIGNERS.map(({ address }) => address).join(),
    GP_SOURCE: 'bench',
  }
  try {
    const first = await measureStart(workbench, { version, dataDir, settings, lastDay })
    const second = await measureStart(workbench, { version, dataDir, settings, lastDay })
    return { ...second, firstCpuMs: first.cpuMs, diskMb: statSync(join(dataDir, 'node.sqlite')).size / 1_000_000 }
  } finally {
    await priceServer.close()
  }
}

interface StartOptions {
  readonly version: Version
  readonly dataDir: string
  readonly settings: Settings
  readonly lastDay: number
}

async function measureStart(
  workbench: Workbench,
  { version, dataDir, settings, lastDay }: StartOptions,
): Promise<StartCost> {
  const url = `http://${settings['GP_HTTPADDR']}`
  const node = new NodeProcess(version, dataDir, settings)
  const stopping = new AbortController()
  try {
    await node.started
    const loading = waitForSignedDay(workbench, url, lastDay).finally(() => stopping.abort())
    const [stallMs] = await Promise.all([
      measureLongestStall(workbench, { node, url, signal: stopping.signal }),
      loading,
    ])
    return { cpuMs: node.readCpuMs(), peakMb: node.readPeakMb(), stallMs }
  } finally {
    await node.stop()
  }
}

async function waitForSignedDay(workbench: Workbench, url: string, day: number): Promise<void> {
  const deadlineMs = performance.now() + LOAD_TIMEOUT_MS
  const from = new Date(day * DAY_MS).toISOString()
  while (performance.now() < deadlineMs) {
    const response = await fetch(`${url}/v1/prices/signed-days?from=${from}`)
    const body = await response.text()
    if (body.includes(`"day":${day}`)) return
    await workbench.sleep(POLL_MS)
  }
  throw new Error('timed out waiting for the node to load its signed days')
}
