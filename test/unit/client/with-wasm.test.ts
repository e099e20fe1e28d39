import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { compileFunction } from 'node:vm'
import type * as Client from '../../../src/client/client.d.ts'
import * as browserClient from '../../../src/client/index.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

interface Vectors {
  readonly options: Client.SignerOptions
  readonly rows: Readonly<Record<string, unknown>>
  readonly cases: readonly [{ readonly nodes: readonly (readonly string[])[]; readonly price: string }]
}

const { options, rows, cases } = JSON.parse(readRepositoryFile('test/vectors/clients.json')) as Vectors
const [{ nodes, price: expectedPrice }] = cases
const runBundle = compileFunction(readRepositoryFile('dist/client/index.cjs'), ['module', 'WebAssembly'])

/** Loads a new copy of the package, to which the global `WebAssembly` has this value. */
function loadClient(webAssembly: unknown): typeof Client {
  const module = { exports: {} }
  runBundle(module, webAssembly)
  return module.exports as typeof Client
}

/** @param beforeResponse - delays the node's response, as a network would */
async function readPrice(client: typeof Client, beforeResponse = async (): Promise<void> => {}): Promise<string> {
  const fetch = async (): Promise<Response> => {
    await beforeResponse()
    await setImmediate()
    return Response.json({ prices: nodes.flat().map((name) => rows[name]), next: null })
  }
  return (await client.latestPrice('ETH-USD', { ...options, nodes: ['http://node'], fetch })).price
}

/** Returns a stand-in for `WebAssembly` whose module has its function for recovery wrapped. */
function wrapRecovery(wrap: (recover: (...args: number[]) => number) => (...args: number[]) => number) {
  const instantiated = Promise.withResolvers<void>()
  const { Memory, Table } = WebAssembly
  const instantiate = async (bytes: ArrayBuffer, imports: WebAssembly.Imports) => {
    const { exports } = (await WebAssembly.instantiate(bytes, imports).finally(instantiated.resolve)).instance
    const name = '_secp256k1_ecdsa_recover'
    return { instance: { exports: { ...exports, [name]: wrap(exports[name] as () => number) } } }
  }
  return { webAssembly: { Memory, Table, instantiate }, instantiated: instantiated.promise }
}

describe('the client outside browsers', () => {
  it('has the exports of the client for browsers', () => {
    assert.deepEqual(Object.keys(loadClient(undefined)).toSorted(), Object.keys(browserClient).toSorted())
  })

  it('verifies signatures with WebAssembly', async () => {
    let recoveries = 0
    const { webAssembly, instantiated } = wrapRecovery((recover) => (...args) => {
      recoveries++
      return recover(...args)
    })
    const waitForSelfTest = async (): Promise<void> => {
      await instantiated
      await setImmediate()
      recoveries = 0
    }
    assert.equal(await readPrice(loadClient(webAssembly), waitForSelfTest), expectedPrice)
    assert.ok(recoveries > 0)
  })

  it('ignores WebAssembly that returns wrong results', async () => {
    const { webAssembly, instantiated } = wrapRecovery(() => () => 0)
    assert.equal(await readPrice(loadClient(webAssembly), () => instantiated), expectedPrice)
  })

  it('works where WebAssembly is missing or forbidden', async () => {
    const { Memory, Table, CompileError } = WebAssembly
    const forbidden = { Memory, Table, instantiate: () => Promise.reject(new CompileError('disallowed by embedder')) }
    assert.equal(await readPrice(loadClient(undefined)), expectedPrice)
    assert.equal(await readPrice(loadClient(forbidden)), expectedPrice)
  })

  it('comes with the notice of the library inside its WebAssembly', () => {
    assert.match(readRepositoryFile('dist/client/licenses.txt'), /^libsecp256k1 .*\n\nCopyright .* Pieter Wuille$/m)
  })

  it('does not touch WebAssembly on import', async () => {
    const usedNames: unknown[] = []
    loadClient(new Proxy({}, { get: (_, name) => usedNames.push(name) }))
    await setImmediate()
    assert.deepEqual(usedNames, [])
  })
})
