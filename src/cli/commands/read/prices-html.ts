import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import type { PriceReader } from '../../../db/read/price-reader.ts'
import { systemClock } from '../../../lib/clock.ts'
import { DAY_MS, findDayStartingAt } from '../../../lib/time.ts'
import type { Range } from '../../../lib/ranges.ts'
import { formatList } from '../../../lib/text.ts'
import type { DayProof, ListedDayProof } from '../../../protocol/days/day-proof.ts'
import { type DayNumber, HISTORY_DELAY_DAYS } from '../../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import { formatPrice } from '../../../protocol/price.ts'
import type { ListedPrice, PriceFields } from '../../../protocol/proofs/price-list.ts'
import {
  type CloseProof,
  type ClosesProof,
  verifyClosesProof,
  findSurroundingRecords,
} from '../../../protocol/proofs/verify-daily-closes.ts'
import { findTimestamps, toTimestampsField } from '../../../protocol/timestamps/day-timestamps.ts'
import { type Attestation, type StatementId, listSignatures } from '../../../protocol/statement.ts'
import { createClosesPage } from '../../../receipts/write-file.ts'
import { CommandError } from '../../errors.ts'
import type { PriceFilterFlags, TimeRangeFlags } from '../../options/flags.ts'
import { getRangeDays } from './prices-past.ts'
import { readLatestPrice } from '../../connect/database.ts'
import { writeOutputFile } from '../../output/write-files.ts'

/** As many days as a year can have. */
const DAYS_LIMIT = 366

/**
 * Writes the last price of each day of a range, with its proof, as an HTML file.
 *
 * @param flags - without a range, the last year
 * @returns the name of the file
 */
export async function writeDailyClosesFile(
  prices: MultiNetworkReader,
  flags: PriceFilterFlags & TimeRangeFlags,
): Promise<string> {
  const newest = await readLatestPrice(prices, flags.pair)
  const { network, pair } = newest.statement
  const isSimulated = isSimulatedNetwork(network)
  const reader = prices.getReader(network)
  const listed = await (isSimulated ? listSimulated(reader, network, flags) : listDays(reader, pair, flags))
  const proof = withoutUnsigned(await proveCloses(reader, listed, newest))
  const versions = await reader.listVersions()
  const page = createClosesPage(proof, { nowMs: systemClock.now().wallMs, versions })
  const [first, last] = [proof.days[0]?.day, proof.days.at(-1)?.day].map((day) =>
    findDayStartingAt((day ?? 0) * DAY_MS),
  )
  const isYear = first?.endsWith('-01-01') === true && last === first.replace('01-01', '12-31')
  const range = isSimulated ? 'simulated' : isYear ? first.slice(0, 4) : `${first}-to-${last}`
  return writeOutputFile(`${pair.toLowerCase()}-${range}.html`, page)
}

/**
 * Leaves out the last days as long as no signed record shows their last price, and names them. Earlier days without such a record
 * stay, and are named, too: `verify` does not take them for proven.
 */
function withoutUnsigned(proof: ClosesProof): ClosesProof {
  const { prices } = verifyClosesProof(proof)
  const unproven = prices.filter(isUnproven).map(({ texts: [day] }) => day)
  const end = prices.findLastIndex((price) => !isUnproven(price)) + 1
  if (unproven.length > 0) {
    const text = `no signed record shows the last price of ${formatList(unproven)}`
    if (end === 0) throw new CommandError(`${text}: prices --daily lists it`)
    process.stderr.write(`${text}${end < prices.length ? `: the file ends with ${prices[end - 1]?.texts[0]}` : ''}\n`)
  }
  return { ...proof, days: proof.days.slice(0, end) }
}

function isUnproven({ shown }: ListedPrice): boolean {
  return shown === 'unproven' || shown === 'signed'
}

interface DayRange extends Range {
  readonly records: readonly DayProof[]
  /** The last prices of days without a record. */
  readonly closeIds?: ReadonlyMap<number, StatementId | null>
}

