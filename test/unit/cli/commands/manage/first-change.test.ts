import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Membership } from '../../../../../src/agreements/members/membership.ts'
import { getApprovalWarnings } from '../../../../../src/cli/commands/manage/approval-warnings.ts'
import { adoptSettings, findSettingsToAdopt } from '../../../../../src/cli/commands/manage/first-change.ts'
import { addMembers, changeSettings, removeMembers } from '../../../../../src/cli/commands/manage/propose-change.ts'
import { CommandError } from '../../../../../src/cli/errors.ts'
import { type NetworkChange, getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import {
  ADDRESSES,
  TestControl,
  testNetwork,
  testPendingChange,
} from '../../../../helpers/agreements/members/test-membership.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'

const [, second = ''] = ADDRESSES

function staticNetwork(quorum: number, size: number, onlineCount?: number): Membership {
  return { ...testNetwork(quorum, size, onlineCount), state: 'configured', version: undefined }
}

function mentionsAdoption(membership: Membership, change: NetworkChange): boolean {
  return getApprovalWarnings(membership, change).some((warning) => warning.includes('--adopt'))
}

describe("a static network's first change", () => {
  const four = staticNetwork(3, 4)
  const addition = addMembers(four, ['kyoto']).change

  it('adopts the current settings first if it raises or lowers the quorum', () => {
    assert.equal(findSettingsToAdopt(four, addition), four.current)
    assert.equal(findSettingsToAdopt(four, changeSettings(four, { minimum: 2 }).change), four.current)
  })

  it('does not if it keeps the quorum, or the network has a version', () => {
    assert.equal(findSettingsToAdopt(four, changeSettings(four, { addPair: ['BTC-USD'] }).change), undefined)
    assert.equal(findSettingsToAdopt(testNetwork(3, 4), addition), undefined)
  })

  it('joins an operator who has proposed it already', () => {
    const pending = [testPendingChange({ id: getChangeId(addition), change: addition })]
    assert.equal(findSettingsToAdopt({ ...four, pending }, addition), undefined)
  })

  it('warns that joining that operator skips the adoption, unless nodes have begun to sign the change', () => {
    const proposal = testPendingChange({ id: getChangeId(addition), change: addition })
    assert.equal(mentionsAdoption({ ...four, pending: [proposal] }, addition), true)
    assert.equal(mentionsAdoption(four, addition), false)
    assert.equal(mentionsAdoption({ ...four, pending: [{ ...proposal, comesFirst: true }] }, addition), false)
  })

  it('adopts them although a signer has proposed its own removal, after which its key could forge the earlier prices', () => {
    const two = staticNetwork(2, 2)
    const removal = removeMembers(two, [second]).change
    const proposal = testPendingChange({ id: getChangeId(removal), change: removal })
    assert.equal(findSettingsToAdopt({ ...two, pending: [proposal] }, removal), two.current)
    assert.equal(mentionsAdoption({ ...two, pending: [proposal] }, removal), false)
    // Nodes that have begun to sign a change can't complete another one.
    assert.equal(findSettingsToAdopt({ ...two, pending: [{ ...proposal, comesFirst: true }] }, removal), undefined)
  })

  it('removes a stolen key immediately, unless that lowers the quorum to 1', () => {
    const five = staticNetwork(4, 5)
    const removal = removeMembers(five, [second]).change
    assert.deepEqual([removal.minimum, findSettingsToAdopt(five, removal)], [3, undefined])

    const two = staticNetwork(2, 2)
    assert.equal(findSettingsToAdopt(two, removeMembers(two, [second]).change), two.current)
  })
})

describe('adopting the current settings', () => {
  const { current: settings = assert.fail() } = staticNetwork(3, 4)

  /** @param outcome - what the nodes have signed by the time that the command looks again */
  function start(otherApprovals: number, outcome?: NetworkChange, onlineCount?: number) {
    const approvedBy = ADDRESSES.slice(1, 1 + otherApprovals)
    const pending = [testPendingChange({ id: getChangeId(settings), change: settings, approvedBy })]
    const node = new TestControl({ ...staticNetwork(3, 4, onlineCount), pending })
    const clock = new ManualClock()
    clock.sleep = async (delayMs) => {
      await clock.advance(delayMs)
      if (outcome !== undefined) node.state = { ...testNetwork(3, 4), current: outcome }
    }
    return { node, adopt: () => adoptSettings({ clock, node }, settings) }
  }

  it('waits for the version that its approval completes', async () => {
    const { node, adopt } = start(2, settings)
    await adopt()
    assert.deepEqual([node.approved, node.state.state], [[settings], 'agreed'])
  })

  it('fails without waiting if approvals are missing, or an approver is offline', async () => {
    for (const { node, adopt } of [start(1, settings), start(2, settings, 2)]) {
      await assert.rejects(adopt, CommandError)
      assert.deepEqual([node.approved, node.state.state], [[settings], 'configured'])
    }
  })

  it('fails if nothing gets signed, as when a remote key is down', async () => {
    await assert.rejects(start(2).adopt, CommandError)
  })

  it('fails if the removal of a key is signed instead, which the change would undo', async () => {
    await assert.rejects(start(2, { ...settings, members: settings.members.slice(0, 3) }).adopt, CommandError)
  })

  it('reports a refused approval, unless the others have just completed the version', async () => {
    const { node, adopt } = start(2, settings)
    node.failure = new Error('refused')
    await assert.rejects(adopt, node.failure)
    node.state = testNetwork(3, 4)
    await adopt()
  })
})
