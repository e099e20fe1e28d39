import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { extract } from 'tar'
import { type CommandOptions, startCommand } from '../../helpers/cli/child-process.ts'
import { ROOT, readRepositoryFile } from '../../helpers/documents.ts'
import { freePorts } from '../../helpers/ports.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

interface Component {
  readonly name: string
  readonly version: string
  readonly purl: string
  readonly licenses: readonly { readonly expression: string }[]
}

describe('the list of bundled packages', () => {
  const { components } = JSON.parse(readRepositoryFile('dist/sbom.cdx.json')) as { components: readonly Component[] }
  const names = new Set(components.map(({ name }) => name))
  const urls = components.map(({ purl }) => purl)

  it('covers the servers, the pages and the copied files', () => {
    const expected = [
      'fastify',
      'ws',
      '@libp2p/yamux',
      '@bitauth/libauth',
      '@fontsource-variable/inter',
      'swagger-ui-dist',
    ]
    for (const name of expected) assert.ok(names.has(name), name)
  })

  it('leaves out tools, and packages that are loaded from node_modules', () => {
    for (const name of ['esbuild', 'viem', 'secp256k1']) assert.ok(!names.has(name), name)
  })

  it('lists an aliased package by its real name and installed version', () => {
    const { version } = JSON.parse(readRepositoryFile('node_modules/@chainsafe/libp2p-noise/package.json'))
    assert.ok(urls.includes(`pkg:npm/%40libp2p/noise@${version}`))
    assert.ok(!names.has('@chainsafe/libp2p-noise'))
  })

  it('names the license of every package', () => {
    for (const { name, licenses } of components) assert.equal(licenses.length, 1, name)
    assert.deepEqual(components.find(({ name }) => name === 'libp2p')?.licenses, [{ expression: 'Apache-2.0 OR MIT' }])
  })

  it('is sorted and has no duplicates', () => {
    assert.deepEqual(urls, [...new Set(urls)].toSorted())
  })
})

/** Unpacks gossip-price.tgz, which has no dependencies, and returns its `dist` directory. */
async function unpackArchive(t: TestContext): Promise<string> {
  const directory = await temporaryDirectory(t)
  await extract({ file: join(ROOT, 'dist/gossip-price.tgz'), cwd: directory })
  return join(directory, 'package/dist')
}

/** Starts an isolated bootstrap node, and returns the log entry about its secp256k1 implementation. */
async function readLogEntry(
  t: TestContext,
  dist: string,
  options: Partial<CommandOptions> = {},
): Promise<{ level: string; msg: string }> {
  const closedPort = await freePorts(1)
  const env = {
    GP_BOOTSTRAP: 'true',
    GP_LOGFORMAT: 'json',
    GP_PRICEURL: `http://127.0.0.1:${closedPort}`,
    GP_DATABASEURL: `postgres://127.0.0.1:${closedPort}/none`,
    GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
    GP_BOOTSTRAPADDR: `/ip4/127.0.0.1/tcp/${closedPort}`,
    GP_HTTPADDR: '127.0.0.1:0',
    ...options.env,
  }
  const node = startCommand(t, ['node'], {
    ...options,
    directory: await temporaryDirectory(t),
    main: join(dist, 'main.js'),
    env,
  })
  const [match] = await node.printed(/signatures are verified by/)
  return JSON.parse(match?.input ?? '')
}

describe('a node without the native secp256k1', () => {
  it('uses WebAssembly, not the JavaScript fallback of the package, if there is no binary for its platform', async (t) => {
    const { level, msg } = await readLogEntry(t, join(ROOT, 'dist'), {
      env: { SECP256K1_PREBUILD: await temporaryDirectory(t) },
    })
    assert.equal(level, 'info')
    assert.match(msg, /by libsecp256k1-wasm.*No native build/)
  })

  it('uses WebAssembly if it is installed from gossip-price.tgz', async (t) => {
    const { msg } = await readLogEntry(t, await unpackArchive(t))
    assert.match(msg, /by libsecp256k1-wasm/)
  })

  it('warns and uses JavaScript if the WebAssembly cannot be loaded either', async (t) => {
    // The module needs 256 pages of memory.
    const nodeArguments = ['--wasm-max-mem-pages=128']
    const { level, msg } = await readLogEntry(t, await unpackArchive(t), { nodeArguments })
    assert.equal(level, 'warn')
    assert.match(msg, /by @noble\/secp256k1.*WebAssembly/)
  })
})
