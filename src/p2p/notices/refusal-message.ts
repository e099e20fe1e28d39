// The wire format of refusals, the signed messages in which a signer explains why it didn't co-sign a proposal.

import { HEADER, WIRE_VERSION } from '../../core/gossip/header.ts'
import { bytesToPrice, priceToBytes } from '../../core/gossip/price-message.ts'
import type { RejectCode } from '../../core/gossip/validation-result.ts'
import { bytes, field, message, repeated, sparse, string, uint32, uint64 } from '../../lib/protobuf.ts'
import type { Err } from '../../lib/result.ts'
import { equalBytes, fromHex, toHex } from '../../protocol/hex.ts'
import type { Price } from '../../protocol/price.ts'
import { type SignedRefusal, isRefusalReason } from '../../protocol/refusal.ts'
import { validateSignatureFormat } from '../../protocol/signature.ts'
import type { StatementId } from '../../protocol/statement.ts'

export const MAX_REFUSAL_MESSAGE_BYTES = 16_384
/** This many refusals always fit into a message, because the largest refusal takes 160 bytes. */
export const MAX_REFUSALS_PER_MESSAGE = 64

const ID_BYTES = 32
const REASON_PATTERN = /^[a-z-]{1,32}$/

const RefusalEntry = message({
  statement: field(1, bytes),
  reason: field(2, string),
  ownPrice: sparse(3, bytes),
  signedInstead: sparse(4, bytes),
  refusedAt: field(5, uint64),
  signature: field(6, bytes),
})

export const RefusalMessage = message({
  ...HEADER,
  attempt: sparse(3, uint32),
  refusals: repeated(4, RefusalEntry, MAX_REFUSALS_PER_MESSAGE),
})

/** A refusal as it is decoded from the wire, before any validation. The type is derived from the codec's default value, `absent`. */
export type WireRefusal = Readonly<typeof RefusalEntry.absent>
export type WireRefusalMessage = Readonly<typeof RefusalMessage.absent>

/** A refusal with valid fields and a well-formed signature. The signature has not been verified yet. */
export type ParsedRefusal = Omit<SignedRefusal, 'signer'>

/**
 * @param refusals - 1 to {@link MAX_REFUSALS_PER_MESSAGE} refusals, all for `network`. Otherwise other nodes reject the message
 * @param options.attempt - makes a resent message differ from the original, so that gossipsub doesn't drop it as a duplicate
 */
export function encodeRefusalMessage(
  refusals: readonly SignedRefusal[],
  { network, attempt = 0 }: { readonly network: string; readonly attempt?: number },
): Uint8Array {
  const wire = refusals.map(({ refusal, signature }): WireRefusal => ({
    statement: fromHex(refusal.statement),
    reason: refusal.reason,
    ownPrice: refusal.ownPrice === undefined ? bytes.absent : priceToBytes(refusal.ownPrice),
    signedInstead: fromHex(refusal.signedInstead ?? '0x'),
    refusedAt: BigInt(refusal.refusedAt),
    signature,
  }))
  return RefusalMessage.encode({ version: WIRE_VERSION, network, attempt, refusals: wire })
}

/**
 * Validates the fields of a refusal and converts them.
 *
 * @param context.network - the network in the message's header
 * @returns `{ unknown: 'reason' }` for a reason that only later releases know. That is not an error, and the price and statement
 *   reference aren't validated, because their meaning depends on the reason
 */
export function parseRefusal(
  wire: WireRefusal,
  { network }: { readonly network: string },
): ParsedRefusal | Err<RejectCode> | { readonly unknown: 'reason' } {
  const { reason, signature } = wire
  if (wire.statement.length !== ID_BYTES) return { error: 'bad-statement' }
  if (!REASON_PATTERN.test(reason)) return { error: 'bad-reason' }
  if (wire.refusedAt > BigInt(Number.MAX_SAFE_INTEGER)) return { error: 'bad-time' }
  const formatError = validateSignatureFormat(signature)
  if (formatError !== undefined) return formatError
  if (!isRefusalReason(reason)) return { unknown: 'reason' }

  // The reason `deviation` requires the signer's own price, and all other reasons forbid it.
  let ownPrice: Price | undefined
  if (reason === 'deviation') {
    ownPrice = bytesToPrice(wire.ownPrice)
    if (ownPrice === undefined) return { error: 'bad-price' }
  } else if (wire.ownPrice.length > 0) {
    return { error: 'bad-price' }
  }

  // Likewise, only the reason `slot-signed` has a `signedInstead`. It identifies the conflicting statement that the signer has
  // already signed for the same proposer, pair and round.
  let signedInstead: StatementId | undefined
  if (reason === 'slot-signed') {
    const isOtherStatement = wire.signedInstead.length === ID_BYTES && !equalBytes(wire.signedInstead, wire.statement)
    if (!isOtherStatement) return { error: 'bad-reference' }
    signedInstead = toHex(wire.signedInstead) as StatementId
  } else if (wire.signedInstead.length > 0) {
    return { error: 'bad-reference' }
  }

  const statement = toHex(wire.statement) as StatementId
  const refusedAt = Number(wire.refusedAt)
  return { refusal: { network, statement, reason, ownPrice, signedInstead, refusedAt }, signature }
}
