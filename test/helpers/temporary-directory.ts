import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { deferLast } from './defer.ts'

/**
 * Creates an empty directory. It is removed after the test, once all `defer` callbacks have run. Use `defer` to stop anything
 * that writes to it, because a `t.after` hook may run after the removal.
 */
export async function temporaryDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'gossip-price-'))
  deferLast(t, () => rm(directory, { recursive: true, force: true }))
  return directory
}
