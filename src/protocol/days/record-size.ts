/** Warns operators about settings with which a signed day, including its rounds, would be too large to send or store. */
import { formatMegabytes } from '../../lib/text.ts'
import { type DayTiming, getFirstRoundOfDay } from './day-record.ts'

/** The most bytes of signed days, including their rounds, that a node puts into one message (24 MiB). */
export const MAX_RECORDS_BYTES = 25_165_824

/** The size of the largest `jsonb` value that Postgres can store. */
const MAX_JSONB_BYTES = 268_435_455

const TOO_LARGE_TO_SEND =
  'Each node has to compute the record from its own table, so a node whose rows differ cannot serve or prove that day.'
const TOO_LARGE_TO_STORE =
  'Postgres cannot store a record of this size either: days will not be signed, and nodes can run out of memory when they try.'

/** A time in 2030, which is only used to get a round number with a realistic number of digits. */
const TYPICAL_TIME_MS = 1_900_000_000_000

/** The settings that determine the size of a day's record. */
export interface RecordShape extends DayTiming {
  readonly pairs: readonly string[]
  readonly signerCount: number
}

/** Estimates the size in bytes of a day's rounds as JSON, assuming that every proposal in every round reaches a quorum. */
export function estimateRecordSize(shape: RecordShape): number {
  const { intervalMs, pairs, signerCount } = shape
  // Day 0 starts with round 0, so the first round of day 1 equals the number of rounds in a day.
  const roundsPerDay = getFirstRoundOfDay(1, shape)
  const ids = Array.from({ length: signerCount }, () => `0x${'0'.repeat(64)}`)
  const round = Math.floor(TYPICAL_TIME_MS / intervalMs)
  const bytesPerRound = JSON.stringify(pairs.map((pair) => ({ pair, round, ids }))).length
  return roundsPerDay * bytesPerRound
}

/** Returns a warning for the operator if a day's record would be too large to send to other nodes. */
export function getRecordSizeWarning(shape: RecordShape): string | undefined {
  const size = estimateRecordSize(shape)
  if (size <= MAX_RECORDS_BYTES) return undefined

  const consequence = size > MAX_JSONB_BYTES ? TOO_LARGE_TO_STORE : TOO_LARGE_TO_SEND
  const minIntervalSeconds = Math.ceil((shape.intervalMs / 1_000) * (size / MAX_RECORDS_BYTES))
  return (
    `With these settings, the record of a day needs about ${formatMegabytes(size)}, and nodes send at most ${formatMegabytes(MAX_RECORDS_BYTES)}. ` +
    `${consequence} ` +
    `Use fewer pairs, or a network with rounds of at least ${minIntervalSeconds} seconds (GP_FETCHPRICEINTERVAL).`
  )
}
