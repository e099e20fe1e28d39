// The manual's rules for `current_price` and `price_of` as plain code, and their comparison with the database.

import assert from 'node:assert/strict'
import { Client, DatabaseError } from 'pg'
import { HOUR_MS } from '../../../src/lib/time.ts'
import { seededRandom } from '../seeded-random.ts'
import { replaceDatabaseClock } from './database-clock.ts'
import type { TestDatabase } from './postgres.ts'
import { NOW_MS, PAIRS, type RandomNetwork, insertHistory, inventHistory } from './random-histories.ts'

const STALE = 'GP002'
/** A node counts as running for this long after its last report. */
const RUNNING_MS = 90_000

const PRICE_OF_COLUMNS = 'price::text, time, round::float8, id, final'
const VIEW_COLUMNS = `${PRICE_OF_COLUMNS}, signers, proposals::int, lowest::text, highest::text`

type Row = readonly unknown[]

interface NewestPrice {
  readonly network: RandomNetwork
  readonly pair: string
  readonly isCurrent: boolean
  /** The values of {@link VIEW_COLUMNS}. */
  readonly row: Row
}

const compareBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

/** The price of a round is the lower median of the source with the most undisputed rows. */
function findNewestPrice(network: RandomNetwork, pair: string): NewestPrice | undefined {
  const { intervalMs, staleAgeMs, finalUntilMs } = network
  // A stray row far in the future is ignored.
  const horizonMs = Math.max(NOW_MS, finalUntilMs) + Math.max(HOUR_MS, 2 * staleAgeMs)
  const rows = network.rows.filter((row) => row.pair === pair && !row.isDisputed && row.round * intervalMs <= horizonMs)
  const round = Math.max(...rows.map((row) => row.round))
  const bySource = Map.groupBy(
    rows.filter((row) => row.round === round),
    ({ source }) => source,
  )
  const [largest] = [...bySource].toSorted(([a, ofA], [b, ofB]) => ofB.length - ofA.length || compareBytes(a, b))
  if (largest === undefined) return undefined

  const sorted = largest[1].toSorted((a, b) => a.price - b.price || compareBytes(a.id, b.id))
  const { price, timeMs, id, signerCount } = sorted[Math.ceil(sorted.length / 2) - 1] ?? assert.fail()
  const isFinal = round < Math.floor(finalUntilMs / intervalMs)
  const range = [`${sorted[0]?.price}`, `${sorted.at(-1)?.price}`]
  const row = [`${price}`, new Date(timeMs), round, id, isFinal, signerCount, sorted.length, ...range]
  return { network, pair, isCurrent: Math.abs(NOW_MS - timeMs) <= staleAgeMs, row }
}

/** Beside current prices, the view lists another pair only if a node still expects it. */
function isListed({ network, pair, isCurrent }: NewestPrice, current: readonly NewestPrice[]): boolean {
  if (isCurrent || current.length === 0) return true
  const lastReportMs = Math.max(...network.nodes.map(({ reportedAtMs }) => reportedAtMs))
  const runningAtMs = current.some((price) => price.network === network) ? lastReportMs : NOW_MS
  return network.nodes.some(
    ({ pairs, reportedAtMs }) => pairs.includes(pair) && reportedAtMs + RUNNING_MS >= runningAtMs,
  )
}

interface Expectation {
  readonly text: string
  readonly values?: readonly string[]
  readonly result: readonly Row[] | typeof STALE
}

const getNames = ({ network, pair }: NewestPrice): Row => [network.network, pair]
const refuseStale = (shown: readonly NewestPrice[], toRow: (price: NewestPrice) => Row) =>
  shown.every(({ isCurrent }) => isCurrent) ? shown.map(toRow) : STALE

function* listExpectations(history: readonly RandomNetwork[]): Generator<Expectation> {
  const prices = history.flatMap((network) => PAIRS.flatMap((pair) => findNewestPrice(network, pair) ?? []))
  const current = prices.filter(({ isCurrent }) => isCurrent)
  const listed = prices.filter((price) => isListed(price, current))

  yield { text: 'SELECT network, pair FROM current_price', result: listed.map(getNames) }
  yield { text: 'SELECT network, pair FROM current_price WHERE price > 0', result: refuseStale(listed, getNames) }
  yield { text: `SELECT ${VIEW_COLUMNS} FROM current_price`, result: refuseStale(listed, ({ row }) => row) }
  for (const network of history) {
    for (const pair of PAIRS) {
      const values = [network.network, pair]
      const shown = listed.filter((price) => price.network === network && price.pair === pair)
      const text = `SELECT ${VIEW_COLUMNS} FROM current_price WHERE network = $1 AND pair = $2`
      yield { text, values, result: refuseStale(shown, ({ row }) => row) }
      const result = shown.length === 0 ? STALE : refuseStale(shown, ({ row }) => row.slice(0, 5))
      yield { text: `SELECT ${PRICE_OF_COLUMNS} FROM price_of($1, $2)`, values, result }
    }
  }
}

async function runQuery(client: Client, { text, values = [] }: Expectation): Promise<Expectation['result']> {
  try {
    return (await client.query({ name: text.slice(-63), text, values: [...values], rowMode: 'array' })).rows
  } catch (error) {
    if (!(error instanceof DatabaseError && error.code === STALE)) throw error
    await client.query('ROLLBACK TO filled')
    return STALE
  }
}

const sort = (result: Expectation['result']) =>
  result === STALE ? result : result.map((row) => JSON.stringify(row)).toSorted()

interface ComparisonOptions {
  readonly seed: number
  readonly historyCount: number
  readonly plans: 'generic' | 'custom'
}

/** Fills a migrated database with one random history after another, while its clocks stand still. */
export async function compareWithModel(database: TestDatabase, options: ComparisonOptions): Promise<void> {
  for (const clock of ['clock_timestamp', 'statement_timestamp', 'transaction_timestamp']) {
    await replaceDatabaseClock(database, clock, `to_timestamp(${NOW_MS / 1_000})`)
  }
  const client = new Client(database.url)
  await client.connect()
  database.defer(() => client.end())
  await client.query(`SET plan_cache_mode = force_${options.plans}_plan`)

  const random = seededRandom(options.seed)
  for (let index = 0; index < options.historyCount; index++) {
    const history = inventHistory(random)
    await client.query('BEGIN')
    await insertHistory(client, history)
    await client.query('SAVEPOINT filled')
    for (const expectation of listExpectations(history)) {
      const query = { history: index, text: expectation.text, values: expectation.values }
      const result = await runQuery(client, expectation)
      assert.deepEqual({ query, result: sort(result) }, { query, result: sort(expectation.result) })
    }
    await client.query('ROLLBACK')
  }
}
