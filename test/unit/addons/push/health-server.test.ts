import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FeedPusher } from '../../../../src/addons/push/feed-pusher.ts'
import { startHealthServer } from '../../../../src/addons/push/health-server.ts'
import { defer } from '../../../helpers/defer.ts'

describe('the health server of push', () => {
  it('writes one line for each message, whatever the message and the pair contain', async (t) => {
    const state = { constants: { pair: 'ETH\nUSD' }, options: { feed: '0x1' } }
    const pusher = { state, status: { problems: ['a\nb'], notes: ['c\r\nd'] } } as unknown as FeedPusher
    const server = await startHealthServer([pusher], { host: '127.0.0.1', port: 0 })
    defer(t, () => server.close())
    const text = await (await fetch(`${server.url}/readyz`)).text()
    assert.equal(text.trim().split(/[\r\n]/).length, 2)
  })

  it('responds to HEAD and OPTIONS with the same status as to GET, and refuses other methods', async (t) => {
    const server = await startHealthServer([], { host: '127.0.0.1', port: 0 })
    defer(t, () => server.close())
    for (const [path, expected] of Object.entries({ livez: 200, readyz: 200, metrics: 200, other: 404 })) {
      const responses = await Promise.all(
        ['GET', 'HEAD', 'OPTIONS', 'POST'].map((method) => fetch(`${server.url}/${path}`, { method })),
      )
      assert.deepEqual(
        responses.map(({ status }) => status),
        [expected, expected, expected, 405],
        path,
      )
    }
  })
})
