import { createRequire } from 'node:module'
import { getErrorMessage } from '../../lib/errors.ts'
import type { Err } from '../../lib/result.ts'
import { getFirstLine } from '../../lib/text.ts'
import { type Address, bytesToAddress, publicKeyToAddress } from '../../protocol/address.ts'
import { equalBytes, fromHex, toHex } from '../../protocol/hex.ts'
import { nobleSecp256k1 } from '../../protocol/noble-secp256k1.ts'
import { type Secp256k1, joinSignature } from '../../protocol/signature.ts'

export interface LoadedSecp256k1 {
  readonly curve: Secp256k1
  /** Why the JavaScript implementation is used. Undefined if `curve` is libsecp256k1. */
  readonly fallback?: Secp256k1Fallback
}

export interface Secp256k1Fallback {
  /** `not-loaded` if there is no usable binary for this machine, or `wrong-answers` if the binary failed the self-test. */
  readonly code: 'not-loaded' | 'wrong-answers'
  /** A one-line explanation for operators. */
  readonly reason: string
}

/**
 * Returns the native libsecp256k1 if its binary loads and passes a self-test. Otherwise it returns `@noble/secp256k1`, which gives
 * the same results but is about 25 times slower. Loading takes a few milliseconds, and never throws.
 *
 * @param options.load - returns the library, or throws. By default, it loads the optional dependency `secp256k1`
 */
export function loadSecp256k1({ load = loadBindings }: { readonly load?: () => unknown } = {}): LoadedSecp256k1 {
  let library: unknown
  try {
    library = load()
  } catch (error) {
    return { curve: nobleSecp256k1, fallback: { code: 'not-loaded', reason: getFirstLine(getErrorMessage(error)) } }
  }

  const curve = createNativeSecp256k1(library as Libsecp256k1)
  const failure = runSelfTest(curve)
  if (failure === undefined) return { curve }
  return { curve: nobleSecp256k1, fallback: { code: 'wrong-answers', reason: failure.error } }
}

/** Bypasses the package's main module, which silently falls back to its own slow implementation if the binary doesn't load. */
function loadBindings(): unknown {
  return createRequire(import.meta.url)('secp256k1/bindings.js')
}

/** An Ethereum signature consists of r and s (64 bytes), followed by v, which is the recovery id plus this offset. */
const V_OFFSET = 27

const TEST_KEY = fromHex('0x2cdfb3c20a8491bc756c54956d5071e21f2ee1a8b4a3fe7660f7f9949b367188')
const TEST_ADDRESS = bytesToAddress(fromHex('0x1d443bd1e3cd585b0908270c5e6397ee811ef489'))

/** Signatures that an independent library created with {@link TEST_KEY}, one for each value of v. */
const TEST_VECTORS = [
  {
    digest: '0xdfa00e0f49d04d5785db0a138f91f72224fa2c9d9ccaaa8dead900806f68b675',
    signature:
      '0xf6b25de690c9e28e33406a65128b18f16652394d4379fe7891b186b26ef33a2052dc6a04d8fb99baf49b3c2f6deb1c66df23413577089b956fbe548a418250d01b',
  },
  {
    digest: '0x8ec250c4e39ada6ad68b1805f1874bdb1eb0f0ec1ea6361010fba97aa4068d71',
    signature:
      '0x34cb11b8c4be1812330a7cac21d6b7d188d5c55e8f20cd312121d83f178760b96d1baabd3a576f592fe2153ba4c3c9d72a8f88cf7813558b6653d1d2364781761c',
  },
]

/** The number 1 in 32 bytes. */
const ONE = fromHex(`0x${'1'.padStart(64, '0')}`)
/** Values of r for which no public key can be recovered if the digest is 1, s is 1 and v is 27. */
const UNRECOVERABLE_R_VALUES = [
  // The x coordinate of the generator. Recovery results in the point at infinity, which has no address.
  '0x79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798',
  // No point on the curve has the x coordinate 5.
  `0x${'5'.padStart(64, '0')}`,
]

/** Checks an implementation against known results. */
function runSelfTest(curve: Secp256k1): Err | undefined {
  try {
    if (curve.getAddress(TEST_KEY) !== TEST_ADDRESS) return { error: 'it derived the wrong address from a test key' }

    for (const vector of TEST_VECTORS) {
      const digest = fromHex(vector.digest)
      const signature = fromHex(vector.signature)
      if (!equalBytes(curve.sign(digest, TEST_KEY), signature)) {
        return { error: 'it created the wrong signature with a test key' }
      }
      if (curve.recover(digest, signature) !== TEST_ADDRESS) {
        return { error: 'it recovered the wrong signer from a test signature' }
      }
    }

    for (const r of UNRECOVERABLE_R_VALUES) {
      const signature = Uint8Array.of(...fromHex(r), ...ONE, V_OFFSET)
      if (curve.recover(ONE, signature) !== undefined) {
        return { error: 'it recovered a signer from an invalid signature' }
      }
    }
    return undefined
  } catch (error) {
    return { error: getFirstLine(getErrorMessage(error)) }
  }
}

/** The functions that we use from `secp256k1/bindings.js`, which has no type declarations. They throw on invalid input. */
export interface Libsecp256k1 {
  readonly ecdsaSign: (digest: Uint8Array, privateKey: Uint8Array) => { signature: Uint8Array; recid: number }
  readonly ecdsaRecover: (signature: Uint8Array, recid: number, digest: Uint8Array, compressed: boolean) => Uint8Array
  readonly publicKeyCreate: (privateKey: Uint8Array, compressed: boolean) => Uint8Array
}

const PRIVATE_KEY_BYTES = 32
const GROUP_ORDER = fromHex('0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141')

/** The library's exact messages for an invalid key or signature. Any other error is a bug on our side. */
const INVALID_INPUT_MESSAGES: ReadonlySet<string> = new Set([
  'Signature could not be parsed',
  'Public key could not be recover',
  'Private Key is invalid',
])

/** Adapts libsecp256k1 so that its results match those of the JavaScript implementation byte for byte. */
export function createNativeSecp256k1(library: Libsecp256k1): Secp256k1 {
  return {
    implementation: 'libsecp256k1',

    sign(digest, privateKey) {
      const { signature, recid } = library.ecdsaSign(reduceModuloOrder(digest), privateKey)
      return joinSignature(signature, recid)
    },

    recover(digest, signature) {
      // The last of the 65 bytes is v. The library accepts only the recovery ids 0 to 3.
      const recoveryId = (signature[64] ?? 0) - V_OFFSET
      if (recoveryId < 0 || recoveryId > 3) return undefined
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
 * Reducing the digest first makes both implementations create the same signature.
 */
function reduceModuloOrder(digest: Uint8Array): Uint8Array {
  if (Buffer.compare(digest, GROUP_ORDER) < 0) return digest
  const reduced = BigInt(toHex(digest)) - BigInt(toHex(GROUP_ORDER))
  return fromHex(`0x${reduced.toString(16).padStart(64, '0')}`)
}

/** Returns the address of the public key that a library call returns, or undefined if the library rejects the input. */
function tryGetAddress(getPublicKey: () => Uint8Array): Address | undefined {
  try {
    return publicKeyToAddress(getPublicKey())
  } catch (error) {
    if (error instanceof Error && INVALID_INPUT_MESSAGES.has(error.message)) return undefined
    throw error
  }
}
