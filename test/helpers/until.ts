import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'

/** The runner's limit for one test. `npm test` has a lower one than the slow suites, so that a missing guard fails it soon. */
const TEST_TIMEOUT_MS =
  Number(process.execArgv.findLast((arg) => arg.startsWith('--test-timeout='))?.split('=')[1]) || Infinity

/**
 * This limit only ends a hang, so it is far longer than any condition takes, even on a slow and busy machine. It ends before the
 * runner's, so that the error says what the test was waiting for.
 */
export const TIMEOUT_MS = Math.min(600_000, TEST_TIMEOUT_MS / 2)

/**
 * Polls until `condition` returns a truthy value, and returns it. Prefer waiting for an event if there is one.
 *
 * @param what - completes the sentence "timed out while waiting until …"
 */
export async function until<T>(
  condition: () => T | Promise<T>,
  what: string,
  { timeoutMs = TIMEOUT_MS }: { readonly timeoutMs?: number } = {},
): Promise<Exclude<T, false | undefined>> {
  const startMs = performance.now()
  for (;;) {
    const value = await condition()
    if (value !== false && value !== undefined) return value as Exclude<T, false | undefined>
    const waitedMs = performance.now() - startMs
    if (waitedMs > timeoutMs) throw new Error(`timed out while waiting until ${what}`)
    // Many conditions are requests or queries, which use resources of the system under test.
    await sleep(Math.min(Math.max(waitedMs / 10, 10), 250))
  }
}