/** The days of the range that have ended. */
async function listDays(reader: PriceReader, pair: string, flags: TimeRangeFlags): Promise<DayRange> {
  const [from] = getRangeDays(flags, '--html')
  const today = Math.floor(systemClock.now().wallMs / DAY_MS)
  const end = Math.min(today, flags.to === undefined ? today : flags.to / DAY_MS)
  const [earliest, to] = [end - DAYS_LIMIT, end].map((day) => findDayStartingAt(day * DAY_MS))
  const daily = await reader.listDailyPrices({ pair, timezone: 'UTC', from: from ?? earliest, to })
  const start = from ?? daily.findLast(({ close }) => close !== null)?.day
  const first = start === undefined ? end : Date.parse(start) / DAY_MS
  if (first >= end) throw new CommandError('no day of this range has ended yet: days are those of UTC')
  // Later ones prove that a day has none.
  const last = end - 1 + 2 * HISTORY_DELAY_DAYS
  const records = await reader.listDayRecords({ first, last, limit: last - first + 1 })
  const closeIds = new Map(daily.map(({ day, closeId }) => [Date.parse(day) / DAY_MS, closeId]))
  return { first, last: end - 1, records, closeIds }
}

/** The newest signed days of a network whose days have 60 rounds. */
async function listSimulated(reader: PriceReader, network: string, { from, to }: TimeRangeFlags): Promise<DayRange> {
  if (from !== undefined || to !== undefined) {
    throw new CommandError(`${network} is simulated: its days have 60 rounds. Leave out the range`)
  }
  const records = await reader.listDayRecords({ first: 0, last: 2 ** 31 - 1, limit: DAYS_LIMIT })
  const [first, last] = [records.at(-1)?.record.day, records[0]?.record.day]
  if (first === undefined || last === undefined) {
    throw new CommandError(`no day of ${network} is signed yet: a day has 60 rounds there`)
  }
  return { first: Math.max(first, last - DAYS_LIMIT + 1), last, records }
}

/** @param newest - a price that present signers have signed */
async function proveCloses(
  reader: PriceReader,
  { first, last, records, closeIds }: DayRange,
  { statement: { network, pair }, signatures: present }: Attestation,
): Promise<ClosesProof> {
  const days = Array.from({ length: last - first + 1 }, (_, index) => {
    const day = (first + index) as DayNumber
    const proof = records.find(({ record }) => record.day === day)
    // The last price of the pair can be among those of others.
    if (proof !== undefined) return { day, proof, unsigned: [], closes: proof.record.closes }
    // Two later records can prove that the day has none.
    const { exists, around } = findSurroundingRecords(day, records)
    const unsigned = exists === false && around.length === 2 ? around : []
    return { day, proof, unsigned, closes: [closeIds?.get(day) ?? []].flat() }
  })
  const ids = new Set(days.flatMap(({ closes }) => closes))
  const found = new Map((await reader.getPricesByIds([...ids])).map(({ attestation }) => [attestation.id, attestation]))
  if (found.size < ids.size) {
    throw new CommandError('the database lacks prices of signed days, or they were changed: see gossip-price verify')
  }
  const proofs = days.flatMap(({ proof = [], unsigned }) => [proof, unsigned].flat())
  const signed = [...new Set(proofs.map((proof) => proof.signed))]
  const listed = ({ record, historyPath, signed: by }: DayProof): ListedDayProof => {
    return { record, historyPath, signedBy: signed.indexOf(by) }
  }
  const proven = days.map(({ day, proof, unsigned, closes }): CloseProof => {
    const prices = closes.flatMap((id) => found.get(id) ?? [])
    const close = prices.find(({ statement }) => statement.pair === pair)
    if (proof !== undefined) {
      if (close !== undefined) return { day, close: textOf(close), proof: listed(proof) }
      const others = prices.map((each) => Object.assign({ pair: each.statement.pair }, textOf(each)))
      return { day, close: null, proof: listed(proof), others }
    }
    const absence = unsigned.length === 0 ? undefined : unsigned.map(listed)
    if (close === undefined) return { day, close: null, unsigned: absence }
    // Nobody can tell whether former signers have signed it in time.
    const signatures = listSignatures(close.signatures).filter(({ signer }) => present.has(signer))
    const isProven =
      present.has(close.statement.proposer) && signatures.length >= Math.min(QUORUM, close.signatures.size)
    if (!isProven) return { day, unsigned: absence, close: null, isUnproven: true }
    return { day, unsigned: absence, close: textOf(close), signatures }
  })
  const recorded = proofs.map(({ record }) => record.day)
  return {
    network,
    pair,
    signed,
    days: proven,
    ...toTimestampsField(await findTimestamps(recorded, reader.timestamps)),
  }
}

function textOf({ statement }: Attestation): PriceFields {
  const { price, round, observedAt, source, proposer } = statement
  return { price: formatPrice(price), round, observedAt, source, proposer }
}

/** What readers expect by default. */
const QUORUM = 3
