import { createClosesPage } from '../../../addons/receipts/write-file.ts'
import { type ClosesRange, createDailyClosesProof } from '../../../db/read/daily-closes-proof.ts'
import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import type { PriceReader } from '../../../db/read/price-reader.ts'
import { systemClock } from '../../../lib/clock.ts'
import { formatList } from '../../../lib/text.ts'
import { DAY_MS, findDayStartingAt } from '../../../lib/time.ts'
import { ANCESTOR_DELAY_DAYS } from '../../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import type { ListedPrice } from '../../../protocol/proofs/price-list.ts'
import { type ClosesProof, verifyClosesProof } from '../../../protocol/proofs/verify-daily-closes.ts'
import { readLatestPrice } from '../../connect/database.ts'
import { readFileVersions } from '../../connect/file-versions.ts'
import { CommandError } from '../../errors.ts'
import type { DataDirFlags, PriceFilterFlags, TimeRangeFlags } from '../../options/flags.ts'
import { writeOutputFile } from '../../output/write-files.ts'
import { getRangeDays } from './prices-past.ts'

/** Without `--from`, the file covers at most this many days, which is enough for a leap year. */
const DEFAULT_DAY_COUNT = 366
/** Stands for "no upper limit" in a query. It is the largest value of a Postgres integer column. */
const MAX_DAY_NUMBER = 2 ** 31 - 1

/**
 * `gossip-price prices --html` writes the daily closes (the last price of each day) and their proof to an HTML file.
 *
 * @returns the file's name
 */
export async function writeDailyClosesFile(
  prices: MultiNetworkReader,
  flags: DataDirFlags & PriceFilterFlags & TimeRangeFlags,
): Promise<string> {
  const latestPrice = await readLatestPrice(prices, flags.pair)
  const { network, pair } = latestPrice.statement
  const reader = prices.getReader(network)
  const isSimulated = isSimulatedNetwork(network)

  const range = isSimulated ? await readSimulatedRange(reader, network, flags) : await readRange(reader, pair, flags)
  const proveRange = (first: number) => createDailyClosesProof(reader, { ...range, first }, { network, pair })
  const wholeProof = await proveRange(range.first)
  const skippedCount = countLeadingDaysToDrop(wholeProof)
  const proof = dropTrailingUnprovenDays(skippedCount === 0 ? wholeProof : await proveRange(range.first + skippedCount))
  const versions = await readFileVersions(reader, latestPrice, flags)
  const page = createClosesPage(proof, { nowMs: systemClock.now().wallMs, versions })

  const rangeName = isSimulated ? 'simulated' : formatRangeName(proof)
  return writeOutputFile(`${pair.toLowerCase()}-${rangeName}.html`, page)
}

/** Selects the days in the requested range that have already ended, and reads their records (signed hashes of a day's prices). */
async function readRange(reader: PriceReader, pair: string, flags: TimeRangeFlags): Promise<ClosesRange> {
  const { from } = getRangeDays(flags, '--html')
  const today = Math.floor(systemClock.now().wallMs / DAY_MS)
  const endDay = Math.min(today, (flags.to ?? Infinity) / DAY_MS)
  const dailyPrices = await reader.listDailyPrices({
    pair,
    timezone: 'UTC',
    from: from ?? toDate(endDay - DEFAULT_DAY_COUNT),
    to: toDate(endDay),
  })

  // The list is sorted newest first, so by default the range starts with the oldest day that has a price.
  const firstDate = from ?? dailyPrices.findLast(({ close }) => close !== null)?.day
  const first = firstDate === undefined ? endDay : toDayNumber(firstDate)
  const last = endDay - 1
  if (first > last) throw new CommandError('no day in this range has ended yet (days are in UTC)')

  // Each record includes a hash of the records that are at least ANCESTOR_DELAY_DAYS older. We also read records from after the
  // range, because they can prove that a day within it was never signed. That proof needs a record from at least one delay after
  // the day. Reading twice as far leaves a margin, in case the first such days have no record either.
  const lastRecordDay = last + 2 * ANCESTOR_DELAY_DAYS
  const records = await reader.listDayRecords({ first, last: lastRecordDay, limit: lastRecordDay - first + 1 })
  const closeIds = new Map(dailyPrices.map(({ day, closeId }) => [toDayNumber(day), closeId]))
  return { first, last, records, closeIds }
}

