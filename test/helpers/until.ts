import { setTimeout as sleep } from 'node:timers/promises'

/** This limit only ends a hang, so it is far longer than any condition takes, even on a slow and busy machine. */
export const TIMEOUT_MS = 600_000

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
