import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { Libp2pNetwork, waitUntilAllConnected } from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'
import { exchangeMessages } from '../../helpers/p2p/discovery.ts'

describe('peer discovery', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('connects five nodes that only know a bootstrap address without a peer id', async () => {
    const bootstrap = await network.startBootstrap()
    const nodes = await network.startNodes(5, { bootstrap: [bootstrap.address] })
    await waitUntilAllConnected(nodes)
    await exchangeMessages(nodes, 'hello')
    for (const { logger } of nodes) {
      assert.equal(logger.at('info').filter((line) => line === 'joined the network').length, 1)
      assert.deepEqual(logger.at('warn'), [])
    }
  })

  it('reconnects a restarted node through its saved peers while the bootstrap node is down', async () => {
    const bootstrap = await network.startBootstrap()
    const nodes = await network.startNodes(3, { bootstrap: [bootstrap.address] })
    await waitUntilAllConnected(nodes)
    const [restarted, ...others] = nodes
    assert.ok(restarted)
    await until(() => restarted.savedPeers.load().length === 3, 'all peers are saved')
    await bootstrap.stop()
    await restarted.stop()
    const back = await network.startNode({ bootstrap: [bootstrap.address], savedPeers: restarted.savedPeers })
    await waitUntilAllConnected([back, ...others])
  })
})
