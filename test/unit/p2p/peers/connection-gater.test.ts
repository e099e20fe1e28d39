import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ConnectionGater, PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type AccessPolicy, createConnectionGater } from '../../../../src/p2p/peers/connection-gater.ts'

const ONE = peerIdFromString('12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp')
const OTHER = peerIdFromString('12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA')

interface TestAccessPolicy extends AccessPolicy {
  readonly banned: Set<string>
  readonly checked: string[]
  limit: number
}

function createAccessPolicy(): TestAccessPolicy {
  const access: TestAccessPolicy = {
    banned: new Set(),
    checked: [],
    limit: 10,
    isBanned: (peerId) => access.banned.has(peerId),
    admitsConnection(peerId) {
      access.checked.push(peerId)
      return access.checked.length <= access.limit
    },
  }
  return access
}

/** Whether a peer is denied: before it is dialled, on an outbound connection, and on an inbound connection. */
async function checkDenied(gater: ConnectionGater, peer: PeerId): Promise<boolean[]> {
  // The gater does not use the connection.
  const connection = {} as Parameters<NonNullable<ConnectionGater['denyInboundEncryptedConnection']>>[1]
  return [
    (await gater.denyDialPeer?.(peer)) ?? false,
    (await gater.denyOutboundEncryptedConnection?.(peer, connection)) ?? false,
    (await gater.denyInboundEncryptedConnection?.(peer, connection)) ?? false,
  ]
}

describe('the connection gater', () => {
  it('allows all peers when nothing is configured', async () => {
    assert.deepEqual(await checkDenied(createConnectionGater([]), ONE), [false, false, false])
  })

  it('denies all but the allowed peers', async () => {
    const gater = createConnectionGater([ONE.toString()])
    assert.deepEqual(await checkDenied(gater, ONE), [false, false, false])
    assert.deepEqual(await checkDenied(gater, OTHER), [true, true, true])
  })

  it('denies a banned peer, in both directions, until the ban ends', async () => {
    const access = createAccessPolicy()
    const gater = createConnectionGater([], access)
    access.banned.add(ONE.toString())
    assert.deepEqual(await checkDenied(gater, ONE), [true, true, true])
    assert.deepEqual(await checkDenied(gater, OTHER), [false, false, false])
    access.banned.clear()
    assert.deepEqual(await checkDenied(gater, ONE), [false, false, false])
  })

  it('checks the connection limit for inbound peers, but not for those that this node dials', async () => {
    const access = createAccessPolicy()
    access.limit = 1
    const gater = createConnectionGater([], access)
    assert.deepEqual(await checkDenied(gater, ONE), [false, false, false])
    assert.deepEqual(await checkDenied(gater, OTHER), [false, false, true])
    assert.deepEqual(access.checked, [ONE.toString(), OTHER.toString()])
  })

  it('does not check the connection limit for a peer that is denied anyway', async () => {
    const access = createAccessPolicy()
    const gater = createConnectionGater([OTHER.toString()], access)
    await checkDenied(gater, ONE)
    assert.deepEqual(access.checked, [])
  })
})
