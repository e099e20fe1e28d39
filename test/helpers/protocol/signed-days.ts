import { InvalidDataError } from '../../../src/lib/errors.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import {
  type PriceDayProof,
  parseSignedRecord,
  validateDaySigners,
  verifyPriceInclusion,
} from '../../../src/protocol/days/day-proof.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  type DayRecord,
  type DayRules,
  type RoundContent,
  type UnsignedDay,
  createUnsignedDay,
  getDayOfRound,
  getFirstRoundOfDay,
  hashRoundLeaf,
} from '../../../src/protocol/days/day-record.ts'
import { fromHex, toHex } from '../../../src/protocol/hex.ts'
import { computeMerklePath } from '../../../src/protocol/days/merkle-tree.ts'
import { type Attestation, type Round, type StatementId, listSignatures } from '../../../src/protocol/statement.ts'
import { INTERVAL_MS, type TestSigner, alice, bob, carol, testCurve } from './statements.ts'

/** Signs the record of a day with these rounds. */
export function signDay(
  day: DayRecord['day'],
  rounds: readonly RoundContent[],
  {
    history = [],
    signers = [alice, bob, carol],
    network = 'test-network',
  }: {
    readonly history?: readonly UnsignedDay[]
    readonly signers?: readonly TestSigner[] | undefined
    readonly network?: string
  } = {},
): StoredDay {
  const unsigned = createUnsignedDay(
    { network, day },
    rounds,
    history.map(({ record }) => record),
  )
  const sign = ({ address, privateKey }: TestSigner) =>
    [address, testCurve.sign(fromHex(unsigned.id), privateKey.reveal())] as const
  return { ...unsigned, rounds, signatures: new Map(signers.map(sign)) }
}

/**
 * Parses and verifies a signed record.
 *
 * @throws {InvalidDataError} if it is invalid, or its signers don't satisfy these rules
 */
export function readCountedRecord(json: unknown, rules: DayRules): DayRecord {
  const { record, signers } = parseSignedRecord(testCurve, json, rules.network)
  const error = validateDaySigners(record, signers, rules)?.error
  if (error !== undefined) throw new InvalidDataError(error)
  return record
}

/**
 * Returns the role of a price according to a {@link PriceDayProof}.
 *
 * @throws {InvalidDataError} if the proof is invalid, or its signers don't satisfy these rules
 */
export function readRole(
  price: Parameters<typeof verifyPriceInclusion>[1],
  json: unknown,
  rules: DayRules,
): ReturnType<typeof verifyPriceInclusion> {
  return verifyPriceInclusion(readCountedRecord((json as PriceDayProof | null | undefined)?.signed, rules), price, json)
}

/** Signs the day of a price, and a later day whose record includes that day. */
export function proveByDay(
  { id, statement }: Attestation,
  {
    others = [],
    signers,
    laterSigners,
  }: {
    /** Other statements of its round, before and after it in order of price. */
    readonly others?: readonly StatementId[]
    readonly signers?: readonly TestSigner[]
    /** @default there is no later day */
    readonly laterSigners?: readonly TestSigner[]
  } = {},
): PriceDayProof {
  const { network, pair, round } = statement
  const priceRound = { pair, round, ids: [id, ...others] }
  const next = { pair, round: (round + 1) as Round, ids: [] }
  const day = getDayOfRound(round, { network, intervalMs: INTERVAL_MS })
  const signed = signDay(day, [priceRound, next], { signers, network })
  const newest =
    laterSigners && signDay((day + 300) as DayNumber, [next], { signers: laterSigners, history: [signed], network })
  const { record, signatures } = newest ?? signed
  return {
    ids: priceRound.ids,
    path: computeMerklePath([priceRound, next].map(hashRoundLeaf), hashRoundLeaf(priceRound)).map(toHex),
    record: signed.record,
    historyPath: [],
    signed: { record, signatures: listSignatures(signatures) },
  }
}

/**
 * Signs a record without prices for each day, with all earlier records that are old enough as its ancestors.
 *
 * @param days - in ascending order
 * @param options - `isLate` says whether the record of `earlier` was still unknown when `day` was signed
 */
export function signDayChain(
  days: readonly number[],
  {
    isLate = () => false,
    signers,
  }: { readonly isLate?: (earlier: number, day: number) => boolean; readonly signers?: readonly TestSigner[] } = {},
): StoredDay[] {
  const chain: StoredDay[] = []
  for (const day of days) {
    const history = chain.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS && !isLate(record.day, day))
    const round = getFirstRoundOfDay(day, { network: 'test-network', intervalMs: INTERVAL_MS })
    chain.push(signDay(day as DayNumber, [{ pair: 'ETH-USD', round, ids: [] }], { history, signers }))
  }
  return chain
}
