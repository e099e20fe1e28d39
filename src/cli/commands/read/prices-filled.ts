import { DAY_COLUMNS, ROUND_COLUMNS } from '../../../api/formats/csv.ts'
import { toPriceAtJson, toRoundPriceJson, formatApiTime } from '../../../api/formats/price-json.ts'
import type { JsonObject } from '../../../lib/json.ts'
import { UNISWAP, findComputedRoundStartMs } from '../../../protocol/uniswap-v3.ts'
import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import type { PriceReader } from '../../../db/read/price-reader.ts'
import { systemClock } from '../../../lib/clock.ts'
import { DAY_MS, formatLocalDay, getTimeOnDay } from '../../../lib/time.ts'
import type { SecretValue } from '../../../lib/secret-value.ts'
import { formatCount, formatList, formatUtcTime } from '../../../lib/text.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import { CHAIN_SETTLE_TIME_MS, chooseIntervalMs, computeChainPrices } from '../../connect/chain-prices.ts'
import { readLatestPrice } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import { type PastPricesFlags, getRangeDays, readPriceAt, readTimes } from './prices-past.ts'
import { createRowFormat, printPriceList } from './prices-formats.ts'

const { pair } = UNISWAP

export interface FilledPricesFlags extends PastPricesFlags {
  /** The round length in seconds. */
  readonly interval?: number
}

/** A line of a list: what the network has, or else the round to compute, and the line with its price. */
interface Line {
  readonly own: JsonObject | undefined
  readonly startMs: number
  readonly withPrice: (price: string | null) => JsonObject
}

interface Source {
  /** Both undefined without a price of the pair in a database. */
  readonly prices: MultiNetworkReader | undefined
  readonly reader: PriceReader | undefined
  readonly intervalMs: number
  /** The start of the newest round that every server has, or the network. */
  readonly newestMs: number
}

/** `prices --rpc`: prints the prices of the network, and computes those that it lacks. @throws {CommandError} */
export async function printFilledPrices(
  rpc: SecretValue<string>,
  flags: FilledPricesFlags,
  prices?: MultiNetworkReader,
): Promise<void> {
  const source = await sourceOf(prices, flags)
  const [columns, lines] =
    flags.at !== undefined
      ? [['at', ...ROUND_COLUMNS], await momentLines(source, flags)]
      : flags.daily === true
        ? [DAY_COLUMNS, await dayLines(source, flags)]
        : [ROUND_COLUMNS, await roundLines(source, flags)]
  const starts = lines.flatMap(({ own, startMs }) => (own === undefined ? startMs : []))
  const { prices: computed, fault } = await computeChainPrices(rpc, starts)
  if (fault !== undefined) throw new CommandError(fault)
  const rowOf = ({ own, startMs, withPrice }: Line): JsonObject => {
    if (own !== undefined) return { ...own, origin: 'network', block: null }
    const { price, block } = computed.get(startMs) ?? {}
    const mark = price === undefined ? { origin: null, block: null } : { origin: UNISWAP.computedLabel, block }
    return { ...withPrice(price === undefined ? null : formatPrice(price)), ...mark }
  }
  const hasRows = await printPriceList(lines.map(rowOf), createRowFormat([...columns, 'origin', 'block']), flags)
  if (!hasRows) throw new CommandError('that time has no price yet')
  const missing = starts.filter((startMs) => computed.get(startMs)?.price === undefined)
  if (missing.length === 0) return
  const rounds = `${formatCount(missing.length, 'round')}, at ${formatList(missing.map(formatUtcTime))}`
  throw new CommandError(`the chain has no price of ${rounds}: its pool began in May 2021, and a price takes a minute`)
}

