/** `gossip-price prices --rpc` prints the network's prices, and fills the gaps with prices computed from Uniswap's pool. */

import { DAY_COLUMNS, ROUND_COLUMNS } from '../../../api/formats/csv.ts'
import { formatApiTime, toPriceAtJson, toRoundPriceJson } from '../../../api/formats/price-json.ts'
import type { ComputedPrice } from '../../../core/sources/chain/pool-reader.ts'
import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import type { PostgresPriceReader } from '../../../db/read/postgres-price-reader.ts'
import { systemClock } from '../../../lib/clock.ts'
import type { JsonObject } from '../../../lib/json.ts'
import type { SecretValue } from '../../../lib/secrets/secret-value.ts'
import { formatCount, formatList, formatUtcTime } from '../../../lib/text.ts'
import { DAY_MS, formatLocalDay, getTimeOnDay } from '../../../lib/time.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import { UNISWAP, findComputedRoundStartMs } from '../../../protocol/uniswap-v3.ts'
import { CHAIN_SETTLE_TIME_MS, computeChainPrices } from '../../connect/chain-prices.ts'
import { readLatestPrice } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import { chooseIntervalMs } from '../../options/rpc-flags.ts'
import { createRowFormat, printPriceList } from './prices-formats.ts'
import { type PastPricesFlags, getRangeDays, readPricesAt, readRequestedTimes } from './prices-past.ts'

/** The only pair that can be computed. */
const PAIR = UNISWAP.pair

export interface FilledPricesFlags extends PastPricesFlags {
  /** The round length in seconds. */
  readonly interval?: number
}

/** One row of the output, before the missing prices have been computed. */
interface PlannedRow {
  /** The row with the network's price. If it is undefined, the price has to be computed. */
  readonly networkRow: JsonObject | undefined
  /** The start of the round whose price the row needs. */
  readonly startMs: number
  /** Builds the row from the computed price. Its argument is null if the price couldn't be computed either. */
  readonly createRow: (price: string | null) => JsonObject
}

interface FillContext {
  /** Reads the prices of all networks in the database. Undefined if there is no database, or if it has no prices of the pair. */
  readonly database: MultiNetworkReader | undefined
  /** Reads the prices of the one network that signs the pair. Undefined whenever `database` is. */
  readonly networkReader: PostgresPriceReader | undefined
  readonly intervalMs: number
  /** The start of the newest round that has a price, either on the chain or in the database. */
  readonly newestStartMs: number
}

/**
 * Prints the requested prices. Those that the network hasn't signed are computed from the blockchain.
 *
 * @param prices - undefined if there is no database, in which case all prices are computed
 * @throws {CommandError} if some prices can't be computed
 */
export async function printFilledPrices(
  rpc: SecretValue<string>,
  flags: FilledPricesFlags,
  prices?: MultiNetworkReader,
): Promise<void> {
  const context = await createFillContext(prices, flags)
  const { columns, plannedRows } = await planRows(context, flags)

  const gapStartsMs = plannedRows.filter(({ networkRow }) => networkRow === undefined).map(({ startMs }) => startMs)
  const { prices: computedPrices, failure } = await computeChainPrices(rpc, gapStartsMs)
  if (failure !== undefined) throw new CommandError(failure)

  const rows = plannedRows.map((row) => completeRow(row, computedPrices.get(row.startMs)))
  const hasRows = await printPriceList(rows, createRowFormat([...columns, 'origin', 'block']), flags)
  if (!hasRows) throw new CommandError('that time has no price yet')

  const unfilledStartsMs = gapStartsMs.filter((startMs) => computedPrices.get(startMs)?.price === undefined)
  if (unfilledStartsMs.length > 0) {
    const rounds = `${formatCount(unfilledStartsMs.length, 'round')}, at ${formatList(unfilledStartsMs.map(formatUtcTime))}`
    throw new CommandError(
      `the chain has no price for ${rounds}: the pool was created in May 2021, and a new price takes a minute to be confirmed`,
    )
  }
}

