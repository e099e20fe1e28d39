import { getPublicKey } from '@noble/secp256k1'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import type { Signature } from '../../../../src/protocol/statement.ts'

/** n, the order of the group. */
export const ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n
/** p, the field prime: coordinates are below it. */
export const FIELD = 2n ** 256n - 2n ** 32n - 977n
/** The generator. Its y is even, so v is 27. */
export const GENERATOR_X = 0x79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798n
export const LARGEST = 2n ** 256n - 1n

/** 32 bytes, big-endian. */
export function toBytes32(value: bigint): Uint8Array {
  return fromHex(`0x${value.toString(16).padStart(64, '0')}`)
}

export function toBigInt(bytes: Uint8Array): bigint {
  return BigInt(toHex(bytes))
}

export function joinSignature(parts: { readonly r: bigint; readonly s: bigint; readonly v: number }): Signature {
  return Uint8Array.of(...toBytes32(parts.r), ...toBytes32(parts.s), parts.v)
}

/** r, s and v of 65 bytes. */
export function splitSignature(signature: Signature): { r: bigint; s: bigint; v: number } {
  const [r, s] = [toBigInt(signature.subarray(0, 32)), toBigInt(signature.subarray(32, 64))]
  return { r, s, v: signature[64] ?? 0 }
}

/** (r, n − s, v′): the equivalent signature with the other s. */
export function negateS(signature: Signature): Signature {
  const { r, s, v } = splitSignature(signature)
  return joinSignature({ r, s: ORDER - s, v: 55 - v })
}

/**
 * A well-formed signature without a public key. Recovery computes the point r⁻¹(sR − zG), which is infinity for R = kG
 * and s = z/k.
 */
export function createInfinitySignature(digest: Uint8Array, k: bigint): Signature {
  const point = getPublicKey(toBytes32(k), false)
  const s = (toBigInt(digest) * invert(k)) % ORDER
  const isOdd = ((point[64] ?? 0) & 1) === 1
  const signature = joinSignature({ r: toBigInt(point.subarray(1, 33)), s, v: isOdd ? 28 : 27 })
  return s > ORDER / 2n ? negateS(signature) : signature
}

/** The modular inverse by Fermat’s little theorem: k^(n − 2) mod n. */
function invert(k: bigint): bigint {
  let result = 1n
  for (let base = k % ORDER, exponent = ORDER - 2n; exponent > 0n; exponent >>= 1n) {
    if (exponent & 1n) result = (result * base) % ORDER
    base = (base * base) % ORDER
  }
  return result
}
