import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  CHECK_LABELS,
  describeProof,
  formatTabTitle,
  getDialogVerdict,
  getPriceState,
  getProofClasses,
  getShortVerdict,
  getTableStatus,
} from '../../../../../../src/api/web/dashboard/price/price-verdict.ts'
import { EMPTY_STATE, type PageState } from '../../../../../../src/api/web/dashboard/state/page-state.ts'
import {
  type CheckState,
  type RowCheck,
  getCheckState,
} from '../../../../../../src/api/web/dashboard/verification/row-checker.ts'
import type { RowResult } from '../../../../../../src/api/web/dashboard/verification/verify-row.ts'
import type { ProvedPrice } from '../../../../../../src/api/web/site/api-types.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'
import { INTERVAL_MS, alice, bob } from '../../../../../helpers/protocol/statements.ts'

const signers = [alice.address, bob.address]
const checked = (result: RowResult): RowCheck => ({ kind: 'checked', row: {} as ProvedPrice, result })

const CHECKS: Readonly<Record<CheckState, RowCheck>> = {
  valid: checked({ signers }),
  'below-quorum': checked({ signers, unmetQuorum: 3 }),
  invalid: checked({ signers: [], invalidReason: 'It was changed.' }),
  waiting: { kind: 'waiting' },
  unverifiable: { kind: 'unverifiable', reason: 'The proof could not be loaded.' },
  unchecked: { kind: 'unchecked', reason: 'Your fingerprint is not confirmed.' },
}

function createState(ageMs = 0): PageState {
  const world = new SampleNetwork({ rounds: 1 })
  const latest = world.getRound('ETH-USD', world.newest)
  const nowMs = Date.parse(latest.time) + ageMs
  return { ...EMPTY_STATE, connection: 'live', network: world.describe(), pair: 'ETH-USD', rounds: [latest], nowMs }
}

describe('the verdict on a price', () => {
  for (const [expectedState, check] of Object.entries(CHECKS)) {
    const isValid = expectedState === 'valid'

    it(`${isValid ? 'has' : 'never has'} a check mark if the price is ${expectedState}`, () => {
      const checkState = getCheckState(check)
      assert.equal(checkState, expectedState)
      const verdicts = check.kind === 'waiting' ? [] : [getDialogVerdict(check), getShortVerdict(check)]
      const texts = [describeProof(check, 4), getTableStatus(check, true).status, CHECK_LABELS[checkState]]
      for (const text of [...texts, ...verdicts.map((verdict) => verdict.text)]) {
        assert.equal(text.includes('✓'), isValid, text)
      }
      for (const classes of [getProofClasses(checkState, 'current'), ...verdicts.map(({ tone }) => tone)]) {
        assert.equal(classes.includes('good'), isValid, classes)
      }
    })

    it(`${isValid ? 'has no' : 'has a'} warning in the tab's title if the price is ${expectedState}`, () => {
      const title = formatTabTitle(createState(), '3,000', getCheckState(check))
      assert.equal(title.startsWith('3,000'), isValid, title)
    })
  }

  it('has no check mark if the price is old, or not in the database', () => {
    assert.doesNotMatch(describeProof(CHECKS.valid, 4, 'old'), /✓/)
    assert.doesNotMatch(describeProof(CHECKS.valid, 4, 'lost'), /✓/)
    assert.doesNotMatch(getProofClasses('valid', 'old'), /good/)
    assert.equal(getTableStatus(CHECKS.valid, false).state, 'unstored')
    assert.equal(getTableStatus(CHECKS.invalid, false).state, 'invalid')
  })

  it('calls an old price outdated in the title, unless it is invalid too', () => {
    assert.match(formatTabTitle(createState(2 * INTERVAL_MS), '3,000', 'valid'), /^Outdated/)
    assert.match(formatTabTitle(createState(2 * INTERVAL_MS), '3,000', 'invalid'), /^Invalid/)
    assert.doesNotMatch(formatTabTitle({ ...createState(), connection: 'lost' }, '3,000', 'valid'), /3,000/)
  })

  it('marks the large price if it is invalid or the fingerprint is not confirmed', () => {
    const states = (['invalid', 'unchecked', 'valid'] as const).map((state) => getPriceState(state, 'current'))
    assert.deepEqual(states, ['invalid', 'unchecked', 'current'])
  })
})
