import { InvalidDataError } from '../../lib/errors.ts'
import { memoize } from '../../lib/memoize.ts'
import type { Address } from '../address.ts'
import {
  type ListedDayProof,
  type ListedTimestamp,
  type SignedRecord,
  parseSignedRecord,
  validateDaySigners,
  verifyRecordInclusion,
} from '../days/day-proof.ts'
import { type DayRecord, computeRecordId } from '../days/day-record.ts'
import { parsePrice } from '../price.ts'
import { parseStatement } from '../price-rules.ts'
import { recoverAddress } from '../recover-address.ts'
import { type PriceStatement, isValidName, isPair } from '../statement.ts'
import type { ProvenPrice } from '../days/verify-day.ts'
import { computeStatementId } from '../typed-data.ts'
import {
  FORMER_SIGNERS_NOTE,
  type ReaderRules,
  type RecordEvidence,
  type SignedPrice,
  createDayRules,
  evaluatePrice,
} from './verify-price.ts'

/** What all files with several prices of a pair have. */
export interface ListProof {
  readonly network: string
  readonly pair: string
  /** The records that prove those of all days, each once. */
  readonly signed: readonly SignedRecord[]
  readonly stamps?: readonly ListedTimestamp[]
}

/** The members of a statement, with the price as decimal text. */
export type PriceFields = Pick<PriceStatement, 'round' | 'observedAt' | 'source' | 'proposer'> & {
  readonly price: string
}

/** The prices of a file, with valid signatures and hashes. */
export interface PriceList extends Pick<ListProof, 'network' | 'pair'> {
  /** What the file shows above the prices, after the pair and network. */
  readonly about: readonly string[]
  readonly prices: readonly ListedPrice[]
  /** Those of its time zone, which nobody has signed; empty if it has none. */
  readonly offsets: string
  /** What it says of payments at these times: only their table has the key. */
  readonly payments?: string | undefined
  /** The mappings and the rows without a value, encrypted with the same key. */
  readonly ledger?: string | undefined
  /** Earlier days, for which files written by release 0.3 state that the absence of a price is not proven. */
  readonly unprovenBefore?: readonly string[]
}

/** A time or day of a file. */
export interface ListedPrice extends FoundPrice {
  /** What the file shows of it: the time or day, the price, and the time of that. */
  readonly texts: readonly [at: string, price: string, ...others: string[]]
  /** The time, milliseconds since the Unix epoch, or the day. */
  readonly at: number | string
  readonly rule: 'moment' | 'close' | 'mean'
}

/** What a file proves of a time or day. */
export interface FoundPrice {
  /** The price that counts, or those of which it is the mean; none without one. */
  readonly prices: readonly SignedPrice[]
  /** Whether this price counts, or there is none. `signed`: another one can count until the day is signed. */
  readonly shown: 'proven' | 'no-price' | 'no-record' | 'signed' | 'unproven'
  /** The records that show it. */
  readonly provenBy: readonly RecordEvidence[]
}

/** A record, and why it counts. */
export interface ProvenRecord {
  readonly record: DayRecord
  readonly evidence: RecordEvidence
}

/**
 * Reads the signed records of a file.
 *
 * @returns what reads those that they prove
 * @throws {InvalidDataError} when the file was changed or damaged
 */
export function createRecordVerifier({
  network,
  pair,
  signed,
  stamps,
}: ListProof): (proof: ListedDayProof) => ProvenRecord {
  if (!isValidName(network) || !isPair(pair) || !Array.isArray(signed)) throw new InvalidDataError('it is incomplete')
  const records = signed.map((each) => parseSignedRecord({ recover: recoverAddress }, each, network))
  const stampOfDay = new Map<unknown, object>()
  // A price is valid whatever its stamp is.
  for (const stamp of [stamps ?? []].flat()) {
    for (const each of [stamp?.days ?? []].flat()) stampOfDay.set(each?.day, { ...stamp, ...each })
  }
  return (proof) => {
    const by = records[proof.signedBy]
    if (by === undefined) throw new InvalidDataError('a signed record is missing')
    const record = verifyRecordInclusion(by.record, proof)
    const own = { day: record.day, id: computeRecordId(record), stamp: stampOfDay.get(record.day) }
    return { record, evidence: { ...own, role: 'price', signedDay: by.record.day, signers: by.signers } }
  }
}

