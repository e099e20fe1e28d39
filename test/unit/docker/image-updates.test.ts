import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { Document, readRepositoryFile } from '../../helpers/documents.ts'

const findAll = (path: string, pattern: RegExp): string[] =>
  readRepositoryFile(path).match(pattern) ?? assert.fail(path)

describe('updates of container images', () => {
  it('are pulled before the documented upgrade builds anything', () => {
    const command = new Document('docs/docker-compose.md').getBlock('These commands check `.env`')
    const beforeBuild = command.slice(0, command.indexOf('docker compose build'))
    assert.match(beforeBuild, /docker compose pull postgres/)
    for (const image of findAll('Dockerfile', /(?<=^FROM )\S+/gm))
      assert.ok(beforeBuild.includes(`docker pull ${image} `), image)
  })

  it('are pulled by the documented builds', () => {
    for (const page of ['docs/install.md', 'docs/kubernetes.md']) {
      for (const command of findAll(page, /docker build .*/g)) assert.match(command, /--pull/)
    }
  })

  it("can't change the Debian release of Postgres, which is the same for the test of a backup and the chart", () => {
    const pinned = /image: postgres:\d+-[a-z]+$/gm
    for (const file of ['docker/lib/test-backup.yaml', 'charts/gossip-price/values.yaml']) {
      assert.deepEqual(new Set(findAll(file, pinned)), new Set(findAll('docker-compose.yaml', pinned)))
    }
  })

  it('are proposed by Dependabot, except for major versions', () => {
    const { updates } = parse(readRepositoryFile('.github/dependabot.yml')) as { updates: Record<string, unknown>[] }
    const compose = updates.find((update) => update['package-ecosystem'] === 'docker-compose')
    assert.deepEqual(compose?.['ignore'], [{ 'dependency-name': '*', 'update-types': ['version-update:semver-major'] }])
  })
})
