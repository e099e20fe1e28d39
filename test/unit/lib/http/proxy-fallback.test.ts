import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { systemClock } from '../../../../src/lib/clock.ts'
import { type Route, sendWithProxyFallback } from '../../../../src/lib/http/proxy-fallback.ts'

describe('a request whose proxy is slow', () => {
  const cases = [
    { first: 'direct', status: 403, second: 'proxy', outcome: 200, expected: 200 },
    { first: 'proxy', status: 403, second: 'direct', outcome: 200, expected: 200 },
    { first: 'direct', status: 403, second: 'proxy', outcome: 'an error', expected: 403 },
    { first: 'proxy', status: 403, second: 'direct', outcome: 'an error', expected: 403 },
    { first: 'proxy', status: 504, second: 'direct', outcome: 200, expected: 200 },
  ] as const
  for (const [index, { first, status, second, outcome, expected }] of cases.entries()) {
    it(`returns ${expected} if the ${first} route returns ${status}, and the other then returns ${outcome}`, async (t) => {
      t.mock.method(systemClock, 'sleep', async () => {})
      // Keeps the warning about the direct connection out of the test report.
      t.mock.method(process.stderr, 'write', () => true)
      const routes = {
        direct: Promise.withResolvers<{ status: number }>(),
        proxy: Promise.withResolvers<{ status: number }>(),
      }
      const target = { origin: `http://node${index}`, signal: undefined }
      const response = sendWithProxyFallback(target, (route) => routes[route].promise)

      await setImmediate()
      routes[first].resolve({ status })
      await setImmediate()
      if (outcome === 'an error') routes[second].reject(new Error('connection reset'))
      else routes[second].resolve({ status: outcome })
      await setImmediate()
      assert.deepEqual(await response, { status: expected })
    })
  }
})

describe('an error status that arrives through a proxy', () => {
  const cases = [
    { name: "is replaced by the server's direct response", proxy: 502, direct: 503, expected: 'direct' },
    { name: 'is kept if there is no direct route', proxy: 503, direct: undefined, expected: 'proxy' },
    { name: 'is kept if the server admits only the proxy', proxy: 503, direct: 403, expected: 'proxy' },
    { name: 'is kept if a file is missing', proxy: 404, direct: 200, expected: 'proxy' },
  ]
  for (const [index, { name, expected, ...statuses }] of cases.entries()) {
    const fail = async (route: Route) => ({ route, status: statuses[route] ?? assert.fail('connection refused') })

    it(`${name}, and the next request tries the proxy again`, async () => {
      const target = { origin: `http://failing${index}`, signal: undefined }
      const first = await sendWithProxyFallback(target, fail)
      const next = await sendWithProxyFallback(target, async (route) => ({ route, status: 200 }))
      assert.deepEqual([first.route, next.route], [expected, 'proxy'])
    })
  }
})
