import { bytes, field, message, repeated, sparse, string, uint32, uint64 } from '../../lib/protobuf.ts'
import { type Result, isErr } from '../../lib/result.ts'
import { ADDRESS_BYTES, bytesToAddress } from '../../protocol/address.ts'
import { equalBytes, fromHex, toHex } from '../../protocol/hex.ts'
import { type NetworkSettings, MAX_SIGNATURES } from '../../protocol/network.ts'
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
import { HEADER, WIRE_VERSION } from './header.ts'
import type { RejectCode } from './validation-result.ts'

export const MAX_PRICE_MESSAGE_BYTES = 65_536
export const MAX_ATTESTATIONS_PER_MESSAGE = 256

/** An upper bound for the size of an attestation with 64 signatures. A message with less room than this counts as full. */
const MAX_ATTESTATION_BYTES = 4_608
/** An upper bound for an attestation's fixed-size fields and protobuf framing. */
const ATTESTATION_OVERHEAD_BYTES = 128
/** An upper bound for a 65-byte signature with its protobuf framing. */
const ENCODED_SIGNATURE_BYTES = 68

/** A valid price is below 10^36 units and fits in 15 bytes. This limit is only a cheap guard before the exact range check. */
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

/** The message on the prices topic. Its schema is specified in docs/protocol.md. */
export const PriceMessage = message({
  ...HEADER,
  attempt: sparse(3, uint32),
  attestations: repeated(4, AttestationMessage, MAX_ATTESTATIONS_PER_MESSAGE),
})

/** An attestation in its wire format. None of its fields have been checked. */
export type WireAttestation = Readonly<typeof AttestationMessage.absent>
export type WireMessage = Readonly<typeof PriceMessage.absent>

/** The network settings that determine whether an attestation is well formed. */
export type ShapeSettings = Pick<NetworkSettings, 'network' | 'intervalMs' | 'maximumSigners'>

/** An attestation whose fields are in range and whose signatures are well formed, but not yet verified. */
export interface UnverifiedAttestation {
  readonly statement: PriceStatement
  /** The proposer's signature comes first. */
  readonly signatures: readonly Uint8Array[]
}

/**
 * Decodes a price message from a peer, and runs all checks that don't require verifying a signature.
 *
 * @returns at least one attestation, or the code with which to reject the message
 * @throws {MalformedMessageError}
 */
export function parsePriceMessage(
  data: Uint8Array,
  settings: ShapeSettings,
): Result<readonly UnverifiedAttestation[], RejectCode> {
  const { network, attestations } = PriceMessage.decode(data)
  if (network !== settings.network) return { error: 'wrong-network' }
  if (attestations.length === 0) return { error: 'empty' }

  const parsed: UnverifiedAttestation[] = []
  for (const wire of attestations) {
    const attestation = parseWireAttestation(wire, settings)
    if (isErr(attestation)) return attestation
    parsed.push(attestation)
  }
  return parsed
}

/** Checks the fields of one attestation and converts them from the wire format. */
export function parseWireAttestation(
  wire: WireAttestation,
  settings: ShapeSettings,
): Result<UnverifiedAttestation, RejectCode> {
  const { pair, source, signatures } = wire
  if (!isPair(pair)) return { error: 'bad-pair' }
  if (!isValidName(source)) return { error: 'bad-source' }
  const price = bytesToPrice(wire.price)
  if (price === undefined) return { error: 'bad-price' }
  if (wire.proposer.length !== ADDRESS_BYTES) return { error: 'bad-proposer' }

  if (wire.observedAt > BigInt(Number.MAX_SAFE_INTEGER)) return { error: 'bad-time' }
  const observedAt = Number(wire.observedAt)
  const round = getRoundAt(observedAt, settings.intervalMs)
  if (wire.round !== BigInt(round)) return { error: 'bad-round' }

  if (signatures.length === 0) return { error: 'proposer-signature' }
  if (signatures.length > settings.maximumSigners) return { error: 'too-many-signatures' }
  for (const [index, signature] of signatures.entries()) {
    const formatError = validateSignatureFormat(signature)
    if (formatError !== undefined) return formatError
    const isDuplicate = signatures.some((other, otherIndex) => otherIndex < index && equalBytes(other, signature))
    if (isDuplicate) return { error: 'duplicate-signer' }
  }

  const proposer = bytesToAddress(wire.proposer)
  return { statement: { network: settings.network, pair, price, round, observedAt, source, proposer }, signatures }
}

