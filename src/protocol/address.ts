import { encodeUtf8 } from '../lib/text.ts'
import { type Hex, toHex } from './hex.ts'
import { keccak256 } from './keccak.ts'

export const ADDRESS_BYTES = 20

/** An Ethereum address: `0x` followed by 40 lowercase hexadecimal digits. A signer is identified by its address. */
export type Address = Hex & { readonly __brand: 'Address' }

/** Returns whether a value is an address in lowercase, which is the only form that we sign, store and compare. */
export function isAddress(value: unknown): value is Address {
  return typeof value === 'string' && /^0x[0-9a-f]{40}$/.test(value)
}

/**
 * Parses an address that a user typed. A mixed-case address must have a correct EIP-55 checksum. An address that is all
 * lowercase or all uppercase has no checksum.
 *
 * @returns the address in lowercase, or undefined if it is invalid
 */
export function parseAddress(text: string): Address | undefined {
  if (!/^0x[0-9a-fA-F]{40}$/.test(text)) return undefined

  const digits = text.slice(2)
  const address = `0x${digits.toLowerCase()}` as Address
  const hasChecksum = digits !== digits.toLowerCase() && digits !== digits.toUpperCase()
  if (hasChecksum && toChecksumAddress(address) !== text) return undefined
  return address
}

/** Formats an address for display, with the mixed-case checksum of EIP-55. */
export function toChecksumAddress(address: Address): string {
  const digits = address.slice(2)
  const hash = toHex(keccak256(encodeUtf8(digits))).slice(2)
  // A letter is capitalized if the digit at the same position in the hash is 8 or higher.
  const mixedCase = Array.from(digits, (digit, index) => (hash.charAt(index) >= '8' ? digit.toUpperCase() : digit))
  return `0x${mixedCase.join('')}`
}

/**
 * Derives an address from a public key, by taking the last 20 bytes of the key's keccak256 hash.
 *
 * @param publicKey - an uncompressed key of 65 bytes. Its first byte is the prefix 0x04, which is not hashed.
 */
export function publicKeyToAddress(publicKey: Uint8Array): Address {
  const hash = keccak256(publicKey.subarray(1))
  return bytesToAddress(hash.subarray(-ADDRESS_BYTES))
}

/** The caller must pass exactly {@link ADDRESS_BYTES} bytes. */
export function bytesToAddress(bytes: Uint8Array): Address {
  return toHex(bytes) as Address
}
