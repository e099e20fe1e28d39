import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { groupByAccount } from '../../../../src/addons/push/account-groups.ts'
import type { Payer } from '../../../../src/addons/push/account.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Any other endpoint is down. */
const CHAIN_IDS: Readonly<Record<string, string>> = {
  'a.invalid': '0x1',
  'b.invalid': '0x1',
  'polygon.invalid': '0x89',
}

function createFeed(endpoints: readonly string[], options: Partial<Payer> = {}): Payer {
  const rpc = endpoints.map((name) => new SecretValue(`http://${name}.invalid/`))
  return { key: alice, chainId: undefined, rpc, ...options }
}

async function group(t: TestContext, ...allFeeds: readonly Payer[]) {
  const { mock } = t.mock.method(globalThis, 'fetch', async (url: string, { body }: { readonly body: string }) => {
    const chainId = CHAIN_IDS[new URL(url).host]
    if (chainId === undefined) return new Response('', { status: 503 })
    const { id, method } = JSON.parse(body)
    const block = { number: '0x1', timestamp: '0x1', baseFeePerGas: '0x1' }
    return Response.json({ id, result: method === 'eth_chainId' ? chainId : block })
  })
  const logger = new RecordingLogger()
  const clock = { ...systemClock, sleep: () => Promise.resolve() }
  const groups = await groupByAccount({ clock, logger }, allFeeds)
  return {
    groups,
    sizes: groups.map(({ feeds }) => feeds.length),
    warnings: logger.at('warn'),
    requests: mock.callCount(),
  }
}

describe('groupByAccount', () => {
  it('gives feeds with the same key and chain one account, which uses the endpoints of all of them', async (t) => {
    const { groups, sizes, warnings } = await group(
      t,
      createFeed(['down'], { chainId: 1n }),
      createFeed(['a']),
      createFeed(['b']),
    )
    assert.deepEqual([sizes, warnings], [[3], []])
    assert.equal((await groups[0]?.chain.fetchNewestBlock())?.number, 1)
  })

  it('keeps other keys and other chains apart', async (t) => {
    const { sizes, warnings } = await group(
      t,
      createFeed(['a']),
      createFeed(['polygon']),
      createFeed(['a'], { key: bob }),
    )
    assert.deepEqual([sizes, warnings], [[1, 1, 1], []])
  })

  it('sends no request for feeds with the same endpoints', async (t) => {
    const { sizes, requests } = await group(t, createFeed(['a', 'b']), createFeed(['b', 'a']))
    assert.deepEqual([sizes, requests], [[2], 0])
  })

  it("warns if it can't determine the chain of a feed that shares its key", async (t) => {
    const { sizes, warnings } = await group(t, createFeed(['a']), createFeed(['down']))
    assert.deepEqual(sizes, [1, 1])
    assert.match(warnings.join(), /down\.invalid.*chain-id/)
  })
})
