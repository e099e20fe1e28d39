import { type DayRules, getFirstRoundOfDay } from './day-record.ts'

/** How many bytes of complete records, with their rounds, a node puts into one message. */
export const MAX_RECORDS_BYTES = 25_165_824

/** The largest `jsonb` value that Postgres stores. */
const MAX_JSONB_BYTES = 268_435_455

const UNSENDABLE =
  'Each node has to compute the record from its own table, so a node whose rows differ cannot serve or prove that day.'
const UNSTORABLE =
  'Postgres cannot store a record of this size either: days will not be signed, and nodes can run out of memory when they try.'

/** A time in 2030. Only the number of digits in its round matters. */
const TYPICAL_TIME_MS = 1_900_000_000_000

/** The settings that determine how large the record of a day is. */
export interface RecordShape extends Pick<DayRules, 'network' | 'intervalMs'> {
  readonly pairs: readonly string[]
  readonly signerCount: number
}

/** The bytes of JSON that the rounds of a day need when every signer gets a price signed in every round. */
export function estimateRecordSize(shape: RecordShape): number {
  const { intervalMs, pairs, signerCount } = shape
  const roundsPerDay = getFirstRoundOfDay(1, shape)
  const ids = Array.from({ length: signerCount }, () => `0x${'0'.repeat(64)}`)
  const round = Math.floor(TYPICAL_TIME_MS / intervalMs)
  return roundsPerDay * JSON.stringify(pairs.map((pair) => ({ pair, round, ids }))).length
}

/** A sentence for the operator if the records of days are too large to be sent to other nodes. */
export function getRecordSizeWarning(shape: RecordShape): string | undefined {
  const size = estimateRecordSize(shape)
  if (size <= MAX_RECORDS_BYTES) return undefined
  const seconds = Math.ceil((shape.intervalMs / 1_000) * (size / MAX_RECORDS_BYTES))
  return (
    `With these settings, the record of a day needs about ${formatMegabytes(size)}, and nodes send at most ${formatMegabytes(MAX_RECORDS_BYTES)}. ` +
    `${size > MAX_JSONB_BYTES ? UNSTORABLE : UNSENDABLE} ` +
    `Use fewer pairs, or a network with rounds of at least ${seconds} seconds (GP_FETCHPRICEINTERVAL).`
  )
}

function formatMegabytes(bytes: number): string {
  return `${Math.round(bytes / 1_000_000)} MB`
}
