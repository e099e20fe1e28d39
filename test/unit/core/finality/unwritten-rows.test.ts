import assert from 'node:assert/strict'
import { it } from 'node:test'
import { findFirstUnwrittenRound } from '../../../../src/core/finality/unwritten-rows.ts'
import { ENGINE_SETTINGS, TestEngine, attestFake } from '../../../helpers/core/test-engine.ts'
import { alice, bob, carol, statement } from '../../../helpers/protocol/statements.ts'

it('a statement counts as unwritten from its quorum until the table has confirmed it', async () => {
  const node = new TestEngine()
  const findRound = () => findFirstUnwrittenRound(node.engine.pool, { getFirstUnwrittenRound: () => Infinity })
  node.receive(attestFake(statement(), alice, bob))
  assert.equal(findRound(), Infinity)

  const row = attestFake(statement(), alice, bob, carol)
  node.receive(row)
  assert.equal(findRound(), row.statement.round)
  await node.until(ENGINE_SETTINGS.quietPeriodMs)
  assert.equal(findRound(), row.statement.round)
  node.settle(row.id)
  assert.equal(findRound(), Infinity)
})
