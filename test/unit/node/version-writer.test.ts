import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createVersionWriter } from '../../../src/node/table.ts'
import type { VersionChain } from '../../../src/protocol/members/version-chain.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { TEST_CHAIN } from '../../helpers/agreements/members/version-chains.ts'

test('network versions are stored once, and again after a failure, which logs one warning', async () => {
  const saved: VersionChain[] = []
  let isDown = true
  let chain: VersionChain = []
  const logger = new RecordingLogger()
  const table = {
    async saveVersions(versions: VersionChain): Promise<void> {
      if (isDown) throw new Error('down')
      saved.push(versions)
    },
  }
  const save = createVersionWriter(logger, table, () => chain)
  const write = async (): Promise<void> => {
    save({ kind: 'committed', rows: [] })
    await nextTurn()
  }
  await write()
  chain = TEST_CHAIN.slice(0, 1)
  await write()
  await write()
  isDown = false
  assert.deepEqual([saved.length, logger.lines.length], [0, 1])
  await write()
  await write()
  chain = TEST_CHAIN
  await write()
  assert.deepEqual(saved, [TEST_CHAIN.slice(0, 1), TEST_CHAIN])
  // The versions may be missing from a restored backup.
  save({ kind: 'invalidated' })
  await write()
  assert.equal(saved.length, 3)
})
