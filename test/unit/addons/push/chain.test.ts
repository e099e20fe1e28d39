import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Chain } from '../../../../src/addons/push/chain.ts'
import type { EndpointFailure } from '../../../../src/addons/push/endpoints.ts'
import { ChainClient, ChainError } from '../../../../src/core/sources/chain/chain-client.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

const MINUTE_MS = 60_000

interface Behaviour {
  readonly chainId?: bigint
  readonly number?: bigint
  readonly aheadMs?: number
  readonly delayMs?: number
  readonly isDown?: boolean
}

/** Responds to `eth_call` with its host. */
class FakeClient extends ChainClient {
  behaviour: Behaviour
  readonly transactions: unknown[] = []
  readonly #clock: ManualClock

  constructor(clock: ManualClock, host: string, behaviour: Behaviour) {
    super(new SecretValue(`http://${host}/`), clock, { send: () => assert.fail() })
    this.#clock = clock
    this.behaviour = behaviour
  }

  override async call(method: string, parameter?: unknown): Promise<unknown> {
    const { chainId = 1n, number = 7n, aheadMs = 0, delayMs, isDown } = this.behaviour
    if (isDown === true) throw new ChainError(`${this.host} is down`)
    if (method === 'eth_chainId') return toQuantity(chainId)
    if (method === 'eth_call') return this.host
    if (method === 'eth_getBalance') return toQuantity(2n ** 256n)
    if (method === 'eth_sendRawTransaction') return this.transactions.push(parameter)

    if (delayMs !== undefined) await this.#clock.sleep(delayMs)
    const seconds = Math.floor((this.#clock.now().wallMs + aheadMs) / 1_000)
    return { number: toQuantity(number), timestamp: toQuantity(BigInt(seconds)), baseFeePerGas: '0x1' }
  }
}

function toQuantity(value: bigint): string {
  return `0x${value.toString(16)}`
}

/** Creates a chain with the id 1, and with the endpoints `a`, `b` and so on. */
function start(...behaviours: readonly Behaviour[]) {
  const clock = new ManualClock()
  const clients = behaviours.map((behaviour, index) => new FakeClient(clock, 'abc'.charAt(index), behaviour))
  const chain = new Chain(clock, clients, 1n)
  const select = async (): Promise<unknown> => {
    await chain.fetchNewestBlock()
    return chain.call('eth_call')
  }
  const demote = (kind: EndpointFailure['kind']): boolean => chain.demoteEndpoint({ kind, reason: 'the reason' })
  return { clock, clients, chain, select, demote }
}

describe('Chain', () => {
  it('reads the first of the endpoints with the highest block', async () => {
    assert.equal(await start({ number: 6n }, {}, {}).select(), 'b')
  })

  for (const [name, behaviour] of Object.entries<Behaviour>({
    'is down': { isDown: true },
    'serves another chain': { chainId: 5n, number: 900n },
    'has a block from the future': { aheadMs: 2 * HOUR_MS, number: 900n },
    'has an old block': { aheadMs: -2 * HOUR_MS, number: 900n },
    'has an impossible block number': { number: 2n ** 200n },
  })) {
    it(`skips an endpoint that ${name}, and warns about it after a minute`, async () => {
      const { clock, chain, select } = start(behaviour, {})
      assert.deepEqual([await select(), chain.warnings], ['b', []])
      clock.compute(MINUTE_MS)
      assert.deepEqual([await select(), chain.warnings.length, chain.blockTimeProblem], ['b', 1, undefined])
    })
  }

  it('sends transactions to all endpoints of its chain, and to no other', async () => {
    const { chain, clients, select } = start({}, { chainId: 5n }, {})
    await select()
    await chain.broadcast('0x01')
    assert.deepEqual(
      clients.map(({ transactions }) => transactions),
      [['0x01'], [], ['0x01']],
    )
  })

  it('fails without an endpoint of its chain, and for numbers that no chain has', async () => {
    await assert.rejects(start({ chainId: 5n }).select(), ChainError)
    const { clock, clients } = start({ chainId: 2n ** 200n })
    await assert.rejects(new Chain(clock, clients).fetchNewestBlock(), ChainError)
    const { chain, select } = start({})
    await select()
    await assert.rejects(chain.callForNumber('eth_getBalance'), ChainError)
  })

  it('reports a newest block that is more than a minute away from the local time', async () => {
    for (const aheadMs of [-62_000, -58_000, 58_000, 62_000]) {
      const { chain, select } = start({ aheadMs })
      await select()
      assert.equal(chain.blockTimeProblem !== undefined, Math.abs(aheadMs) > MINUTE_MS, `${aheadMs}`)
    }
  })

  it('ignores a lower block for a minute', async () => {
    const { clock, chain, clients, select } = start({})
    await select()
    for (const client of clients) client.behaviour = { number: 5n }
    assert.equal((await chain.fetchNewestBlock()).number, 7)
    clock.compute(MINUTE_MS)
    assert.equal((await chain.fetchNewestBlock()).number, 5)
  })

  it('forgets the block of a demoted endpoint', async () => {
    const { chain, select, demote } = start({ number: 9n }, {})
    await select()
    demote('failed-request')
    assert.equal((await chain.fetchNewestBlock()).number, 7)
  })

  for (const [kind, ...durationsMs] of [
    ['failed-request', MINUTE_MS, MINUTE_MS],
    ['no-progress', MINUTE_MS, HOUR_MS],
    ['wasted-fee', HOUR_MS, HOUR_MS],
  ] as const) {
    it(`returns to the first endpoint after ${kind}, and warns if the failure recurs`, async () => {
      const { clock, chain, select, demote } = start({}, {})
      await select()
      for (const [repetition, durationMs] of durationsMs.entries()) {
        assert.equal(demote(kind), true)
        clock.compute(durationMs - 1)
        assert.deepEqual([await select(), chain.warnings.length], ['b', repetition])
        clock.compute(1)
        assert.deepEqual([await select(), chain.warnings], ['a', []])
      }
    })
  }

  it('pardons an endpoint only for the transaction that was stuck', async () => {
    const { chain, select } = start({}, {})
    await select()
    chain.demoteEndpoint({ kind: 'no-progress', reason: 'the reason', stuckTransaction: '0x1' })
    chain.pardonEndpoints(['0x2'])
    assert.equal(await select(), 'b')
    chain.pardonEndpoints(['0x1', '0x3'])
    assert.equal(await select(), 'a')
  })

  it('blames no endpoint if all that respond fail', async () => {
    const { chain, select, demote } = start({}, {}, { aheadMs: -HOUR_MS })
    await select()
    assert.equal(demote('wasted-fee'), true)
    await select()
    assert.equal(demote('wasted-fee'), false)
    assert.deepEqual([await chain.call('eth_call'), await select()], ['a', 'a'])
  })

  it('waits for a slow endpoint only if the quick one is demoted', async () => {
    const { clock, select, demote } = start({}, { delayMs: 3_000, number: 8n })
    const selected: unknown[] = []
    for (let poll = 0; poll < 2; poll++) {
      const selection = select()
      await clock.advance(5_000)
      selected.push(await selection)
      demote('failed-request')
    }
    assert.deepEqual(selected, ['a', 'b'])
  })
})
