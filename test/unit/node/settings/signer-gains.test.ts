import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { describeGains } from '../../../../src/node/settings/signer-gains.ts'
import { ANYONE, parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'

const [A, B] = [alice.address, bob.address]

/** Returns the keys and rounds that the description names. */
function listGains(current: readonly string[], suggested: readonly string[]): readonly string[] {
  const description = describeGains(parseReportedSigners(current), parseReportedSigners(suggested))
  return description.toLowerCase().match(/0x\w+|\d+/g) ?? []
}

describe('the description of a suggested list', () => {
  it('names exactly the rounds that each key gains', () => {
    assert.deepEqual(listGains([A], [A, B]), [B])
    assert.deepEqual(listGains([A, `${B}@-10`], [A, B]), [B, '11'])
    assert.deepEqual(listGains([A, `${B}@10-20`], [A, `${B}@5-30`]), [B, '5', '9', B, '21', '30'])
    assert.deepEqual(listGains([`${B}@-10`, `${B}@20-`], [B]), [B, '11', '19'])
  })

  it('names no key if the list only takes rounds away', () => {
    assert.deepEqual(listGains([A, B], [`${A}@5-`, `${B}@-10`]), [])
    assert.doesNotMatch(describeGains(ANYONE, parseReportedSigners([A])), /0x/)
  })
})
