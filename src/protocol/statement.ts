/** The core types of the protocol: the price statement that signers sign, and the signatures that are collected for it. */
import type { Address } from './address.ts'
import { type Hex, isHash, toHex } from './hex.ts'
import type { Price } from './price.ts'

/** The EIP-712 digest of a price statement: `0x` followed by 64 lowercase hexadecimal digits. */
export type StatementId = Hex & { readonly __brand: 'StatementId' }

/** A round number: the Unix time divided by the round length, rounded down. All nodes agree on it without communicating. */
export type Round = number & { readonly __brand: 'Round' }

/** The data that signers sign. Changing any field results in a different statement, with a different id. */
export interface PriceStatement {
  readonly network: string
  /** BASE-QUOTE, for example `ETH-USD`. */
  readonly pair: string
  readonly price: Price
  readonly round: Round
  /** When the proposer fetched the price, in milliseconds since the Unix epoch according to its own clock. */
  readonly observedAt: number
  /** Where the price came from, for example `coinbase`. */
  readonly source: string
  /** The signer that created the statement and signed it first. */
  readonly proposer: Address
}

/** The 65 bytes r‖s‖v of a canonical signature: s is in the lower half of the curve order, and v is 27 or 28. */
export type Signature = Uint8Array

/** A signature that has been verified, and the address that made it. */
export interface VerifiedSignature {
  readonly signer: Address
  readonly signature: Signature
}

/** The signatures of one statement, keyed by signer. Signatures are only ever added. */
export type SignatureSet = ReadonlyMap<Address, Signature>

/** A signature in the JSON format of rows and proofs. */
export interface ListedSignature {
  readonly signer: Address
  readonly signature: Hex
}

/** A statement with the verified signatures that have been collected for it so far. */
export interface Attestation {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly signatures: SignatureSet
}

/**
 * A slot is one proposer's turn for one pair in one round. An honest proposer creates at most one statement per slot, and an
 * honest signer signs at most one statement per slot.
 */
export type Slot = Pick<PriceStatement, 'network' | 'pair' | 'round' | 'proposer'>

/** Returns a string that identifies a slot, for use as a map key. */
export function getSlotKey(slot: Slot): string {
  return `${slot.network}/${slot.pair}/${slot.round}/${slot.proposer}`
}

/** Returns a string that identifies one pair's part of a round, for use as a map key. */
export function getPriceKey({ pair, round }: Pick<PriceStatement, 'pair' | 'round'>): string {
  return `${pair} ${round}`
}

/** Returns the round that contains a time, given in milliseconds since the Unix epoch. */
export function getRoundAt(timeMs: number, intervalMs: number): Round {
  return Math.floor(timeMs / intervalMs) as Round
}

/**
 * Infers a network's round length from one of its rounds and a time within that round.
 *
 * @returns the range of lengths, in whole seconds, that put the time in that round. Usually there is only one such length. If
 *   `min > max`, there is none.
 */
export function inferIntervalSeconds(round: Round, timeMs: number): readonly [min: number, max: number] {
  const min = Math.floor(timeMs / (1_000 * (round + 1))) + 1
  const max = Math.floor(timeMs / (1_000 * round))
  return [min, max]
}

/** A quorum consists of at least `minimumSigners` different signers, one of whom is the proposer. */
export function isQuorum(signatures: SignatureSet, statement: PriceStatement, minimumSigners: number): boolean {
  return signatures.size >= minimumSigners && signatures.has(statement.proposer)
}

/** Converts signatures to their JSON format, sorted by signer address. */
export function listSignatures(signatures: SignatureSet): readonly ListedSignature[] {
  const listed = Array.from(signatures, ([signer, signature]) => ({ signer, signature: toHex(signature) }))
  return listed.toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
}

/** Checks only the format of the id, not whether such a statement exists. */
export function isStatementId(text: string): text is StatementId {
  return isHash(text)
}

/** Returns whether a value is an integer from 0 to 2^53 − 1, as all rounds and times must be. */
export function isNonNegativeInteger(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

const PAIR_PATTERN = /^[A-Z0-9]{1,16}-[A-Z0-9]{1,16}$/
const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/

/** Returns whether a value is a pair: two symbols of 1 to 16 capital letters or digits, joined by a hyphen. */
export function isPair(value: unknown): boolean {
  return typeof value === 'string' && PAIR_PATTERN.test(value)
}

/**
 * Returns whether a value is a valid name for a network or a source. A name has 1 to 64 letters, digits, dots, underscores or
 * hyphens, and starts with a letter or a digit.
 */
export function isValidName(value: unknown): boolean {
  return typeof value === 'string' && NAME_PATTERN.test(value)
}
