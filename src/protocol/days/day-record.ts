import { groupBy } from '../../lib/group-by.ts'
import { memoize } from '../../lib/memoize.ts'
import { DAY_MS } from '../../lib/time.ts'
import { formatUtcTime } from '../../lib/text.ts'
import type { Address } from '../address.ts'
import { type DataToSign, Struct, hashString } from '../eip712.ts'
import { type Hex, ZERO_HASH, fromHex, toHex, writeUint64, writeHex } from '../hex.ts'
import { keccak256 } from '../keccak.ts'
import { hashLeaf, computeMerklePath, computeMerkleRoot } from './merkle-tree.ts'
import { type ConstantsByRound, type NetworkConstants, isSimulatedNetwork } from '../network.ts'
import {
  type PriceStatement,
  type Round,
  type Signature,
  type StatementId,
  inferIntervalSeconds,
} from '../statement.ts'

/** A day of a network, counted since 1970. */
export type DayNumber = number & { readonly __brand: 'DayNumber' }
/** The EIP-712 digest of a {@link DayRecord}. */
export type DayRecordId = Hex & { readonly __brand: 'DayRecordId' }

/** The `history` of a record contains records up to so many days before it: they can get no more signatures. */
export const HISTORY_DELAY_DAYS = 8

/** What the signers of a network sign after a day: which prices it had, and no others. */
export interface DayRecord {
  readonly network: string
  readonly day: DayNumber
  /** Merkle root over all rounds of all pairs. */
  readonly prices: Hex
  /** The last price of each pair that has one, in order of pair. */
  readonly closes: readonly StatementId[]
  /** Merkle root over the ids of earlier records; zeros when there is none. */
  readonly history: Hex
}

/** The undisputed statements of a pair in a round, in order of price and id. */
export interface RoundContent {
  readonly pair: string
  readonly round: Round
  readonly ids: readonly StatementId[]
}

export interface UnsignedDay {
  readonly id: DayRecordId
  readonly record: DayRecord
  /** The days whose records are in `history`, in ascending order. */
  readonly historyDays: readonly DayNumber[]
}

export interface SignedDay extends UnsignedDay {
  readonly signatures: ReadonlyMap<Address, Signature>
}

const DAY = /* @__PURE__ */ new Struct('Day', {
  Day: 'uint64 day, bytes32 prices, bytes32[] closes, bytes32 history',
})

export function getDayDataToSign(record: DayRecord): DataToSign {
  return DAY.getDataToSign(record.network, record)
}

/** The digest of {@link getDayDataToSign}. */
export const computeRecordId: (record: DayRecord) => DayRecordId = /* @__PURE__ */ memoize(
  (record) => DAY.computeDigest(record.network, record) as DayRecordId,
)

const ANNOUNCEMENT = /* @__PURE__ */ new Struct('DayAnnouncement', { DayAnnouncement: 'uint64 day, bytes32 record' })
const CONFIRMATION = /* @__PURE__ */ new Struct('DayConfirmation', { DayConfirmation: 'uint64 day, bytes32 record' })

/** What a signer says that it has computed: it may sign another record of the day. */
export function getAnnouncementDataToSign(network: string, day: DayNumber, record: DayRecordId): DataToSign {
  return ANNOUNCEMENT.getDataToSign(network, { day, record })
}

/** What a signer of today says of the complete record of a day whose signers have left: it knew the record in time. */
export function getConfirmationDataToSign(network: string, day: DayNumber, record: DayRecordId): DataToSign {
  return CONFIRMATION.getDataToSign(network, { day, record })
}

/** In networks of simulated prices, a "day" has so many rounds, so that its end can be seen. */
const ROUNDS_PER_SIMULATED_DAY = 60

type DayTiming = Pick<ConstantsByRound, 'network' | 'intervalMs'>

function getDayLengthMs({ network, intervalMs }: DayTiming): number {
  return isSimulatedNetwork(network) ? ROUNDS_PER_SIMULATED_DAY * intervalMs : DAY_MS
}

/** The day in which a round begins. */
export function getDayOfRound(round: Round, constants: DayTiming): DayNumber {
  return Math.floor((round * constants.intervalMs) / getDayLengthMs(constants)) as DayNumber
}

/** When a day begins, milliseconds since the Unix epoch. */
export function getDayStartMs(day: number, constants: DayTiming): number {
  return day * getDayLengthMs(constants)
}

