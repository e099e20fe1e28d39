import { type Network, readMetrics, withNetworks } from './network.ts'
import { type Measurement, median } from './report.ts'
import { countIncrease, readSocketCounters } from './sockets.ts'
import { type Workbench, query } from './workbench.ts'

/**
 * In which phases there are prices, repeatedly. Nodes check connections every 10 s, and send status messages every 15 s: phases
 * with and without prices get equal shares of this, and of what the nodes use less and less of after the start.
 */
const HAS_PRICES = [true, false, false, true, false, true, true, false]
const INTERVAL_SECONDS = 5
const SETTINGS = { GP_SYNCINTERVAL: '15' }
const PHASE_MS = 15_000
/** How many are measured. A comparison needs more, since both of its figures are noisy. */
const PHASES = { alone: HAS_PRICES.length, compared: 3 * HAS_PRICES.length }
/** Phases begin with a round. Usage is read just before. */
const BEFORE_MS = 700
/** The last rows have been written by then. */
const SETTLE_MS = 3_000

interface PricesPlan {
  readonly signers: number
  readonly pairs?: number
  readonly targetCpuMs: number
  readonly targetMs: number
}

/** What the nodes of a network used in a phase, all together. */
interface Phase {
  readonly hasPrices: boolean
  readonly cpuMs: number
  readonly segments: number
  readonly sqlStatements: number
  readonly peerSearches: number
}

/** Measures what a price costs: the difference between phases with and without prices. Two versions have them in turn. */
export async function measurePrices(workbench: Workbench, plan: PricesPlan): Promise<Measurement[]> {
  const { length } = workbench.versions
  let firstPhase = Number.POSITIVE_INFINITY
  const hasPrices = (network: number, phase: number): boolean =>
    // Before the first phase, the versions are warmed up in turn.
    phase < firstPhase
      ? firstPhase - phase === length - network
      : HAS_PRICES[(phase - firstPhase) % HAS_PRICES.length] === (network === 0)
  const secondsWithoutPrices = (network: number): number => {
    const phase = Math.floor(Date.now() / PHASE_MS)
    return hasPrices(network, phase) ? 0 : Math.ceil(((phase + 1) * PHASE_MS - Date.now()) / 1_000)
  }
  const networkPlan = { ...plan, intervalSeconds: INTERVAL_SECONDS, settings: SETTINGS, secondsWithoutPrices }
  return withNetworks(workbench, networkPlan, async (networks) => {
    firstPhase = Math.ceil(Date.now() / PHASE_MS) + length
    const readUsageBefore = async (phase: number): Promise<Usage[]> => {
      await workbench.sleep(phase * PHASE_MS - BEFORE_MS - Date.now())
      return Promise.all(networks.map(readUsage))
    }
    const measured = networks.map(({ databaseUrl }) => ({ databaseUrl, phases: [] as Phase[] }))
    const endPhase = firstPhase + (length === 1 ? PHASES.alone : PHASES.compared)
    let before = await readUsageBefore(firstPhase)
    for (let number = firstPhase; number < endPhase; number++) {
      const after = await readUsageBefore(number + 1)
      for (const [index, { phases }] of measured.entries()) {
        const used = usedBetween(before[index] as Usage, after[index] as Usage)
        phases.push({ hasPrices: hasPrices(index, number), ...used })
      }
      before = after
    }
    await workbench.sleep(SETTLE_MS)
    const results = await Promise.all(
      measured.map(async ({ databaseUrl, phases }) => {
        const rows = await readRows(databaseUrl, firstPhase * PHASE_MS, endPhase * PHASE_MS)
        return {
          prices: rows.length,
          complete: rows.filter(({ signatures }) => signatures === plan.signers).length,
          cpuMs: usedForPrices(phases, 'cpuMs') / rows.length,
          signedMs: median(rows.map(({ signedMs }) => signedMs)),
          sqlStatements: sum(phases.map(({ sqlStatements }) => sqlStatements)) / rows.length,
          segments: usedForPrices(phases, 'segments') / rows.length,
        }
      }),
    )
    const valuesOf = (key: keyof (typeof results)[number]): number[] => results.map((result) => result[key])
    return [
      {
        name: 'CPU time of all nodes per price',
        unit: 'ms',
        values: valuesOf('cpuMs'),
        target: plan.targetCpuMs,
        note: `${valuesOf('prices').join(' and ')} prices; without what the nodes use when idle`,
      },
      {
        name: 'from the fetch to the last signature',
        unit: 'ms',
        values: valuesOf('signedMs'),
        target: plan.targetMs,
        note: `median; ${valuesOf('complete').join(' and ')} prices with all signatures`,
      },
      { name: 'SQL statements per price', unit: '', values: valuesOf('sqlStatements') },
      { name: 'TCP segments between nodes per price', unit: '', values: valuesOf('segments') },
    ]
  })
}

/**
 * How much more the phases with prices used than as many without.
 *
 * Nodes search for further peers at random times, most often after the start, and a search takes as many segments as four
 * prices. What a search costs is therefore estimated by least squares, from phases of the same kind, and subtracted.
 */
function usedForPrices(phases: readonly Phase[], key: 'cpuMs' | 'segments'): number {
  const deviationOf = (phase: Phase): number => {
    const alike = phases.filter(({ hasPrices }) => hasPrices === phase.hasPrices)
    return phase.peerSearches - sum(alike.map(({ peerSearches }) => peerSearches)) / alike.length
  }
  const squares = sum(phases.map((phase) => deviationOf(phase) ** 2))
  const perSearch = squares === 0 ? 0 : sum(phases.map((phase) => deviationOf(phase) * phase[key])) / squares
  return sum(phases.map((phase) => (phase.hasPrices ? 1 : -1) * (phase[key] - perSearch * phase.peerSearches)))
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** What the nodes of a network have used so far, all together. */
interface Usage extends Pick<Phase, 'cpuMs' | 'sqlStatements' | 'peerSearches'> {
  /** TCP segments that they sent to each other, by socket. */
  readonly segments: ReadonlyMap<string, number>
}

async function readUsage(network: Network): Promise<Usage> {
  const metric = await readMetrics(network.httpUrls)
  return {
    cpuMs: sum([network.bootstrap, ...network.signers].map((node) => node.cpuMs())),
    segments: await readSocketCounters(network, 'segs_out'),
    sqlStatements: metric('gp_sql_statements_total'),
    peerSearches: metric('gp_peer_searches_total'),
  }
}

function usedBetween(before: Usage, after: Usage): Omit<Phase, 'hasPrices'> {
  return {
    cpuMs: after.cpuMs - before.cpuMs,
    segments: countIncrease(before.segments, after.segments),
    sqlStatements: after.sqlStatements - before.sqlStatements,
    peerSearches: after.peerSearches - before.peerSearches,
  }
}

interface Row {
  readonly signatures: number
  /** From the fetch to the last signature, as the node saw it that wrote the row. */
  readonly signedMs: number
}

async function readRows(databaseUrl: string, fromMs: number, toMs: number): Promise<Row[]> {
  const sql = `SELECT signer_count AS signatures,
    extract(epoch FROM lastsigned_time - observed_time)::float * 1000 AS "signedMs" FROM prices
    WHERE observed_time >= $1 AND observed_time < $2`
  return query<Row>(databaseUrl, sql, [new Date(fromMs), new Date(toMs)])
}
