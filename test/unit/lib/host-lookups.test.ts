import assert from 'node:assert/strict'
import nodeDns from 'node:dns'
import { type TestContext, describe, it } from 'node:test'
import { HostLookups, MAX_HOSTS, SLOW_LOOKUP_MS } from '../../../src/lib/host-lookups.ts'
import { HOUR_MS, MINUTE_MS } from '../../../src/lib/time.ts'
import { createLookupError, mockSlowDns } from '../../helpers/lib/slow-dns.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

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
    const error = createLookupError('ENOTFOUND')
    await lookUpIn(0, '127.0.0.1')
    assert.equal(await lookUpIn(5_000, error), '127.0.0.1')
    assert.equal(await lookUpIn(5_000, error), error)
  })

  for (const [what, code, ms] of [
    ['report an error', 'EAI_AGAIN', 0],
    ['refuse the query', 'EAI_FAIL', 0],
    ['time out', 'EAI_AGAIN', 10_000],
  ] as const) {
    it(`use the previous answer for up to an hour if the name servers ${what}`, async (t) => {
      const { clock, lookUpIn } = setUp(t)
      const error = createLookupError(code)
      assert.equal(await lookUpIn(ms, error), error)
      await lookUpIn(0, '127.0.0.1')
      assert.equal(await lookUpIn(ms, error), '127.0.0.1')
      clock.compute(59 * MINUTE_MS)
      assert.equal(await lookUpIn(ms, error), '127.0.0.1')
      clock.compute(MINUTE_MS + 1)
      assert.equal(await lookUpIn(ms, error), error)
    })
  }

  it('report a deleted name immediately, and do not bring its address back when the name servers fail', async (t) => {
    const { lookUpIn } = setUp(t)
    await lookUpIn(0, '127.0.0.1')
    for (const error of ['ENOTFOUND', 'EAI_AGAIN'].map(createLookupError)) assert.equal(await lookUpIn(0, error), error)
  })

  for (const code of ['EAI_AGAIN', 'EAI_FAIL']) {
    it(`treat a name without a dot as unknown after ${code}, because its container may have stopped`, async (t) => {
      const addresses = [{ address: '127.0.0.1', family: 4 }]
      let error: Error | null = null
      t.mock.method(nodeDns, 'lookup', (_host: string, _options: unknown, callback: (...result: unknown[]) => void) =>
        callback(error, addresses),
      )
      const lookups = new HostLookups(new ManualClock())
      assert.deepEqual(await lookups.getAddresses('postgres', {}), addresses)
      error = createLookupError(code)
      await assert.rejects(lookups.getAddresses('postgres', {}), { code: 'ENOTFOUND' })
    })
  }

  it('warn every ten minutes while the name servers fail, without the name, which may be a secret', async (t) => {
    const { clock, lookups, lookUpIn } = setUp(t)
    const logger = new RecordingLogger()
    lookups.logTo(logger)
    const error = createLookupError('EAI_AGAIN')
    await lookUpIn(0, '127.0.0.1')
    await lookUpIn(10_000, error)
    await lookUpIn(0, error)
    assert.equal(logger.at('warn').length, 1)
    clock.compute(10 * MINUTE_MS)
    await lookUpIn(0, error)
    assert.equal(logger.at('warn').length, 2)
    assert.match(logger.at('warn').join(), /EAI_AGAIN.*127\.0\.0\.1.*resolv\.conf/)
    assert.ok(!logger.at('warn').join().includes(HOST))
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
