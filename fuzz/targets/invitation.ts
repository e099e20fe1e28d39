import { isDeepStrictEqual } from 'node:util'
import { bech32m } from '@scure/base'
import * as fc from 'fast-check'
import { selectInvitationAddresses } from '../../src/agreements/members/known-addresses.ts'
import { isErr } from '../../src/lib/result.ts'
import { type Invitation, formatInvitation, parseInvitation } from '../../src/protocol/members/invitation.ts'
import type { VersionId } from '../../src/protocol/members/network-version.ts'
import { isValidName } from '../../src/protocol/statement.ts'
import { alice } from '../../test/helpers/protocol/statements.ts'
import { generateInputs } from '../mutations/generate-inputs.ts'
import { type Target, assertRule, decodeUtf8, encodeUtf8 } from '../target.ts'
import { PEER_ID } from './addresses.ts'

const FOUNDER_PIN = { kind: 'founder', founder: alice.address } as const
const VERSION_PIN = { kind: 'version', id: `0x${'ab'.repeat(32)}` as VersionId } as const
const NETWORK_KEY = new Uint8Array(32).fill(7)
const ADDRESSES = [
  '/ip4/192.0.2.1/tcp/8000',
  '/ip6/2001:db8::1/tcp/8000/ws',
  '/dns4/oslo.example.com/tcp/8000',
  `/ip4/192.0.2.2/tcp/8000/p2p/${PEER_ID}/p2p-circuit`,
]
const INVITATIONS = [
  { network: 'a', pin: FOUNDER_PIN, addresses: [], networkKey: undefined },
  { network: 'acme-eth', pin: VERSION_PIN, addresses: ADDRESSES, networkKey: undefined },
  { network: 'acme-eth', pin: FOUNDER_PIN, addresses: ADDRESSES.slice(0, 1), networkKey: NETWORK_KEY },
].map(formatInvitation)
/** An error quotes a mistyped character and the four before it. Any more could reveal a private network's key. */
const LONG_QUOTE = /"[a-z0-9]{5,}"/

/** The line that a member sends to somebody who wants to join. */
export const invitation: Target = {
  name: 'invitation',
  description: 'invitations, mistyped or with a valid checksum',
  format: 'text',
  words: ['gp1', 'GP_JOIN=', '"', '\n', ' ', 'q', 'b', '1'],
  seeds: () => INVITATIONS.map(encodeUtf8),
  generateInputs() {
    // No mutation of the text passes the checksum, but the sender of an invitation can compute it for any payload.
    const payloads = generateInputs({ ...invitation, format: 'bytes', seeds: () => INVITATIONS.map(getPayload) })
    return fc.oneof(
      { weight: 1, arbitrary: generateInputs(invitation) },
      { weight: 9, arbitrary: payloads.map(encodePayload) },
    )
  },
  createDecoder: () => (input) => {
    const parsed = parseInvitation(decodeUtf8(input))
    if (isErr(parsed)) {
      assertRule(!LONG_QUOTE.test(parsed.error), 'an error quotes only a few characters')
      return parsed.error.includes('cannot read') ? 'unreadable' : 'mistyped'
    }

    assertRule(isValidName(parsed.network), "the network's name is valid")
    assertRule(parsed.networkKey === undefined || parsed.networkKey.length === 32, 'a key has 32 bytes')
    checkPassingOn(parsed)
    return 'valid'
  },
}

/** A node saves the addresses, and puts them into its own invitations. Those may shorten them, or leave some out. */
function checkPassingOn(parsed: Invitation): void {
  const addresses = selectInvitationAddresses({ own: [], members: [] }, parsed.addresses, [])
  const passedOn = parseInvitation(formatInvitation({ ...parsed, addresses }))
  const isSame = isDeepStrictEqual({ ...passedOn, addresses: [] }, { ...parsed, addresses: [] })
  assertRule(isSame, 'the network, the pin and the key survive a round trip')
}

function getPayload(text: string): Uint8Array {
  return bech32m.fromWords(bech32m.decode(text as `gp1${string}`, false).words)
}

function encodePayload(payload: Uint8Array): Uint8Array {
  return encodeUtf8(bech32m.encode('gp', bech32m.toWords(payload), false))
}
