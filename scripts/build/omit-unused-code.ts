import { readFileSync } from 'node:fs'
import type { OnLoadResult, PartialMessage, Plugin } from 'esbuild'

/** Replaces a module in every import whose specifier matches. */
interface Stub {
  readonly specifier: RegExp
  readonly contents: string
}

/** Changes one file of a dependency. */
interface Edit {
  /** The path below node_modules. */
  readonly file: string
  /** The text to replace. The default is the whole file. */
  readonly search?: string
  readonly replacement: string
}

const EMPTY_MODULE = 'export default null'

const STUBS: readonly Stub[] = [
  // axios imports this for its optional HTTP/2 support.
  { specifier: /^http2$/, contents: EMPTY_MODULE },
  // Fastify's schema compilers, and its HTTP client for tests.
  { specifier: /^@fastify\/ajv-compiler$/, contents: EMPTY_MODULE },
  { specifier: /^@fastify\/fast-json-stringify-compiler$/, contents: EMPTY_MODULE },
  { specifier: /^light-my-request$/, contents: EMPTY_MODULE },
  // A list of 32,768 keys that libp2p's DHT only needs to refresh its routing table. We turn that feature off.
  { specifier: /\/generated-prefix-list\.js$/, contents: EMPTY_MODULE },
  // Importing `node:http` as an ES module makes Node.js load its large `fetch` implementation. Loading it as CommonJS doesn't.
  { specifier: /^(?:node:)?http$/, contents: "module.exports = process.getBuiltinModule('http')" },
]

const EDITS: readonly Edit[] = [
  // axios's fetch adapter is not needed, nor is its FormData class, which includes a list of all media types.
  { file: 'axios/lib/adapters/fetch.js', replacement: `export const getFetch = () => null; ${EMPTY_MODULE}` },
  { file: 'axios/lib/platform/node/classes/FormData.js', replacement: EMPTY_MODULE },
  // Reading the global `FormData` also loads `fetch`. axios does so to check whether it exists. `G` is its global object.
  { file: 'axios/lib/utils.js', search: 'typeof G.FormData', replacement: 'typeof undefined' },
]

/**
 * An esbuild plugin that keeps unused parts of our dependencies from costing every node memory and startup time.
 *
 * It fails the build if a stub or an edit has no effect, because the program would still work, and nobody would notice the cost.
 */
export const omitUnusedCode: Plugin = {
  name: 'omit-unused-code',
  setup(build) {
    const unusedStubs = new Set(STUBS)
    for (const stub of STUBS) {
      build.onResolve({ filter: stub.specifier }, () => {
        unusedStubs.delete(stub)
        return { path: stub.specifier.source, namespace: 'stub', pluginData: stub.contents }
      })
    }
    build.onLoad({ filter: /./, namespace: 'stub' }, ({ pluginData }) => ({ contents: pluginData as string }))

    const unusedEdits = new Set(EDITS)
    for (const edit of EDITS) {
      build.onLoad({ filter: createPathFilter(edit.file), namespace: 'file' }, ({ path }) => {
        unusedEdits.delete(edit)
        return applyEdit(edit, path)
      })
    }

    build.onEnd(({ errors }) => {
      // A build that has failed may not have reached every module.
      if (errors.length > 0) return undefined
      const stubErrors = [...unusedStubs].map(({ specifier }) => createError(`no import matches ${specifier}`))
      const editErrors = [...unusedEdits].map(({ file }) => createError(`${file} is not part of the bundle`))
      return { errors: [...stubErrors, ...editErrors] }
    })
  },
}

/** Matches the end of an absolute path, which has backslashes on Windows. */
function createPathFilter(file: string): RegExp {
  const pattern = `/${file}$`.replaceAll('.', '\\.').replaceAll('/', '[\\\\/]')
  return new RegExp(pattern)
}

function applyEdit({ file, search, replacement }: Edit, path: string): OnLoadResult {
  if (search === undefined) return { contents: replacement }

  const source = readFileSync(path, 'utf8')
  if (!source.includes(search)) return { errors: [createError(`${file} does not contain "${search}"`)] }
  return { contents: source.replaceAll(search, replacement) }
}

function createError(problem: string): PartialMessage {
  const advice =
    'run npm ci to install the locked dependencies. If you are upgrading a dependency, update or remove its entry in ' +
    'scripts/build/omit-unused-code.ts'
  return { text: `cannot omit unused code, because ${problem}: ${advice}` }
}
