import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { getPublicKey, hashes, sign } from '@noble/secp256k1'
import { publicKeyToAddress } from './address.ts'
import { recoverAddress } from './recover-address.ts'
import { type Secp256k1, joinSignature } from './signature.ts'

// The library needs these hash functions for synchronous signing.
hashes.sha256 = sha256
hashes.hmacSha256 = (key, message) => hmac(sha256, key, message)

/** The pure JavaScript implementation of secp256k1. It runs everywhere, and is the reference for the faster ones. */
export const nobleSecp256k1: Secp256k1 = {
  implementation: '@noble/secp256k1',

  sign(digest, privateKey) {
    // The library returns the recovery id as the first byte, followed by r and s.
    const recovered = sign(digest, privateKey, { prehash: false, lowS: true, format: 'recovered' })
    return joinSignature(recovered.subarray(1), recovered[0])
  },

  recover: recoverAddress,

  getAddress(privateKey) {
    try {
      return publicKeyToAddress(getPublicKey(privateKey, false))
    } catch {
      // The key is zero, or not below the order of the curve.
      return undefined
    }
  },
}
