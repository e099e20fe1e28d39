// Random contents of a database around a fixed time, with stale, disputed and future prices, and nodes that have stopped.

import type { Client } from 'pg'
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import { getStaleAgeMs } from '../../../src/protocol/price-rules.ts'
import type { SeededRandom } from '../seeded-random.ts'

export const NOW_MS = Date.UTC(2030, 0, 15, 12, 34, 56)
/** These names sort differently in English than by their bytes. */
export const PAIRS = ['ETH-USD', 'ETHU-SD', 'BTC-USD']
const NETWORKS = ['a-b', 'ab', 'B']
const SOURCES = ['coinbase', 'Kraken', 'coinbase-b']
const SIGNERS = Array.from({ length: 6 }, (_, index) => `0x${String(index).repeat(40)}`)

export interface RandomRow {
  readonly id: string
  readonly pair: string
  readonly round: number
  readonly proposer: string
  readonly source: string
  readonly price: number
  readonly timeMs: number
  readonly signerCount: number
  readonly isDisputed: boolean
}

export interface RandomNetwork {
  readonly network: string
  readonly intervalMs: number
  readonly quietPeriodMs: number
  readonly staleAgeMs: number
  /** Rounds that start before this time are final. */
  readonly finalUntilMs: number
  readonly nodes: readonly { signer: string; reportedAtMs: number; pairs: readonly string[] }[]
  readonly rows: readonly RandomRow[]
}

export function inventHistory(random: SeededRandom): readonly RandomNetwork[] {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T
  const some = <T>(items: readonly T[], percent: number): T[] => items.filter(() => random.below(100) < percent)

  function inventRound(pair: string, round: number, timeMs: number): RandomRow[] {
    const disputedPercent = pick([0, 0, 0, 30, 100])
    const sources = SOURCES.slice(0, 1 + random.below(SOURCES.length))
    return SIGNERS.slice(0, 1 + random.below(SIGNERS.length)).map((proposer) => ({
      id: `0x${Array.from({ length: 64 }, () => random.below(16).toString(16)).join('')}`,
      pair,
      round,
      proposer,
      source: pick(sources),
      price: pick([9.5, 10, 10, 10.25, 11, 100]),
      timeMs: timeMs + pick([0, 0, 0, -1, 1]),
      signerCount: 1 + random.below(3),
      isDisputed: random.below(100) < disputedPercent,
    }))
  }

  return some(NETWORKS, 80).map((network) => {
    const nodes = SIGNERS.slice(0, pick([0, 1, 2, 2])).map((signer) => {
      return { signer, reportedAtMs: NOW_MS - pick([0, 0, 90_000, 200_000, DAY_MS]), pairs: some(PAIRS, 60) }
    })
    const intervalMs = pick([10_000, 60_000, 600_000, 600_000, HOUR_MS, DAY_MS])
    const quietPeriodMs = nodes.length === 0 ? 30_000 : pick([5_000, 30_000, 300_000])
    const staleAgeMs = getStaleAgeMs({ intervalMs, quietPeriodMs })

    // The nodes have stopped some time ago, or their clocks are ahead of the database's.
    const lastTimeMs = NOW_MS + pick([0, 0, 0, 0, -3 * staleAgeMs, -DAY_MS, DAY_MS, 2 * staleAgeMs])
    const finalUntilMs = nodes.length === 0 ? 0 : lastTimeMs + pick([0, 0, intervalMs, -intervalMs, -2 * DAY_MS])
    const rows = some(PAIRS, 80).flatMap((pair) => {
      const newestMs = lastTimeMs - pick([0, 0, 0, 0.5, 1, 1.5, 30]) * staleAgeMs
      const strayTimesMs = some([0.5 * staleAgeMs, staleAgeMs, 1.5 * staleAgeMs, HOUR_MS / 2, 400 * DAY_MS], 7)
      const timesMs = [newestMs, newestMs - intervalMs, ...strayTimesMs.map((aheadMs) => NOW_MS + aheadMs)]
      const timesByRound = new Map(timesMs.map((timeMs) => [Math.floor(timeMs / intervalMs), timeMs]))
      return [...timesByRound].flatMap(([round, timeMs]) => inventRound(pair, round, timeMs))
    })
    return { network, intervalMs, quietPeriodMs, staleAgeMs, finalUntilMs, nodes, rows }
  })
}

export async function insertHistory(client: Client, history: readonly RandomNetwork[]): Promise<void> {
  const insert = (table: string, rows: readonly object[]) =>
    client.query(`INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1)`, [
      JSON.stringify(rows),
    ])

  const networks = history.map(({ network, intervalMs }) => ({ network, interval_seconds: intervalMs / 1_000 }))
  const reports = history.flatMap(({ network, nodes, quietPeriodMs, finalUntilMs }) =>
    nodes.map(({ signer, reportedAtMs, pairs }) => ({
      network,
      signer,
      pairs,
      seconds: quietPeriodMs / 1_000,
      final_until: new Date(finalUntilMs),
      reported_time: new Date(reportedAtMs),
    })),
  )
  const prices = history.flatMap(({ network, rows }) => rows.map((row) => toColumns(network, row)))
  const equivocations = history.flatMap(({ network, rows }) =>
    rows
      .filter(({ isDisputed }) => isDisputed)
      .map((row) => toColumns(network, { ...row, id: `0x${'0'.repeat(8)}${row.id.slice(10)}` })),
  )
  for (const [table, rows] of Object.entries({ networks, signer_quiet_periods: reports, prices, equivocations })) {
    await insert(table, rows)
  }
}

function toColumns(network: string, { proposer, signerCount, timeMs, ...row }: RandomRow): object {
  const signers = [proposer, ...SIGNERS.filter((signer) => signer !== proposer)].slice(0, signerCount)
  const time = new Date(timeMs)
  return {
    ...row,
    network,
    first_signer: proposer,
    signer_count: signerCount,
    sign_data: signers.toSorted().map((signer) => ({ signer, signature: `0x${'1'.repeat(128)}1b` })),
    lastsigned_time: time,
    created_time: time,
    observed_time: time,
  }
}
