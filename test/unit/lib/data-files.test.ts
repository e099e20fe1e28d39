import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { describe, it } from 'node:test'
import { DATA_FILES } from '../../../src/lib/data-files.ts'
import { ROOT, findCodeSpans, readRepositoryFile } from '../../helpers/documents.ts'

/** Matches the name in `join(dataDir, 'name')`, `resolve(options.directory, NAME)` or `${dataDir}/name`. */
const NAME_IN_DATA_DIRECTORY = [
  /\b(?:join|resolve)\(\s*(?:[\w#]+\.)*#?(?:dataDir|directory),\s*(?<name>'[^']+'|`[^$`][^`]*`|[A-Z][A-Z_]+\b(?!\.))/g,
  /\$\{(?:[\w#]+\.)*#?(?:dataDir|directory)\}\/(?<name>[\w.-]+)/g,
  /\bnew UrlFile\(\s*(?<name>'[^']+'|[A-Z][A-Z_]+\b(?!\.))/g,
]

/** Matches the name in any path that is built from a directory, whatever the variables are called. */
const NAME_IN_ANY_DIRECTORY = [
  /(?<!\.)\b(?:join|resolve)\(\s*(?!PACKAGE_DIRECTORY|tmpdir\(|homedir\()[\w#.]+(?:\([^()]*\))?,\s*(?<name>'[^']+'|`[^`]+`|[\w#.]+)/g,
  /\$\{[\w#.]*[dD]ir(?:ectory)?\}\/(?<name>[\w.-]+|\$\{[^}]+\})/g,
  /\bnew UrlFile\(\s*(?<name>'[^']+'|[\w#.]+)/g,
]

/** The code that runs in a node. It has few other reasons to build a path, so it gets the stricter patterns. */
const NODE_CODE = /^src\/(?:agreements|core|db|node|p2p)\//

/** These folders work with other directories: archives, web assets, migrations, and the inside of `postgres`. */
const OTHER_FOLDERS = /^src\/(?:addons|api|cli\/commands\/verify|db\/embedded|db\/schema)\//

/** The other paths that are not entries of a data directory. */
const OTHER_PATHS: ReadonlySet<string> = new Set([
  // A short link to the data directory
  "src/agreements/members/control-socket.ts: '..'",
  "src/agreements/members/control-socket.ts: 'd'",
  // A node's folder in the backup of a Compose cluster
  'src/agreements/members/restore-network.ts: name',
  // The user's cache
  "src/core/sources/chain/computed-price-cache.ts: 'gossip-price'",
  // The socket of a local Postgres
  'src/db/connection/database-target.ts: `.s.PGSQL.${port}`',
  // A file inside `evidence`
  'src/db/disk/evidence.ts: name',
])

/** Lists the names that a source file puts into a data directory without taking them from the table. */
function findUnlistedNames(file: string, source: string): readonly string[] {
  const isFromTable = (name: string): boolean =>
    /^(?:DATA_FILES\b|POSTGRES_)/.test(name) || source.includes(`const ${name} = DATA_FILES.`)

  const patterns = NODE_CODE.test(file) ? NAME_IN_ANY_DIRECTORY : NAME_IN_DATA_DIRECTORY
  return patterns
    .flatMap((pattern) => Array.from(source.matchAll(pattern), ({ groups }) => groups?.['name'] ?? ''))
    .filter((name) => !isFromTable(name))
    .map((name) => `${file}: ${name}`)
    .filter((path) => !OTHER_PATHS.has(path))
}

describe("the table of a data directory's files", () => {
  it('is the only place that names such a file', () => {
    const files = globSync('src/**/*.ts', { cwd: ROOT }).filter((file) => !OTHER_FOLDERS.test(file))
    const unlisted = files.flatMap((file) => findUnlistedNames(file, readRepositoryFile(file)))
    const advice = 'add these files to src/lib/data-files.ts and use getDataPath, or add them to OTHER_PATHS'
    assert.deepEqual(unlisted, [], `${advice}: ${unlisted.join(', ')}`)
  })

  for (const [folder, source] of [
    ['cli', "join(dataDir, 'new-state')"],
    ['cli', 'resolve(this.#options.directory, STATE_FILE)'],
    ['cli', '`${config.dataDir}/new-state`'],
    ['cli', "new UrlFile('new.json', parse)"],
    ['node', 'resolve(this.#options.directory, STATE_FILE)'],
    ['node', "join(dir, 'new-state')"],
    ['node', 'join(dataDir, fileName)'],
    ['node', 'join(dataDir, `${network}.json`)'],
    ['node', "join(dirname(disk.file), 'new-state')"],
    ['node', '`${stateDir}/${name}`'],
    ['node', "new UrlFile('new.json', parse)"],
  ] as const) {
    it(`can't be bypassed in src/${folder} with ${source}`, () => {
      assert.equal(findUnlistedNames(`src/${folder}/state.ts`, source).length, 1)
    })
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
