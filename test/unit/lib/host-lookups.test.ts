import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { HostLookups, MAX_HOSTS, SLOW_LOOKUP_MS } from '../../../src/lib/host-lookups.ts'
import { HOUR_MS, MINUTE_MS } from '../../../src/lib/time.ts'
import { mockSlowDns } from '../../helpers/lib/slow-dns.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

const HOST = 'prices.test'

function setUp(t: TestContext) {
  const [clock, dns] = [new ManualClock(), mockSlowDns(t)]
  const lookups = new HostLookups(clock)
  const lookUp = (options = {}) =>
    new Promise((resolve) => lookups.lookup(HOST, options, (error, address) => resolve(error ?? address)))
  /** Returns what a connection gets if the resolver responds with `result` after `ms`. */
  async function lookUpIn(ms: number, result: string | Error): Promise<unknown> {
    const address = lookUp()
    await clock.advance(ms)
    dns.answer(result)
    await clock.settle()
    return address
  }
  return { clock, dns, lookups, lookUp, lookUpIn }
}

describe('host lookups', () => {
  it('follow a changed address immediately if the resolver is fast', async (t) => {
    const { lookUpIn } = setUp(t)
    assert.equal(await lookUpIn(5_000, '127.0.0.1'), '127.0.0.1')
    assert.equal(await lookUpIn(SLOW_LOOKUP_MS - 1, '127.0.0.2'), '127.0.0.2')
  })

  it('use the previous answer if the resolver is slow, for up to an hour', async (t) => {
    const { clock, lookUpIn } = setUp(t)
    await lookUpIn(0, '127.0.0.1')
    clock.compute(10 * MINUTE_MS)
    assert.equal(await lookUpIn(5_000, '127.0.0.2'), '127.0.0.1')
    assert.equal(await lookUpIn(5_000, '127.0.0.3'), '127.0.0.2')
    clock.compute(HOUR_MS + 1)
    assert.equal(await lookUpIn(5_000, '127.0.0.4'), '127.0.0.4')
  })

  it("don't hide that a name has stopped resolving", async (t) => {
    const { lookUpIn } = setUp(t)
    const error = new Error('no such name')
    await lookUpIn(0, '127.0.0.1')
    assert.equal(await lookUpIn(5_000, error), '127.0.0.1')
    assert.equal(await lookUpIn(5_000, error), error)
  })

  it('forget the oldest answer if there are too many hosts', async (t) => {
    const { clock, dns, lookups, lookUpIn } = setUp(t)
    await lookUpIn(0, '127.0.0.1')
    for (let index = 0; index < MAX_HOSTS; index++) lookups.lookup(`peer${index}.test`, {}, () => undefined)
    dns.answer()
    await clock.settle()
    assert.equal(await lookUpIn(5_000, '127.0.0.2'), '127.0.0.2')
  })

  it('are shared while they run, unless they ask for another IP version', async (t) => {
    const { dns, lookUp } = setUp(t)
    const results = Promise.all([lookUp(), lookUp({ all: true })])
    assert.deepEqual(dns.listWaitingHosts(), [HOST])
    void lookUp({ family: 6 })
    assert.deepEqual(dns.listWaitingHosts(), [HOST, HOST])
    dns.answer()
    assert.deepEqual(await results, ['127.0.0.1', [{ address: '127.0.0.1', family: 4 }]])
  })

  it('explain a timeout only if a connection has recently had to wait', async (t) => {
    const { clock, lookups, lookUpIn } = setUp(t)
    await lookUpIn(SLOW_LOOKUP_MS, '127.0.0.1')
    await lookUpIn(5_000, '127.0.0.1')
    assert.equal(lookups.hasDelayed(HOST, MINUTE_MS), false)

    clock.compute(2 * HOUR_MS)
    await lookUpIn(4_900, '127.0.0.1')
    assert.equal(lookups.hasDelayed(HOST, 5_000), true)
    assert.equal(lookups.hasDelayed('other.test', 5_000), false)
    clock.compute(5_000)
    assert.equal(lookups.hasDelayed(HOST, 5_000), false)
  })

  it('explain a timeout even if another connection has joined the lookup just before its end', async (t) => {
    const { clock, lookups, lookUp, lookUpIn } = setUp(t)
    void lookUp()
    await clock.advance(4_900)
    await lookUpIn(0, '127.0.0.1')
    assert.equal(lookups.hasDelayed(HOST, 5_000), true)
  })
})
