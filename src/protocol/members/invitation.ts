import { multiaddr } from '@multiformats/multiaddr'
import { bech32m } from '@scure/base'
import { InvalidDataError } from '../../lib/errors.ts'
import type { Result } from '../../lib/result.ts'
import { encodeUtf8 } from '../../lib/text.ts'
import { ADDRESS_BYTES, bytesToAddress } from '../address.ts'
import { fromHex, toHex } from '../hex.ts'
import { isValidName } from '../statement.ts'
import type { VersionId } from './network-version.ts'
import type { TrustRoot } from './version-chain.ts'

/** Everything that a node needs to join a network. An invitation with a `networkKey` is a secret. */
export interface Invitation {
  readonly network: string
  /**
   * What the invited node trusts. That is the id of a *version*, a signed list of the network's members and settings, or the
   * founder's address if there is no version yet.
   */
  readonly pin: Exclude<TrustRoot, { readonly kind: 'configured' }>
  /** The multiaddrs of some of the network's nodes. */
  readonly addresses: readonly string[]
  /** The shared key of a private network. */
  readonly networkKey: Uint8Array | undefined
}

const BECH32_PREFIX = 'gp'
/** Bech32 separates the prefix from the data with a 1. */
const INVITATION_START = `${BECH32_PREFIX}1`
const BECH32_ALPHABET = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l'
/** Up to this length, the checksum can locate a single wrong character. */
const MAX_LENGTH = 1_023
const CHECKSUM_LENGTH = 6
/** Each character encodes 5 bits. */
const MAX_PAYLOAD_BYTES = Math.floor(((MAX_LENGTH - INVITATION_START.length - CHECKSUM_LENGTH) * 5) / 8)
/** The length of an address has to fit into one byte. */
const MAX_ADDRESS_BYTES = 255

/** With more addresses, the invitation's QR code would be too large for a terminal. */
const MAX_ADDRESSES = 6
const VERSION_ID_BYTES = 32
const NETWORK_KEY_BYTES = 32

// The flags in the first byte. Its other bits must be 0, and are reserved for future kinds of invitations.
const FLAG_PINS_VERSION = 1
const FLAG_HAS_NETWORK_KEY = 2
const ALL_FLAGS = FLAG_PINS_VERSION | FLAG_HAS_NETWORK_KEY

/**
 * Encodes an invitation as one line of bech32m. The payload consists of a byte of flags, the network's name, the pin, the network
 * key if there is one, and the addresses. The name and each address are preceded by their length in one byte.
 *
 * Addresses that don't fit are left out, because they can come from other members, who may announce host names of any length.
 */
export function formatInvitation({ network, pin, addresses, networkKey }: Invitation): string {
  let flags = 0
  if (pin.kind === 'version') flags |= FLAG_PINS_VERSION
  if (networkKey !== undefined) flags |= FLAG_HAS_NETWORK_KEY

  const nameBytes = encodeUtf8(network)
  const pinBytes = fromHex(pin.kind === 'version' ? pin.id : pin.founder)
  const payload = [flags, nameBytes.length, ...nameBytes, ...pinBytes, ...(networkKey ?? [])]

  const shortAddresses = [...new Set(addresses.map(shortenAddress))].slice(0, MAX_ADDRESSES)
  for (const address of shortAddresses) {
    const bytes = encodeAddress(address)
    if (bytes === undefined) continue
    const fits = bytes.length <= MAX_ADDRESS_BYTES && payload.length + 1 + bytes.length <= MAX_PAYLOAD_BYTES
    if (fits) payload.push(bytes.length, ...bytes)
  }
  return bech32m.encode(BECH32_PREFIX, bech32m.toWords(Uint8Array.from(payload)), MAX_LENGTH)
}

/** Returns undefined for a malformed address. An invitation can contain one that is readable, but can't be encoded again. */
function encodeAddress(address: string): Uint8Array | undefined {
  try {
    return multiaddr(address).bytes
  } catch {
    return undefined
  }
}

