// These rules keep two different changes from being completed at one position in the chain. The tests run bob's node in
// a network of four members, during round 100. Alice leads the attempts, unless a test says otherwise.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type LocalDecisions,
  NO_DECISIONS,
  withoutApprovals,
} from '../../../../src/agreements/members/local-decisions.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import type { ProposedVersion } from '../../../../src/agreements/members/next-version.ts'
import type { Approval, SignedApproval } from '../../../../src/protocol/members/approval.ts'
import { getChangeId, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { createApproval, firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { INTERVAL_MS, alice, bob, carol, dave, round } from '../../../helpers/protocol/statements.ts'

const FIRST = firstVersion([alice, bob, carol, dave].map((signer) => [signer, '']))
const OTHERS = [alice, carol, dave]
const CHANGE = { ...getVersionChange(FIRST.version), quietPeriod: 10_000 }
const RIVAL_CHANGE = { ...CHANGE, quietPeriod: 20_000 }
const NOW_MS = 100 * INTERVAL_MS
/** Two versions of one earlier change. A node that has the original switches to the repeat. */
const ORIGINAL = nextVersion(FIRST, { deviation: 1, firstRound: 50, number: 2 }, OTHERS)
const REPEAT = nextVersion(FIRST, { deviation: 1, firstRound: 50, number: 3 }, OTHERS)

/** By default, the operator has approved {@link CHANGE}, and the node has signed nothing. */
function startNode(decisions: Partial<LocalDecisions> = {}, chain = [FIRST]): NetworkAgreement {
  const saved = { ...createSavedNetwork(FIRST), chain, decisions: { ...NO_DECISIONS, change: CHANGE, ...decisions } }
  return new NetworkAgreement({ ...saved, localSigner: bob.address })
}

/** Creates the version of an attempt that all members but bob have approved. */
function propose({ attempt = 5, change = CHANGE, firstRound = 103, signers = [alice], parent = FIRST } = {}) {
  const approvals = OTHERS.map((signer) => createApproval(signer, { parent, change, number: attempt }))
  return { ...nextVersion(parent, { ...change, firstRound, number: attempt }, signers), approvals }
}

function receiveApprovals(node: NetworkAgreement, approvals: readonly SignedApproval[]): void {
  node.receivePending({ changes: [CHANGE, RIVAL_CHANGE], approvals, proposed: [] })
}

function receiveVersion(node: NetworkAgreement, proposed: ProposedVersion): void {
  node.receivePending({ changes: [CHANGE, RIVAL_CHANGE], approvals: [], proposed: [proposed] })
}

/** Gives the node a version, and returns whether the node signs it. */
function offer(node: NetworkAgreement, proposed: ProposedVersion, nowMs = NOW_MS): boolean {
  receiveVersion(node, proposed)
  const task = node.getNextTask(nowMs)
  if (task?.kind !== 'version') return false
  node.completeTask(task, new Uint8Array(65), nowMs)
  return true
}

function signApproval(node: NetworkAgreement): Approval {
  const task = node.getNextTask(NOW_MS)
  assert.ok(task?.kind === 'approval')
  node.completeTask(task, new Uint8Array(65), NOW_MS)
  return task.approval
}

const isPaused = (node: NetworkAgreement, roundNumber: number) => node.findPause(round(roundNumber)) !== undefined

describe('a node signs one version per attempt', () => {
  it('even if the leader creates two', () => {
    const node = startNode()
    assert.equal(offer(node, propose({ firstRound: 103 })), true)
    assert.equal(offer(node, propose({ firstRound: 104 })), false)
  })

  it('even if it has lost its disk, once peers have sent its signature back', () => {
    const node = startNode()
    receiveVersion(node, propose({ firstRound: 103, signers: [alice, bob] }))
    assert.equal(offer(node, propose({ firstRound: 104 })), false)
  })

  it('even if its disk is an old backup with an earlier signature', () => {
    const node = startNode({ signed: propose({ attempt: 4 }).version })
    receiveVersion(node, propose({ attempt: 6, firstRound: 103, signers: [alice, bob] }))
    assert.equal(offer(node, propose({ attempt: 6, firstRound: 104 })), false)
  })
})

describe('a promise not to sign an earlier attempt', () => {
  const promise = createApproval(bob, { parent: FIRST, change: CHANGE, number: 6 })

  it('holds after the loss of the disk, once peers have sent it back', () => {
    const node = startNode()
    receiveApprovals(node, [promise])
    assert.equal(offer(node, propose({ attempt: 5 })), false)
  })

  it('also holds after the node has then switched to a repeat of the previous change', () => {
    const node = startNode({ change: undefined }, [FIRST, ORIGINAL])
    receiveApprovals(node, [createApproval(bob, { parent: ORIGINAL, change: CHANGE, number: 6 })])
    node.receiveChain([FIRST, REPEAT], NOW_MS)
    node.approve(CHANGE)
    assert.equal(offer(node, propose({ parent: REPEAT, attempt: 5 })), false)
    assert.equal(offer(node, propose({ parent: REPEAT, attempt: 6 })), true)
  })

  it('holds after a restore or an edit has withdrawn the approval', () => {
    const node = startNode(withoutApprovals({ ...NO_DECISIONS, change: CHANGE, approval: promise.approval }))
    node.approve(CHANGE)
    assert.equal(offer(node, propose({ attempt: 5 })), false)
  })
})

describe('a lock, and the pause that comes with it,', () => {
  const tooLateToSignMs = NOW_MS + 9 * INTERVAL_MS

  for (const [event, version] of Object.entries({
    'a later attempt at the same change': propose({ attempt: 6 }),
    'a certificate for another change in the same attempt': propose({ attempt: 5, change: RIVAL_CHANGE }),
  })) {
    it(`outlast ${event}`, () => {
      const node = startNode()
      offer(node, propose({ attempt: 5 }))
      assert.equal(offer(node, version, tooLateToSignMs), false)
      assert.ok(isPaused(node, 109))
    })
  }

  it('are reported, even if the node could instead be a witness of an earlier attempt', () => {
    const node = startNode({ signed: propose({ attempt: 7, change: RIVAL_CHANGE }).version })
    const olderLock = { signedNumber: 3, signedChange: getChangeId(RIVAL_CHANGE) }
    receiveVersion(node, propose({ attempt: 5 }))
    receiveApprovals(node, [createApproval(carol, { parent: FIRST, change: CHANGE, number: 8, ...olderLock })])
    const { signedNumber, signedChange } = signApproval(node)
    assert.deepEqual([signedNumber, signedChange], [7, getChangeId(RIVAL_CHANGE)])
  })

  it('stay released after a restart, and after a switch to a repeat of the previous change', () => {
    const node = startNode({}, [FIRST, ORIGINAL])
    offer(node, propose({ parent: ORIGINAL, attempt: 5 }))
    receiveVersion(node, propose({ parent: ORIGINAL, attempt: 6, change: RIVAL_CHANGE }))

    const restarted = startNode({ ...node.decisions, change: undefined }, [FIRST, ORIGINAL])
    restarted.receiveChain([FIRST, REPEAT], NOW_MS)
    assert.deepEqual([restarted.next.parentId, isPaused(restarted, 109)], [REPEAT.id, false])
  })
})

describe('a node that has signed a change with two starts', () => {
  for (const [firstStart, secondStart] of [
    [103, 104],
    [104, 103],
  ] as const) {
    it(`pauses between them, if it has signed ${firstStart} and then ${secondStart}`, () => {
      const node = startNode()
      assert.ok(offer(node, propose({ attempt: 5, firstRound: firstStart })))
      assert.ok(offer(node, propose({ attempt: 6, firstRound: secondStart })))
      assert.ok(isPaused(node, 103), 'the old members must not sign from the earlier start on')

      node.receiveChain([FIRST, propose({ attempt: 7, firstRound: 103, signers: OTHERS })], NOW_MS)
      assert.ok(isPaused(node, 103), 'the new members must not sign before the later start')
      assert.ok(!isPaused(node, 104))
    })
  }
})

/** Lets bob start an attempt, which carol and dave approve with these differences. */
function lead(differences: Partial<Approval> = {}) {
  const node = startNode()
  const attempt = signApproval(node)
  const approval = { ...attempt, ...differences }
  receiveApprovals(
    node,
    [carol, dave].map(({ address }) => ({ approval, signer: address, signature: new Uint8Array(65) })),
  )
  return { node, attempt }
}

const createsVersion = (node: NetworkAgreement): boolean => node.getNextTask(NOW_MS)?.kind === 'version'

describe('a leader', () => {
  it("counts only the approvals of its attempt's change", () => {
    assert.equal(createsVersion(lead().node), true)
    assert.equal(createsVersion(lead({ change: getChangeId(RIVAL_CHANGE) }).node), false)
  })

  it('does not use those approvals for another change that its operator has approved since', () => {
    const { node } = lead()
    node.approve(RIVAL_CHANGE)
    assert.equal(createsVersion(node), false)
  })

  it('creates no version if peers show that its key has promised a later attempt', () => {
    const { node, attempt } = lead()
    receiveApprovals(node, [
      { approval: attempt, signer: alice.address, signature: new Uint8Array(65) },
      createApproval(bob, { parent: FIRST, change: CHANGE, number: attempt.number + 1 }),
    ])
    assert.equal(createsVersion(node), false)
  })

  it('does not use those approvals after it has switched to a repeat of the previous change', () => {
    const node = startNode({}, [FIRST, ORIGINAL])
    const approval = signApproval(node)
    receiveApprovals(
      node,
      OTHERS.map(({ address }) => ({ approval, signer: address, signature: new Uint8Array(65) })),
    )
    const switched = OTHERS.map((signer) => createApproval(signer, { parent: REPEAT, change: CHANGE }))
    node.receiveChain([FIRST, REPEAT], NOW_MS, [...switched, createApproval(bob, { parent: REPEAT, change: CHANGE })])
    assert.deepEqual([node.next.parentId, createsVersion(node)], [REPEAT.id, false])
  })

  it('starts no attempt at a change that would leave too few members for a quorum', () => {
    assert.equal(startNode({ change: { ...CHANGE, minimum: 5 } }).getNextTask(NOW_MS), undefined)
  })

  it('starts above the attempts that it has signed, and those that are certified', () => {
    assert.equal(signApproval(startNode({ signed: propose({ attempt: 7 }).version })).number, 8)
    assert.equal(signApproval(startNode({ certificates: [{ ...propose({ attempt: 9 }), ancestors: [] }] })).number, 10)
  })
})

describe('a withdrawn approval', () => {
  it('is not signed again after a restart', () => {
    const { approval } = createApproval(bob, { parent: FIRST, change: RIVAL_CHANGE })
    assert.equal(signApproval(startNode({ approval })).change, getChangeId(CHANGE))
  })

  it("is not revived by a member's lock to another change, or by a lock that was released", () => {
    const lockedToRival = { signedNumber: 7, signedChange: getChangeId(RIVAL_CHANGE) }
    const released = { signedNumber: 2, signedChange: getChangeId(CHANGE) }
    for (const lock of [lockedToRival, released]) {
      const node = startNode({ change: undefined })
      receiveVersion(node, propose({ attempt: 3, change: RIVAL_CHANGE }))
      receiveVersion(node, propose({ attempt: 5 }))
      receiveApprovals(node, [createApproval(carol, { parent: FIRST, change: RIVAL_CHANGE, number: 8, ...lock })])
      assert.equal(node.supportedChange, undefined)
    }
  })
})

describe('a repeat that a node has put off during a change', () => {
  it('does not replace the longer chain once that change is complete', () => {
    const node = startNode({}, [FIRST, ORIGINAL])
    node.receiveChain([FIRST, REPEAT], NOW_MS)
    assert.equal(node.next.parentId, ORIGINAL.id)

    const completed = propose({ parent: ORIGINAL, signers: OTHERS })
    receiveVersion(node, completed)
    node.retry(NOW_MS)
    assert.equal(node.next.parentId, completed.id)
  })
})

function isCompletedBy({ address }: typeof alice, approvedMembers = CHANGE.members): boolean {
  const node = new NetworkAgreement({
    root: { kind: 'founder', founder: alice.address },
    draft: { ...FIRST.version, number: 0 },
    localSigner: address,
    chain: [],
    decisions: { ...NO_DECISIONS, change: { ...getVersionChange(FIRST.version), members: approvedMembers } },
  })
  receiveVersion(node, { ...FIRST, approvals: [] })
  return node.chain.length > 0
}

describe('a fully signed first version', () => {
  it("is completed only by the founder's node", () => {
    assert.deepEqual([isCompletedBy(alice), isCompletedBy(bob)], [true, false])
  })

  it('is not completed after the founder has chosen other members', () => {
    assert.equal(isCompletedBy(alice, CHANGE.members.slice(1)), false)
  })
})
