import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { type Clock, systemClock } from '../../../../../src/lib/clock.ts'
import { parsePrice } from '../../../../../src/protocol/price.ts'
import { query } from '../../../../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { NodeNetwork } from '../../../../helpers/cluster/running-node.ts'
import { KEY, Provider, USUAL_TICK, UniswapChain } from '../../../../helpers/chain/uniswap-chain.ts'

const ROUND = 600_000
const ENV = { GP_SOURCE: 'uniswap-v3', GP_PAIRS: 'ETH-USDC', GP_MAXDEVIATION: '0', GP_PRICEURL: '' }
const NAMES = ['node1', 'node2', 'node3', 'node4']

describe('nodes with the source uniswap-v3', () => {
  it("sign the on-chain price even if one node's endpoint lies, and never reveal their RPC URLs", async (t) => {
    // A minute into a round, whenever the test runs.
    const startMs = (Math.floor(Date.now() / ROUND) + 1) * ROUND
    const aheadMs = startMs + 60_000 - Date.now()
    const clock: Clock = { ...systemClock, now: () => ({ ...systemClock.now(), wallMs: Date.now() + aheadMs }) }
    const chain = await UniswapChain.start(t, { timeMs: startMs - ROUND })
    await chain.swap(startMs - 100_000, USUAL_TICK + 70)
    await chain.mine(startMs + 47_000)
    const { url: databaseUrl } = await createTestDatabase(t)
    const clocks = new Map([...NAMES, 'bootstrap'].map((name) => [name, clock]))
    const network = await NodeNetwork.open(t, { databaseUrl, signers: 4, env: ENV, clocks })
    await network.startBootstrap()
    const nodes = await Promise.all(
      NAMES.map(async (name) => {
        const provider = await Provider.start(t, chain)
        provider.lie = name === 'node1' ? 1 : 0
        return network.startNode(name, { GP_RPC: provider.url, GP_HTTPADDR: '127.0.0.1:0' })
      }),
    )
    // The proposal of the last node to start may be left out as late.
    await network.waitForCommits(nodes, 2)

    const rows = await query<{ price: string; signer_count: number }>(
      databaseUrl,
      'SELECT price, signer_count FROM prices',
    )
    const right = [chain.getPriceAt(startMs), 3]
    assert.ok(rows.length === 2 || rows.length === 3, `${rows.length} rows`)
    for (const row of rows) assert.deepEqual([parsePrice(row.price), row.signer_count], right)
    await network.until(() => nodes[0]?.line('warn', /0\.01% apart, more than 0%/) ?? false, 'node1 has refused')
    for (const { httpUrl, logger } of nodes) {
      const pages = ['/v1/network', '/metrics', '/readyz'].map(async (path) =>
        (await fetch(`${httpUrl}${path}`)).text(),
      )
      assert.ok(
        !inspect([logger.lines, await Promise.all(pages)], {
          maxStringLength: null,
          depth: 9,
          maxArrayLength: null,
        }).includes(KEY),
      )
    }
  })

  it('do not start with an RPC endpoint for another chain', async (t) => {
    const provider = await Provider.start(t, await UniswapChain.start(t, { timeMs: Date.UTC(2025) }))
    provider.chainId = 8_453
    const network = await NodeNetwork.open(t, { databaseUrl: 'postgres://127.0.0.1:1/none', signers: 3, env: ENV })
    const message = /^the GP_RPC endpoint serves chain 8453 instead of .*expected another URL in GP_RPC$/
    await assert.rejects(network.startNode('node1', { GP_RPC: provider.url }), { name: 'ConfigError', message })
  })
})
