import { encodeUtf8 } from '../lib/text.ts'
import { type Hex, toHex } from './hex.ts'
import { keccak256 } from './keccak.ts'

export const ADDRESS_BYTES = 20

/** An Ethereum address: `0x` and 40 lower-case hexadecimal digits. Signers are identified by it. */
export type Address = Hex & { readonly __brand: 'Address' }

/** Whether a value is an address in the only form used. */
export function isAddress(value: unknown): value is Address {
  return typeof value === 'string' && /^0x[0-9a-f]{40}$/.test(value)
}

/**
 * Reads an address. In mixed case it must carry a correct EIP-55 checksum; in one case it carries none.
 *
 * @returns undefined when `text` is no address
 */
export function parseAddress(text: string): Address | undefined {
  if (!/^0x[0-9a-fA-F]{40}$/.test(text)) return undefined
  const digits = text.slice(2)
  const address = `0x${digits.toLowerCase()}` as Address
  if (digits === digits.toLowerCase() || digits === digits.toUpperCase()) return address
  return toChecksumAddress(address) === text ? address : undefined
}

/** The address with its EIP-55 checksum, for people. */
export function toChecksumAddress(address: Address): string {
  const digits = address.slice(2)
  const hash = toHex(keccak256(encodeUtf8(digits))).slice(2)
  const checked = Array.from(digits, (digit, index) => (hash.charAt(index) >= '8' ? digit.toUpperCase() : digit))
  return `0x${checked.join('')}`
}

/**
 * The address of a public key: the last 20 bytes of its keccak256.
 *
 * @param publicKey - uncompressed, 65 bytes, first byte 4
 */
export function publicKeyToAddress(publicKey: Uint8Array): Address {
  return bytesToAddress(keccak256(publicKey.subarray(1)).subarray(12))
}

/** @param bytes - {@link ADDRESS_BYTES} long */
export function bytesToAddress(bytes: Uint8Array): Address {
  return toHex(bytes) as Address
}
