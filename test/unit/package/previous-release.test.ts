import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { DEFAULT_RELEASE, RELEASE_COMMITS } from '../../helpers/cluster/release.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

interface Job {
  readonly needs?: string | readonly string[]
  readonly permissions?: Readonly<Record<string, string>>
}

describe('the test with the previous release', () => {
  it('uses the release before this one, or this one once it is published, and needs no tag', () => {
    const releases: string[] = readRepositoryFile('CHANGELOG.md').match(/(?<=^## |^The entries for )\d\S+/gm) ?? []
    assert.ok(releases.includes(DEFAULT_RELEASE), 'update DEFAULT_RELEASE in test/helpers/cluster/release.ts')
    assert.match(RELEASE_COMMITS[DEFAULT_RELEASE] ?? '', /^[0-9a-f]{8,}$/)
  })

  it('must pass before any job of the release workflow can publish', () => {
    const { jobs } = parse(readRepositoryFile('.github/workflows/release.yml')) as { jobs: Record<string, Job> }
    const waitsForTest = (name: string): boolean => {
      return [jobs[name]?.needs ?? []].flat().some((needed) => needed === 'mixed-versions' || waitsForTest(needed))
    }
    const publishers = Object.keys(jobs).filter((name) =>
      Object.values(jobs[name]?.permissions ?? {}).includes('write'),
    )
    assert.notDeepEqual(publishers, [])
    assert.deepEqual(publishers.filter(waitsForTest), publishers)
  })
})
