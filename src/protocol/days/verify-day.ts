import { InvalidDataError } from '../../lib/errors.ts'
import { isTextList } from '../../lib/json.ts'
import { isAscending } from '../../lib/lists.ts'
import { type ListedDayProof, type SignedRecord, pathRoot } from './day-proof.ts'
import { type DayRecord, type RoundContent, firstRoundOf, hashOfRound, pairRoot, priceOfRound } from './day-record.ts'
import { type Hex, toHex } from '../hex.ts'
import { merkleRoot } from './merkle-tree.ts'
import { readStatement } from '../price-rules.ts'
import { type PriceStatement, type StatementId, isCount } from '../statement.ts'
import { type PriceTypedData, statementId, typedMembers } from '../typed-data.ts'

/** Days as `/v1/rounds/signed` returns them. Nothing of it is trusted. */
export interface ListedDays {
  /** Newest first. */
  readonly days: readonly ListedDay[]
  readonly signed: readonly SignedRecord[]
  readonly next: string | null
}

export interface ListedDay extends ListedDayProof {
  /** The other pairs, if this one can lack rounds of the day. */
  readonly others?: readonly PairOfDay[]
  /** The hashes that lead from the rounds of the pair to the `prices` of the record. */
  readonly pairPath: readonly Hex[]
  readonly rounds: readonly (Pick<RoundContent, 'round' | 'ids'> & {
    readonly price: Partial<PriceTypedData['message']> | null
  })[]
}

export interface ProvenPrice {
  readonly id: StatementId
  readonly statement: PriceStatement
}

/** They take a few milliseconds in a browser. */
const ROUNDS_OF_TURN = 48

interface VerifyDayOptions {
  readonly pair: string
  /** Called after some rounds, so that long calculations can be interrupted. */
  readonly endTurn?: () => Promise<void>
  /** An empty list, which gets the leaf of each round. */
  readonly leaves?: Uint8Array[]
}

/**
 * Verifies the prices of a pair by the record of their day.
 *
 * @returns the price of each round that has one, in ascending order. They can be a part of the day: see {@link isWholeDay}
 * @throws {InvalidDataError} when they are not what was signed
 */
export async function verifyDay(
  { network, prices }: Pick<DayRecord, 'network' | 'prices'>,
  { rounds, pairPath }: Pick<ListedDay, 'rounds' | 'pairPath'>,
  { pair, endTurn, leaves = [] }: VerifyDayOptions,
): Promise<readonly ProvenPrice[]> {
  const found: ProvenPrice[] = []
  for (const listed of rounds) {
    const { leaf, price } = readRound(listed, { network, pair })
    leaves.push(leaf)
    if (price !== undefined) found.push(price)
    if (leaves.length % ROUNDS_OF_TURN === 0) await endTurn?.()
  }
  if (pathRoot(merkleRoot(leaves), pairPath) === prices) return found
  throw new InvalidDataError('its rounds are not those that were signed')
}

/**
 * Reads a round of a pair.
 *
 * @param json - nothing of it is trusted
 * @returns its leaf in the tree of its day, and its price, if it has one
 * @throws {InvalidDataError} when the price is not that of the round
 */
export function readRound(
  json: ListedDay['rounds'][number] | null,
  { network, pair }: Pick<PriceStatement, 'network' | 'pair'>,
): { readonly leaf: Uint8Array; readonly price: ProvenPrice | undefined } {
  const { round, ids, price } = json ?? {}
  if (!isCount(round) || !isTextList(ids)) throw new InvalidDataError('a round is malformed')
  // Throws if a text is no id.
  const leaf = hashOfRound({ pair, round, ids })
  const id = priceOfRound(ids)
  if (id === undefined) return { leaf, price: undefined }
  const { price: value, observedAt, source, proposer } = price ?? {}
  const statement = readStatement(typedMembers(network, { pair, price: value, round, observedAt, source, proposer }))
  if (statementId(statement) !== id) throw new InvalidDataError(`the price of round ${round} is not what was signed`)
  return { leaf, price: { id, statement } }
}

/** The rounds of a pair in a day. */
export interface PairOfDay {
  readonly pair: string
  readonly rounds: readonly Pick<RoundContent, 'round' | 'ids'>[]
}

/**
 * Whether these are all prices of a day: its pairs together give `prices` of its record, each pair once, with its rounds in
 * ascending order. Then a pair that is not among them had no price.
 *
 * If {@link isWholeDay a pair has all rounds}, the others need not be read.
 */
export function isCompleteDay(prices: Hex, files: readonly PairOfDay[]): boolean {
  const pairs = files.filter(({ rounds }) => rounds.length > 0)
  const isEachOnce = new Set(pairs.map(({ pair }) => pair)).size === pairs.length
  const areAscending = pairs.every(({ rounds }) => isAscending(rounds, (a, b) => a.round < b.round))
  if (pairs.length === 0 || !isEachOnce || !areAscending) return false
  const roots = pairs.map(({ pair, rounds }) => pairRoot(rounds.map(({ round, ids }) => ({ pair, round, ids }))))
  return toHex(merkleRoot(roots)) === prices
}

/**
 * Whether these are all rounds of a day. Otherwise, either the network had the pair only then, or somebody conceals the others:
 * their tree can be a part of the one that was signed. {@link isCompleteDay} tells which.
 */
export function isWholeDay(
  day: number,
  rounds: PairOfDay['rounds'],
  network: Parameters<typeof firstRoundOf>[1],
): boolean {
  const first = firstRoundOf(day, network)
  return (
    rounds.length === firstRoundOf(day + 1, network) - first &&
    rounds.every(({ round }, index) => round === first + index)
  )
}