/** The first round that begins in a day. */
export function getFirstRoundOfDay(day: number, constants: DayTiming): Round {
  return Math.ceil(getDayStartMs(day, constants) / constants.intervalMs) as Round
}

/** The days between the first and the last of these that are not among them. @param days - in ascending order */
export function findMissingDays(days: readonly DayNumber[]): readonly DayNumber[] {
  const [first = 0, known] = [days[0], new Set(days)]
  const all = Array.from({ length: (days.at(-1) ?? 0) - first }, (_, index) => (first + index) as DayNumber)
  return all.filter((day) => !known.has(day))
}

/** The day in words: its date in UTC, or its rounds in a network of simulated prices. */
export function formatDay(day: DayNumber, network: string): string {
  if (!isSimulatedNetwork(network)) return formatUtcTime(day * DAY_MS).slice(0, 10)
  return `rounds ${day * ROUNDS_PER_SIMULATED_DAY} to ${(day + 1) * ROUNDS_PER_SIMULATED_DAY - 1}`
}

/**
 * As {@link formatDay}, but a day of simulated prices is named by the time at which it begins.
 *
 * @param price - one of the network: the length of its rounds follows from it
 */
export function formatDayLabel(
  day: DayNumber,
  price: Pick<PriceStatement, 'network' | 'round' | 'observedAt'>,
): string {
  const { network, round, observedAt } = price
  const [seconds, longest] = inferIntervalSeconds(round, observedAt)
  if (!isSimulatedNetwork(network) || seconds !== longest) return formatDay(day, network)
  return formatUtcTime(getDayStartMs(day, { network, intervalMs: 1_000 * seconds })).replace(':00Z', 'Z')
}

/** Who signs a day. */
export interface DaySigners {
  readonly isSigner: (signer: Address) => boolean
  /** Signatures that make a record complete: more than two thirds of the signers, and the quorum of the network. */
  readonly requiredSignatures: number
}

/** Whose signatures count, by round. */
export interface DayRules extends DayTiming {
  readonly at: (round: Round) => Pick<NetworkConstants, 'signers' | 'minimumSigners'>
}

/** The signers of the first round after the day: they have seen all of it. Where anybody may sign, only the quorum counts. */
export function getDaySigners(day: DayNumber, rules: DayRules): DaySigners {
  return getDaySignersAtRound(getFirstRoundOfDay(day + 1, rules), rules)
}

function getDaySignersAtRound(round: Round, rules: DayRules): DaySigners {
  const { signers, minimumSigners } = rules.at(round)
  const size = signers.open ? 0 : signers.getSizeAt(round)
  return {
    isSigner: (signer) => signers.allows(signer, round),
    requiredSignatures: getRequiredDaySignatures(size, minimumSigners),
  }
}

/** How many signatures complete a record: more than two thirds of the signers, and at least the quorum. */
export function getRequiredDaySignatures(signerCount: number, quorum: number): number {
  return Math.max(quorum, Math.floor((2 * signerCount) / 3) + 1)
}

/** Later than every round that anybody names. */
export const MAX_ROUND = Number.MAX_SAFE_INTEGER as Round

/**
 * Whether more than a third of the present signers are among these, so that one of them is honest and signed in time: former
 * signers can sign a day of their time today.
 *
 * @param round - the present one. @default the signers without a last round are present
 */
export function hasEnoughCurrentSigners(
  signers: Iterable<Address>,
  rules: DayRules,
  round: Round = MAX_ROUND,
): boolean {
  const { isSigner: has, requiredSignatures: needed } = getDaySignersAtRound(round, rules)
  return Array.from(signers).filter(has).length >= needed / 2
}

/**
 * The record of a day.
 *
 * @param contents - all rounds of the day for all pairs of the network, also those without a price
 * @param history - the complete records of {@link UnsignedDay.historyDays}
 */
export function createUnsignedDay(
  { network, day }: Pick<DayRecord, 'network' | 'day'>,
  contents: readonly RoundContent[],
  history: readonly DayRecord[],
): UnsignedDay {
  const record = {
    network,
    day,
    prices: computePricesRoot(contents),
    closes: findClosingIds(contents),
    history: computeRecordsRoot(history.map(computeRecordId)),
  }
  const historyDays = history.map((each) => each.day).toSorted((a, b) => a - b)
  return { id: computeRecordId(record), record, historyDays }
}

/**
 * Whether a day has a record that counts, as two later ones show: the `history` of the second one is the first that can contain
 * it.
 *
 * @param before - undefined for the days before the first record
 * @returns undefined if they do not show it
 */
