import { Client } from 'pg'
import { type Network, type NetworkPlan, startPriceServer, withNetworks } from './network.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

/** This only saves time. Longer rounds give the same results, but those of up to 90 s can miss the short deadline. */
const INTERVAL_SECONDS = 120
const DEFAULT_QUIET_PERIOD_SECONDS = 30
const POLL_MS = 100
/** An address that nobody has the key for. */
const ABSENT_SIGNER = `0x${'1'.repeat(40)}`
/** This is 0.3% above the other signers' price, so they don't co-sign it. */
const OUTLYING_PRICE = '3009.25'

const READ_ROUND = `
SELECT
  $1 < first_open_round AS "isFinal",
  (SELECT count(*)::int FROM prices WHERE round = $1) AS "rowCount",
  (SELECT extract(epoch FROM max(created_time))::float8 * 1000 FROM prices WHERE round = $1) AS "lastRowAtMs"
FROM price_finality`

interface FinalTimes {
  readonly sinceStartMs: number
  readonly sinceLastRowMs: number
}

/** Measures how long rounds take to become final: in a healthy network, with a signer down, and with a proposal that is left out. */
export async function measureFinality(workbench: Workbench): Promise<Measurement[]> {
  function measure(plan: Omit<NetworkPlan, 'intervalSeconds'>, expectedRows: number): Promise<FinalTimes[]> {
    const settings = { GP_QUIETPERIOD: String(DEFAULT_QUIET_PERIOD_SECONDS) }
    return withNetworks(workbench, { ...plan, intervalSeconds: INTERVAL_SECONDS, settings }, (networks) =>
      Promise.all(networks.map((network) => measureNetwork(workbench, network, expectedRows))),
    )
  }

  async function measureWithOutlier(): Promise<FinalTimes[]> {
    const source = await startPriceServer(['Q1'], () => 0, OUTLYING_PRICE)
    try {
      return await measure({ signers: 4, firstSignerSettings: { GP_PRICEURL: source.url } }, 3)
    } finally {
      await source.close()
    }
  }

  const healthy = await measure({ signers: 4 }, 4)
  const degraded = await measure({ signers: 3, absentSigners: [ABSENT_SIGNER] }, 3)
  const leftOut = await measureWithOutlier()

  const note = `${INTERVAL_SECONDS} s rounds, default quiet period`
  return [
    {
      name: "healthy, from the round's start",
      unit: 'ms',
      values: healthy.map((times) => times.sinceStartMs),
      target: 40_000,
      note,
    },
    {
      name: "healthy, from the round's last row",
      unit: 'ms',
      values: healthy.map((times) => times.sinceLastRowMs),
      target: 5_000,
    },
    {
      name: "one signer down, from the round's start",
      unit: 'ms',
      values: degraded.map((times) => times.sinceStartMs),
      target: 40_000,
    },
    {
      name: "one proposal left out, from the round's start",
      unit: 'ms',
      values: leftOut.map((times) => times.sinceStartMs),
      target: 40_000,
    },
  ]
}

/** One round is enough, because timers account for nearly all of the time. */
async function measureNetwork(
  workbench: Workbench,
  { databaseUrl }: Network,
  expectedRows: number,
): Promise<FinalTimes> {
  const intervalMs = INTERVAL_SECONDS * 1_000
  const getNextRound = (): number => Math.floor(Date.now() / intervalMs) + 1
  const client = new Client({ connectionString: databaseUrl })
  await client.connect()

  async function waitUntilFinal(round: number): Promise<FinalTimes> {
    for (;;) {
      const { rows } = await client.query<{ isFinal: boolean; rowCount: number; lastRowAtMs: number }>(READ_ROUND, [
        round,
      ])
      const [row] = rows
      if (row?.isFinal === true) {
        if (row.rowCount !== expectedRows)
          throw new Error(`expected ${expectedRows} rows in round ${round}, got ${row.rowCount}`)
        return { sinceStartMs: Date.now() - round * intervalMs, sinceLastRowMs: Date.now() - row.lastRowAtMs }
      }
      await workbench.sleep(POLL_MS)
    }
  }

  try {
    // The empty rounds from before the nodes had started still hold up the next round.
    return await waitUntilFinal(getNextRound() + 1)
  } finally {
    await client.end()
  }
}
