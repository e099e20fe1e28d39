import assert from 'node:assert/strict'
import { it } from 'node:test'
import { findRecentSignersInPool } from '../../../../src/node/monitoring/recent-signers.ts'
import { STATUS_INTERVAL_MS } from '../../../../src/protocol/status.ts'
import { TestEngine, attestFake } from '../../../helpers/core/test-engine.ts'
import { alice, bob, statement } from '../../../helpers/protocol/statements.ts'

it('a signer is recent from the arrival of its signature until its next status is due', async () => {
  const node = new TestEngine()
  const findRecent = () => findRecentSignersInPool(node.engine.pool, node.clock.now())
  node.handle({ kind: 'received', attestation: attestFake(statement(), alice, bob), reemit: false })
  assert.deepEqual(findRecent(), new Set([alice.address, bob.address]))

  await node.clock.advance(STATUS_INTERVAL_MS)
  assert.deepEqual(findRecent(), new Set())
})
