// Measures what a price costs. Nodes also use resources while idle, so the price source is switched on and off in phases, and
// the cost is the difference between the phases with and without prices.

import { type Network, readMetrics, withNetworks } from './network.ts'
import { type Measurement, computeMedian } from './report.ts'
import { type SocketCounters, countIncrease, readSocketCounters } from './sockets.ts'
import { type Workbench, query } from './workbench.ts'

/**
 * Whether each phase has prices, as a repeating pattern. This order gives the phases with and without prices equal shares of
 * the periodic work (connection checks every 10 s, statuses every 15 s) and of the work that tapers off after startup.
 */
const PHASE_PATTERN = [true, false, false, true, false, true, true, false]
const PHASE_MS = 15_000
const PHASE_COUNT = PHASE_PATTERN.length
/** A comparison needs more phases, because both of its figures are noisy. */
const COMPARISON_PHASE_COUNT = 3 * PHASE_PATTERN.length

const INTERVAL_SECONDS = 5
const SETTINGS = { GP_SYNCINTERVAL: '15' }
/** Each phase starts with a round. Usage is read this long before that, while the nodes are idle. */
const BEFORE_PHASE_MS = 700
/** How long to wait after the last phase for its rows to be written. */
const LAST_ROWS_MS = 3_000

interface PricesPlan {
  readonly signers: number
  readonly pairs?: number
  readonly targetCpuMs: number
  /** The target for the time from the fetch to the last signature. */
  readonly targetLatencyMs: number
}

/** What all nodes of a network used during one phase. */
interface Phase {
  readonly hasPrices: boolean
  readonly cpuMs: number
  readonly tcpSegments: number
  readonly sqlStatements: number
  readonly peerSearches: number
}

/** What all nodes of a network have used since they started. */
interface Counters extends Pick<Phase, 'cpuMs' | 'sqlStatements' | 'peerSearches'> {
  readonly tcpSegments: SocketCounters
}

interface PriceCost {
  readonly prices: number
  readonly fullySignedPrices: number
  readonly medianLatencyMs: number
  /** This field and the two below are averages per price. */
  readonly cpuMs: number
  readonly sqlStatements: number
  readonly tcpSegments: number
}

/** Decides which network gets prices when. Phases are numbered from the Unix epoch, so that they start with a round. */
class PhaseSchedule {
  /** The first measured phase. Until it is set, no network gets prices. */
  firstPhase = Number.POSITIVE_INFINITY
  readonly #networkCount: number

  constructor(networkCount: number) {
    this.#networkCount = networkCount
  }

  hasPrices(networkIndex: number, phase: number): boolean {
    if (phase < this.firstPhase) {
      // Just before the measurement, the networks warm up one after the other, each with one phase that has prices.
      const firstWarmUpPhase = this.firstPhase - this.#networkCount
      const warmUpPhaseOfNetwork = firstWarmUpPhase + networkIndex
      return phase === warmUpPhaseOfNetwork
    }
    // The second network follows the inverse pattern, so that the two never compete for the CPU.
    const firstNetworkHasPrices = PHASE_PATTERN[(phase - this.firstPhase) % PHASE_PATTERN.length] === true
    return networkIndex === 0 ? firstNetworkHasPrices : !firstNetworkHasPrices
  }

  /** Returns how much longer a network's price source stays off: 0 in a phase with prices, and otherwise the rest of the phase. */
  getSourceOffSeconds(networkIndex: number): number {
    const phase = Math.floor(Date.now() / PHASE_MS)
    if (this.hasPrices(networkIndex, phase)) return 0
    const phaseEndMs = (phase + 1) * PHASE_MS
    return Math.ceil((phaseEndMs - Date.now()) / 1_000)
  }
}

export async function measurePrices(workbench: Workbench, plan: PricesPlan): Promise<Measurement[]> {
  const networkCount = workbench.versions.length
  const schedule = new PhaseSchedule(networkCount)
  const networkPlan = {
    ...plan,
    intervalSeconds: INTERVAL_SECONDS,
    settings: SETTINGS,
    getSourceOffSeconds: (networkIndex: number) => schedule.getSourceOffSeconds(networkIndex),
  }

  return withNetworks(workbench, networkPlan, async (networks) => {
    // Leave room for one warm-up phase per network.
    schedule.firstPhase = Math.ceil(Date.now() / PHASE_MS) + networkCount
    const endPhase = schedule.firstPhase + (networkCount === 1 ? PHASE_COUNT : COMPARISON_PHASE_COUNT)
    const phasesByNetwork = await measurePhases(workbench, networks, schedule, endPhase)
    await workbench.sleep(LAST_ROWS_MS)

    const costs: PriceCost[] = []
    for (const [index, { databaseUrl }] of networks.entries()) {
      const rows = await readRows(databaseUrl, schedule.firstPhase * PHASE_MS, endPhase * PHASE_MS)
      costs.push(computePriceCost(phasesByNetwork[index] ?? [], rows, plan.signers))
    }
    return toMeasurements(costs, plan)
  })
}

