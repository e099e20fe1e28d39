/** How large a message about days can be in a given network. The estimates also cover nodes under attack. */
import type { JsonLimits } from '../../lib/json-limits.ts'
import { memoize } from '../../lib/memoize.ts'
import { MAX_ANCESTORS } from '../../protocol/days/day-json.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  type DayRecord,
  getDayStartMs,
  getFirstRoundOfDay,
} from '../../protocol/days/day-record.ts'
import { MAX_RECORDS_BYTES, estimateRecordSize } from '../../protocol/days/record-size.ts'
import { MAX_PAIRS, MAX_SIGNATURES, type SettingsByRound } from '../../protocol/network.ts'
import { type SignerSet, getMaxSignerCount } from '../../protocol/signer-set.ts'
import { MAX_ANNOUNCEMENTS_PER_DAY, MAX_SIGNATURES_PER_DAY } from './candidate-pool.ts'
import { MAX_LOST_DAYS } from './lost-records.ts'

/** The limit in every network. */
export const MAX_MESSAGE_BYTES: number = 32 * 1024 * 1024
/** The maximum number of complete records in a message. With four signers and one pair, each is about 40 kB. */
export const MAX_RECORDS_PER_MESSAGE = 8
/** A record contains one closing price per pair. There can be more than {@link MAX_PAIRS}, because the pairs can change during a day. */
export const MAX_CLOSES: number = 4 * MAX_PAIRS
/** The limit for the lists of signed items in a message: 64 signers can announce 32 records for each of 7 days. */
export const MAX_LIST_ITEMS: number = 64 * 32 * 7
/** A message is parsed in pieces. The largest is a record with {@link MAX_ANCESTORS} days and the signatures of 1,024 members. */
export const PIECE_LIMITS: JsonLimits = { bytes: 2 * 1024 * 1024, containers: 2_048, values: 72_000 }

/** The days about which a node sends announcements and signatures: the recent ones without a record, and the lost ones. */
const PENDING_DAYS = 2 * ANCESTOR_DELAY_DAYS + MAX_LOST_DAYS
/** A new node doesn't know when its network began, but no network is older than this. */
const EARLIEST_START_MS = Date.UTC(2024, 0, 1)
/** The history that is assumed at least, even if the clock is wrong. */
const MIN_HISTORY_DAYS = 1_024
/** A record's `historyDays` may be this many times as long as the assumed history, because cutting off real days would do harm. */
const HISTORY_MARGIN = 4

/** The sizes of items as JSON. */
const BYTES = {
  dayNumber: 9,
  hash: 69,
  /** A signature with its signer, or an announcement, endorsement or confirmation. */
  signedItem: 300,
  /** A record without its closing prices and the items of its lists. */
  record: 350,
  /** The shortest possible round, which has no ids. */
  emptyRound: 39,
}
/** How many rounds with the ids of four signers fit into a message. */
const TYPICAL_MAX_ROUNDS = Math.ceil(MAX_RECORDS_BYTES / (BYTES.emptyRound + 4 * BYTES.hash))

/**
 * A statically configured network may once have had more pairs than its settings show, and thus larger records. Those can exceed this
 * limit, but a node also gets them in responses, where the rounds can always fill {@link MAX_RECORDS_BYTES}.
 */
export function getMaxRequestBytes(settings: SettingsByRound, today: DayNumber): number {
  const signerCount = countSigners(settings.signers)
  // The pairs may have changed during the days whose records peers send without being asked.
  const recentPairs = Array.from({ length: 2 * ANCESTOR_DELAY_DAYS + 1 }, (_, daysAgo) => {
    return settings.at(getFirstRoundOfDay(Math.max(0, today - daysAgo), settings)).pairs
  })
  const pairs = [...new Set(recentPairs.flat())]
  const historyDays = countHistoryDays(settings, today)
  const listsBytes = estimateListsBytes({ signerCount, pairCount: pairs.length, historyDays })

  const { network, intervalMs } = settings
  const roundsBytes = MAX_RECORDS_PER_MESSAGE * estimateRecordSize({ network, intervalMs, pairs, signerCount })
  return Math.min(MAX_MESSAGE_BYTES, Math.ceil(listsBytes + roundsBytes))
}

/**
 * Returns how many rounds a signed record can have. Each pair of its day either has a closing price or is in the settings, unless it
 * had no price and has since been removed from a static configuration. The minimum leaves room for such pairs.
 */
export function getMaxRounds(settings: SettingsByRound, { day, closes }: DayRecord): number {
  const { pairs } = settings.at(getFirstRoundOfDay(day, settings))
  const roundsPerDay = getFirstRoundOfDay(1, settings)
  return Math.max(TYPICAL_MAX_ROUNDS, roundsPerDay * (closes.length + pairs.length))
}

/** Returns how many ancestors the record of a day can have. */
export function getMaxAncestors(settings: SettingsByRound, day: DayNumber): number {
  return Math.ceil(HISTORY_MARGIN * countHistoryDays(settings, day))
}

/** An open network is assumed to have as many signers as can sign one price. */
const countSigners = memoize((signers: SignerSet): number =>
  signers.open ? MAX_SIGNATURES : getMaxSignerCount(signers),
)

function countHistoryDays(settings: SettingsByRound, today: DayNumber): number {
  const dayMs = getDayStartMs(1, settings)
  return Math.min(MAX_ANCESTORS, Math.max(MIN_HISTORY_DAYS, today - EARLIEST_START_MS / dayMs))
}

interface NetworkShape {
  readonly signerCount: number
  readonly pairCount: number
  readonly historyDays: number
}

/** Estimates everything in a message except the rounds. Up to a third of the signers may fill all the room that nodes give them. */
function estimateListsBytes({ signerCount, pairCount, historyDays }: NetworkShape): number {
  const inventedRecords = PENDING_DAYS * Math.max(1, Math.floor(signerCount / 3)) * MAX_SIGNATURES_PER_DAY
  const signedRecords = PENDING_DAYS * signerCount + inventedRecords + 2 * MAX_LOST_DAYS + MAX_RECORDS_PER_MESSAGE
  // Each announcement can come with an endorsement.
  const announcements = 2 * PENDING_DAYS * signerCount * MAX_ANNOUNCEMENTS_PER_DAY

  const records = signedRecords + historyDays
  const closes = records * pairCount + inventedRecords * MAX_CLOSES
  // Each signed record lists its history, and so can `has` and `needs`.
  const dayNumbers = (signedRecords + 2) * historyDays
  const signedItems = signedRecords * signerCount + announcements
  return records * BYTES.record + closes * BYTES.hash + dayNumbers * BYTES.dayNumber + signedItems * BYTES.signedItem
}
