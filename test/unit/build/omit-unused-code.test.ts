import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { build } from 'esbuild'
import { omitUnusedCode } from '../../../scripts/build/omit-unused-code.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const STUBBED_IMPORTS = [
  'node:http',
  'http2',
  '@fastify/ajv-compiler',
  '@fastify/fast-json-stringify-compiler',
  'light-my-request',
  './generated-prefix-list.js',
]

const AXIOS_FILES = {
  'axios/lib/adapters/fetch.js': 'console.log("the fetch adapter")',
  'axios/lib/platform/node/classes/FormData.js': 'console.log("the FormData class")',
  'axios/lib/utils.js': 'console.log("the utilities", typeof G.FormData)',
}

interface Dependencies {
  readonly imports?: readonly string[]
  /** Contents by path below node_modules. */
  readonly files?: Readonly<Record<string, string>>
}

/** Bundles a program that imports miniature versions of our dependencies. */
async function bundle(
  t: TestContext,
  { imports = STUBBED_IMPORTS, files = AXIOS_FILES }: Dependencies,
): Promise<string> {
  const directory = await temporaryDirectory(t)
  for (const [file, contents] of Object.entries(files)) {
    const path = join(directory, 'node_modules', file)
    await mkdir(dirname(path), { recursive: true })
    await writeFile(path, contents)
  }

  const contents = [...imports, ...Object.keys(files)].map((specifier) => `import '${specifier}'`).join('\n')
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: directory },
    bundle: true,
    platform: 'node',
    plugins: [omitUnusedCode],
    write: false,
    logLevel: 'silent',
  })
  return outputFiles.map(({ text }) => text).join('')
}

describe('omitUnusedCode', () => {
  it('replaces the unused code', async (t) => {
    const output = await bundle(t, {})
    assert.match(output, /the utilities/)
    assert.match(output, /getBuiltinModule\("http"\)/)
    assert.doesNotMatch(output, /the fetch adapter|the FormData class|G\.FormData/)
  })

  it('fails the build if the text to replace is missing', async (t) => {
    const files = { ...AXIOS_FILES, 'axios/lib/utils.js': 'console.log(typeof globalThis.FormData)' }
    await assert.rejects(bundle(t, { files }), /axios\/lib\/utils\.js .*"typeof G\.FormData".*omit-unused-code\.ts/)
  })

  it('fails the build if a file to change has moved', async (t) => {
    const { 'axios/lib/adapters/fetch.js': adapter, ...otherFiles } = AXIOS_FILES
    const files = { ...otherFiles, 'axios/lib/fetch.js': adapter }
    await assert.rejects(bundle(t, { files }), /axios\/lib\/adapters\/fetch\.js .*omit-unused-code\.ts/)
  })

  it('fails the build if a stubbed module is imported under another name', async (t) => {
    const imports = STUBBED_IMPORTS.map((specifier) => (specifier === 'http2' ? 'node:http2' : specifier))
    await assert.rejects(bundle(t, { imports }), /http2.*omit-unused-code\.ts/)
  })
})