async function createFillContext(
  prices: MultiNetworkReader | undefined,
  flags: FilledPricesFlags,
): Promise<FillContext> {
  const hasPrices = prices !== undefined && (await prices.getLatestRounds(flags.pair)).length > 0
  const latest = hasPrices ? (await readLatestPrice(prices, flags.pair)).statement : undefined
  const selectedPair = latest?.pair ?? flags.pair ?? PAIR
  if (selectedPair !== PAIR) {
    throw new CommandError(`--rpc can only compute ${PAIR}, not ${selectedPair}: use --pair ${PAIR}`)
  }

  const networkReader = latest && prices?.getReader(latest.network)
  const networkIntervalMs = networkReader && (await readNetworkIntervalMs(networkReader))
  const intervalMs = chooseIntervalMs(flags.interval, networkIntervalMs)

  const newestChainRound = getRoundAt(systemClock.now().wallMs - CHAIN_SETTLE_TIME_MS, intervalMs)
  const newestRound = Math.max(newestChainRound, latest?.round ?? 0)
  const database = hasPrices ? prices : undefined
  return { database, networkReader, intervalMs, newestStartMs: newestRound * intervalMs }
}

/** Returns the network's round length. The reader doesn't expose it, but a lookup reports the default maximum age of two rounds. */
async function readNetworkIntervalMs(reader: PostgresPriceReader): Promise<number | undefined> {
  const { maxAgeMs } = await reader.getPriceAt({ pair: PAIR, timeMs: 0 })
  return maxAgeMs === undefined ? undefined : maxAgeMs / 2
}

async function planRows(
  context: FillContext,
  flags: PastPricesFlags,
): Promise<{ readonly columns: readonly string[]; readonly plannedRows: readonly PlannedRow[] }> {
  if (flags.at !== undefined) {
    return { columns: ['at', ...ROUND_COLUMNS], plannedRows: await planTimeRows(context, flags) }
  }
  if (flags.daily === true) return { columns: DAY_COLUMNS, plannedRows: await planDayRows(context, flags) }
  return { columns: ROUND_COLUMNS, plannedRows: await planRoundRows(context, flags) }
}

/** Builds the final row. It gets the extra columns `origin` and `block`, which distinguish computed prices from signed ones. */
function completeRow({ networkRow, createRow }: PlannedRow, computed: ComputedPrice | undefined): JsonObject {
  if (networkRow !== undefined) return { ...networkRow, origin: 'network', block: null }
  if (computed?.price === undefined) return { ...createRow(null), origin: null, block: null }
  return { ...createRow(formatPrice(computed.price)), origin: UNISWAP.computedLabel, block: computed.block }
}

/** Plans one row for each time in `--at`. */
async function planTimeRows(
  { networkReader, intervalMs }: FillContext,
  flags: PastPricesFlags,
): Promise<readonly PlannedRow[]> {
  const times = await readRequestedTimes(flags)
  const networkPrices = new Map<number, JsonObject | undefined>()
  if (networkReader !== undefined) {
    for await (const { lookup, priceJson } of readPricesAt(networkReader, times, { ...flags, pair: PAIR })) {
      networkPrices.set(lookup.timeMs, priceJson)
    }
  }

  const rows: PlannedRow[] = []
  for (const timeMs of times) {
    const at = formatApiTime(timeMs)
    const networkPrice = networkPrices.get(timeMs)
    const startMs = findComputedRoundStartMs(timeMs, intervalMs)
    rows.push({
      networkRow: networkPrice && { at, ...networkPrice },
      startMs,
      createRow: (price) => ({ at, ...createComputedRoundRow(price, startMs, intervalMs) }),
    })
  }
  return rows
}

