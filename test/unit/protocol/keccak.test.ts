import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { keccak256 as otherKeccak256 } from 'viem'
import type * as Keccak from '../../../src/protocol/keccak.ts'
import * as fc from '../../helpers/fast-check.ts'

const { instantiate } = WebAssembly

/** A module of its own for each name. */
async function load(name: string): Promise<typeof Keccak.keccak256> {
  const { keccak256 } = (await import(`../../../src/protocol/keccak.ts?${name}`)) as typeof Keccak
  return keccak256
}

async function compare(keccak256: typeof Keccak.keccak256): Promise<void> {
  const data = Uint8Array.from({ length: 410 }, (_, index) => index % 251)
  for (let length = 0; length <= data.length; length++) {
    const part = data.subarray(0, length)
    assert.deepEqual(keccak256(part), otherKeccak256(part, 'bytes'), `${length} bytes`)
  }
  const anyBytes = fc.uint8Array({ maxLength: 600, size: 'max' })
  await fc.assert(fc.property(anyBytes, (bytes) => assert.deepEqual(keccak256(bytes), otherKeccak256(bytes, 'bytes'))))
}

it('keccak256 uses WebAssembly once it is ready', async (t) => {
  let wasmHashCount = 0
  t.mock.method(WebAssembly, 'instantiate', async (module: WebAssembly.Module) => {
    const { exports } = await instantiate(module)
    const originalFinish = exports['Hash_Final'] as (padding: number) => void
    // This is not a mock function, because the copy of the module that other tests use may get this instance and keep it.
    const finish = (padding: number): void => {
      wasmHashCount++
      originalFinish(padding)
    }
    return { exports: { ...exports, Hash_Final: finish } }
  })
  const keccak256 = await load('allowed')
  const hasUsedWasm = (): boolean => wasmHashCount > 0
  for (; !hasUsedWasm(); await nextTurn()) await compare(keccak256)
  await compare(keccak256)
})

it('keccak256 works where WebAssembly is blocked', async (t) => {
  const refused = t.mock.method(WebAssembly, 'instantiate', () => Promise.reject(new Error('refused')))
  const keccak256 = await load('refused')
  while (refused.mock.callCount() === 0) await nextTurn()
  await compare(keccak256)
})
