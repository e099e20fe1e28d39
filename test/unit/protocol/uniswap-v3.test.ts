import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ChainError } from '../../../src/core/sources/chain/chain-client.ts'
import { SLOT0_CALL, encodeObservations } from '../../../src/core/sources/chain/pool-abi.ts'
import { PoolReader } from '../../../src/core/sources/chain/pool-reader.ts'
import { computePriceAtTick } from '../../../src/protocol/uniswap-v3.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { computeExactPrice } from '../../helpers/chain/uniswap-chain.ts'

it('computes the same price at a tick as exact rational arithmetic', () => {
  for (const tick of [-138_000, -12_345, -8, -7, -1, 0, 1, 2, 99, 60_001, 196_256, 230_270]) {
    assert.equal(computePriceAtTick(tick), computeExactPrice(tick), `${tick}`)
  }
})

describe('requests for past prices', () => {
  const END = Date.UTC(2026, 0, 1)
  const FIRST = END - 365 * DAY_MS
  let seed = 7
  const random = (): number => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647
  /** The times of the blocks of a year, seconds. Between 0.4 and 1.6 % of the slots have none. */
  const blocks: number[] = []
  for (let time = FIRST / 1_000 - 864_001; time < END / 1_000; time += 12) {
    if (random() > 0.01 + 0.006 * Math.sin(time / 1e6)) blocks.push(time)
  }

  /** Each block has a swap, so that the pool reaches back the shortest time. */
  async function countRequests(starts: readonly number[]): Promise<number> {
    let requests = 0
    const call = async (method: string, first?: unknown, second?: unknown): Promise<unknown> => {
      requests++
      if (method === 'eth_chainId') return 1n
      if (method === 'eth_getBlockByNumber') {
        const number = first === 'latest' ? blocks.length - 1 : Number(first)
        return { number, hash: number, timestamp: blocks[number] }
      }
      const number = Number((second as { readonly blockHash: string }).blockHash)
      const { data } = first as { readonly data: string }
      if (data === SLOT0_CALL) return `0x${'0'.repeat(7 * 64)}`
      if (data === encodeObservations(0)) return `0x${'0'.repeat(4 * 64)}`
      const words = data.slice(10).match(/.{64}/g) ?? []
      const oldest = Math.max(...words.slice(2).map((word) => Number.parseInt(word, 16)))
      if (oldest > Number(blocks[number]) - Number(blocks[number - 722])) throw new ChainError('reverted: OLD')
      return `0x${'0'.repeat(128 * words.length)}`
    }
    const reader = new PoolReader({ host: 'model', call, callForNumber: call as () => Promise<bigint> })
    let found = 0
    for await (const some of reader.computePrices(starts.toReversed(), await reader.getNewestBlock())) {
      found += some.filter(({ price }) => price !== undefined).length
    }
    assert.equal(found, starts.length)
    return requests
  }

  it('number at most 8 for a time in the last year, including two that check that the endpoint is an archive node', async (t) => {
    const counts: number[] = []
    for (let day = 0; day < 365; day++) counts.push(await countRequests([FIRST + day * (DAY_MS + 60_000)]))
    t.diagnostic(`${counts.reduce((sum, count) => sum + count) / counts.length} on average`)
    assert.ok(Math.max(...counts) <= 8, counts.join())
  })

  it('number at most 1,301 for the daily closes of a year', async (t) => {
    const count = await countRequests(Array.from({ length: 365 }, (_, day) => FIRST + (day + 1) * DAY_MS - 600_000))
    t.diagnostic(`${count}`)
    assert.ok(count <= 1_301, `${count}`)
  })

  it('number at most 8,764 for all rounds of a year', async (t) => {
    const count = await countRequests(Array.from({ length: 52_560 }, (_, round) => FIRST + round * 600_000))
    t.diagnostic(`${count}`)
    assert.ok(count <= 8_764, `${count}`)
  })
})
