import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HOUR_MS } from '../../../src/lib/time.ts'
import { Libp2pNetwork, waitUntilAllConnected } from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'

// muxer.test.ts shows that a dead connection is still closed.
it("a connection keeps carrying gossip after libp2p's hourly ping has timed out", async (t) => {
  const network = new Libp2pNetwork()
  t.after(() => network.stop())
  const intervals = t.mock.method(globalThis, 'setInterval')
  const node = await network.startNode({ idle: true })
  const hourlyCalls = intervals.mock.calls.filter(({ arguments: [, delayMs] }) => delayMs === HOUR_MS)
  const peer = await network.startNode({ idle: true })
  await node.dial(peer)
  await waitUntilAllConnected([node, peer])

  const connection = node.host.getConnections()[0] ?? assert.fail()
  const { mock } = t.mock.method(connection, 'newStream', () =>
    Promise.reject(new DOMException('slow', 'TimeoutError')),
  )
  for (const call of hourlyCalls) call.arguments[0]?.()
  await until(
    () => mock.calls.some(({ arguments: [protocol] }) => protocol === '/ipfs/ping/1.0.0'),
    'libp2p pings the peer',
  )
  mock.restore()

  assert.equal(connection.status, 'open')
  await peer.publish('news')
  await until(() => node.received.includes('news'), 'the message arrives')
})
