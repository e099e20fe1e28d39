import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ChainClient } from '../../../../../src/core/sources/chain/chain-client.ts'
import { SecretValue } from '../../../../../src/lib/secrets/secret-value.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'

const INFURA_CREDITS = { eth_call: 80, eth_getLogs: 255, eth_estimateGas: 300 }
type Method = keyof typeof INFURA_CREDITS
const CALLS = Array.from({ length: 6 }, (): Method => 'eth_call')

/** An error with the code -32005. */
interface Refusal {
  readonly method: Method
  readonly message: string
  readonly status?: number
}

/** Runs several sequences of calls concurrently on a virtual clock, and returns the requests that reached the endpoint. */
async function recordRequests(sequences: readonly (readonly Method[])[], refusal?: Refusal) {
  const clock = new ManualClock()
  const requests: { readonly method: Method; readonly atMs: number }[] = []
  const send = async (_url: unknown, options?: RequestInit) => {
    const { id, method } = JSON.parse(options?.body as string)
    requests.push({ method, atMs: clock.now().monoMs })
    if (refusal === undefined || method !== refusal.method) return Response.json({ id, result: '0x' })
    return Response.json({ id, error: { code: -32_005, message: refusal.message } }, { status: refusal.status ?? 200 })
  }
  const client = new ChainClient(new SecretValue('http://pacing.invalid/'), clock, { send })
  const runs = sequences.map(async (methods) => {
    for (const method of methods) await Promise.allSettled([client.call(method)])
  })
  await clock.advance(120_000)
  await Promise.all(runs)
  return requests
}

/** Returns the time between two ordinary requests after a refusal. */
async function measureGapMs(refusal: Refusal): Promise<number> {
  const requests = await recordRequests([[refusal.method, ...CALLS]], refusal)
  const [previousMs = 0, lastMs = 0] = requests.slice(-2).map(({ atMs }) => atMs)
  return Math.round(lastMs - previousMs)
}

describe('the pace of RPC requests', () => {
  it('is unchanged after a refused search', async () => {
    for (const message of ['Requested range exceeds maximum RPC range limit', 'limit exceeded']) {
      assert.equal(await measureGapMs({ method: 'eth_getLogs', message }), 200)
    }
  })

  it('is lower after a real rate limit', async () => {
    const refusals: readonly Refusal[] = [
      { method: 'eth_getLogs', message: 'project ID request rate exceeded' },
      { method: 'eth_getLogs', message: 'limit exceeded', status: 429 },
      { method: 'eth_estimateGas', message: 'limit exceeded' },
    ]
    for (const refusal of refusals) assert.ok((await measureGapMs(refusal)) > 200, JSON.stringify(refusal))
  })

  it("stays within Infura's 500 credits in every second", async () => {
    const requests = await recordRequests([['eth_getLogs', 'eth_getLogs', ...CALLS, 'eth_estimateGas', ...CALLS]])
    for (const { atMs: startMs } of requests) {
      const inSecond = requests.filter(({ atMs }) => atMs >= startMs && atMs < startMs + 1_000)
      const credits = inSecond.reduce((total, { method }) => total + INFURA_CREDITS[method], 0)
      assert.ok(credits <= 500, JSON.stringify(inSecond))
    }
  })

  it('lets other requests overtake a search, but not forever', async () => {
    const manyCalls = Array.from({ length: 70 }, (): Method => 'eth_call')
    const requests = await recordRequests([['eth_getLogs'], manyCalls])
    const position = requests.findIndex(({ method }) => method === 'eth_getLogs')
    assert.ok(position > 10 && position < manyCalls.length, `${position}`)
  })
})
