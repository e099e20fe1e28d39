import { multiaddr } from '@multiformats/multiaddr'
import { bech32m } from '@scure/base'
import { InvalidDataError } from '../../lib/errors.ts'
import { type Result } from '../../lib/result.ts'
import { ADDRESS_BYTES, bytesToAddress } from '../address.ts'
import { encodeUtf8 } from '../../lib/text.ts'
import { fromHex, toHex } from '../hex.ts'
import type { VersionId } from './network-version.ts'
import type { TrustRoot } from './version-chain.ts'
import { isValidName } from '../statement.ts'

/** What a node needs to join a network. With a `networkKey`, it is secret. */
export interface Invitation {
  readonly network: string
  /** What the versions of the network are trusted by: who founds it, or one of them. */
  readonly pin: Exclude<TrustRoot, { readonly kind: 'configured' }>
  /** Multiaddrs of nodes of the network. */
  readonly addresses: readonly string[]
  /** The key of a private network. */
  readonly networkKey: Uint8Array | undefined
}

const PREFIX = 'gp'
const START = `${PREFIX}1`
const ALPHABET = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l'
/** Up to this length the checksum tells which character is wrong. */
const LONGEST = 1_023

/** More would make the QR code too large for a terminal. */
const ADDRESSES_LIMIT = 6
const VERSION_ID_BYTES = 32
const NETWORK_KEY_BYTES = 32

// The first byte. Its other bits are 0, and are left for other kinds of invitations.
const PINS_VERSION = 1
const HAS_NETWORK_KEY = 2

/**
 * An invitation in one line, in bech32m: a byte of flags, the length of the name and the name, the pin, the network key,
 * and the length and bytes of each address. Peer ids at the end of addresses are left out: nodes can be dialled without.
 */
export function formatInvitation({ network, pin, addresses, networkKey }: Invitation): string {
  const flags = (pin.kind === 'version' ? PINS_VERSION : 0) | (networkKey === undefined ? 0 : HAS_NETWORK_KEY)
  const name = encodeUtf8(network)
  const pinned = fromHex(pin.kind === 'version' ? pin.id : pin.founder)
  const dialled = [...new Set(addresses.map(invitedAddress))].slice(0, ADDRESSES_LIMIT)
  const hosts = dialled.map((address) => multiaddr(address).bytes)
  const bytes = [flags, name.length, ...name, ...pinned, ...(networkKey ?? [])]
  for (const host of hosts) bytes.push(host.length, ...host)
  return bech32m.encode(PREFIX, bech32m.toWords(Uint8Array.from(bytes)), LONGEST)
}

/** An address without the peer id at its end, unless it leads through a relay, which needs the id. */
function invitedAddress(address: string): string {
  return address.includes('/p2p-circuit') ? address : address.replace(/\/p2p\/[^/]+$/, '')
}

/**
 * Reads an invitation as people paste it: in capitals, with line breaks, quotes, or `GP_JOIN=` before it.
 *
 * @returns what is wrong with it, when it cannot be used
 */
export function parseInvitation(text: string): Result<Invitation> {
  const characters = text.toLowerCase().replace(/[^a-z0-9]/g, '')
  // The other characters of an invitation are never a 1.
  const line = characters.slice(characters.lastIndexOf(START))
  if (!line.startsWith(START)) return { error: `an invitation begins with ${START}` }
  if (line.length > LONGEST) return { error: 'this is too long for an invitation: paste the invitation alone' }
  const stray = Array.from(line).findIndex((each, index) => index >= START.length && !ALPHABET.includes(each))
  if (stray >= 0) return { error: `${describePlace(line, stray)} is mistyped: no invitation contains it` }
  const words = bech32m.decodeUnsafe(line, LONGEST)?.words
  if (words === undefined) return { error: checksumFault(line) }
  const bytes = bech32m.fromWordsUnsafe(words)
  return (bytes && decode(bytes)) ?? { error: 'this version of gossip-price cannot read it: update gossip-price' }
}

function describePlace(line: string, index: number): string {
  return `"${line.charAt(index)}" after "${line.slice(Math.max(0, index - 4), index)}"`
}

/** Names the wrong character, if there is only one. */
function checksumFault(line: string): string {
  for (let index = START.length; index < line.length; index++) {
    for (const character of ALPHABET) {
      const corrected = `${line.slice(0, index)}${character}${line.slice(index + 1)}`
      if (bech32m.decodeUnsafe(corrected, LONGEST) === undefined) continue
      return `${describePlace(line, index)} is mistyped: compare it with the original`
    }
  }
  return 'its end is missing, or several characters are wrong: copy the whole invitation again'
}

/** @returns undefined when `bytes` are no invitation */
function decode(bytes: Uint8Array): Invitation | undefined {
  let offset = 0
  const take = (length: number): Uint8Array => {
    if (offset + length > bytes.length) throw new InvalidDataError('the invitation is too short')
    offset += length
    return bytes.subarray(offset - length, offset)
  }
  const takeText = (): Uint8Array => take(take(1)[0] ?? 0)
  try {
    const [flags = 0] = take(1)
    const network = new TextDecoder().decode(takeText())
    const pin: Invitation['pin'] =
      (flags & PINS_VERSION) === 0
        ? { kind: 'founder', founder: bytesToAddress(take(ADDRESS_BYTES)) }
        : { kind: 'version', id: toHex(take(VERSION_ID_BYTES)) as VersionId }
    const networkKey = (flags & HAS_NETWORK_KEY) === 0 ? undefined : take(NETWORK_KEY_BYTES).slice()
    const addresses: string[] = []
    while (offset < bytes.length) addresses.push(multiaddr(takeText()).toString())
    const isKnown = flags <= (PINS_VERSION | HAS_NETWORK_KEY) && isValidName(network)
    return isKnown ? { network, pin, addresses, networkKey } : undefined
  } catch {
    return undefined
  }
}
