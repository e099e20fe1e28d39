import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { systemClock } from '../../../src/lib/clock.ts'
import { sendWithProxyFallback } from '../../../src/lib/proxy-fallback.ts'

describe('a request whose proxy is slow', () => {
  const cases = [
    { first: 'direct', second: 'proxy', outcome: 200, expected: 200 },
    { first: 'proxy', second: 'direct', outcome: 200, expected: 200 },
    { first: 'direct', second: 'proxy', outcome: 'an error', expected: 403 },
    { first: 'proxy', second: 'direct', outcome: 'an error', expected: 403 },
  ] as const
  for (const [index, { first, second, outcome, expected }] of cases.entries()) {
    it(`returns ${expected} if the ${first} route is forbidden, and the other then returns ${outcome}`, async (t) => {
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
      routes[first].resolve({ status: 403 })
      await setImmediate()
      if (outcome === 'an error') routes[second].reject(new Error('connection reset'))
      else routes[second].resolve({ status: outcome })
      await setImmediate()
      assert.deepEqual(await response, { status: expected })
    })
  }
})
