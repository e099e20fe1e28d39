import assert from 'node:assert/strict'
import { it } from 'node:test'
import { findBrokenRules } from '../../../src/protocol/row-validity.ts'
import { createSignerSet } from '../../../src/protocol/signer-set.ts'
import { alice, statement, testSigners } from '../../helpers/protocol/statements.ts'

it("strangers don't count toward the quorum of a row that the disk knows with other signers", () => {
  const addresses = testSigners(5).map(({ address }) => address)
  const acceptedSigners = addresses.slice(0, 3)
  const strangers = addresses.slice(3)
  const signers = createSignerSet(
    acceptedSigners.map((address) => ({ address, fromRound: undefined, toRound: undefined })),
  )

  const policy = { extraSignatures: 'any', acceptedSigners } as const
  const problems = findBrokenRules(statement(), [alice.address, ...strangers], { signers, minimumSigners: 3 }, policy)
  assert.deepEqual(
    problems.map(({ code }) => code),
    ['below-threshold'],
  )
})
