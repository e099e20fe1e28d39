import { type Err } from '../lib/result.ts'
import type { Address } from './address.ts'
import { type Hex, fromHex, toHex } from './hex.ts'
import type { Signature } from './statement.ts'

export const SIGNATURE_BYTES = 65

/** Elliptic-curve arithmetic, behind a port: whatever library does it must pass the same vectors. */
export interface Secp256k1 {
  /** What does the arithmetic, for the log. */
  readonly implementation: string
  /**
   * Signs a digest with an RFC 6979 nonce.
   *
   * @param digest - 32 bytes
   * @param privateKey - 32 bytes
   * @returns 65 bytes r‖s‖v, s in the lower half of the order, v 27 or 28
   * @throws when the bytes are no private key: zero, or not below the group order
   */
  sign(digest: Uint8Array, privateKey: Uint8Array): Signature
  /**
   * The address whose key made a signature over a digest; undefined when no key can have.
   *
   * @param signature - 65 bytes for which {@link validateSignatureFormat} is undefined
   */
  recover(digest: Uint8Array, signature: Signature): Address | undefined
  /** The address of a private key (32 bytes); undefined when it is zero or not below the group order. */
  getAddress(privateKey: Uint8Array): Address | undefined
}

/** All that it takes to verify signatures. */
export type Curve = Pick<Secp256k1, 'recover'>

export type SignatureFault = 'signature-length' | 'signature-v' | 'signature-range' | 'high-s'

const CURVE_ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n

/**
 * What can be said against a signature without any arithmetic: its length, v, r or s outside 1 … n − 1, s in the upper
 * half. For every signature (r, s, v) the twin (r, n − s, v′) recovers to the same signer; one spelling must be the
 * only one, and no library checks it while recovering.
 */
export function validateSignatureFormat(signature: Uint8Array): Err<SignatureFault> | undefined {
  if (signature.length !== SIGNATURE_BYTES) return { error: 'signature-length' }
  if (signature[64] !== 27 && signature[64] !== 28) return { error: 'signature-v' }
  const [r, s] = [readUint256(signature, 0), readUint256(signature, 32)]
  if (r === 0n || r >= CURVE_ORDER || s === 0n || s >= CURVE_ORDER) return { error: 'signature-range' }
  return s > CURVE_ORDER / 2n ? { error: 'high-s' } : undefined
}

/** A signature, and the digest that was signed. */
export interface SignedDigest {
  readonly id: Hex
  readonly signature: Signature
}

/**
 * Who signed, or why nobody did: the whole check of one signature.
 *
 * @returns the signer's address, a {@link SignatureFault}, or `unrecoverable`
 */
export function recoverSigner(
  curve: Curve,
  signed: SignedDigest,
): { readonly signer: Address } | Err<SignatureFault | 'unrecoverable'> {
  const formatError = validateSignatureFormat(signed.signature)
  if (formatError !== undefined) return formatError
  const signer = curve.recover(fromHex(signed.id), signed.signature)
  return signer === undefined ? { error: 'unrecoverable' } : { signer }
}

/**
 * The only valid form of a signature that may have s in the upper half and no v, as cloud key stores make them.
 *
 * @param signed - `signature`: r‖s, and what follows does not matter
 * @returns undefined when it is not a signature of `signer`
 */
export function toCanonicalSignature(
  curve: Secp256k1,
  signed: { readonly id: Hex; readonly signature: Uint8Array; readonly signer: Address },
): Signature | undefined {
  const { id, signer } = signed
  const signature = new Uint8Array(SIGNATURE_BYTES)
  signature.set(signed.signature.subarray(0, 64))
  const s = readUint256(signature, 32)
  if (s > CURVE_ORDER / 2n && s < CURVE_ORDER)
    signature.set(fromHex(`0x${(CURVE_ORDER - s).toString(16).padStart(64, '0')}`), 32)
  for (const v of [27, 28]) {
    signature[64] = v
    const recovered = recoverSigner(curve, { id, signature })
    if ('signer' in recovered && recovered.signer === signer) return signature
  }
  return undefined
}

/** A signature from what the libraries give: r‖s, and the recovery id. */
export function joinSignature(compact: Uint8Array, recovery: number | undefined): Signature {
  // 2 and 3 mean that r was reduced by the group order: once in 2^127 signatures, and not expressible as v.
  if (recovery !== 0 && recovery !== 1) throw new RangeError('this digest cannot be signed with v 27 or 28')
  return Uint8Array.of(...compact, 27 + recovery)
}

function readUint256(bytes: Uint8Array, from: number): bigint {
  return BigInt(toHex(bytes.subarray(from, from + 32)))
}
