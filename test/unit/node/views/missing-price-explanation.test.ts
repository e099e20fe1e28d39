import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ApiJson } from '../../../../src/api/schemas/api-schemas.ts'
import { describeRoundFailure } from '../../../../src/node/views/explanation-text.ts'
import { alice, attest, bob, carol, statement } from '../../../helpers/protocol/statements.ts'

const { id } = attest(statement(), alice)
const names = new Map<string, string>(
  [alice, bob, carol].map(({ address }, at) => [address, ['alice', 'bob', 'carol'][at] ?? '']),
)

function describeFailure(
  statements: readonly ApiJson<'Story'>[],
  localFailure?: string,
  isDatabaseDown = false,
): string {
  return describeRoundFailure(statements, {
    localFailure,
    formatSigner: (signer) => names.get(signer) ?? signer,
    isDatabaseDown,
  })
}

function createEndedStory(
  phase: ApiJson<'Story'>['phase'],
  ...missing: readonly (readonly [typeof bob, string])[]
): ApiJson<'Story'> {
  const absences = missing.map(([{ address: signer }, reason]) => ({ signer, reason, sentence: '' }))
  return { id, phase, sentences: [], missing: absences, wouldPass: null }
}

describe('the explanation of why a pair has no price in a round', () => {
  it('lists the signers that are missing from the statement with the most signatures, and what they did', () => {
    const nearest = createEndedStory('expired', [bob, 'not-connected'], [carol, 'never-heard'])
    const other = createEndedStory('expired', [alice, 'silent'], [bob, 'silent'], [carol, 'silent'])
    assert.equal(describeFailure([other, nearest]), 'too few signatures; no response: bob and carol')
    const refused = createEndedStory('expired', [bob, 'deviation'], [carol, 'feed-down'])
    assert.equal(
      describeFailure([refused]),
      'too few signatures; observed another price: bob; had no price of its own: carol',
    )
  })

  it('blames the price source when nobody proposed a price', () => {
    assert.equal(describeFailure([]), 'no signer proposed a price')
    assert.equal(
      describeFailure([], 'coinbase answers with status 500'),
      'no signer proposed a price; this node reports: coinbase answers with status 500',
    )
  })

  it('does not blame missing signatures when there are enough', () => {
    assert.match(
      describeFailure([createEndedStory('expired', [bob, 'silent']), createEndedStory('quorum')]),
      /will be written soon/,
    )
    assert.match(
      describeFailure([createEndedStory('closed')], undefined, true),
      /written when the database is available/,
    )
    assert.match(describeFailure([createEndedStory('parked')]), /the database rejected the price/)
  })
})

it('a price that waits for the network versions is not blamed on the database', () => {
  const writeHold = 'too few signers have sent their versions'
  const context = { localFailure: undefined, formatSigner: String, isDatabaseDown: false, writeHold }
  assert.ok(describeRoundFailure([createEndedStory('closed')], context).endsWith(writeHold))
})