/** @throws {InvalidDataError} when a member is invalid */
export function parsePriceFields(
  { price, round, observedAt, source, proposer }: PriceFields,
  { network, pair }: Pick<ListProof, 'network' | 'pair'>,
): ProvenPrice {
  const statement = parseStatement({ network, pair, price: parsePrice(price), round, observedAt, source, proposer })
  return { id: computeStatementId(statement), statement }
}

/** Who has signed prices of a file, or records that have them. */
export function getListSigners({ prices }: PriceList): ReadonlySet<Address> {
  const signed = prices.flatMap((each) => [...each.prices, ...each.provenBy])
  return new Set(signed.flatMap(({ signers }) => Array.from(signers)))
}

/** What it proves to a reader. */
export type ListedResult = ListedPrice['shown'] | 'fault'

/** Which prices of a file count for a reader. */
export interface ListVerdict {
  /** Of each time or day. */
  readonly results: readonly ListedResult[]
  /** Those of the reader's signers who confirm a price. */
  readonly signers: readonly Address[]
  /** The fewest that confirm one. */
  readonly minSignerCount: number
  /** Why some do not count; undefined if all do. */
  readonly problem: string | undefined
  /** The days whose last price could be another one, or that could have one; undefined without any. */
  readonly unproven: string | undefined
  /** What a reader has to know of others. */
  readonly notes: readonly string[]
}

export function evaluatePriceList(
  { prices: listed, unprovenBefore = [] }: PriceList,
  rulesAt: ReaderRules,
): ListVerdict {
  const verdictOf = memoize((price: SignedPrice) => evaluatePrice(price, rulesAt))
  const prices = [...new Set(listed.flatMap((each) => each.prices))]
  const rules = prices[0] && createDayRules(prices[0].statement, rulesAt)
  const recordFault = memoize(({ signedDay, signers }: RecordEvidence) =>
    rules === undefined
      ? 'no price shows the length of rounds'
      : validateDaySigners({ day: signedDay }, signers, rules)?.error,
  )
  const judged = listed.map(({ texts: [at], prices: own, shown, provenBy }) => {
    const unproven = provenBy.map(recordFault).find((fault) => fault !== undefined)
    const ofPrice = own.map((price) => verdictOf(price).problem?.message).find((fault) => fault !== undefined)
    // A later round without a price has to be proven, too.
    const reason = ofPrice ?? (shown === 'proven' ? unproven : undefined)
    const counted = unproven === undefined ? shown : 'unproven'
    return { at, reason, result: reason === undefined ? counted : ('fault' as const), own }
  })
  const note = (text: string, result: ListedResult): string | undefined =>
    formatNote(
      text,
      judged.flatMap((each) => (each.result === result ? each.at : [])),
    )
  const ofFormer = judged.flatMap(({ at, own }) => (own.some((price) => verdictOf(price).note !== undefined) ? at : []))
  const fault = note('prices that are not proven', 'fault')
  const notes = [
    formatNote('it does not prove that these days had no price', unprovenBefore),
    note('no price', 'no-price'),
    note('the day has no signed record, so that nothing proves its last price', 'no-record'),
    note('signed, but another price can count until the day is signed', 'signed'),
    formatNote(FORMER_SIGNERS_NOTE, ofFormer),
  ]
  const verdicts = prices.map(verdictOf)
  const confirming = verdicts.map(({ role, signers, recordSigners }) => (role === undefined ? signers : recordSigners))
  return {
    results: judged.map(({ result }) => result),
    signers: [...new Set(confirming.flat())],
    minSignerCount: Math.min(...confirming.map(({ length }) => length)),
    problem: fault && `${fault} (${judged.find(({ reason }) => reason !== undefined)?.reason})`,
    unproven: note('it does not prove the last price of these days', 'unproven'),
    notes: notes.filter((each) => each !== undefined),
  }
}

function formatNote(text: string, found: readonly string[]): string | undefined {
  if (found.length === 0) return undefined
  const range = `${found.length} ${found[0]?.includes(' ') ? 'times' : 'days'} from ${found[0]} to ${found.at(-1)}`
  return `${text}: ${found.length > MAX_LISTED_LABELS ? range : found.join(', ')}`
}

/** Times and days that are named one by one. */
const MAX_LISTED_LABELS = 3
