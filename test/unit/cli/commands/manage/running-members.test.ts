import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Membership } from '../../../../../src/agreements/members/membership.ts'
import {
  type ChangeProposal,
  addMembers,
  changeSettings,
  removeMembers,
  replaceMember,
} from '../../../../../src/cli/commands/manage/propose-change.ts'
import { assertEnoughRunningMembers } from '../../../../../src/cli/commands/manage/running-members.ts'
import { CommandError } from '../../../../../src/cli/errors.ts'
import { toChecksumAddress } from '../../../../../src/protocol/address.ts'
import { getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import { ADDRESSES, testNetwork, testPendingChange } from '../../../../helpers/agreements/members/test-membership.ts'

const [own = '', second = '', third = '', fourth = '', applicant = '', mistyped = ''] = ADDRESSES

type Propose = (membership: Membership) => ChangeProposal

function check(membership: Membership, propose: Propose): void {
  assertEnoughRunningMembers(membership, propose(membership).change)
}

function getQuorumAfterReplacement(membership: Membership, quorum?: number): number {
  return replaceMember(membership, second, applicant, quorum).change.minimum
}

describe('a change after which the running members could not approve another one', () => {
  const refused: Record<string, readonly [Membership, Propose]> = {
    'a single node that adds a mistyped address': [testNetwork(1, 1), (state) => addMembers(state, [mistyped])],
    'a single node that replaces itself with one': [testNetwork(1, 1), (state) => replaceMember(state, own, mistyped)],
    'a mistyped fifth member while one is offline': [testNetwork(3, 4, 3), (state) => addMembers(state, [mistyped])],
    'the removal of the wrong member': [testNetwork(3, 4, 3), (state) => removeMembers(state, [second])],
    'the replacement of the wrong member': [testNetwork(3, 4, 3), (state) => replaceMember(state, second, mistyped)],
    'a quorum that needs a lost key': [testNetwork(3, 4, 3), (state) => changeSettings(state, { minimum: 4 })],
    'a majority that needs one': [testNetwork(1, 1), (state) => addMembers(state, [mistyped], 1)],
  }
  for (const [name, [membership, propose]] of Object.entries(refused)) {
    it(`is refused: ${name}`, () => assert.throws(() => check(membership, propose), CommandError))
  }

  it('names exactly the members that are missing', () => {
    assert.throws(
      () => check(testNetwork(3, 4, 3), (state) => addMembers(state, [mistyped])),
      ({ message }: Error) => {
        const named = ADDRESSES.filter((address) => message.includes(toChecksumAddress(address)))
        assert.deepEqual(named, [fourth, mistyped])
        return true
      },
    )
  })

  it('passes while a network is founded, and once nodes are proven to have begun to sign it', () => {
    const membership = testNetwork(3, 4, 3)
    const { change } = changeSettings(membership, { minimum: 4 })
    const withPending = (comesFirst: boolean, id = getChangeId(change)): Membership => ({
      ...membership,
      pending: [testPendingChange({ id, change, comesFirst, claimedBy: ADDRESSES.slice(1, 2) })],
    })
    assertEnoughRunningMembers({ ...membership, state: 'founding' }, change)
    assertEnoughRunningMembers(withPending(true), change)
    assert.throws(() => assertEnoughRunningMembers(withPending(false), change), CommandError)
    assert.throws(() => assertEnoughRunningMembers(withPending(true, '0x00'), change), CommandError)
  })
})

describe('an honest change passes the check for running members', () => {
  const allowed: Record<string, readonly [Membership, Propose]> = {
    'growing a single node': [testNetwork(1, 1), (state) => addMembers(state, [applicant])],
    'removing a lost key': [testNetwork(3, 4, 3), (state) => removeMembers(state, [fourth])],
    'removing a stolen key that is online': [testNetwork(3, 4), (state) => removeMembers(state, [fourth])],
    'replacing a lost key before its successor runs': [
      testNetwork(2, 3, 2),
      (state) => replaceMember(state, third, mistyped),
    ],
    'adding an applicant with one signer offline': [testNetwork(3, 4, 3), (state) => addMembers(state, [applicant])],
    'adding a node that does not run yet': [testNetwork(3, 4), (state) => addMembers(state, [mistyped])],
    'approving while all others are offline': [
      testNetwork(3, 4, 1),
      (state) => changeSettings(state, { addPair: ['BTC-USD'] }),
    ],
  }
  for (const [name, [membership, propose]] of Object.entries(allowed)) {
    it(name, () => assert.doesNotThrow(() => check(membership, propose)))
  }
})

describe('the proposed quorum', () => {
  it('does not depend on who is online', () => {
    const proposers: readonly Propose[] = [
      (state) => addMembers(state, [mistyped]),
      (state) => removeMembers(state, [second]),
      (state) => replaceMember(state, second, mistyped),
    ]
    for (const propose of proposers) {
      assert.deepEqual(propose(testNetwork(2, 4, 1)).change, propose(testNetwork(2, 4)).change)
    }
  })

  it('is never raised to all members by a replacement, unless the operator asks for that', () => {
    const networks = [testNetwork(1, 2), testNetwork(2, 3), testNetwork(3, 3), testNetwork(2, 4)]
    assert.deepEqual(
      networks.map((membership) => getQuorumAfterReplacement(membership)),
      [1, 2, 3, 3],
    )
    assert.equal(getQuorumAfterReplacement(testNetwork(2, 3), 3), 3)
  })
})
