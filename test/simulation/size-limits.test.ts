import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ExchangePeer } from '../../simulation/exchange/exchange-peer.ts'
import { createProtobufDisguises } from '../../simulation/liar/protobuf-disguises.ts'
import { fillSyncMessage } from '../../simulation/liar/sync-filler.ts'
import type { GossipPeer } from '../../simulation/network/gossip-peer.ts'
import { createSimulatedStreams } from '../../simulation/network/request-streams.ts'
import { MachineClock, ProcessClock } from '../../simulation/runtime/process-clock.ts'
import { createRandomStreams } from '../../simulation/runtime/random-streams.ts'
import { Scheduler } from '../../simulation/runtime/scheduler.ts'
import { createScenario } from '../../simulation/scenario.ts'
import { createWorld } from '../../simulation/world.ts'
import type { RequestProtocol, RequestStreams } from '../../src/p2p/sync/request-streams.ts'
import {
  MAX_DAYS_PER_PAGE,
  MAX_LEAVES_PER_PAGE,
  MAX_PENDING_PER_PAGE,
  SYNC_PROTOCOL,
  type SyncResponse,
  decodeSyncResponse,
  encodeSyncResponse,
} from '../../src/p2p/sync/sync-messages.ts'

const SECOND_US = 1_000_000
const random = createRandomStreams(1)('size limits')

/** Checks that messages of exactly the maximum size get through to the peer `server`, and that longer ones don't. */
async function assertLimits(
  { requestLimit, responseLimit }: RequestProtocol,
  { scheduler, client, server }: { scheduler: Scheduler; client: RequestStreams; server: RequestStreams },
): Promise<void> {
  let responseBytes = 0
  server.serve(async () => new Uint8Array(responseBytes))
  const outcomes: string[] = []
  for (const [extraRequestBytes = 0, extraResponseBytes = 0] of [
    [0, 0],
    [1, 0],
    [0, 1],
  ]) {
    responseBytes = responseLimit + extraResponseBytes
    const request = new Uint8Array(requestLimit + extraRequestBytes)
    const settled = Promise.allSettled([client.request('server', request, new AbortController().signal)])
    await scheduler.run(scheduler.nowUs + 5 * SECOND_US)
    const [{ status }] = await settled
    outcomes.push(status)
  }
  assert.deepEqual(outcomes, ['fulfilled', 'rejected', 'rejected'])
}

describe('simulated streams have size limits', () => {
  it('in the sync protocol', async () => {
    const { scheduler, network, router } = createWorld(createScenario({ seed: 1, nodes: 2, rounds: 1, faults: [] }))
    const join = (peerId: string, index: number): RequestStreams => {
      const localPeer: GossipPeer = network.join({
        peerId,
        index,
        access: { isBanned: () => false },
        receivesFrom: () => false,
        getPeerGoal: () => ({ targetPeers: 1, requiredPeers: [] }),
      })
      localPeer.start()
      return createSimulatedStreams({ localPeer, router, findPeer: (id) => network.findPeer(id) })
    }
    const [client, server] = [join('client', 0), join('server', 1)]
    await scheduler.run(SECOND_US)
    await assertLimits(SYNC_PROTOCOL, { scheduler, client, server })
  })

  it('in the protocols for days and members', async () => {
    const protocol = { name: 'test', requestLimit: 10, responseLimit: 20 }
    const scheduler = new Scheduler()
    const clock = new ProcessClock(scheduler, new MachineClock(scheduler, { aheadMs: 0, rate: 1 }))
    const peers: ExchangePeer[] = []
    const join = (peerId: string): RequestStreams => {
      const peer = new ExchangePeer({ peerId, random, getPeers: () => peers, shouldDropMessage: () => false })
      peers.push(peer)
      return peer.createStreams(clock, protocol)
    }
    await assertLimits(protocol, { scheduler, client: join('client'), server: join('server') })
  })
})

describe("the liar's sync responses", () => {
  it('are still well formed when their lists and their length are at the limit', () => {
    const settings = { network: 'test-network' }
    const { pad } = createProtobufDisguises(random, SYNC_PROTOCOL.responseLimit)
    const emptyResponses: readonly (readonly [SyncResponse, list: string, limit: number])[] = [
      [{ kind: 'pending', entries: [], more: false }, 'entries', MAX_PENDING_PER_PAGE],
      [{ kind: 'days', days: [], more: false }, 'days', MAX_DAYS_PER_PAGE],
      [{ kind: 'leaves', leaves: [], more: false }, 'leaves', MAX_LEAVES_PER_PAGE],
    ]
    for (const [empty, list, limit] of emptyResponses) {
      const bytes = pad(encodeSyncResponse(fillSyncMessage(empty, random) as SyncResponse, settings))
      const decoded: Record<string, unknown[]> = Object(decodeSyncResponse(bytes, settings))
      assert.equal(decoded[list]?.length, limit)
      assert.ok(bytes.length <= SYNC_PROTOCOL.responseLimit && bytes.length > SYNC_PROTOCOL.responseLimit - 8)
    }
  })
})
