import { type Err, isErr } from '../../lib/result.ts'
import { ADDRESS_BYTES, bytesToAddress } from '../../protocol/address.ts'
import { equalBytes, fromHex, toHex } from '../../protocol/hex.ts'
import { type NetworkConstants, MAX_SIGNATURES } from '../../protocol/network.ts'
import { type Price, isPriceParseError, integerToPrice } from '../../protocol/price.ts'
import { validateSignatureFormat } from '../../protocol/signature.ts'
import {
  type Attestation,
  type PriceStatement,
  type StatementId,
  isValidName,
  isPair,
  getRoundAt,
} from '../../protocol/statement.ts'
import type { RejectCode } from './validation-result.ts'
import { HEADER, WIRE_VERSION } from './header.ts'
import { bytes, field, message, repeated, sparse, string, uint32, uint64 } from '../../lib/protobuf.ts'

/** A message on the topic of prices is at most this long, bytes. */
export const MAX_PRICE_MESSAGE_BYTES = 65_536
export const MAX_ATTESTATIONS_PER_MESSAGE = 256

/** No attestation takes more, bytes: one of 64 signatures. A message is full when it has no room for one. */
const MAX_ATTESTATION_BYTES = 4_608

/** A price below 10^36 units fits in 15 bytes; one more leaves the refusal to the price itself. */
const MAX_PRICE_BYTES = 16

const AttestationMessage = message({
  pair: field(1, string),
  price: field(2, bytes),
  round: field(3, uint64),
  observedAt: field(4, uint64),
  source: field(5, string),
  proposer: field(6, bytes),
  signatures: repeated(7, bytes, MAX_SIGNATURES),
})

/** Its schema is in docs/protocol.md. */
export const PriceMessage = message({
  ...HEADER,
  attempt: sparse(3, uint32),
  attestations: repeated(4, AttestationMessage, MAX_ATTESTATIONS_PER_MESSAGE),
})

/** An attestation as it is encoded: nothing in it has been checked. */
export type WireAttestation = Readonly<typeof AttestationMessage.absent>
export type WireMessage = Readonly<typeof PriceMessage.absent>

/** What every attestation of a network must agree with. */
export type ShapeRules = Pick<NetworkConstants, 'network' | 'intervalMs' | 'maximumSigners'>

/** An attestation whose fields are in range and whose signatures are well formed; nothing is verified yet. */
export interface UnverifiedAttestation {
  readonly statement: PriceStatement
  /** The proposer's first. */
  readonly signatures: readonly Uint8Array[]
}

/**
 * Reads the attestations of a message that a peer sent.
 *
 * @returns at least one attestation, or what is invalid without any signature being verified
 * @throws {MalformedMessageError}
 */
export function parsePriceMessage(
  data: Uint8Array,
  rules: ShapeRules,
): readonly UnverifiedAttestation[] | Err<RejectCode> {
  const { network, attestations } = PriceMessage.decode(data)
  if (network !== rules.network) return { error: 'wrong-network' }
  if (attestations.length === 0) return { error: 'empty' }
  const shaped: UnverifiedAttestation[] = []
  for (const wire of attestations) {
    const one = parseWireAttestation(wire, rules)
    if (isErr(one)) return one
    shaped.push(one)
  }
  return shaped
}

/** Checks the fields of one attestation and converts them. */
export function parseWireAttestation(
  wire: WireAttestation,
  rules: ShapeRules,
): UnverifiedAttestation | Err<RejectCode> {
  const { pair, source, signatures } = wire
  if (!isPair(pair)) return { error: 'bad-pair' }
  if (!isValidName(source)) return { error: 'bad-source' }
  const price = priceFromBytes(wire.price)
  if (price === undefined) return { error: 'bad-price' }
  if (wire.proposer.length !== ADDRESS_BYTES) return { error: 'bad-proposer' }
  if (wire.observedAt > BigInt(Number.MAX_SAFE_INTEGER)) return { error: 'bad-time' }
  const observedAt = Number(wire.observedAt)
  const round = getRoundAt(observedAt, rules.intervalMs)
  if (wire.round !== BigInt(round)) return { error: 'bad-round' }
  if (signatures.length === 0) return { error: 'proposer-signature' }
  if (signatures.length > rules.maximumSigners) return { error: 'too-many-signatures' }
  for (const [index, signature] of signatures.entries()) {
    const formatError = validateSignatureFormat(signature)
    if (formatError !== undefined) return formatError
    if (signatures.some((other, before) => before < index && equalBytes(other, signature))) {
      return { error: 'duplicate-signer' }
    }
  }
  const proposer = bytesToAddress(wire.proposer)
  return { statement: { network: rules.network, pair, price, round, observedAt, source, proposer }, signatures }
}

/**
 * The bytes of as few price messages as these attestations fit into.
 *
 * @param options - `attempts`: how often statements were sent before; a message has the largest of its parts. @default 0
 */
export function encodeAttestations(
  attestations: readonly Attestation[],
  { network, attempts }: { readonly network: string; readonly attempts?: ReadonlyMap<StatementId, number> },
): readonly Uint8Array[] {
  const batches: { readonly attestations: WireAttestation[]; attempt: number }[] = []
  let room = 0
  for (const attestation of attestations) {
    const wire = toWireAttestation(attestation)
    let batch = batches.at(-1)
    if (
      batch === undefined ||
      room < MAX_ATTESTATION_BYTES ||
      batch.attestations.length >= MAX_ATTESTATIONS_PER_MESSAGE
    ) {
      batch = { attestations: [], attempt: 0 }
      batches.push(batch)
      room = MAX_PRICE_MESSAGE_BYTES - MAX_ATTESTATION_BYTES
    }
    batch.attestations.push(wire)
    batch.attempt = Math.max(batch.attempt, attempts?.get(attestation.id) ?? 0)
    // No fewer bytes than it takes.
    room -= 128 + wire.pair.length + wire.source.length + wire.signatures.length * 68
  }
  return batches.map((batch) => PriceMessage.encode({ version: WIRE_VERSION, network, ...batch }))
}

/** An attestation as it is sent, the proposer's signature first. */
export function toWireAttestation({ statement, signatures }: Attestation): WireAttestation {
  const { pair, price, round, observedAt, source, proposer } = statement
  const rank = (signer: string): string => (signer === proposer ? '' : signer)
  const ordered = [...signatures].toSorted(([a], [b]) => (rank(a) < rank(b) ? -1 : 1))
  return {
    pair,
    price: priceToBytes(price),
    round: BigInt(round),
    observedAt: BigInt(observedAt),
    source,
    proposer: fromHex(proposer),
    signatures: ordered.map(([, signature]) => signature),
  }
}

/** Reads an unsigned big-endian integer without leading zeros; undefined when it is no price. */
export function priceFromBytes(data: Uint8Array): Price | undefined {
  if (data.length === 0 || data.length > MAX_PRICE_BYTES || data[0] === 0) return undefined
  const price = integerToPrice(BigInt(toHex(data)))
  return isPriceParseError(price) ? undefined : price
}

/** The bytes that {@link priceFromBytes} reads as `price`. */
export function priceToBytes(price: Price): Uint8Array {
  const digits = price.toString(16)
  return fromHex(`0x${digits.length % 2 === 0 ? '' : '0'}${digits}`)
}
