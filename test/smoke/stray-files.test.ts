// Plants a user's files in a copy of the checkout, and then builds, serves and packs that copy.

import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import process from 'node:process'
import { type TestContext, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { gunzipSync } from 'node:zlib'
import type * as Assets from '../../src/api/web/assets.ts'
import * as migrationStatus from '../../src/db/schema/migration-status.ts'
import { createOfflineNpmEnv } from '../helpers/cli/checkout.ts'
import { runOrFail } from '../helpers/cli/npm.ts'
import { ROOT, listPackagedFiles } from '../helpers/documents.ts'
import { listArchive } from '../helpers/package/archive.ts'
import { isInDockerContext } from '../helpers/package/docker-context.ts'
import { WITHOUT_CLONE, listTrackedFiles } from '../helpers/package/tracked-files.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { ARCHIVED_SOURCES } from '../../scripts/build/public-sources.ts'

const SECRET = 'planted-secret'

const PACKAGED_FOLDERS = ['charts', 'contracts', 'docker', 'docs', 'examples', 'migrations', 'proto', 'sql', 'systemd']
const SERVED_FOLDERS = ['dist/dashboard', 'dist/peer', 'dist/swagger-ui']
const PLANTED_FOLDERS = [
  ...PACKAGED_FOLDERS,
  ...SERVED_FOLDERS,
  '.',
  'charts/gossip-price',
  'charts/gossip-price/templates',
  'clients/python/gossip_price',
  'dist',
  'dist/check',
  'dist/client',
  'docker/alertmanager',
  'docs/images',
  'scripts',
  'src/api/web/page',
  'test/vectors',
]
const PLANTED_NAMES = [
  '.env',
  '.env.local',
  'project/.env',
  'sources.env',
  'wallet.password',
  'key.json',
  'key.password',
  'signing-key.json',
  'network.key',
  'invitation.txt',
  '.DS_Store',
  '._0001_prices.sql',
  '._GossipPrice.sol',
  '0001_prices.sql~',
  '.ipynb_checkpoints/README-checkpoint.md',
]

/** These must be neither served, nor packed, nor sent to Docker. */
const PRIVATE_FILES = [
  ...PLANTED_FOLDERS.flatMap((folder) => PLANTED_NAMES.map((name) => join(folder, name))),
  'backups/2026-01-31/prices.dump',
  'charts/gossip-price/production.yaml',
  'docker/alertmanager/alertmanager.yml',
  'docker/alertmanager/alertmanager.yml.before-restore',
  'docker/production.env',
  'examples/my-app.js',
  'sql/roles.sql',
]

/** These look like our own files. A node must not serve them. */
const LOOKALIKES = [
  'clients/python/gossip_price/my_settings.py',
  'contracts/MyShop.sol',
  'contracts/my-wallet.json',
  'dist/my-script.js',
  'dist/dashboard/my-notes.html',
  'migrations/0001_prices copy.sql',
  'src/api/web/page/my-page.html',
]
const PLANTED_FILES = [...PRIVATE_FILES, ...LOOKALIKES]

const COPIED_PATHS = [
  ...PACKAGED_FOLDERS.flatMap(listPackagedFiles),
  ...ARCHIVED_SOURCES,
  'src',
  'scripts',
  'package.json',
  'tsconfig.json',
  'LICENSE',
  '.env.example',
]

async function copyFromRepository(checkout: string, isWanted: (path: string) => boolean): Promise<void> {
  for (const path of COPIED_PATHS.filter(isWanted))
    await cp(join(ROOT, path), join(checkout, path), { recursive: true })
}

async function plantFiles(checkout: string): Promise<void> {
  for (const path of PLANTED_FILES) {
    await mkdir(join(checkout, dirname(path)), { recursive: true })
    await writeFile(join(checkout, path), SECRET)
  }
  // This is how Emacs locks a file.
  await symlink('user@host.1234', join(checkout, 'src/.#my-file.ts'))
}

function importFrom<Module>(checkout: string, path: string): Promise<Module> {
  return import(pathToFileURL(join(checkout, path)).href)
}

/** Returns the uncompressed content of every file that a node would serve, by URL path. */
async function readServedFiles(checkout: string): Promise<Map<string, string>> {
  const { loadAssets, listLargeFiles } = await importFrom<typeof Assets>(checkout, 'src/api/web/assets.ts')
  const files = new Map(await loadAssets())
  for (const [path, read] of await listLargeFiles()) files.set(path, await read())

  const contents = new Map<string, string>()
  for (const [path, { headers, body }] of files) {
    const isCompressed = headers['content-encoding'] === 'gzip' || path.endsWith('.tgz')
    contents.set(path, String(isCompressed ? gunzipSync(body) : body))
  }
  return contents
}

it("a checkout that contains a user's own files", async (t) => {
  const checkout = await temporaryDirectory(t)
  // The other files follow after the build, which shows that Docker gets everything that the build needs.
  await copyFromRepository(checkout, isInDockerContext)
  await symlink(join(ROOT, 'node_modules'), join(checkout, 'node_modules'))
  await plantFiles(checkout)
  await runOrFail([process.execPath, 'scripts/build.ts'], { directory: checkout })
  await copyFromRepository(checkout, (path) => !isInDockerContext(path))

  const served = await readServedFiles(checkout)
  const archived = listArchive(join(checkout, 'dist/gossip-price.tgz'))
  const listBuiltFiles = (pattern: string): string[] =>
    globSync(pattern, { cwd: checkout }).filter((path) => !PLANTED_FILES.includes(path))

  await t.test('serves none of them', () => {
    for (const [path, content] of served) assert.ok(!content.includes(SECRET), `${path} contains a planted file`)
  })

  await t.test('serves every file that it has built for browsers', () => {
    for (const file of SERVED_FOLDERS.flatMap((folder) => listBuiltFiles(`${folder}/*.*`))) {
      const path = `/${basename(file, '.gz')}`
      assert.ok(served.has(path) || served.has(path.replace('.html', '')), `add ${file} to src/api/web/assets.ts`)
    }
  })

  await t.test('has all of our programs, clients and contracts in gossip-price.tgz', { skip: WITHOUT_CLONE }, () => {
    const expected = [
      ...listBuiltFiles('dist/{*.js,check/*.*,client/*.*}'),
      ...listTrackedFiles('contracts', 'clients/python/gossip_price'),
    ]
    for (const file of expected) assert.ok(archived.includes(file), `add ${file} to its list in scripts/build`)
  })

  await t.test('takes none of them for a migration', async () => {
    const { listMigrations } = await importFrom<typeof migrationStatus>(checkout, 'src/db/schema/migration-status.ts')
    assert.deepEqual(await listMigrations(), await migrationStatus.listMigrations())
  })

  await t.test('sends no private file to Docker', () => {
    assert.deepEqual(PRIVATE_FILES.filter(isInDockerContext), [])
  })

  const packed = await listPackedFiles(t, checkout)

  await t.test('packs no private file', () => {
    assert.deepEqual(
      packed.filter((path) => PRIVATE_FILES.includes(path)),
      [],
    )
  })

  await t.test('packs all of our files', { skip: WITHOUT_CLONE }, () => {
    const expected = [...listTrackedFiles(...PACKAGED_FOLDERS), ...listBuiltFiles('dist/**/*.*'), '.env.example']
    for (const file of expected) assert.ok(packed.includes(file), `add ${file} to "files" in package.json`)
  })
})

/** Lists the files that `npm pack` selects. The checkout can't be built again afterwards. */
async function listPackedFiles(t: TestContext, checkout: string): Promise<string[]> {
  // npm would read every installed package, and before version 11, it runs `prepare` in spite of --ignore-scripts.
  await rm(join(checkout, 'node_modules'))
  await writeFile(join(checkout, 'scripts/prepare.js'), '')
  const output = await runOrFail(['npm', 'pack', '--dry-run', '--json', '--foreground-scripts=false'], {
    directory: checkout,
    env: await createOfflineNpmEnv(t),
  })
  const [{ files }] = Object.values(JSON.parse(output)) as [{ readonly files: readonly { readonly path: string }[] }]
  return files.map(({ path }) => path)
}