interface EncodeOptions {
  readonly network: string
  /** Each statement's attempt number (see `PricePublisher.resend`), by default 0. A message carries the highest among its statements. */
  readonly attempts?: ReadonlyMap<StatementId, number>
}

/** Room for a message's header. This is a generous bound: the header is much smaller than the largest attestation. */
const RESERVED_HEADER_BYTES = MAX_ATTESTATION_BYTES

interface Batch {
  readonly attestations: WireAttestation[]
  attempt: number
  freeBytes: number
}

/** Encodes attestations, in order, into as few price messages as the limits allow. */
export function encodeAttestations(
  attestations: readonly Attestation[],
  { network, attempts }: EncodeOptions,
): readonly Uint8Array[] {
  const batches: Batch[] = []
  for (const attestation of attestations) {
    let batch = batches.at(-1)
    if (batch === undefined || isFull(batch)) {
      batch = { attestations: [], attempt: 0, freeBytes: MAX_PRICE_MESSAGE_BYTES - RESERVED_HEADER_BYTES }
      batches.push(batch)
    }

    const wire = toWireAttestation(attestation)
    batch.attestations.push(wire)
    batch.attempt = Math.max(batch.attempt, attempts?.get(attestation.id) ?? 0)
    batch.freeBytes -= getMaxEncodedBytes(wire)
  }

  return batches.map((batch) =>
    PriceMessage.encode({ version: WIRE_VERSION, network, attempt: batch.attempt, attestations: batch.attestations }),
  )
}

function isFull({ freeBytes, attestations }: Batch): boolean {
  return freeBytes < MAX_ATTESTATION_BYTES || attestations.length >= MAX_ATTESTATIONS_PER_MESSAGE
}

function getMaxEncodedBytes({ pair, source, signatures }: WireAttestation): number {
  return ATTESTATION_OVERHEAD_BYTES + pair.length + source.length + signatures.length * ENCODED_SIGNATURE_BYTES
}

/** Converts an attestation to its wire format. The proposer's signature comes first, and the others are sorted by signer. */
export function toWireAttestation({ statement, signatures }: Attestation): WireAttestation {
  const { pair, price, round, observedAt, source, proposer } = statement
  const getSortKey = (signer: string): string => (signer === proposer ? '' : signer)
  const sorted = [...signatures].toSorted(([a], [b]) => (getSortKey(a) < getSortKey(b) ? -1 : 1))
  return {
    pair,
    price: priceToBytes(price),
    round: BigInt(round),
    observedAt: BigInt(observedAt),
    source,
    proposer: fromHex(proposer),
    signatures: sorted.map(([, signature]) => signature),
  }
}

/** Decodes a price from an unsigned big-endian integer without leading zeros. Returns undefined if it is invalid. */
export function bytesToPrice(data: Uint8Array): Price | undefined {
  if (data.length === 0 || data.length > MAX_PRICE_BYTES || data[0] === 0) return undefined
  const price = integerToPrice(BigInt(toHex(data)))
  return isPriceParseError(price) ? undefined : price
}

/** The inverse of {@link bytesToPrice}. */
export function priceToBytes(price: Price): Uint8Array {
  const digits = price.toString(16)
  const padding = digits.length % 2 === 0 ? '' : '0'
  return fromHex(`0x${padding}${digits}`)
}
