import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ROOT } from '../../../scripts/build/files.ts'
import { groupTestFiles } from '../../../scripts/test-run/test-groups.ts'

function countFilesByGroup(...paths: string[]) {
  const groups = groupTestFiles(paths.map((path) => join(ROOT, path)))
  return Object.fromEntries(groups.map(({ name, files }) => [name, files.length]))
}

describe('groupTestFiles', () => {
  it('groups the files of one subject, however deeply they are nested', () => {
    const counts = countFilesByGroup(
      'test/unit/core/a.test.ts',
      'test/unit/core/gossip/b.test.ts',
      'test/integration/core/c.test.ts',
      'test/unit/db/d.test.ts',
      'test/browser/e.test.ts',
      'test/browser/f.test.ts',
    )
    assert.deepEqual(counts, { 'test/*/core': 3, 'test/*/db': 1, 'test/browser': 2 })
  })

  it('gives each end-to-end, simulation and long test a process of its own', () => {
    const paths = ['e2e', 'simulation', 'long/p2p'].flatMap((kind) => [
      `test/${kind}/a.test.ts`,
      `test/${kind}/b.test.ts`,
    ])
    assert.deepEqual(Object.keys(countFilesByGroup(...paths)), paths)
  })

  it('runs a file only once if several paths match it', () => {
    assert.deepEqual(countFilesByGroup('test/unit/lib/a.test.ts', 'test/unit/lib/a.test.ts'), { 'test/*/lib': 1 })
  })
})
