import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseInvitationValue } from '../../../../src/config/parse-keys.ts'
import { isErr } from '../../../../src/lib/result.ts'
import { type Invitation, formatInvitation, parseInvitation } from '../../../../src/protocol/members/invitation.ts'
import type { VersionId } from '../../../../src/protocol/members/network-version.ts'
import { testSigners } from '../../../helpers/protocol/statements.ts'

const [{ address: founder } = assert.fail()] = testSigners(1)

const invitation: Invitation = {
  network: 'acme-eth',
  pin: { kind: 'founder', founder },
  addresses: ['/ip4/198.51.100.7/tcp/8000', '/dns4/lagos.example.com/tcp/443/wss'],
  networkKey: undefined,
}
const text = formatInvitation(invitation)

const getParseError = (pasted: string): string => {
  const parsed = parseInvitation(pasted)
  return isErr(parsed) ? parsed.error : assert.fail('the invitation is accepted')
}

describe('an invitation', () => {
  it('round-trips all fields, except for peer ids that are not needed for dialing', () => {
    assert.match(text, /^gp1[a-z0-9]+$/)
    assert.deepEqual(parseInvitation(text), invitation)
    const secret: Invitation = {
      ...invitation,
      pin: { kind: 'version', id: `0x${'5a'.repeat(32)}` as VersionId },
      networkKey: new Uint8Array(32).fill(7),
    }
    assert.deepEqual(parseInvitation(formatInvitation(secret)), secret)
    const peer = '12D3KooWQYV9dGMFoRzNStwpXztXaBUjtPqi6aU76ZgUriHhKust'
    const addresses = invitation.addresses.map((address) => `${address}/p2p/${peer}`)
    assert.equal(formatInvitation({ ...invitation, addresses }), text)
    const relayed = [`/ip4/198.51.100.7/tcp/8000/p2p/${peer}/p2p-circuit/p2p/${peer}`]
    assert.deepEqual(parseInvitation(formatInvitation({ ...invitation, addresses: relayed })), {
      ...invitation,
      addresses: relayed,
    })
  })

  it('leaves out an address with a malformed relay, which a node can have from its own invitation', () => {
    const addresses = ['/ip4/192.0.2.1/tcp/8000/p2p/LUv/p2p-circuit', ...invitation.addresses]
    assert.equal(formatInvitation({ ...invitation, addresses }), text)
  })

  it('is parsed despite the changes that pasting introduces', () => {
    const half = text.length / 2
    const broken = `${text.slice(0, half)}\r\n  > ${text.slice(half)}`
    const pasted = [
      text.toUpperCase(),
      ` "${text}"\n`,
      `export GP_JOIN='${text}'`,
      `gossip-price join ${text}.`,
      broken,
    ]
    for (const variant of pasted) assert.deepEqual(parseInvitation(variant), invitation, variant)
  })

  it('is rejected with a specific reason when it is invalid', () => {
    const at = 20
    const replacement = text.charAt(at) === 'q' ? 'p' : 'q'
    const mistyped = `${text.slice(0, at)}${replacement}${text.slice(at + 1)}`
    const context = `"${replacement}" after "${text.slice(at - 4, at)}"`
    assert.equal(getParseError(mistyped).split(':', 1)[0], `${context} is mistyped`)
    assert.match(
      getParseError(`${text.slice(0, at)}o${text.slice(at + 1)}`),
      /^"o" after .* invitations never contain this character$/,
    )
    assert.match(getParseError(text.slice(0, -5)), /its end is missing/)
    assert.match(getParseError('0x1d4486a2'), /begins with gp1/)
    assert.match(getParseError(text.repeat(20).replaceAll('gp1', '')), /begins with gp1/)
    assert.match(getParseError(`gp1${'q'.repeat(2_000)}`), /too long/)
  })

  it('can be configured in a variable or a file, and its content is never shown', () => {
    const files = { read: (path: string) => (path === 'join' ? { text: `${text}\n` } : { reason: 'no such file' }) }
    for (const value of [text, '@join']) {
      const parsed = parseInvitationValue(value, files)
      assert.ok('value' in parsed)
      assert.deepEqual(parsed.value.reveal(), invitation)
      assert.equal(JSON.stringify(parsed), '{"value":"[redacted]"}')
    }
    assert.ok('error' in parseInvitationValue(text.slice(0, -5), files))
  })

  it('leaves out the addresses that do not fit, because other members choose theirs', () => {
    const [tooLong = '', ...long] = [300, 230, 231, 232].map((length) => `/dns4/${'a'.repeat(length)}/tcp/8000`)
    const addresses = [tooLong, ...long, ...invitation.addresses]
    assert.deepEqual(parseInvitation(formatInvitation({ ...invitation, addresses })), {
      ...invitation,
      addresses: [...long.slice(0, 2), ...invitation.addresses],
    })
  })
})
