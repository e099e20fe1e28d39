import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { mock } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type * as Client from '../../../src/client/client.d.ts'
import { readRepositoryFile } from '../documents.ts'
import { until } from '../until.ts'

const PACKAGE_URL = new URL('../../../dist/client/', import.meta.url)

function listFiles(exports: unknown): readonly string[] {
  return typeof exports === 'string' ? [exports] : Object.values(exports as object).flatMap(listFiles)
}

const { exports } = JSON.parse(readRepositoryFile('dist/client/package.json')) as { exports: unknown }

/** The programs that users of the built package get, such as `./index.js`. */
export const ENTRY_POINTS: readonly string[] = listFiles(exports).filter((file) => file.endsWith('js'))

/** Loads a new copy of an entry point. If it has WebAssembly, all of the caller's signatures will be verified with that. */
export async function loadEntryPoint(file: string): Promise<typeof Client> {
  const client = await loadCopy(new URL(file, PACKAGE_URL))
  if (file.includes('browser')) return client

  const instantiate = mock.method(WebAssembly, 'instantiate')
  try {
    // Any call starts the loading.
    await assert.rejects(client.latestPrice('ETH-USD', { nodes: [], signers: [] }))
    const { result } = await until(() => instantiate.mock.calls[0], 'the client loads its WebAssembly')
    await result
    await setImmediate()
  } finally {
    instantiate.mock.restore()
  }
  return client
}

async function loadCopy(url: URL): Promise<typeof Client> {
  if (!url.pathname.endsWith('.cjs')) return (await import(`${url.href}?${crypto.randomUUID()}`)) as typeof Client
  const require = createRequire(url)
  const path = require.resolve(fileURLToPath(url))
  delete require.cache[path]
  return require(path) as typeof Client
}
