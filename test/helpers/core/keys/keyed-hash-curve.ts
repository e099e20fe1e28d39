import { createHash } from 'node:crypto'
import { type Address, bytesToAddress } from '../../../../src/protocol/address.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import type { Secp256k1 } from '../../../../src/protocol/signature.ts'
import type { Signature } from '../../../../src/protocol/statement.ts'
import { testCurve } from '../../protocol/statements.ts'

/**
 * Replaces the elliptic curve in tests that do not depend on its arithmetic: hundreds of times faster, and without any
 * security. A signature contains its signer and a hash that binds the digest. A changed byte makes it a signature of an
 * unknown signer, as on the real curve. Keys have their real addresses.
 *
 *     r = 01 ‖ variant ‖ 00 × 10 ‖ address (20)     s = 01 ‖ hash(digest, variant, address) (31)     v = 27
 */
export interface KeyedHashCurve extends Secp256k1 {
  /** The number of signatures recovered so far. */
  readonly recoveries: number
  /** Another signature of the same signer over the same digest, as with another nonce. */
  signAgain(digest: Uint8Array, privateKey: Uint8Array): Signature
}

/** A well-formed signature from which no key can be recovered. */
export const UNRECOVERABLE: Signature = compose({
  variant: 0xff,
  address: new Uint8Array(20),
  hash: new Uint8Array(31),
})

export function createKeyedHashCurve(): KeyedHashCurve {
  let recoveries = 0
  const addresses = new Map<string, Address | undefined>()

  function getAddress(privateKey: Uint8Array): Address | undefined {
    const key = Buffer.from(privateKey).toString('hex')
    if (!addresses.has(key)) addresses.set(key, testCurve.getAddress(privateKey))
    return addresses.get(key)
  }

  function sign(digest: Uint8Array, key: { readonly privateKey: Uint8Array; readonly variant: number }): Signature {
    const signer = getAddress(key.privateKey)
    if (signer === undefined) throw new RangeError('no private key')
    const signed = { variant: key.variant, address: fromHex(signer) }
    return compose({ ...signed, hash: bind(digest, signed) })
  }

  return {
    implementation: 'keyed hash, for tests',
    get recoveries() {
      return recoveries
    },
    sign: (digest, privateKey) => sign(digest, { privateKey, variant: 0 }),
    signAgain: (digest, privateKey) => sign(digest, { privateKey, variant: 1 }),
    recover(digest, signature) {
      recoveries += 1
      const variant = signature[1] ?? 0
      if (variant === 0xff) return undefined
      const address = signature.subarray(12, 32)
      const again = compose({ variant, address, hash: bind(digest, { variant, address }) })
      const genuine = Buffer.compare(again, signature) === 0
      return bytesToAddress(genuine ? address : sha256(digest, signature).subarray(0, 20))
    },
    getAddress,
  }
}

function bind(digest: Uint8Array, signed: { readonly variant: number; readonly address: Uint8Array }): Uint8Array {
  return sha256(digest, Uint8Array.of(signed.variant), signed.address).subarray(0, 31)
}

function compose(parts: {
  readonly variant: number
  readonly address: Uint8Array
  readonly hash: Uint8Array
}): Signature {
  const signature = new Uint8Array(65)
  signature[0] = 1
  signature[1] = parts.variant
  signature.set(parts.address, 12)
  signature[32] = 1
  signature.set(parts.hash, 33)
  signature[64] = 27
  return signature
}

function sha256(...parts: readonly Uint8Array[]): Uint8Array {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest()
}
