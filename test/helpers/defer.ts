import type { TestContext } from 'node:test'

const deferred = new WeakMap<TestContext, (() => unknown)[]>()

/**
 * Runs `release` after the test. Callbacks run in reverse order, so that a resource is released before those that it
 * depends on, whereas `t.after` runs them in order. If one fails, the others still run, and the test fails.
 */
export function defer(t: TestContext, release: () => unknown): void {
  const known = deferred.get(t)
  if (known !== undefined) {
    known.push(release)
    return
  }
  const shutdown = [release]
  deferred.set(t, shutdown)
  t.after(() => releaseAll(shutdown))
}

async function releaseAll(shutdown: readonly (() => unknown)[]): Promise<void> {
  const failures: unknown[] = []
  for (const release of shutdown.toReversed()) {
    try {
      await release()
    } catch (error) {
      failures.push(error)
    }
  }
  if (failures.length > 0) throw new AggregateError(failures, 'resources of the test could not be released')
}
