import { getErrorMessage } from '../../lib/errors.ts'
import type { Err } from '../../lib/result.ts'
import { getFirstLine } from '../../lib/text.ts'
import { bytesToAddress } from '../../protocol/address.ts'
import { equalBytes, fromHex } from '../../protocol/hex.ts'
import type { Secp256k1 } from '../../protocol/signature.ts'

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
export function runSelfTest(curve: Secp256k1): Err | undefined {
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
      const signature = Uint8Array.of(...fromHex(r), ...ONE, 27)
      if (curve.recover(ONE, signature) !== undefined) {
        return { error: 'it recovered a signer from an invalid signature' }
      }
    }
    return undefined
  } catch (error) {
    return { error: getFirstLine(getErrorMessage(error)) }
  }
}
