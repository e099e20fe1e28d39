import assert from 'node:assert/strict'
import { it } from 'node:test'
import { renderWaitingRoomPage } from '../../../../src/api/pages/waiting-room.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { formatInvitation } from '../../../../src/protocol/members/invitation.ts'
import { ADDRESSES, testMembership } from '../../../helpers/agreements/members/test-membership.ts'

const [localSigner, other, third] = ADDRESSES as [Address, Address, Address]
const joining = testMembership({ state: 'founding', version: undefined, members: [] })
const founder = {
  ...joining,
  current: joining.current && { ...joining.current, members: [{ signer: localSigner, name: 'lagos' }] },
}

it('the waiting room shows the founder the command that adds the connected nodes, once there are enough', () => {
  const requests = [other, third].map((signer, at) => ({ signer, name: `node ${at}`, requestedAt: 0 }))
  const page = renderWaitingRoomPage({ ...founder, requests })
  assert.ok(page.includes(`gossip-price members add ${other.slice(0, 10)} ${third.slice(0, 10)}</pre>`))
  assert.match(page, /confirm each address with its owner[^]*gossip-price members add/)
  assert.match(renderWaitingRoomPage({ ...founder, requests: requests.slice(0, 1) }), /1 more member must ask/)
  assert.doesNotMatch(
    renderWaitingRoomPage({ ...founder, requests, current: undefined }),
    /members add/,
    'of a node that joins',
  )
})

it("the waiting room names an applicant's own node", () => {
  assert.match(renderWaitingRoomPage({ ...joining, current: undefined, ownName: 'quito' }), /<bdi>quito<\/bdi>/)
})

it('the waiting room hides the key of a private network, and escapes names', () => {
  const createInvitation = (networkKey?: Uint8Array): string =>
    formatInvitation({
      network: 'acme-eth',
      pin: { kind: 'founder', founder: localSigner },
      addresses: ['/ip4/8.8.8.8/tcp/8000'],
      networkKey,
    })
  const [open, secret] = [createInvitation(), createInvitation(new Uint8Array(32))]
  assert.ok(renderWaitingRoomPage({ ...founder, invitation: open }).includes(open))
  assert.ok(!renderWaitingRoomPage({ ...founder, invitation: secret }).includes(secret))
  const requests = [{ signer: localSigner, name: '<script>', requestedAt: 0 }]
  assert.ok(!renderWaitingRoomPage({ ...founder, requests }).includes('<script>'))
})