/** Plans one row for each round that starts in the time range, newest first. */
async function planRoundRows(
  { database, intervalMs, newestStartMs }: FillContext,
  flags: PastPricesFlags,
): Promise<readonly PlannedRow[]> {
  const { from = 0, to = Infinity, limit, json } = flags
  const lastRound = Math.min(getLastRoundBefore(to, intervalMs), newestStartMs / intervalMs)
  const firstRoundInRange = Math.ceil(from / intervalMs)
  const firstRound = Math.max(firstRoundInRange, lastRound + 1 - limit)

  const networkRows = new Map<number, JsonObject | undefined>()
  const filter = { pair: PAIR, fromMs: firstRound * intervalMs, toMs: (lastRound + 1) * intervalMs }
  for await (const price of database?.streamRounds(filter) ?? []) {
    const row = json === true ? toPriceAtJson({ price, isFinal: price.isFinal }) : toRoundPriceJson(price)
    networkRows.set(price.round, row)
  }

  const rows: PlannedRow[] = []
  for (let round = lastRound; round >= firstRound; round--) {
    const startMs = round * intervalMs
    rows.push({
      networkRow: networkRows.get(round),
      startMs,
      createRow: (price) => createComputedRoundRow(price, startMs, intervalMs),
    })
  }
  return rows
}

/** Returns the last round that starts before the given time. */
function getLastRoundBefore(timeMs: number, intervalMs: number): number {
  return Math.ceil(timeMs / intervalMs) - 1
}

/** Builds the row for a computed price. Its `time` is when nodes would have observed the price, shortly after the round starts. */
function createComputedRoundRow(price: string | null, startMs: number, intervalMs: number): JsonObject {
  return { time: formatApiTime(startMs + UNISWAP.delayMs), pair: PAIR, price, round: startMs / intervalMs }
}

/**
 * Plans one row for each day, newest first. Only the close (the day's last price) is computed. The open, high, low and mean stay
 * empty, because they would require all of the day's rounds.
 */
async function planDayRows(
  { networkReader, intervalMs, newestStartMs }: FillContext,
  flags: PastPricesFlags,
): Promise<readonly PlannedRow[]> {
  const { timezone = 'UTC', hours, limit, from = 0, to = Infinity } = flags
  const [openingTime, closingTime] = hours ?? ['00:00', '24:00']
  const range = getRangeDays(flags, '--daily')

  // The next lines only count calendar dates, so each date is represented by its midnight in UTC, regardless of `timezone`.
  const lastDateMs = Math.min(to - DAY_MS, Date.parse(formatLocalDay(newestStartMs, timezone)))
  const dayCount = Math.min(limit, (lastDateMs - from) / DAY_MS + 1)
  const days = Array.from({ length: dayCount }, (_, index) => formatLocalDay(lastDateMs - index * DAY_MS, 'UTC'))
  const networkDays =
    (await networkReader?.listDailyPrices({ pair: PAIR, timezone, hours, from: days.at(-1), to: range.to })) ?? []

  const rows: PlannedRow[] = []
  for (const day of days) {
    const closingTimeMs = getTimeOnDay(day, closingTime, timezone)
    const closingRoundStartMs = getLastRoundBefore(closingTimeMs, intervalMs) * intervalMs
    // If the day hasn't ended yet, its newest round stands in for the closing round.
    const startMs = Math.min(closingRoundStartMs, newestStartMs)
    const hasRoundWithinHours = startMs >= getTimeOnDay(day, openingTime, timezone)
    if (!hasRoundWithinHours) continue

    const networkEntries = networkDays.filter((entry) => entry.day === day)
    // Until the network's day is final, a signed close can still replace the computed one.
    const isFinal = startMs === closingRoundStartMs && networkEntries.every((entry) => entry.final)
    rows.push({
      networkRow: networkEntries.find(({ close }) => close !== null),
      startMs,
      createRow: (close) => ({ day, pair: PAIR, close, final: isFinal, signed: false }),
    })
  }
  return rows
}
