import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import { ADDRESSES, testMembership } from '../../../../helpers/agreements/members/test-membership.ts'
import { startWithCli } from '../../../../helpers/cli/mock-member.ts'

describe('approving a change', () => {
  it('refers to the checklist whenever a change takes power from some keys', async (t) => {
    const { cli } = await startWithCli(t)
    const hasChecklist = async (...args: string[]) => (await cli(...args)).stdout.includes('after-removing-a-key.md')
    assert.ok(await hasChecklist('members', 'remove', 'pune'))
    assert.ok(await hasChecklist('members', 'replace', 'pune', 'kyoto'))
    assert.ok(await hasChecklist('network', 'change', '--minimum', '4'))
    assert.equal(await hasChecklist('members', 'rename', 'pune', 'goa'), false)
  })

  it('warns about an older release, and about earlier approvals', async (t) => {
    const [, oslo = assert.fail()] = ADDRESSES
    const { current = assert.fail() } = testMembership()
    const change = { ...current, deviation: 20_000_000 }
    const id = getChangeId(change)
    const pending = [{ id, change, approvedBy: [], comesFirst: false, hadEnoughApprovals: true }]
    const { cli } = await startWithCli(t, testMembership({ pending, agents: { [oslo]: 'gossip-price/1.12.0' } }))
    const { stdout } = await cli('members', 'approve', id, '--json')
    assert.equal(JSON.parse(stdout).warnings.length, 2)
  })
})
