import { type Err } from '../../lib/result.ts'
import { equalBytes, fromHex, toHex } from '../../protocol/hex.ts'
import { type SignedRefusal, isRefusalReason } from '../../protocol/refusal.ts'
import { validateSignatureFormat } from '../../protocol/signature.ts'
import type { StatementId } from '../../protocol/statement.ts'
import type { RejectCode } from '../../core/gossip/validation-result.ts'
import { HEADER, WIRE_VERSION } from '../../core/gossip/header.ts'
import { priceFromBytes, priceToBytes } from '../../core/gossip/price-message.ts'
import { bytes, field, message, repeated, sparse, string, uint32, uint64 } from '../../lib/protobuf.ts'

/** A message on the topic of refusals is at most this long, bytes. */
export const MAX_REFUSAL_MESSAGE_BYTES = 16_384
/** So many always fit: the longest refusal takes 160 bytes. */
export const MAX_REFUSALS_PER_MESSAGE = 64

const ID_BYTES = 32
const REASON = /^[a-z-]{1,32}$/

const OneRefusal = message({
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
  refusals: repeated(4, OneRefusal, MAX_REFUSALS_PER_MESSAGE),
})

/** A refusal as it is encoded: nothing in it has been checked. */
export type WireRefusal = Readonly<typeof OneRefusal.absent>
export type WireRefusalMessage = Readonly<typeof RefusalMessage.absent>

/** A refusal whose fields are in range and whose signature is well formed; it is not verified yet. */
export type ParsedRefusal = Omit<SignedRefusal, 'signer'>

/** @param refusals - of the network, 1 to {@link MAX_REFUSALS_PER_MESSAGE}, or no node accepts the message */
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
 * Checks the fields of a refusal and converts them. A reason that only later versions know is no fault: such a refusal is
 * `unknown`, and so is what its price and its reference may be.
 *
 * @param rules - the network that the message was found to name
 */
export function parseRefusal(
  wire: WireRefusal,
  { network }: { readonly network: string },
): ParsedRefusal | Err<RejectCode> | { readonly unknown: 'reason' } {
  const { reason, signature } = wire
  if (wire.statement.length !== ID_BYTES) return { error: 'bad-statement' }
  if (!REASON.test(reason)) return { error: 'bad-reason' }
  if (wire.refusedAt > BigInt(Number.MAX_SAFE_INTEGER)) return { error: 'bad-time' }
  const formatError = validateSignatureFormat(signature)
  if (formatError !== undefined) return formatError
  if (!isRefusalReason(reason)) return { unknown: 'reason' }

  // The price belongs to the reason `deviation`, the other statement to `slot-signed`.
  const ownPrice = reason === 'deviation' ? priceFromBytes(wire.ownPrice) : undefined
  if (reason === 'deviation' ? ownPrice === undefined : wire.ownPrice.length > 0) return { error: 'bad-price' }
  const isReference = wire.signedInstead.length === ID_BYTES && !equalBytes(wire.signedInstead, wire.statement)
  if (reason === 'slot-signed' ? !isReference : wire.signedInstead.length > 0) return { error: 'bad-reference' }
  const signedInstead = isReference ? (toHex(wire.signedInstead) as StatementId) : undefined
  const statement = toHex(wire.statement) as StatementId
  return {
    refusal: { network, statement, reason, ownPrice, signedInstead, refusedAt: Number(wire.refusedAt) },
    signature,
  }
}
