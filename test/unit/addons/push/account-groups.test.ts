import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { groupByAccount } from '../../../../src/addons/push/account-groups.ts'
import type { Payer } from '../../../../src/addons/push/account.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const CHAIN_IDS: Readonly<Record<string, string>> = {
  'a.invalid': '0x1',
  'b.invalid': '0x1',
  'polygon.invalid': '0x89',
}

function createFeed(endpoints: readonly string[], options: Partial<Payer> = {}): Payer {
  const rpc = endpoints.map((name) => new SecretValue(`http://${name}.invalid/`))
  return { key: alice, chainId: undefined, rpc, ...options }
}

/** Groups feeds, whose addresses are 0xfeed0, 0xfeed1 and so on. Each group then polls its chain and sends a transaction. */
async function group(...payers: readonly Payer[]) {
  const contactedHosts = new Set<string>()
  async function send(url: string, { body }: { readonly body: string }): Promise<Response> {
    const { host } = new URL(url)
    contactedHosts.add(host)
    const { id, method } = JSON.parse(body)
    const block = { number: '0x1', timestamp: '0x1', baseFeePerGas: '0x1' }
    return Response.json({ id, result: method === 'eth_chainId' ? CHAIN_IDS[host] : block })
  }
  const logger = new RecordingLogger()
  const clock = { ...systemClock, sleep: () => Promise.resolve() }
  const allFeeds = Array.from(payers, (payer, index) => ({ ...payer, feed: `0xfeed${index}` as Address }))
  const groups = groupByAccount({ clock, logger, send }, allFeeds)
  await setImmediate()
  const warningsBeforePoll = logger.at('warn')

  const hosts: string[][] = []
  for (const { chain } of groups) {
    contactedHosts.clear()
    await chain.fetchNewestBlock()
    await chain.broadcast('0x')
    hosts.push([...contactedHosts])
  }
  return { sizes: groups.map(({ feeds }) => feeds.length), hosts, warningsBeforePoll, warnings: logger.at('warn') }
}

describe('groupByAccount', () => {
  it("never uses another feed's endpoints, and warns about feeds that can't take turns", async () => {
    const { hosts, warnings } = await group(createFeed(['a']), createFeed(['b'], { chainId: 1n }))
    assert.deepEqual(hosts, [['a.invalid'], ['b.invalid']])
    assert.deepEqual(warnings.join().match(/0xfeed\d/g), ['0xfeed0', '0xfeed1'])
  })

  it("uses all of a feed's endpoints, and its chain id", async () => {
    assert.deepEqual((await group(createFeed(['a', 'b']))).hosts, [['a.invalid', 'b.invalid']])
    await assert.rejects(group(createFeed(['a'], { chainId: 5n })), /chain 5 is expected/)
  })

  it('warns before any endpoint has responded if the feeds specify their chain', async () => {
    const onEthereum = { chainId: 1n }
    const { warningsBeforePoll } = await group(createFeed(['a'], onEthereum), createFeed(['a', 'b'], onEthereum))
    assert.equal(warningsBeforePoll.length, 1)
  })

  it('keeps other keys and other chains apart', async () => {
    const { sizes, warnings } = await group(createFeed(['a']), createFeed(['polygon']), createFeed(['a'], { key: bob }))
    assert.deepEqual([sizes, warnings], [[1, 1, 1], []])
  })

  it('ignores the order of the endpoints, and duplicates', async () => {
    const { sizes, warnings } = await group(createFeed(['a', 'b']), createFeed(['b', 'a', 'b']))
    assert.deepEqual([sizes, warnings], [[2], []])
  })
})
