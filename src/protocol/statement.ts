import type { Address } from './address.ts'
import { type Hex, isHash, toHex } from './hex.ts'
import type { Price } from './price.ts'

/** The EIP-712 digest of a price statement: `0x` and 64 lower-case hexadecimal digits. */
export type StatementId = Hex & { readonly __brand: 'StatementId' }

/** Whether `text` has the form of an id. */
export function isStatementId(text: string): text is StatementId {
  return isHash(text)
}

/** floor(observedAt / fetch interval). */
export type Round = number & { readonly __brand: 'Round' }

/** What is signed. Immutable: another price, time or proposer is another statement. */
export interface PriceStatement {
  readonly network: string
  /** BASE-QUOTE, as `ETH-USD`. */
  readonly pair: string
  readonly price: Price
  readonly round: Round
  /** Milliseconds since the Unix epoch, on the proposer's clock. */
  readonly observedAt: number
  /** Where the price comes from, as `coinbase`. */
  readonly source: string
  /** The signer that made the statement, and its first signer. */
  readonly proposer: Address
}

/** 65 bytes r‖s‖v; s in the lower half of the group order, v 27 or 28. */
export type Signature = Uint8Array

/** A signature that was checked, and who made it. */
export interface VerifiedSignature {
  readonly signer: Address
  readonly signature: Signature
}

/** Signatures over one statement, keyed by who made them; grows only. */
export type SignatureSet = ReadonlyMap<Address, Signature>

/** A statement with signatures over it, each of them checked. */
export interface Attestation {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly signatures: SignatureSet
}

/** An honest proposer makes one statement a slot, an honest signer signs one. */
export type Slot = Pick<PriceStatement, 'network' | 'pair' | 'round' | 'proposer'>

export function getSlotKey(statement: Slot): string {
  return `${statement.network}/${statement.pair}/${statement.round}/${statement.proposer}`
}

/** @param intervalMs - the network's fetch interval in milliseconds */
export function getRoundAt(timeMs: number, intervalMs: number): Round {
  return Math.floor(timeMs / intervalMs) as Round
}

/**
 * The whole numbers of seconds that rounds can last if one has this number at this time. None fits if the shortest is longer
 * than the longest.
 */
export function inferIntervalSeconds(round: Round, timeMs: number): readonly [shortest: number, longest: number] {
  return [Math.floor(timeMs / (1_000 * (round + 1))) + 1, Math.floor(timeMs / (1_000 * round))]
}

/** A quorum is at least `minimum` distinct signers, and holds the proposer. */
export function isQuorum(signatures: SignatureSet, statement: PriceStatement, minimumSigners: number): boolean {
  return signatures.size >= minimumSigners && signatures.has(statement.proposer)
}

/** A whole number from 0 to 2^53 − 1, as rounds and times are. */
export function isNonNegativeInteger(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

const PAIR = /^[A-Z0-9]{1,16}-[A-Z0-9]{1,16}$/
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/

/** BASE-QUOTE: two names of 1 to 16 capital letters or digits, joined by a hyphen. */
export function isPair(value: unknown): boolean {
  return typeof value === 'string' && PAIR.test(value)
}

/** Network and source names: 1 to 64 of `A–Z a–z 0–9 . _ -`, the first a letter or digit. */
export function isValidName(value: unknown): boolean {
  return typeof value === 'string' && NAME.test(value)
}

/** A signature as rows and proofs have it: r, s, v. */
export interface ListedSignature {
  readonly signer: Address
  readonly signature: Hex
}

/** In ascending order of signer. */
export function listSignatures(signatures: SignatureSet): readonly ListedSignature[] {
  return Array.from(signatures, ([signer, signature]) => ({ signer, signature: toHex(signature) })).toSorted((a, b) =>
    a.signer < b.signer ? -1 : 1,
  )
}