/** @returns the phases of each network */
async function measurePhases(
  workbench: Workbench,
  networks: readonly Network[],
  schedule: PhaseSchedule,
  endPhase: number,
): Promise<readonly Phase[][]> {
  const readCountersBefore = async (phase: number): Promise<Counters[]> => {
    await workbench.sleep(phase * PHASE_MS - BEFORE_PHASE_MS - Date.now())
    return Promise.all(networks.map(readCounters))
  }

  const phasesByNetwork = networks.map((): Phase[] => [])
  let before = await readCountersBefore(schedule.firstPhase)
  for (let phase = schedule.firstPhase; phase < endPhase; phase++) {
    const after = await readCountersBefore(phase + 1)
    for (const [index, phases] of phasesByNetwork.entries()) {
      const usage = subtractCounters(after[index] as Counters, before[index] as Counters)
      phases.push({ hasPrices: schedule.hasPrices(index, phase), ...usage })
    }
    before = after
  }
  return phasesByNetwork
}

function computePriceCost(phases: readonly Phase[], rows: readonly Row[], signerCount: number): PriceCost {
  return {
    prices: rows.length,
    fullySignedPrices: rows.filter(({ signatures }) => signatures === signerCount).length,
    medianLatencyMs: computeMedian(rows.map(({ latencyMs }) => latencyMs)),
    cpuMs: computeExtraUsage(phases, 'cpuMs') / rows.length,
    sqlStatements: sum(phases.map(({ sqlStatements }) => sqlStatements)) / rows.length,
    tcpSegments: computeExtraUsage(phases, 'tcpSegments') / rows.length,
  }
}

function toMeasurements(costs: readonly PriceCost[], plan: PricesPlan): Measurement[] {
  const collect = (key: keyof PriceCost): number[] => costs.map((cost) => cost[key])
  return [
    {
      name: 'CPU time of all nodes per price',
      unit: 'ms',
      values: collect('cpuMs'),
      target: plan.targetCpuMs,
      note: `${collect('prices').join(' and ')} prices; excludes idle usage`,
    },
    {
      name: 'from the fetch to the last signature',
      unit: 'ms',
      values: collect('medianLatencyMs'),
      target: plan.targetLatencyMs,
      note: `median; ${collect('fullySignedPrices').join(' and ')} prices with all signatures`,
    },
    { name: 'SQL statements per price', unit: '', values: collect('sqlStatements') },
    { name: 'TCP segments between nodes per price', unit: '', values: collect('tcpSegments') },
  ]
}

/** Computes how much more the phases with prices used than those without. There are equally many phases of each kind. */
function computeExtraUsage(phases: readonly Phase[], key: 'cpuMs' | 'tcpSegments'): number {
  const costPerSearch = estimateSearchCost(phases, key)
  let extraUsage = 0
  for (const phase of phases) {
    const usage = phase[key] - costPerSearch * phase.peerSearches
    extraUsage += phase.hasPrices ? usage : -usage
  }
  return extraUsage
}

/**
 * Estimates the cost of one DHT search by least squares. Phases with and without prices are compared separately. Nodes search
 * for peers at random times, and one search costs as many TCP segments as four prices, which would distort the result.
 */
function estimateSearchCost(phases: readonly Phase[], key: 'cpuMs' | 'tcpSegments'): number {
  let covariance = 0
  let variance = 0
  for (const phase of phases) {
    const comparablePhases = phases.filter(({ hasPrices }) => hasPrices === phase.hasPrices)
    const meanSearches = sum(comparablePhases.map(({ peerSearches }) => peerSearches)) / comparablePhases.length
    const deviation = phase.peerSearches - meanSearches
    covariance += deviation * phase[key]
    variance += deviation ** 2
  }
  return variance === 0 ? 0 : covariance / variance
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

async function readCounters(network: Network): Promise<Counters> {
  const sumMetric = await readMetrics(network.httpUrls)
  return {
    cpuMs: sum([network.bootstrap, ...network.signers].map((node) => node.readCpuMs())),
    tcpSegments: await readSocketCounters(network, 'segs_out'),
    sqlStatements: sumMetric('gp_sql_statements_total'),
    peerSearches: sumMetric('gp_peer_searches_total'),
  }
}

function subtractCounters(after: Counters, before: Counters): Omit<Phase, 'hasPrices'> {
  return {
    cpuMs: after.cpuMs - before.cpuMs,
    tcpSegments: countIncrease(before.tcpSegments, after.tcpSegments),
    sqlStatements: after.sqlStatements - before.sqlStatements,
    peerSearches: after.peerSearches - before.peerSearches,
  }
}

interface Row {
  readonly signatures: number
  /** The time from the fetch to the last signature, as seen by the node that wrote the row. */
  readonly latencyMs: number
}

async function readRows(databaseUrl: string, fromMs: number, toMs: number): Promise<Row[]> {
  const sql = `SELECT signer_count AS signatures,
    extract(epoch FROM lastsigned_time - observed_time)::float * 1000 AS "latencyMs" FROM prices
    WHERE observed_time >= $1 AND observed_time < $2`
  return query<Row>(databaseUrl, sql, [new Date(fromMs), new Date(toMs)])
}
