import { InvalidDataError } from '../../lib/errors.ts'
import { isStringArray } from '../../lib/json.ts'
import { isAscending } from '../../lib/lists.ts'
import { type ListedDayProof, type SignedRecord, computeRootFromHexPath } from './day-proof.ts'
import {
  type DayRecord,
  type RoundContent,
  getFirstRoundOfDay,
  hashRoundLeaf,
  computePairRoot,
  getMedianId,
} from './day-record.ts'
import { type Hex, toHex } from '../hex.ts'
import { computeMerkleRoot } from './merkle-tree.ts'
import { parseStatement } from '../price-rules.ts'
import { type PriceStatement, type StatementId, isNonNegativeInteger } from '../statement.ts'
import { type PriceTypedData, computeStatementId, messageToStatementFields } from '../typed-data.ts'

/** Days as `/v1/rounds/signed` returns them. Nothing of it is trusted. */
export interface ListedDays {
  /** Newest first. */
  readonly days: readonly ListedDay[]
  readonly signed: readonly SignedRecord[]
  readonly next: string | null
}

export interface ListedDay extends ListedDayProof {
  /** The other pairs, if this one can lack rounds of the day. */
  readonly others?: readonly PairRounds[]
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
const ROUNDS_PER_YIELD = 48

interface VerifyDayOptions {
  readonly pair: string
  /** Called after some rounds, so that long calculations can be interrupted. */
  readonly yieldToEventLoop?: () => Promise<void>
  /** An empty list, which gets the leaf of each round. */
  readonly leaves?: Uint8Array[]
}

/**
 * Verifies the prices of a pair by the record of their day.
 *
 * @returns the price of each round that has one, in ascending order. They can be a part of the day: see {@link hasAllRoundsOfDay}
 * @throws {InvalidDataError} when they are not what was signed
 */
export async function verifyDay(
  { network, prices }: Pick<DayRecord, 'network' | 'prices'>,
  { rounds, pairPath }: Pick<ListedDay, 'rounds' | 'pairPath'>,
  { pair, yieldToEventLoop: endTurn, leaves = [] }: VerifyDayOptions,
): Promise<readonly ProvenPrice[]> {
  const found: ProvenPrice[] = []
  for (const listed of rounds) {
    const { leaf, price } = parseListedRound(listed, { network, pair })
    leaves.push(leaf)
    if (price !== undefined) found.push(price)
    if (leaves.length % ROUNDS_PER_YIELD === 0) await endTurn?.()
  }
  if (computeRootFromHexPath(computeMerkleRoot(leaves), pairPath) === prices) return found
  throw new InvalidDataError('its rounds are not those that were signed')
}

/**
 * Reads a round of a pair.
 *
 * @param json - nothing of it is trusted
 * @returns its leaf in the tree of its day, and its price, if it has one
 * @throws {InvalidDataError} when the price is not that of the round
 */
export function parseListedRound(
  json: ListedDay['rounds'][number] | null,
  { network, pair }: Pick<PriceStatement, 'network' | 'pair'>,
): { readonly leaf: Uint8Array; readonly price: ProvenPrice | undefined } {
  const { round, ids, price } = json ?? {}
  if (!isNonNegativeInteger(round) || !isStringArray(ids)) throw new InvalidDataError('a round is malformed')
  // Throws if a text is no id.
  const leaf = hashRoundLeaf({ pair, round, ids })
  const id = getMedianId(ids)
  if (id === undefined) return { leaf, price: undefined }
  const { price: value, observedAt, source, proposer } = price ?? {}
  const statement = parseStatement(
    messageToStatementFields(network, { pair, price: value, round, observedAt, source, proposer }),
  )
  if (computeStatementId(statement) !== id)
    throw new InvalidDataError(`the price of round ${round} is not what was signed`)
  return { leaf, price: { id, statement } }
}

/** The rounds of a pair in a day. */
export interface PairRounds {
  readonly pair: string
  readonly rounds: readonly Pick<RoundContent, 'round' | 'ids'>[]
}

/**
 * Whether these are all prices of a day: its pairs together give `prices` of its record, each pair once, with its rounds in
 * ascending order. Then a pair that is not among them had no price.
 *
 * If {@link hasAllRoundsOfDay a pair has all rounds}, the others need not be read.
 */
export function matchesPricesRoot(prices: Hex, files: readonly PairRounds[]): boolean {
  const pairs = files.filter(({ rounds }) => rounds.length > 0)
  const isEachOnce = new Set(pairs.map(({ pair }) => pair)).size === pairs.length
  const areAscending = pairs.every(({ rounds }) => isAscending(rounds, (a, b) => a.round < b.round))
  if (pairs.length === 0 || !isEachOnce || !areAscending) return false
  const roots = pairs.map(({ pair, rounds }) => computePairRoot(rounds.map(({ round, ids }) => ({ pair, round, ids }))))
  return toHex(computeMerkleRoot(roots)) === prices
}

/**
 * Whether these are all rounds of a day. Otherwise, either the network had the pair only then, or somebody conceals the others:
 * their tree can be a part of the one that was signed. {@link matchesPricesRoot} tells which.
 */
export function hasAllRoundsOfDay(
  day: number,
  rounds: PairRounds['rounds'],
  network: Parameters<typeof getFirstRoundOfDay>[1],
): boolean {
  const first = getFirstRoundOfDay(day, network)
  return (
    rounds.length === getFirstRoundOfDay(day + 1, network) - first &&
    rounds.every(({ round }, index) => round === first + index)
  )
}
