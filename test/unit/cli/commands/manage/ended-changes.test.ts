import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import pc from 'picocolors'
import { getApprovalWarnings } from '../../../../../src/cli/commands/manage/approval-warnings.ts'
import { formatMembership } from '../../../../../src/cli/commands/manage/members-output.ts'
import { selectPendingChange } from '../../../../../src/cli/commands/manage/propose-change.ts'
import { getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import { ADDRESSES, testMembership, testPendingChange } from '../../../../helpers/agreements/members/test-membership.ts'

const { current = assert.fail() } = testMembership()
const APPROVERS = ADDRESSES.slice(1, 2)

function createPendingChange(deviation: number) {
  const change = { ...current, deviation }
  return testPendingChange({ id: getChangeId(change), change, approvedBy: APPROVERS })
}

const OPEN = createPendingChange(1)
const ENDED = { ...createPendingChange(2), approvedBy: [], formerlyApprovedBy: APPROVERS }
const MEMBERSHIP = testMembership({ state: 'configured', pending: [ENDED, OPEN] })

describe('a change whose approvals have ended', () => {
  it('is listed without a command to approve it', () => {
    const text = formatMembership(MEMBERSHIP, { paint: pc.createColors(false), width: Infinity }, 0).join('\n')
    assert.deepEqual(text.match(/(?<=members approve )0x\w+/g), [OPEN.id.slice(0, 10)])
  })

  it('does not make the choice of an open change ambiguous', () => {
    assert.equal(selectPendingChange(MEMBERSHIP, undefined).change, OPEN.change)
    assert.equal(selectPendingChange(MEMBERSHIP, ENDED.id).change, ENDED.change)
  })

  it('is approved only with a warning', () => {
    assert.match(getApprovalWarnings(MEMBERSHIP, ENDED.change).join(), /undo/)
    assert.doesNotMatch(getApprovalWarnings(MEMBERSHIP, OPEN.change).join(), /undo/)
  })
})
