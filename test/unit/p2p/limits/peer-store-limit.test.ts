import assert from 'node:assert/strict'
import { it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { SLICE_MS } from '../../../../src/lib/time-slices.ts'
import { getPeerStoreOptions } from '../../../../src/p2p/limits/peer-store-limit.ts'
import { UNKNOWN_PEERS_BUDGET, UnknownPeerBudget } from '../../../../src/p2p/limits/unknown-peer-budget.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { UNDIALABLE_ADDRESS } from '../../../helpers/p2p/dht-messages.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('lets the event loop run between slow writes to the peer store', async () => {
  const clock = new ManualClock()
  const budget = new UnknownPeerBudget(
    { clock, logger: new RecordingLogger() },
    { size: UNKNOWN_PEERS_BUDGET, isUnknownPeer: () => true, readCpuMs: () => 0 },
  )
  const { peerId, peerStore } = await createLibp2p({ start: false, peerStore: getPeerStoreOptions(clock, budget) })
  const write = () => peerStore.merge(peerId, { multiaddrs: [multiaddr(UNDIALABLE_ADDRESS)] })

  await write()
  clock.compute(SLICE_MS)
  const second = write()
  assert.equal(await Promise.race([second, clock.settle()]), undefined)
  await clock.advance(0)
  assert.equal((await second).addresses.length, 1)
})
