import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ChainError } from '../../../../../src/core/sources/chain/chain-client.ts'
import { PoolReader } from '../../../../../src/core/sources/chain/pool-reader.ts'

const BLOCK = { number: '0x10', hash: '0xab', timestamp: '0x20' }

function readNewestBlock(block: unknown) {
  return new PoolReader({ host: 'mock', call: async () => block, callForNumber: async () => 1n }).getNewestBlock()
}

it('blames the endpoint for a block whose field is an array or an object', async () => {
  assert.deepEqual(await readNewestBlock(BLOCK), { number: 16, hash: '0xab', timeMs: 32_000 })

  const deeplyNested: unknown = JSON.parse('['.repeat(50_000) + ']'.repeat(50_000))
  for (const field of Object.keys(BLOCK)) {
    for (const value of [deeplyNested, { toString: 1 }]) {
      await assert.rejects(readNewestBlock({ ...BLOCK, [field]: value }), ChainError, field)
    }
  }
})
