import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ignore } from '../../../../src/core/gossip/validation-result.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { createTestInbox } from '../../../helpers/core/test-inbox.ts'
import { alice, bob, carol, statement } from '../../../helpers/protocol/statements.ts'

const { round } = statement()

/** Validates a proposal by Alice that Bob and Carol have co-signed, and returns the signers whose signatures count. */
async function validate(entries: readonly string[]) {
  const node = createTestInbox({}, { signers: parseReportedSigners(entries) })
  const result = await node.receive(attestFake(statement(), alice, bob, carol))
  const delivered = node.deliveries.flatMap(({ attestations }) => attestations)
  return { result, signers: new Set(delivered.flatMap(({ signatures }) => Array.from(signatures.keys()))) }
}

describe('the price validator', () => {
  it('accepts a signer in its first and last round', async () => {
    const { result, signers } = await validate([alice, bob, carol].map(({ address }) => `${address}@${round}-${round}`))
    assert.deepEqual([result.kind, signers.size], ['accept', 3])
  })

  for (const [when, rounds] of [
    ['after its last round', `0-${round - 1}`],
    ['before its first round', `${round + 1}-`],
  ]) {
    it(`drops the signature of a co-signer ${when}`, async () => {
      const { signers } = await validate([alice.address, `${bob.address}@${rounds}`, carol.address])
      assert.deepEqual(signers, new Set([alice.address, carol.address]))
    })

    it(`ignores the statement of a proposer ${when}`, async () => {
      const outcome = await validate([`${alice.address}@${rounds}`, bob.address, carol.address])
      assert.deepEqual(outcome, { result: ignore('signer-not-allowed'), signers: new Set() })
    })
  }
})
