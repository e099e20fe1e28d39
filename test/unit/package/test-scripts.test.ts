import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { describe, it } from 'node:test'
import { ROOT, readRepositoryFile } from '../../helpers/documents.ts'

const { scripts } = JSON.parse(readRepositoryFile('package.json')) as { scripts: Record<string, string> }

const findFiles = (pattern: string) => globSync(pattern, { cwd: ROOT }).toSorted()

/** Lists the test files that the npm scripts run. A file appears once for each script that runs it. */
function listFilesRunBy(names: readonly string[]): string[] {
  return names.flatMap((name) => findFiles(/'(.+)'/.exec(scripts[name] ?? '')?.[1] ?? assert.fail(name))).toSorted()
}

// `node --test` succeeds even if its pattern matches nothing, so a file in the wrong folder would silently never run.
describe('the test scripts', () => {
  const ciCommands = readRepositoryFile('.ci/run').matchAll(/^npm (?:run )?(test\S*)$/gm)
  const ciScripts = Array.from(ciCommands, ([, name = '']) => name)

  it('run each test file exactly once, either in CI or before a release', () => {
    assert.deepEqual(listFilesRunBy([...ciScripts, 'test:release']), findFiles('test/**/*.test.ts'))
  })

  it('include one that runs the same tests as CI', () => {
    assert.deepEqual(listFilesRunBy(['test:all']), listFilesRunBy(ciScripts))
  })
})
