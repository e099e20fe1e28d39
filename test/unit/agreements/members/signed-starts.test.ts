import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getPendingChanges } from '../../../../src/agreements/members/membership.ts'
import { type LocalDecisions, NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { describePause, describeUnfinishedChange } from '../../../../src/agreements/members/pause-descriptions.ts'
import { addStarts, limitStarts } from '../../../../src/agreements/members/signed-starts.ts'
import { shortenId } from '../../../../src/lib/text.ts'
import { getChangeId, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { createSavedNetwork, signAsLeader } from '../../../helpers/agreements/members/half-signed.ts'
import { createApproval, firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { INTERVAL_MS, alice, bob, carol, dave, round } from '../../../helpers/protocol/statements.ts'

const first = firstVersion([alice, bob, carol, dave].map((signer) => [signer, '']))
const CHANGE = { ...getVersionChange(first.version), source: 'kraken' }
const OTHER = { ...CHANGE, source: 'bitstamp' }
const OTHERS = [alice, carol, dave]
const NOW_MS = 100 * INTERVAL_MS
const SIGNED = signAsLeader(first, { ...CHANGE, firstRound: 103 }, [bob, carol, dave])

/** Starts the node of bob. */
function start(decisions: Partial<LocalDecisions> = {}) {
  const saved = { ...createSavedNetwork(first), decisions: { ...NO_DECISIONS, ...decisions } }
  return new NetworkAgreement({ ...saved, localSigner: bob.address })
}

function signNext(agreement: NetworkAgreement, nowMs = NOW_MS) {
  const task = agreement.getNextTask(nowMs)
  if (task !== undefined) agreement.completeTask(task, new Uint8Array(65), nowMs)
  return task
}

/** A version from alice that all members but bob have approved. */
function propose(change = CHANGE, number = 5) {
  const approvals = OTHERS.map((signer) => createApproval(signer, { parent: first, change, number }))
  return { ...nextVersion(first, { ...change, firstRound: 103, number }, [alice]), approvals }
}

const complete = (firstRound: number, number = 6, change = CHANGE) =>
  nextVersion(first, { ...change, firstRound, number }, OTHERS)
const listPausedRounds = (agreement: NetworkAgreement) =>
  [102, 103, 104, 105].filter((candidate) => agreement.findPause(round(candidate)) !== undefined)

describe('a pause', () => {
  it('has no end while the signed change is incomplete, and its message has the command that ends it', () => {
    const agreement = start(SIGNED)
    assert.deepEqual(listPausedRounds(agreement), [103, 104, 105])
    assert.ok(
      describePause(agreement, round(103), () => new Map())?.includes(
        `members approve ${shortenId(getChangeId(CHANGE))}`,
      ),
    )
  })

  it('is reported by other nodes once the change is due', () => {
    const agreement = start()
    agreement.receivePending({ changes: [], approvals: [], proposed: [propose()] })
    assert.equal(
      describeUnfinishedChange(agreement, round(102), () => new Map()),
      undefined,
    )
    assert.ok(
      describeUnfinishedChange(agreement, round(103), () => new Map())?.includes(shortenId(getChangeId(CHANGE))),
    )
  })

  it('lasts from the signed start to the adopted one, or the other way round', () => {
    for (const [change, firstRound, paused] of [
      [CHANGE, 102, [102]],
      [CHANGE, 103, []],
      [CHANGE, 105, [103, 104]],
      [OTHER, 105, []],
    ] as const) {
      const agreement = start(SIGNED)
      agreement.receiveChain([first, complete(firstRound, 6, change)], NOW_MS)
      assert.deepEqual(listPausedRounds(agreement), paused)
    }
  })

  it('ends with a later certificate for another change', () => {
    const agreement = start(SIGNED)
    agreement.receivePending({ changes: [OTHER], approvals: [], proposed: [propose(OTHER, 6)] })
    assert.deepEqual(listPausedRounds(agreement), [])
  })

  it('covers the start of a chain that the node has left', () => {
    const rival = complete(103, 7)
    for (const successors of [[], [nextVersion(rival, { deviation: 1, firstRound: 106 }, OTHERS)]]) {
      const agreement = start()
      agreement.receiveChain([first, complete(105)], NOW_MS)
      agreement.receiveChain([first, rival, ...successors], NOW_MS)
      assert.deepEqual(listPausedRounds(agreement), [103, 104])
    }
  })

  it('continues for an incomplete change when the node switches to a repeat of the previous one', () => {
    const previous = complete(50)
    const signed = nextVersion(previous, { deviation: 1, firstRound: 104 }, []).version
    const signedStarts = [50, 104].map((firstRound) => ({ earliest: firstRound, latest: firstRound }))
    const saved = { ...createSavedNetwork(first), chain: [first, previous] }
    const decisions = { ...NO_DECISIONS, signed, signedStarts: [...addStarts([], [first]), ...signedStarts] }
    const agreement = new NetworkAgreement({ ...saved, decisions, localSigner: bob.address })

    const repeat = complete(51, 7)
    agreement.receiveChain([first, repeat], NOW_MS)
    agreement.retry(NOW_MS)
    assert.equal(agreement.next.parentId, repeat.id)
    assert.deepEqual(listPausedRounds(agreement), [104, 105])
  })

  it("doesn't wait for a start that the node has chosen while its clock was far ahead", () => {
    const agreement = start(signAsLeader(first, { ...CHANGE, firstRound: 50_000 }, [bob, carol, dave]))
    agreement.receiveChain([first, complete(103)], NOW_MS)
    agreement.retry(NOW_MS)
    assert.deepEqual(listPausedRounds(agreement), [103])
  })

  it("is never limited to less than the round after the previous change's start", () => {
    const second = complete(103)
    const chain = [first, second, nextVersion(second, { deviation: 1, firstRound: 104 }, OTHERS)]
    const starts = [...addStarts([], [first, second]), { earliest: 104, latest: 50_000 }]
    assert.deepEqual(limitStarts(starts, chain, round(103)).at(-1), { earliest: 104, latest: 104 })
  })

  it('survives a clock that is briefly behind', () => {
    const agreement = start(SIGNED)
    agreement.receiveChain([first, complete(102)], NOW_MS)
    agreement.retry(NOW_MS - 6 * INTERVAL_MS)
    assert.deepEqual(listPausedRounds(agreement), [102])
  })

  it('applies to a static configuration only while the signed version could follow it', () => {
    const configured = { ...first.version, number: 0 }
    const signed = nextVersion({ ...first, version: configured }, { ...CHANGE, firstRound: 103 }, []).version
    const decisions = { ...NO_DECISIONS, signed, signedStarts: [{ earliest: 103, latest: 103 }] }
    for (const [variables, isPaused] of [
      [{ deviation: 7 }, true],
      [{ members: configured.members.slice(1) }, false],
    ] as const) {
      const root = { kind: 'configured', version: { ...configured, ...variables } } as const
      const agreement = new NetworkAgreement({ root, localSigner: bob.address, chain: [], decisions })
      assert.equal(agreement.findPause(round(103)) !== undefined, isPaused)
    }
  })

  it('is avoided by a retry that keeps the start, while that can be signed', () => {
    for (const [now, firstRound] of [
      [101, 103],
      [102, 105],
    ] as const) {
      const agreement = start({ ...SIGNED, approval: undefined })
      const approval = signNext(agreement, now * INTERVAL_MS)?.decisions.approval ?? assert.fail()
      const approvals = [carol, dave].map(({ address }) => ({
        approval,
        signer: address,
        signature: new Uint8Array(65),
      }))
      agreement.receivePending({ changes: [], approvals, proposed: [] })
      assert.equal(agreement.getNextTask(now * INTERVAL_MS)?.decisions.signed?.firstRound, firstRound)
    }
  })
})

describe("a node's help with a change that enough others have approved", () => {
  it('requires a second member that still approves it or is locked to it', () => {
    const lock = { signedNumber: 5, signedChange: getChangeId(CHANGE) }
    for (const [approval, kind] of [
      [{ change: OTHER, number: 6 }, 'approval'],
      [{ change: CHANGE }, 'version'],
      [{ change: OTHER, number: 6, ...lock }, 'version'],
    ] as const) {
      const agreement = start({ change: OTHER })
      const approvals = [createApproval(carol, { parent: first, ...approval })]
      agreement.receivePending({ changes: [CHANGE], approvals, proposed: [propose()] })
      assert.equal(agreement.getNextTask(NOW_MS)?.kind, kind)
    }
  })

  it('continues after a restart if the node has signed', () => {
    const task = signNext(start({ ...SIGNED, change: undefined }))
    assert.equal(task?.kind === 'approval' && task.approval.change, getChangeId(CHANGE))
  })

  it("is never listed as an operator's approval", () => {
    const agreement = start()
    const proposal = propose()
    agreement.receivePending({ changes: [CHANGE], approvals: proposal.approvals.slice(0, 1), proposed: [proposal] })
    const retry = [alice, dave].map((signer) => createApproval(signer, { parent: first, change: CHANGE, number: 6 }))
    agreement.receivePending({ changes: [], approvals: retry, proposed: [] })
    while (signNext(agreement) !== undefined);

    const [{ approvedBy, helpedBy } = assert.fail()] = getPendingChanges(agreement)
    assert.deepEqual([approvedBy, new Set(helpedBy)], [[], new Set([alice.address, bob.address, dave.address])])
  })
})
