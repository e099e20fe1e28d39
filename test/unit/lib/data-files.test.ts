import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { describe, it } from 'node:test'
import { DATA_FILES } from '../../../src/lib/data-files.ts'
import { ROOT, findCodeSpans, readRepositoryFile } from '../../helpers/documents.ts'

/** Matches the name in `join(dataDir, 'name')`, `resolve(options.directory, NAME)` or `${dataDir}/name`. */
const PATH_IN_DIRECTORY = [
  /\b(?:join|resolve)\(\s*(?:[\w#]+\.)*#?(?<parent>dataDir|directory),\s*(?<name>'[^']+'|`[^$`][^`]*`|[A-Z][A-Z_]+\b(?!\.))/g,
  /\$\{(?:[\w#]+\.)*#?(?<parent>dataDir|directory)\}\/(?<name>[\w.-]+)/g,
  /\bnew (?<parent>UrlFile)\(\s*(?<name>'[^']+'|[A-Z][A-Z_]+\b(?!\.))/g,
]

/** In these files and folders, a variable named `directory` is not a node's data directory. */
const OTHER_DIRECTORIES = /^src\/(?:addons|api|cli\/commands\/verify|db\/embedded|db\/connection\/database-target)\b/

/** Lists the names that a source file puts into a data directory without taking them from the table. */
function findUnlistedNames(file: string, source: string): readonly string[] {
  const matches = PATH_IN_DIRECTORY.flatMap((pattern) => Array.from(source.matchAll(pattern)))
  return matches.flatMap(({ groups }) => {
    const name = groups?.['name'] ?? ''
    if (groups?.['parent'] === 'directory' && OTHER_DIRECTORIES.test(file)) return []
    const isFromTable = source.includes(`const ${name} = DATA_FILES.`) || /^(?:DATA_FILES$|POSTGRES_)/.test(name)
    return isFromTable ? [] : [`${file}: ${name}`]
  })
}

describe("the table of a data directory's files", () => {
  it('is the only place that names such a file', () => {
    const files = globSync('src/**/*.ts', { cwd: ROOT })
    const unlisted = files.flatMap((file) => findUnlistedNames(file, readRepositoryFile(file)))
    assert.deepEqual(unlisted, [], 'add these files to src/lib/data-files.ts, and use getDataPath')
  })

  for (const source of [
    "join(dataDir, 'new-state')",
    'resolve(this.#options.directory, STATE_FILE)',
    '`${config.dataDir}/new-state`',
    "new UrlFile('new.json', parse)",
  ]) {
    it(`can't be bypassed with ${source}`, () => assert.equal(findUnlistedNames('src/node/state.ts', source).length, 1))
  }

  it('has the same files as the manual', () => {
    const rows = readRepositoryFile('docs/data-directory.md').split('\n## ')[0]?.split('\n') ?? []
    const documented = rows.flatMap((row) => findCodeSpans(row.split('|')[1] ?? ''))
    const names = documented.filter((name) => !name.endsWith('…')).map((name) => name.replace(/\/$/, ''))

    // Only SQLite and a running restore use these.
    const { sqliteIndex, nodeLockJournal, restoreDraft } = DATA_FILES
    const undocumented = [sqliteIndex.name, nodeLockJournal.name, restoreDraft.name]
    assert.deepEqual(new Set([...names, ...undocumented]), new Set(Object.values(DATA_FILES).map(({ name }) => name)))
  })
})
