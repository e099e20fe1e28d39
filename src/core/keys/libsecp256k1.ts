// Adapts the native and the WebAssembly build of libsecp256k1 to the interface `Secp256k1`.

import { createRequire } from 'node:module'
import { type Address, publicKeyToAddress } from '../../protocol/address.ts'
import { fromHex, toHex } from '../../protocol/hex.ts'
import { type Secp256k1, getRecoveryId, joinSignature } from '../../protocol/signature.ts'
import { requireTinySecp256k1 } from './require-tiny-secp256k1.cjs'

/** The functions that we use, as `secp256k1/bindings.js` defines them. Invalid input makes them throw or return null. */
export interface Libsecp256k1 {
  readonly ecdsaSign: (digest: Uint8Array, privateKey: Uint8Array) => { signature: Uint8Array; recid: number }
  readonly ecdsaRecover: (
    signature: Uint8Array,
    recid: 0 | 1,
    digest: Uint8Array,
    compressed: boolean,
  ) => Uint8Array | null
  readonly publicKeyCreate: (privateKey: Uint8Array, compressed: boolean) => Uint8Array | null
}

/**
 * Loads the optional dependency `secp256k1`. This bypasses its main module, which silently falls back to its own slow implementation.
 *
 * @throws if the package is not installed, or has no binary for this platform
 */
export function loadNativeLibrary(): Libsecp256k1 {
  return createRequire(import.meta.url)('secp256k1/bindings.js') as Libsecp256k1
}

/** @throws if Node.js runs without WebAssembly, or if the `.wasm` file is missing */
export function loadWasmLibrary(): Libsecp256k1 {
  const { signRecoverable, recover, pointFromScalar } = requireTinySecp256k1()
  return {
    ecdsaSign(digest, privateKey) {
      const { signature, recoveryId } = signRecoverable(digest, privateKey)
      return { signature, recid: recoveryId }
    },
    ecdsaRecover: (signature, recid, digest, compressed) => recover(digest, signature, recid, compressed),
    publicKeyCreate: pointFromScalar,
  }
}

const PRIVATE_KEY_BYTES = 32
const GROUP_ORDER = fromHex('0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141')

/** The libraries' exact messages for an invalid key or signature. Any other error is a bug on our side. */
const INVALID_INPUT_MESSAGES: ReadonlySet<string> = new Set([
  // secp256k1
  'Signature could not be parsed',
  'Public key could not be recover',
  'Private Key is invalid',
  // tiny-secp256k1
  'Expected Signature',
  'Expected Private',
])

/** Adapts libsecp256k1 so that its results match those of the JavaScript implementation byte for byte. */
export function adaptLibsecp256k1(implementation: string, library: Libsecp256k1): Secp256k1 {
  return {
    implementation,

    sign(digest, privateKey) {
      const { signature, recid } = library.ecdsaSign(reduceModuloOrder(digest), privateKey)
      return joinSignature(signature, recid)
    },

    recover(digest, signature) {
      const recoveryId = getRecoveryId(signature)
      if (recoveryId === undefined) return undefined
      return tryGetAddress(() => library.ecdsaRecover(signature.subarray(0, 64), recoveryId, digest, false))
    },

    getAddress(privateKey) {
      if (privateKey.length !== PRIVATE_KEY_BYTES) return undefined
      return tryGetAddress(() => library.publicKeyCreate(privateKey, false))
    },
  }
}

/**
 * RFC 6979 (section 2.3.4) derives the nonce from the digest modulo the group order, but the library uses the digest as given.
 * Reducing the digest first makes all implementations create the same signature.
 */
function reduceModuloOrder(digest: Uint8Array): Uint8Array {
  if (Buffer.compare(digest, GROUP_ORDER) < 0) return digest
  const reduced = BigInt(toHex(digest)) - BigInt(toHex(GROUP_ORDER))
  return fromHex(`0x${reduced.toString(16).padStart(64, '0')}`)
}

/** Returns the address of the public key that a library call returns, or undefined if the library rejects the input. */
function tryGetAddress(getPublicKey: () => Uint8Array | null): Address | undefined {
  try {
    const publicKey = getPublicKey()
    return publicKey === null ? undefined : publicKeyToAddress(publicKey)
  } catch (error) {
    if (error instanceof Error && INVALID_INPUT_MESSAGES.has(error.message)) return undefined
    throw error
  }
}
