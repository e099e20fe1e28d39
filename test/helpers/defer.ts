import type { TestContext } from 'node:test'

type Release = () => unknown

/** The callbacks of one test. Each list is in execution order. */
interface Teardown {
  readonly regular: Release[]
  readonly last: Release[]
}

const teardowns = new WeakMap<TestContext, Teardown>()

/**
 * Runs `release` after the test. Callbacks run in reverse order, so that a resource is released before those that it
 * depends on, whereas `t.after` runs them in order. If one fails, the others still run, and the test fails.
 */
export function defer(t: TestContext, release: Release): void {
  getTeardown(t).regular.unshift(release)
}

/**
 * Like {@link defer}, but runs `release` after all callbacks registered with `defer`. Use it for a resource that must outlive
 * those created before it, such as a data directory that is passed to an existing network.
 */
export function deferLast(t: TestContext, release: Release): void {
  getTeardown(t).last.unshift(release)
}

function getTeardown(t: TestContext): Teardown {
  const known = teardowns.get(t)
  if (known !== undefined) return known
  const teardown: Teardown = { regular: [], last: [] }
  teardowns.set(t, teardown)
  t.after(() => releaseAll([...teardown.regular, ...teardown.last]))
  return teardown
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
