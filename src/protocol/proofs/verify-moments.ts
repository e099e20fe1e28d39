import { InvalidDataError } from '../../lib/errors.ts'
import {
  type TimeZone,
  type ZoneOffset,
  DAY_MS,
  formatLocalDay,
  hasEverHadOffset,
  formatLocalTime,
  getNextDay,
  getStartOfDay,
} from '../../lib/time.ts'
import type { Range } from '../../lib/ranges.ts'
import { shortenId, formatUtcTime } from '../../lib/text.ts'
import { type ListedDayProof, computeRootFromHexPath } from '../days/day-proof.ts'
import { computeMerkleRoot } from '../days/merkle-tree.ts'
import { getDayOfRound as dayOfRound } from '../days/day-record.ts'
import {
  type ListedDay,
  type PairRounds,
  type ProvenPrice,
  matchesPricesRoot,
  parseListedRound,
} from '../days/verify-day.ts'
import type { Hex } from '../hex.ts'
import { formatPrice, computeMeanPrice } from '../price.ts'
import {
  type ListedSignature,
  type PriceStatement,
  type Round,
  inferIntervalSeconds,
  getRoundAt,
} from '../statement.ts'
import {
  type FoundPrice,
  type ListProof,
  type ListedPrice,
  type PriceList,
  type PriceFields,
  parsePriceFields,
  createRecordVerifier,
} from './price-list.ts'
import { formatUtcOffset } from './readable-text.ts'
import { type RecordEvidence, type SignedPrice, verifySignedPrice } from './verify-price.ts'

/** The prices of a pair at some moments and days, with their proof, as files have them. It does not say what they are for. */
export interface MomentsProof extends ListProof {
  /** Of all times that the file shows, and of its days. */
  readonly timeZone: string
  /** The time zone's UTC offsets when the file was created. Missing in files written by release 0.4. */
  readonly offsets?: readonly ZoneOffset[]
  readonly days: readonly ProvenRounds[]
  readonly moments: readonly MomentProof[]
  /** The payments at these moments, encrypted: see `src/payments/proof/compare-tables.ts`. */
  readonly payments?: string
  /** The mappings and the rows without a value, encrypted like `payments`. Missing in files written before release 1.0. */
  readonly ledger?: string
}

/** Some rounds of a UTC day, with what the record of the day says of them. */
export interface ProvenRounds extends ListedDayProof {
  readonly rounds: readonly (ListedDay['rounds'][number] & {
    /** The hashes that lead to the `prices` of the record; none if all rounds of the pair are there. */
    readonly path?: readonly Hex[]
  })[]
  /** Leads from all rounds of the pair to the `prices` of the record. */
  readonly pairPath?: readonly Hex[]
  /** The other pairs, if the network had this one for a part of the day: they show that there are no other rounds. */
  readonly others?: readonly PairRounds[]
}

/** Which price counts: the last one before or at a time, or the last one or the mean of a day. */
export type MomentRule =
  | { readonly at: number; readonly rule?: undefined }
  | { readonly day: string; readonly rule: 'close' | 'mean' }

export type MomentProof = MomentRule & {
  /** The price and who has signed it, if the records do not show yet which price counts. */
  readonly signedPrice?: PriceFields & { readonly signatures: readonly ListedSignature[] }
}

/** A round of a signed day. */
interface KnownRound {
  readonly price: SignedPrice | undefined
  readonly record: RecordEvidence
}

/** What a file proves of its pair. */
interface Feed extends Pick<ListProof, 'network' | 'pair'> {
  readonly timeZone: TimeZone
  readonly intervalMs: number
  readonly rounds: ReadonlyMap<number, KnownRound>
  /** The records of days of which all rounds are known. */
  readonly complete: ReadonlyMap<number, RecordEvidence>
}

/**
 * Reads the prices of a file, and verifies all signatures and hashes.
 *
 * @param json - a {@link MomentsProof}: nothing of it is trusted
 * @throws {InvalidDataError} when it was changed or damaged
 */
