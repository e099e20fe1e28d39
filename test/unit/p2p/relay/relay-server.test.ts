import assert from 'node:assert/strict'
import { it } from 'node:test'
import { hasRoomFor } from '../../../../src/p2p/relay/relay-server.ts'

/** Opens as many relayed connections as allowed for each peer in turn and counts them. */
function fill(peers: readonly string[], isKnown: boolean): { readonly counts: number[]; readonly all: Connections } {
  const all: Connections = []
  const counts = peers.map((peer) => {
    let count = 0
    for (; ; count++) {
      const connection = { peers: [`other ${all.length}`, peer] as const, isKnown }
      if (!hasRoomFor(connection, all)) return count
      all.push(connection)
    }
  })
  return { counts, all }
}
type Connections = Parameters<typeof hasRoomFor>[0][]

it('a relay allows 16 connections for an unknown peer and 64 for the peer of a signer', () => {
  assert.deepEqual(fill(['peer'], false).counts, [16])
  assert.deepEqual(fill(['peer'], true).counts, [64])
})

it('unknown peers cannot use up the relay connections reserved for signers', () => {
  const unknownPeers = fill(
    Array.from({ length: 20 }, (_, index) => `unknown ${index}`),
    false,
  )
  assert.equal(unknownPeers.all.length, 256)
  assert.ok(hasRoomFor({ peers: ['signer', 'other signer'], isKnown: true }, unknownPeers.all))
})

it("one signer cannot use up another signer's relay connections", () => {
  const fromLiar = { peers: ['liar', 'signer'] as const, isKnown: true }
  const four = [fromLiar, fromLiar, fromLiar, fromLiar]
  assert.deepEqual([hasRoomFor(fromLiar, four.slice(1)), hasRoomFor(fromLiar, four)], [true, false])
  assert.ok(hasRoomFor({ peers: ['honest', 'signer'], isKnown: true }, four))
})
