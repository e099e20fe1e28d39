import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Chain } from '../../../../src/addons/push/chain.ts'
import { FeedEventReader } from '../../../../src/addons/push/feed-event-reader.ts'
import { ChainError } from '../../../../src/core/sources/chain/chain-client.ts'
import { MINUTE_MS } from '../../../../src/lib/time.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { OBSERVED_AT, bob } from '../../../helpers/protocol/statements.ts'

const BLOCK_MS = 200
const NEWEST_BLOCK = 50_000_000

/** Starts to read a day of Base's blocks, from an endpoint that serves events for at most `maxBlocks` per request. */
function startReader(endpoint: { maxBlocks: number; isDown?: boolean }) {
  const clock = new ManualClock({ wallMs: OBSERVED_AT })
  class LimitedChain extends Chain {
    override async call(method: string, parameter: unknown): Promise<unknown> {
      if (method === 'eth_getBlockByNumber') {
        const timeMs = OBSERVED_AT - (NEWEST_BLOCK - Number(parameter)) * BLOCK_MS
        return { timestamp: `0x${Math.floor(timeMs / 1_000).toString(16)}` }
      }
      const { fromBlock, toBlock } = parameter as Record<string, string>
      if (endpoint.isDown === true) throw new ChainError('HTTP 503', { isTemporary: true })
      if (Number(toBlock) - Number(fromBlock) >= endpoint.maxBlocks) throw new ChainError('the range is too large')
      return []
    }
  }
  const reader = new FeedEventReader({ clock, chain: new LimitedChain(clock, [], 8_453n) }, bob.address)
  reader.recordPoll({ tag: '0x1', number: NEWEST_BLOCK, baseFee: 0n, timeMs: OBSERVED_AT }, false)

  return async function getWarningAfter(minutes: number): Promise<string | undefined> {
    for (let minute = 0; minute < minutes; minute++) {
      await reader.read()
      clock.compute(MINUTE_MS)
    }
    return reader.warning
  }
}

describe('the warning about unread events after a start on a fast chain', () => {
  it('advises no other endpoint if this one serves thousands of blocks, and ends by itself', async () => {
    const getWarningAfter = startReader({ maxBlocks: 5_000 })
    assert.doesNotMatch((await getWarningAfter(10)) ?? assert.fail(), /--rpc|too large/)
    assert.equal(await getWarningAfter(80), undefined)
  })

  it('advises another endpoint if this one serves only a few blocks', async () => {
    assert.match((await startReader({ maxBlocks: 10 })(10)) ?? '', /--rpc.*too large/)
  })

  it('does not blame an outage on ranges that were refused over an hour ago', async () => {
    const endpoint = { maxBlocks: 10, isDown: false }
    const getWarningAfter = startReader(endpoint)
    await getWarningAfter(10)
    endpoint.isDown = true
    const warning = (await getWarningAfter(70)) ?? assert.fail()
    assert.deepEqual([warning.includes('HTTP 503'), warning.includes('--rpc')], [true, false])
  })
})
