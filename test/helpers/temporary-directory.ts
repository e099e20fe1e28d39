import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { deferLast } from './defer.ts'

/**
 * Creates an empty directory. It is removed after the test, once all callbacks of `defer` have run. Stop whatever uses it with `defer`,
 * because a callback of `t.after` may run too late.
 */
export async function temporaryDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'gossip-price-'))
  deferLast(t, () => rm(directory, { recursive: true, force: true }))
  return directory
}
