import type { TestContext } from 'node:test'

/**
 * Sets `Date.now` back for the rest of a test, and returns a function that moves it forward. The clock keeps running, and timers are
 * unaffected. Once it has caught up with the real time, it agrees with Postgres and other processes again.
 */
export function setWallClockBack(t: TestContext, backMs: number): (forwardMs: number) => void {
  const realNow = Date.now
  let offsetMs = -backMs
  // A mock function would record millions of calls.
  Date.now = () => realNow() + offsetMs
  t.after(() => {
    Date.now = realNow
  })
  return (forwardMs) => {
    offsetMs += forwardMs
  }
}