export function inferRecordExists(
  day: number,
  before: Pick<DayRecord, 'day' | 'history'> | undefined,
  after: Pick<DayRecord, 'day' | 'history'>,
): boolean | undefined {
  const settled = day + HISTORY_DELAY_DAYS
  if (after.day < settled) return undefined
  if (before === undefined) return after.history === ZERO_HASH ? false : undefined
  if (before.day >= settled) return undefined
  if (before.history === after.history) return false
  // Otherwise, they can differ by the record of another day.
  return before.day === settled - 1 && after.day === settled ? true : undefined
}

/** The Merkle root over the ids of earlier records. */
export const computeRecordsRoot = /* @__PURE__ */ memoize((ids: readonly DayRecordId[]): Hex => {
  return ids.length === 0 ? ZERO_HASH : toHex(computeMerkleRoot(hashRecordLeaves(ids)))
})

/** The hashes that lead from one of these records to the root over all of them. */
export function computeRecordsPath(ids: readonly DayRecordId[], id: DayRecordId): readonly Uint8Array[] {
  return computeMerklePath(hashRecordLeaves(ids), hashRecordLeaf(id))
}

const hashRecordLeaves = /* @__PURE__ */ memoize((ids: readonly DayRecordId[]) => ids.map(hashRecordLeaf))

/** The leaf of a record in the `history` of later ones. */
export function hashRecordLeaf(id: DayRecordId): Uint8Array {
  return hashLeaf(fromHex(id))
}

/** The Merkle root over all rounds of a day. Those of each pair have a tree of their own, so that a pair can be proven alone. */
export function computePricesRoot(contents: readonly RoundContent[]): Hex {
  return toHex(computeMerkleRoot(computePairRoots(contents)))
}

/** The root over all rounds of one pair. */
export function computePairRoot(contents: readonly RoundContent[]): Uint8Array {
  return computeMerkleRoot(hashRoundLeaves(contents))
}

/** The hashes that lead from one of these rounds of a pair to the root over them. */
export function computeRoundPath(contents: readonly RoundContent[], round: RoundContent): readonly Uint8Array[] {
  return computeMerklePath(hashRoundLeaves(contents), hashRoundLeaf(round))
}

/** The hashes that lead from the root over all rounds of a pair to `prices`. */
export function computePairPath(contents: readonly RoundContent[], pair: string): readonly Uint8Array[] {
  return computeMerklePath(computePairRoots(contents), computePairRoot(contents.filter((each) => each.pair === pair)))
}

/** The roots over all rounds of each pair, of which `prices` is the root. */
export const computePairRoots = /* @__PURE__ */ memoize((contents: readonly RoundContent[]): readonly Uint8Array[] => {
  return Array.from(groupBy(contents, ({ pair }) => pair).values(), computePairRoot)
})

const hashRoundLeaves = /* @__PURE__ */ memoize((contents: readonly RoundContent[]) => contents.map(hashRoundLeaf))

/** The leaf of a round: `abi.encode(keccak256(pair), round, keccak256(ids))`. */
export function hashRoundLeaf({ pair, round, ids }: RoundContent): Uint8Array {
  const hash = hashStatementIds(ids)
  roundWords.set(hashString(pair))
  writeUint64(round, roundWords, 64)
  roundWords.set(hash, 64)
  return hashLeaf(roundWords)
}

const roundWords = new Uint8Array(96)

export function hashStatementIds(ids: readonly StatementId[]): Uint8Array {
  const size = 32 * ids.length
  const joined = size > idWords.length ? new Uint8Array(size) : idWords.subarray(0, size)
  ids.forEach((id, index) => writeHex(id, joined, 32 * index, 32))
  return keccak256(joined)
}

/** Room for the ids of most rounds, since new arrays of this size take as long as a quarter of a hash. */
const idWords = new Uint8Array(512)

function findClosingIds(contents: readonly RoundContent[]): readonly StatementId[] {
  const last = new Map<string, RoundContent>()
  for (const content of contents) {
    if (content.ids.length > 0 && content.round >= (last.get(content.pair)?.round ?? 0)) last.set(content.pair, content)
  }
  return [...last].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, { ids }]) => getMedianId(ids) as StatementId)
}

/** The statement whose price is that of its round: the middle one, or the lower one of the middle two. */
export function getMedianId(ids: RoundContent['ids']): StatementId | undefined {
  return ids[(ids.length - 1) >> 1]
}