/** Removes the peer id from the end of an address. The id is only needed to dial an address that goes through a relay. */
function shortenAddress(address: string): string {
  if (address.includes('/p2p-circuit')) return address
  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** Parses an invitation. It tolerates what pasting tends to add: upper case, line breaks, quotes and a leading `GP_JOIN=`. */
export function parseInvitation(text: string): Result<Invitation> {
  const characters = text.toLowerCase().replace(/[^a-z0-9]/g, '')
  // Skip any text before the invitation. Its data never contains a 1, so the last `gp1` is always its start.
  const encoded = characters.slice(characters.lastIndexOf(INVITATION_START))
  if (!encoded.startsWith(INVITATION_START)) return { error: `an invitation begins with ${INVITATION_START}` }
  if (encoded.length > MAX_LENGTH) return { error: 'this is too long for an invitation: paste only the invitation' }

  for (let index = INVITATION_START.length; index < encoded.length; index++) {
    if (BECH32_ALPHABET.includes(encoded.charAt(index))) continue
    return { error: `${describeCharacter(encoded, index)} is mistyped: invitations never contain this character` }
  }

  const words = bech32m.decodeUnsafe(encoded, MAX_LENGTH)?.words
  if (words === undefined) return { error: explainChecksumError(encoded) }

  // Bech32 decodes to 5-bit *words*, which are regrouped into bytes.
  const payload = bech32m.fromWordsUnsafe(words)
  const invitation = payload && decodePayload(payload)
  return invitation ?? { error: 'this version of gossip-price cannot read the invitation: update gossip-price' }
}

/** Quotes a character together with those before it, so that the user can find it. */
function describeCharacter(encoded: string, index: number): string {
  const preceding = encoded.slice(Math.max(0, index - 4), index)
  return `"${encoded.charAt(index)}" after "${preceding}"`
}

/** Tries every single-character correction, in order to tell the user which character is wrong. */
function explainChecksumError(encoded: string): string {
  for (let index = INVITATION_START.length; index < encoded.length; index++) {
    for (const character of BECH32_ALPHABET) {
      const corrected = `${encoded.slice(0, index)}${character}${encoded.slice(index + 1)}`
      if (bech32m.decodeUnsafe(corrected, MAX_LENGTH) === undefined) continue
      return `${describeCharacter(encoded, index)} is mistyped: compare it with the original`
    }
  }
  return 'its end is missing, or several characters are wrong: copy the whole invitation again'
}

/** @returns undefined if the payload is malformed, or uses flags that this release doesn't know */
function decodePayload(payload: Uint8Array): Invitation | undefined {
  let offset = 0
  const readBytes = (length: number): Uint8Array => {
    if (offset + length > payload.length) throw new InvalidDataError('the invitation is too short')
    const bytes = payload.subarray(offset, offset + length)
    offset += length
    return bytes
  }
  const readByte = (): number => readBytes(1)[0] ?? 0
  const readLengthPrefixed = (): Uint8Array => readBytes(readByte())
  const readPin = (isVersion: boolean): Invitation['pin'] => {
    if (isVersion) return { kind: 'version', id: toHex(readBytes(VERSION_ID_BYTES)) as VersionId }
    return { kind: 'founder', founder: bytesToAddress(readBytes(ADDRESS_BYTES)) }
  }

  try {
    const flags = readByte()
    const network = new TextDecoder().decode(readLengthPrefixed())
    const hasUnknownFlags = flags > ALL_FLAGS
    if (hasUnknownFlags || !isValidName(network)) return undefined

    const pin = readPin((flags & FLAG_PINS_VERSION) !== 0)
    const hasNetworkKey = (flags & FLAG_HAS_NETWORK_KEY) !== 0
    const networkKey = hasNetworkKey ? readBytes(NETWORK_KEY_BYTES).slice() : undefined
    const addresses: string[] = []
    while (offset < payload.length) addresses.push(multiaddr(readLengthPrefixed()).toString())
    return { network, pin, addresses, networkKey }
  } catch {
    return undefined
  }
}
