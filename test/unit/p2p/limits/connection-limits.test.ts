import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Connection } from '@libp2p/interface'
import { findSurplusConnections } from '../../../../src/p2p/limits/connection-limits.ts'

/** Returns the positions of the surplus connections, given the peer of each connection from the oldest to the newest. */
function findSurplus(peerIds: readonly string[]): number[] {
  const connections = peerIds.map((remotePeer, open) => ({ remotePeer, timeline: { open } }) as unknown as Connection)
  const surplus = findSurplusConnections(connections, (peerId) => peerId.startsWith('stranger'))
  return surplus.map(({ timeline }) => timeline.open)
}

function listStrangers(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `stranger ${index}`)
}

describe('findSurplusConnections', () => {
  it('keeps the four newest connections of each peer', () => {
    assert.deepEqual(findSurplus(['honest', ...Array<string>(6).fill('liar')]), [1, 2])
  })

  it('keeps the 150 oldest and the 50 newest unknown peers, and a signer besides', () => {
    assert.deepEqual(findSurplus([...listStrangers(202), 'signer']), [150, 151])
  })

  it("closes an unknown peer's second connection to make room for another's first", () => {
    assert.deepEqual(findSurplus(['stranger 0', ...listStrangers(200)]), [1])
  })
})