async function sourceOf(all: MultiNetworkReader | undefined, flags: FilledPricesFlags): Promise<Source> {
  const hasPrices = all !== undefined && (await all.getLatestRounds(flags.pair)).length > 0
  const { statement } = hasPrices ? await readLatestPrice(all, flags.pair) : {}
  const other = statement?.pair ?? flags.pair ?? pair
  if (other !== pair) throw new CommandError(`--rpc computes ${pair}, and not ${other}: for that, use --pair ${pair}`)
  const reader = statement && all?.getReader(statement.network)
  // By default, a price can be two rounds old.
  const maxAgeMs = (await reader?.getPriceAt({ pair, timeMs: 0 }))?.maxAgeMs
  const intervalMs = chooseIntervalMs(flags.interval, maxAgeMs === undefined ? undefined : maxAgeMs / 2)
  const newest = Math.max(
    getRoundAt(systemClock.now().wallMs - CHAIN_SETTLE_TIME_MS, intervalMs),
    statement?.round ?? 0,
  )
  return { prices: reader && all, reader, intervalMs, newestMs: newest * intervalMs }
}

function roundLine(own: JsonObject | undefined, startMs: number, intervalMs: number, first: JsonObject = {}): Line {
  const time = formatApiTime(startMs + UNISWAP.delayMs)
  const withPrice = (price: string | null): JsonObject => ({ ...first, time, pair, price, round: startMs / intervalMs })
  return { own: own && { ...first, ...own }, startMs, withPrice }
}

async function momentLines({ reader, intervalMs }: Source, flags: PastPricesFlags): Promise<readonly Line[]> {
  const lines: Line[] = []
  for (const timeMs of await readTimes(flags)) {
    const own = reader && (await readPriceAt(reader, { ...flags, pair, timeMs })).price
    lines.push(roundLine(own, findComputedRoundStartMs(timeMs, intervalMs), intervalMs, { at: formatApiTime(timeMs) }))
  }
  return lines
}

/** The rounds that begin in a range, newest first. */
async function roundLines({ prices, intervalMs, newestMs }: Source, flags: PastPricesFlags): Promise<readonly Line[]> {
  const { from = 0, to = Infinity, limit, json } = flags
  const last = Math.min(Math.ceil(to / intervalMs) - 1, newestMs / intervalMs)
  const first = Math.max(Math.ceil(from / intervalMs), last + 1 - limit)
  const own = new Map<number, JsonObject | undefined>()
  for await (const price of prices?.streamRounds({ pair, fromMs: first * intervalMs, toMs: (last + 1) * intervalMs }) ??
    []) {
    own.set(price.round, json === true ? toPriceAtJson({ price, isFinal: price.isFinal }) : toRoundPriceJson(price))
  }
  const rounds = Array.from({ length: last + 1 - first }, (_, index) => last - index)
  return rounds.map((round) => roundLine(own.get(round), round * intervalMs, intervalMs))
}

/** Newest first. A computed day has only its close: the rest would take all of its rounds. */
async function dayLines({ reader, intervalMs, newestMs }: Source, flags: PastPricesFlags): Promise<readonly Line[]> {
  const { timezone = 'UTC', hours, limit, from = 0, to = Infinity } = flags
  const [begins, ends] = hours ?? ['00:00', '24:00']
  const [, end] = getRangeDays(flags, '--daily')
  const lastMs = Math.min(to - DAY_MS, Date.parse(formatLocalDay(newestMs, timezone)))
  const length = Math.min(limit, (lastMs - from) / DAY_MS + 1)
  const days = Array.from({ length }, (_, index) => formatLocalDay(lastMs - index * DAY_MS, 'UTC'))
  const found = (await reader?.listDailyPrices({ pair, timezone, hours, from: days.at(-1), to: end })) ?? []
  return days.flatMap((day) => {
    const closeMs = (Math.ceil(getTimeOnDay(day, ends, timezone) / intervalMs) - 1) * intervalMs
    const startMs = Math.min(closeMs, newestMs)
    // Until the network's day is final, a signed close can still replace the computed one.
    const final = startMs === closeMs && found.every((stored) => stored.day !== day || stored.final)
    const withPrice = (close: string | null): JsonObject => ({ day, pair, close, final, signed: false })
    const own = found.find((each) => each.day === day && each.close !== null)
    return startMs < getTimeOnDay(day, begins, timezone) ? [] : { own, startMs, withPrice }
  })
}
