/** ECDSA signatures on the curve secp256k1, in Ethereum's format: 32 bytes of r, 32 bytes of s, and one byte v. */
import { type Err, type Result, isErr } from '../lib/result.ts'
import type { Address } from './address.ts'
import { type Hex, fromHex, toHex } from './hex.ts'
import type { Signature } from './statement.ts'

export const SIGNATURE_BYTES = 65

const R_OFFSET = 0
const S_OFFSET = 32
const V_OFFSET = 64

const CURVE_ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n

/** The elliptic curve operations. The native, WebAssembly and JavaScript implementations must all pass the same test vectors. */
export interface Secp256k1 {
  /** The name of the library, for the log. */
  readonly implementation: string
  /**
   * Signs a digest deterministically, with the nonce of RFC 6979.
   *
   * @param digest - 32 bytes
   * @param privateKey - 32 bytes
   * @returns a canonical signature: s is in the lower half of the curve order, and v is 27 or 28
   * @throws if the private key is zero or not below the curve order
   */
  sign(digest: Uint8Array, privateKey: Uint8Array): Signature
  /**
   * Returns the address that signed a digest, or undefined if no key could have made the signature.
   *
   * @param signature - must already have passed {@link validateSignatureFormat}
   */
  recover(digest: Uint8Array, signature: Signature): Address | undefined
  /** Returns the address of a 32-byte private key, or undefined if the key is zero or not below the curve order. */
  getAddress(privateKey: Uint8Array): Address | undefined
}

/** The only operation that is needed to verify signatures. */
export type Curve = Pick<Secp256k1, 'recover'>

export type SignatureFormatError = 'signature-length' | 'signature-v' | 'signature-range' | 'high-s'

/** Why a signature is invalid. `unrecoverable` means that its format is valid, but no key could have made it. */
export type SignatureError = SignatureFormatError | 'unrecoverable'

/**
 * Checks everything about a signature that needs no curve arithmetic.
 *
 * Anyone can turn a signature (r, s) into a second one, (r, n − s), that recovers to the same signer. We accept only the
 * canonical one, with the lower s. The libraries don't check this when they recover a signer.
 */
export function validateSignatureFormat(signature: Uint8Array): Err<SignatureFormatError> | undefined {
  if (signature.length !== SIGNATURE_BYTES) return { error: 'signature-length' }

  const v = signature[V_OFFSET]
  if (v !== 27 && v !== 28) return { error: 'signature-v' }

  const r = readUint256(signature, R_OFFSET)
  const s = readUint256(signature, S_OFFSET)
  if (r === 0n || r >= CURVE_ORDER || s === 0n || s >= CURVE_ORDER) return { error: 'signature-range' }
  if (s > CURVE_ORDER / 2n) return { error: 'high-s' }
  return undefined
}

export interface SignedDigest {
  /** The digest that was signed. */
  readonly id: Hex
  readonly signature: Signature
}

/** Validates the format of an untrusted signature, and recovers its signer. */
export function recoverSigner(
  curve: Curve,
  { id, signature }: SignedDigest,
): Result<{ readonly signer: Address }, SignatureError> {
  const formatError = validateSignatureFormat(signature)
  if (formatError !== undefined) return formatError

  const signer = curve.recover(fromHex(id), signature)
  return signer === undefined ? { error: 'unrecoverable' } : { signer }
}

/**
 * Converts a signature from a cloud key store, which may have a high s and no v, to the canonical form.
 *
 * @param signed - the digest, the signature and its expected signer. Only r and s, the signature's first 64 bytes, are used.
 * @returns undefined if the signature was not made by `signer`
 */
export function toCanonicalSignature(
  curve: Secp256k1,
  signed: { readonly id: Hex; readonly signature: Uint8Array; readonly signer: Address },
): Signature | undefined {
  const { id, signer } = signed
  const signature = new Uint8Array(SIGNATURE_BYTES)
  signature.set(signed.signature.subarray(0, V_OFFSET))

  const s = readUint256(signature, S_OFFSET)
  if (s > CURVE_ORDER / 2n && s < CURVE_ORDER) {
    const lowS = (CURVE_ORDER - s).toString(16).padStart(64, '0')
    signature.set(fromHex(`0x${lowS}`), S_OFFSET)
  }

  // The only way to find v is to try both values.
  for (const v of [27, 28]) {
    signature[V_OFFSET] = v
    const recovered = recoverSigner(curve, { id, signature })
    if (!isErr(recovered) && recovered.signer === signer) return signature
  }
  return undefined
}

/** Builds an Ethereum signature from what the libraries return: the 64 bytes of r and s, and a recovery id. */
export function joinSignature(compactSignature: Uint8Array, recoveryId: number | undefined): Signature {
  // The ids 2 and 3 mean that r overflowed the curve order. That happens once in 2^127 signatures, and v can't express it.
  if (recoveryId !== 0 && recoveryId !== 1) throw new RangeError('this digest cannot be signed with v 27 or 28')
  return Uint8Array.of(...compactSignature, 27 + recoveryId)
}

/** Returns the recovery id that a signature's v stands for, or undefined if v is neither 27 nor 28. */
export function getRecoveryId(signature: Signature): 0 | 1 | undefined {
  const recoveryId = (signature[V_OFFSET] ?? 0) - 27
  return recoveryId === 0 || recoveryId === 1 ? recoveryId : undefined
}

function readUint256(bytes: Uint8Array, offset: number): bigint {
  return BigInt(toHex(bytes.subarray(offset, offset + 32)))
}
