import type { TestContext } from 'node:test'
import { MINUTE_MS } from '../../../src/lib/time.ts'
import { INTERVAL_MS } from '../protocol/statements.ts'

/**
 * Moves `Date.now()` to one minute into the current round until the test ends, which leaves nine minutes before the next round.
 * Call this before creating a `SampleNetwork`.
 *
 * @returns a script that moves the page's clock by the same amount
 */
export function moveClockEarlyIntoRound(t: TestContext): string {
  const { now } = Date
  const shiftMs = MINUTE_MS - (now() % INTERVAL_MS)
  t.mock.method(Date, 'now', () => now() + shiftMs)
  return `{ const { now } = Date; Date.now = () => now() + ${shiftMs} }`
}