export function verifyMomentsProof(json: unknown): PriceList {
  const proof = (json ?? {}) as MomentsProof
  const readRecord = createRecordVerifier(proof)
  const { network, pair, timeZone, offsets, days, moments, payments, ledger } = proof
  if (typeof timeZone !== 'string' || !Array.isArray(days) || !Array.isArray(moments)) {
    throw new InvalidDataError('it is incomplete')
  }
  const rounds = new Map<number, KnownRound>()
  const complete = new Map<number, RecordEvidence>()
  for (const day of days) {
    const { record, evidence: by } = readRecord(day)
    if (day.others !== undefined) complete.set(record.day, by)
    for (const [round, price] of readRounds(day, { ...record, pair })) {
      rounds.set(round, { price: price && { ...price, signers: [], record: by }, record: by })
    }
  }
  const clock = offsets === undefined || timeZone === 'UTC' ? timeZone : readOffsets(offsets, timeZone)
  const feed = { network, pair, timeZone: clock, intervalMs: intervalOf(rounds.values()), rounds, complete }
  const prices = moments.map((moment) => readMoment(moment, feed))
  const zone = typeof clock === 'string' ? '' : offsetsText(clock)
  return { network, pair, about: [timeZone], prices, offsets: zone, payments, ledger }
}

/** Nobody has signed them. @throws {InvalidDataError} when the time zone never had one */
function readOffsets(json: readonly ZoneOffset[], timeZone: string): readonly ZoneOffset[] {
  for (const offset of new Set(json.map((each) => each.offset))) {
    if (!hasEverHadOffset(timeZone, offset))
      throw new InvalidDataError(`${timeZone} never was ${formatUtcOffset(offset)}, as far as is known here`)
  }
  return json
}

function offsetsText(offsets: readonly ZoneOffset[]): string {
  const changes = offsets.filter(({ offset }, index) => offset !== offsets[index - 1]?.offset)
  return changes
    .map(
      ({ from, offset }, index) => `${index === 0 ? '' : `from ${formatUtcTime(from)} on `}${formatUtcOffset(offset)}`,
    )
    .join(', ')
}

/** @param record - of their day */
function readRounds(
  { rounds, pairPath, others }: ProvenRounds,
  record: Pick<ListProof, 'network' | 'pair'> & { readonly prices: Hex },
): readonly (readonly [round: number, price: ProvenPrice | undefined])[] {
  const read = rounds.map((listed) => ({ ...listed, ...parseListedRound(listed, record) }))
  const leadsToRecord =
    others !== undefined
      ? matchesPricesRoot(record.prices, [{ pair: record.pair, rounds }, ...others])
      : pairPath === undefined
        ? read.every(({ leaf, path }) => computeRootFromHexPath(leaf, path) === record.prices)
        : computeRootFromHexPath(computeMerkleRoot(read.map(({ leaf }) => leaf)), pairPath) === record.prices
  if (!leadsToRecord) throw new InvalidDataError('the rounds of a day are not those that were signed')
  return read.map(({ round, price }) => [round, price])
}

function readMoment(moment: MomentProof, feed: Feed): ListedPrice {
  const { signedPrice } = moment
  const rule = ruleOf(moment)
  const findProven = rule.rule === 'mean' ? findMean : findLast
  const found = signedPrice === undefined ? findProven(rule, feed) : readSigned(signedPrice, rule, feed)
  if (rule.rule !== undefined) return { ...found, at: rule.day, rule: rule.rule, texts: [rule.day, ...found.texts] }
  return { ...found, at: rule.at, rule: 'moment', texts: [formatLocalTime(rule.at, feed.timeZone), ...found.texts] }
}

type Found = FoundPrice & { readonly texts: readonly [price: string, time: string, id: string] }

function readSigned(text: NonNullable<MomentProof['signedPrice']>, rule: MomentRule, feed: Feed): Found {
  const price = parsePriceFields(text, feed)
  if (!isPossible(price.statement, rule, feed)) throw new InvalidDataError('a price is of another time')
  const prices = [verifySignedPrice({ ...price, signatures: text.signatures })]
  return { texts: textsOf(price, feed), prices, shown: rule.rule === undefined ? 'signed' : 'unproven', provenBy: [] }
}

