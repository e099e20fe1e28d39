import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { unwrap } from '../../../../../src/lib/result.ts'
import { describeRemoval } from '../../../../../src/node/monitoring/health/removed-signer.ts'
import { createConfiguredSigners, parseSignerEntry } from '../../../../../src/protocol/signer-set.ts'
import type { Round } from '../../../../../src/protocol/statement.ts'
import { alice, bob } from '../../../../helpers/protocol/statements.ts'

/** Whether Alice's node counts as removed in round 100. */
function isRemoved(entries: readonly string[], { hasSigned = false } = {}): boolean {
  const signers = createConfiguredSigners(entries.map((entry) => unwrap(parseSignerEntry(entry))))
  const settings = { signers, intervalMs: 600_000 }
  return describeRemoval(settings, { address: alice.address, hasSigned }, 100 as Round) !== undefined
}

describe('a removed signer', () => {
  it('is reported from the round after its last one', () => {
    assert.equal(isRemoved([`${alice.address}@-100`]), false)
    assert.equal(isRemoved([`${alice.address}@-99`]), true)
    assert.equal(isRemoved([`${alice.address}@-10`, `${alice.address}@20-99`]), true)
  })

  it('is not reported once it has been added again, even for a future round', () => {
    assert.equal(isRemoved([`${alice.address}@-10`, `${alice.address}@20-`]), false)
    assert.equal(isRemoved([`${alice.address}@-10`, `${alice.address}@103-`]), false)
  })

  it('is recognized by its signing history if its address was deleted from the list', () => {
    assert.equal(isRemoved([bob.address], { hasSigned: true }), true)
  })

  it('is not confused with an observer, or with a signer in an open network', () => {
    assert.equal(isRemoved([bob.address]), false)
    assert.equal(isRemoved([], { hasSigned: true }), false)
  })
})
