import { readFileSync } from 'node:fs'
import type { Plugin, PluginBuild } from 'esbuild'

/** Modules that our dependencies import, but never use with our configuration. */
const UNUSED_MODULES = [
  // axios imports this for its optional HTTP/2 support.
  'http2',
  // Fastify's schema compilers, and its HTTP client for tests.
  '@fastify/ajv-compiler',
  '@fastify/fast-json-stringify-compiler',
  'light-my-request',
  // A list of 32,768 keys that libp2p's DHT only needs to refresh its routing table. We turn that feature off.
  '.*/generated-prefix-list\\.js',
]

/** An esbuild plugin that keeps unused parts of our dependencies from costing every node memory and startup time. */
export const omitUnusedCode: Plugin = {
  name: 'omit-unused-code',
  setup(build) {
    stubUnusedModules(build)
    avoidLoadingFetch(build)
  },
}

function stubUnusedModules(build: PluginBuild): void {
  const filter = new RegExp(`^(?:${UNUSED_MODULES.join('|')})$`)
  build.onResolve({ filter }, ({ path }) => ({ path, namespace: 'unused' }))
  build.onLoad({ filter: /./, namespace: 'unused' }, () => ({ contents: 'export default null' }))

  // axios's fetch adapter is not needed, nor is its FormData class, which includes a list of all media types.
  const axiosModules = /\/axios\/lib\/(?:adapters\/fetch|platform\/node\/classes\/FormData)\.js$/
  build.onLoad({ filter: axiosModules }, () => ({
    contents: 'export const getFetch = () => null; export default null',
  }))
}

/** Node.js loads its large `fetch` implementation on demand. This removes the two triggers for that from our dependencies. */
function avoidLoadingFetch(build: PluginBuild): void {
  // The first trigger is importing `node:http` as an ES module. Loading it as a CommonJS module has no such effect.
  build.onResolve({ filter: /^(?:node:)?http$/ }, () => ({ path: 'http', namespace: 'builtin' }))
  build.onLoad({ filter: /./, namespace: 'builtin' }, () => ({
    contents: "module.exports = process.getBuiltinModule('http')",
  }))

  // The second trigger is reading the global `FormData`, which axios does to check whether it exists. `G` is its global object.
  build.onLoad({ filter: /\/axios\/lib\/utils\.js$/ }, ({ path }) => ({
    contents: readFileSync(path, 'utf8').replace('typeof G.FormData', 'typeof undefined'),
  }))
}
