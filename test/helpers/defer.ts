import type { TestContext } from 'node:test'

type Release = () => unknown

/** The callbacks of one test. Each list is in the order in which its callbacks run. */
interface Shutdown {
  readonly first: Release[]
  readonly last: Release[]
}

const shutdowns = new WeakMap<TestContext, Shutdown>()

/**
 * Runs `release` after the test. Callbacks run in reverse order, so that a resource is released before those that it
 * depends on, whereas `t.after` runs them in order. If one fails, the others still run, and the test fails.
 */
export function defer(t: TestContext, release: Release): void {
  getShutdown(t).first.unshift(release)
}

/**
 * Like {@link defer}, but runs `release` after all of its callbacks. Use it for a resource that an older one may come to depend on,
 * such as the directory of a node in a network that was opened earlier.
 */
export function deferLast(t: TestContext, release: Release): void {
  getShutdown(t).last.unshift(release)
}

function getShutdown(t: TestContext): Shutdown {
  const known = shutdowns.get(t)
  if (known !== undefined) return known
  const shutdown: Shutdown = { first: [], last: [] }
  shutdowns.set(t, shutdown)
  t.after(() => releaseAll([...shutdown.first, ...shutdown.last]))
  return shutdown
}

async function releaseAll(releases: readonly Release[]): Promise<void> {
  const failures: unknown[] = []
  for (const release of releases) {
    try {
      await release()
    } catch (error) {
      failures.push(error)
    }
  }
  if (failures.length > 0) throw new AggregateError(failures, 'resources of the test could not be released')
}