/** Whether a price can be the one that counts, as far as its time shows. */
function isPossible({ round, observedAt }: PriceStatement, rule: MomentRule, { timeZone }: Feed): boolean {
  if (rule.rule !== undefined) return rule.rule === 'close' && formatLocalDay(observedAt, timeZone) === rule.day
  const [, seconds] = inferIntervalSeconds(round, observedAt)
  return observedAt <= rule.at && observedAt >= rule.at - MAX_PRICE_AGE_ROUNDS * 1_000 * seconds
}

/** The last price of some rounds: all later ones have none, or only one after the moment. */
function findLast(rule: MomentRule, feed: Feed): Found {
  const { first, last } = getCandidateRounds(rule, feed)
  const endMs = rule.rule === undefined ? rule.at : Infinity
  const provenBy = new Set<RecordEvidence>()
  for (let round = last; round >= first; round--) {
    const { price, record } = knownRound(round, feed)
    provenBy.add(record)
    if (price === undefined || price.statement.observedAt > endMs) continue
    return { texts: textsOf(price, feed), prices: [price], shown: 'proven', provenBy: [...provenBy] }
  }
  throw new InvalidDataError('there is no price at one of its times')
}

function findMean(rule: MomentRule, feed: Feed): Found {
  const { first, last } = getCandidateRounds(rule, feed)
  const rounds = Array.from({ length: last + 1 - first }, (_, index) => knownRound(first + index, feed))
  const prices = rounds.flatMap(({ price }) => price ?? [])
  const mean = computeMeanPrice(prices.map(({ statement }) => statement.price))
  if (mean === undefined) throw new InvalidDataError('a day has no price')
  const provenBy = [...new Set(rounds.map(({ record }) => record))]
  return { texts: [formatPrice(mean), 'mean', '–'], prices, shown: 'proven', provenBy }
}

function textsOf({ id, statement: { price, observedAt } }: ProvenPrice, { timeZone }: Feed): Found['texts'] {
  return [formatPrice(price), formatLocalTime(observedAt, timeZone), shortenId(id)]
}

function knownRound(round: number, feed: Feed): KnownRound {
  const record = feed.complete.get(dayOfRound(round as Round, feed))
  const known = feed.rounds.get(round) ?? (record && { price: undefined, record })
  if (known === undefined) throw new InvalidDataError(`round ${round} is missing, which can have another price`)
  const { round: of = round, observedAt = round * feed.intervalMs } = known.price?.statement ?? {}
  if (getRoundAt(observedAt, feed.intervalMs) !== of) throw new InvalidDataError('its rounds have different lengths')
  return known
}

/** The price at a moment is not older: nobody can choose an early one after a gap. */
export const MAX_PRICE_AGE_ROUNDS = 2

/** The rounds whose price can be the one that counts. */
export function getCandidateRounds(
  rule: MomentRule,
  { intervalMs, timeZone }: Pick<Feed, 'intervalMs' | 'timeZone'>,
): Range {
  if (rule.rule === undefined) {
    const first = getRoundAt(Math.max(0, rule.at - MAX_PRICE_AGE_ROUNDS * intervalMs), intervalMs)
    return { first, last: getRoundAt(rule.at, intervalMs) }
  }
  const firstOn = (day: string): number => Math.ceil(getStartOfDay(day, timeZone) / intervalMs)
  return { first: firstOn(rule.day), last: firstOn(getNextDay(rule.day)) - 1 }
}

function ruleOf(moment: MomentProof): MomentRule {
  if ('at' in moment && Number.isSafeInteger(moment.at)) return { at: moment.at }
  if ('day' in moment && /^\d{4}-\d\d-\d\d$/.test(moment.day) && ['close', 'mean'].includes(moment.rule)) {
    return { day: moment.day, rule: moment.rule }
  }
  throw new InvalidDataError('a time is malformed')
}

/** The length of a round, which follows from the number and time of any. @throws {InvalidDataError} when it does not */
function intervalOf(rounds: Iterable<KnownRound>): number {
  for (const { price } of rounds) {
    if (price === undefined) continue
    const [shortest, longest] = inferIntervalSeconds(price.statement.round, price.statement.observedAt)
    if (shortest === longest) return 1_000 * shortest
    throw new InvalidDataError('the length of its rounds cannot be calculated')
  }
  return DAY_MS
}
