import { InvalidDataError } from '../../lib/errors.ts'
import { formatUtcTime } from '../../lib/text.ts'
import type { ListedDayProof } from '../days/day-proof.ts'
import {
  type DayNumber,
  HISTORY_DELAY_DAYS,
  formatDayLabel,
  getDayOfRound,
  formatDay,
  inferRecordExists,
} from '../days/day-record.ts'
import type { ProvenPrice } from '../days/verify-day.ts'
import { formatPrice } from '../price.ts'
import {
  type ListedSignature,
  type PriceStatement,
  type Round,
  isNonNegativeInteger,
  inferIntervalSeconds,
} from '../statement.ts'
import {
  type FoundPrice,
  type ListProof,
  type ListedPrice,
  type PriceList,
  type PriceFields,
  type ProvenRecord,
  parsePriceFields,
  createRecordVerifier,
} from './price-list.ts'
import { verifySignedPrice } from './verify-price.ts'

/** The last price of each day of a pair with its proof, as files have it. */
export interface ClosesProof extends ListProof {
  /** All days of a range, in ascending order. */
  readonly days: readonly CloseProof[]
}

export interface CloseProof {
  readonly day: DayNumber
  /** Null without a price. */
  readonly close: PriceFields | null
  /** Undefined if the day is not signed. */
  readonly proof?: ListedDayProof | undefined
  /** All `closes` of its record, if none is of the pair. */
  readonly others?: readonly (PriceFields & Pick<PriceStatement, 'pair'>)[] | undefined
  /** Two records that show that the day has none, see {@link inferRecordExists}. */
  readonly unsigned?: readonly ListedDayProof[] | undefined
  /** Those of the close if the day is not signed. */
  readonly signatures?: readonly ListedSignature[] | undefined
  /** Whether the day has a price that nothing proves: it is not signed, and who signed the price has left. */
  readonly isUnproven?: boolean | undefined
}

/** A day whose price was read. */
interface ReadDay extends Omit<CloseProof, 'close'> {
  readonly name: string
  readonly pair: string
  readonly close: ProvenPrice | undefined
}

/**
 * Reads the closes of a file, and verifies all signatures and hashes.
 *
 * @param json - a {@link ClosesProof}: nothing of it is trusted
 * @throws {InvalidDataError} when it was changed or damaged
 */
export function verifyClosesProof(json: unknown): PriceList {
  const proof = (json ?? {}) as ClosesProof
  const readRecord = createRecordVerifier(proof)
  const { network, pair, days } = proof
  if (!Array.isArray(days) || days.length === 0) throw new InvalidDataError('it has no days')
  const closes = days.map((each: CloseProof | null, index) => {
    if (!isNonNegativeInteger(each?.day) || each.day !== days[0].day + index)
      throw new InvalidDataError('a day is missing')
    return each.close === null ? undefined : parsePriceFields(each.close, proof)
  })
  const any = closes.find((close) => close !== undefined)?.statement
  const nameOf = (day: DayNumber): string => (any === undefined ? formatDay(day, network) : formatDayLabel(day, any))
  const proofs = days.flatMap(({ proof: own, unsigned = [] }: CloseProof) => (own === undefined ? unsigned : [own]))
  const records = new Map(proofs.map(readRecord).map((found) => [found.record.day, found]))

  const prices = days.map((each: CloseProof, index): ListedPrice => {
    const day = { ...each, name: nameOf(each.day), pair, close: closes[index] }
    const own = records.get(each.day)
    const found = own === undefined ? findUnsigned(day, [...records.values()]) : findSigned(day, own)
    const price = found.prices[0]?.statement
    const texts =
      price === undefined
        ? ([each.isUnproven === true ? 'not signed' : 'no price', '–'] as const)
        : ([formatPrice(price.price), formatUtcTime(price.observedAt).slice(11, 19)] as const)
    const { shown, provenBy } = found
    return { prices: found.prices, shown, provenBy, at: day.name, rule: 'close', texts: [day.name, ...texts] }
  })
  const about = [prices[0], prices.at(-1)].map((each) => each?.texts[0] ?? '')
  return { network, pair, about, prices, offsets: '' }
}

/** @param own - the record of the day */
function findSigned({ name, pair, close, others = [] }: ReadDay, { record, evidence: by }: ProvenRecord): FoundPrice {
  if (close === undefined) {
    const ids = others.map((each) => each.pair !== pair && parsePriceFields(each, { ...record, pair: each.pair }).id)
    if (ids.join() === record.closes.join()) return { prices: [], shown: 'no-price', provenBy: [by] }
    throw new InvalidDataError(`the record of ${name} does not show that it had no price`)
  }
  if (!record.closes.includes(close.id))
    throw new InvalidDataError(`the price of ${name} is not the last one in its record`)
  return { prices: [{ ...close, signers: [], record: by }], shown: 'proven', provenBy: [by] }
}

/** @param records - of other days; some of them can show that this day has none, or that the file conceals it */
function findUnsigned({ day, name, close, signatures = [] }: ReadDay, records: readonly ProvenRecord[]): FoundPrice {
  const { exists, around } = findSurroundingRecords(day, records)
  // Files written by release 0.3 omit the records of days without a price.
  if (exists === true && close !== undefined) {
    throw new InvalidDataError(`the record of ${name} is missing, which those of later days contain`)
  }
  const provenBy = exists === false ? around.map(({ evidence: by }) => by) : []
  const shown = exists === false ? 'no-record' : 'unproven'
  if (close === undefined) return { prices: [], shown, provenBy }
  const { statement } = close
  if (!isOfDay(statement, day)) throw new InvalidDataError(`the price of ${name} is of another day`)
  // When the file was made, the day was perhaps not signed yet. Only other prices of the last round can then replace this one.
  const isLast = !isOfDay(statement, day, statement.round + 1)
  const prices = [verifySignedPrice({ ...close, signatures })]
  return { prices, shown: shown === 'unproven' && isLast ? 'signed' : shown, provenBy }
}

/** Whether a day has a record, and those among these that show it: see {@link inferRecordExists}. */
export function findSurroundingRecords<Proof extends Pick<ProvenRecord, 'record'>>(
  day: DayNumber,
  records: readonly Proof[],
): { readonly exists: boolean | undefined; readonly around: readonly Proof[] } {
  const ascending = records.toSorted((a, b) => a.record.day - b.record.day)
  const before = ascending.findLast(({ record }) => record.day < day + HISTORY_DELAY_DAYS)
  const after = ascending.find(({ record }) => record.day >= day + HISTORY_DELAY_DAYS)
  const around = [before, after].filter((each) => each !== undefined)
  return { exists: after && inferRecordExists(day, before?.record, after.record), around }
}

/**
 * Whether a round begins in a day. Its length follows from the price, unless rounds last half a day or longer.
 *
 * @param any - the round. @default that of the price
 */
function isOfDay({ network, round, observedAt }: PriceStatement, day: DayNumber, any: number = round): boolean {
  const [first, last] = inferIntervalSeconds(round, observedAt).map((seconds) =>
    getDayOfRound(any as Round, { network, intervalMs: 1_000 * seconds }),
  ) as [DayNumber, DayNumber]
  return first <= day && day <= last
}