/** In a simulated network, a "day" lasts 60 rounds and has no date. So this always selects the newest signed days. */
async function readSimulatedRange(
  reader: PriceReader,
  network: string,
  { from, to }: TimeRangeFlags,
): Promise<ClosesRange> {
  if (from !== undefined || to !== undefined) {
    throw new CommandError(`${network} is simulated, so its days have 60 rounds and no dates: leave out the range`)
  }

  const records = await reader.listDayRecords({ first: 0, last: MAX_DAY_NUMBER, limit: DEFAULT_DAY_COUNT })
  const newestDay = records[0]?.record.day
  const oldestDay = records.at(-1)?.record.day
  if (oldestDay === undefined || newestDay === undefined) {
    throw new CommandError(`no day of ${network} is signed yet: in a simulated network, a day lasts 60 rounds`)
  }
  return { first: Math.max(oldestDay, newestDay - DEFAULT_DAY_COUNT + 1), last: newestDay, records }
}

/**
 * Counts the days to leave out at the start, and says where the file then starts. Nothing can prove that the last days before a
 * network's first record had no price. A file has no gaps, so the days before those are left out too.
 */
function countLeadingDaysToDrop(proof: ClosesProof): number {
  const { prices } = verifyClosesProof(proof)
  const firstPricedIndex = proof.days.findIndex((day) => day.close !== null)
  const count = prices.slice(0, Math.max(0, firstPricedIndex)).findLastIndex(isUnproven) + 1
  const firstKept = prices[count]
  if (count > 0 && firstKept !== undefined) {
    process.stderr.write(`the file starts with ${getDayName(firstKept)}, because the days before it have no price\n`)
  }
  return count
}

/**
 * Removes the days at the end of the range whose close isn't proven by a signed record yet, and warns about all unproven days.
 * Unproven days in the middle stay in the file, where `verify` reports them.
 */
function dropTrailingUnprovenDays(proof: ClosesProof): ClosesProof {
  const { prices } = verifyClosesProof(proof)
  const keptCount = prices.findLastIndex((price) => !isUnproven(price)) + 1
  const unprovenDays = prices.filter(isUnproven).map(getDayName)

  if (unprovenDays.length > 0) {
    let message = `no signed record proves the last price of ${formatList(unprovenDays)}`
    const lastKept = prices[keptCount - 1]
    if (lastKept === undefined) throw new CommandError(`${message}: use prices --daily to list it without a proof`)
    if (keptCount < prices.length) message += `: the file ends with ${getDayName(lastKept)}`
    process.stderr.write(`${message}\n`)
  }
  return { ...proof, days: proof.days.slice(0, keptCount) }
}

/** Whether a close is unproven. The level `signed` isn't enough: it shows that the price is genuine, not that it was the day's last. */
function isUnproven({ shown: proofLevel }: ListedPrice): boolean {
  return proofLevel === 'unproven' || proofLevel === 'signed'
}

/** In a list of daily closes, the first cell that the file displays for an entry is the name of its day. */
function getDayName({ texts: cells }: ListedPrice): string {
  const [dayName] = cells
  return dayName
}

/** Returns `2026` for a whole year, and `2026-01-01-to-2026-03-31` for any other range. */
function formatRangeName({ days }: ClosesProof): string {
  const firstDate = toDate(days[0]?.day ?? 0)
  const lastDate = toDate(days.at(-1)?.day ?? 0)
  const year = firstDate?.slice(0, 4) ?? ''
  const isWholeYear = firstDate === `${year}-01-01` && lastDate === `${year}-12-31`
  return isWholeYear ? year : `${firstDate}-to-${lastDate}`
}

/** Converts a number of days since the Unix epoch into a date such as `2026-01-31`. */
function toDate(dayNumber: number): string | undefined {
  return findDayStartingAt(dayNumber * DAY_MS)
}

function toDayNumber(date: string): number {
  return Date.parse(date) / DAY_MS
}
