import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NextVersion, type ProposedVersion } from '../../../../src/agreements/members/next-version.ts'
import { isErr } from '../../../../src/lib/result.ts'
import type { Approval, SignedApproval } from '../../../../src/protocol/members/approval.ts'
import { type VersionId, getChangeId, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { parseNetworkChange, parseNetworkVersion } from '../../../../src/protocol/members/version-json.ts'
import type { Round } from '../../../../src/protocol/statement.ts'
import { type TestSigner, alice, bob, carol, dave, testSigners } from '../../../helpers/protocol/statements.ts'
import {
  createApproval,
  firstVersion,
  nextVersion,
  signVersion,
} from '../../../helpers/agreements/members/version-chains.ts'

const first = firstVersion([alice, bob, carol, dave].map((signer) => [signer, '']))

const OTHER = `0x${'5'.repeat(64)}` as VersionId
const CHANGE = { ...getVersionChange(first.version), quietPeriod: 10_000 }
/** The approval of {@link CHANGE}, but for what differs. */
const approve = (signer: TestSigner, changed: Partial<Approval> = {}): SignedApproval => {
  const { approval, ...signed } = createApproval(signer, { parent: first, change: CHANGE })
  return { ...signed, approval: { ...approval, ...changed } }
}
const afterFirst = new NextVersion({ root: { kind: 'version', id: first.id } }, [first])

test('a change needs the approvals of more than half of the members, each counted once', () => {
  const areEnough = (...signers: readonly TestSigner[]): boolean =>
    afterFirst.hasEnoughApprovals(signers.map((signer) => approve(signer)))
  assert.equal(afterFirst.approvalsNeeded, 3)
  assert.deepEqual(
    [areEnough(alice, bob, carol), areEnough(alice, bob), areEnough(alice, bob, alice)],
    [true, false, false],
  )
})

test('a change must leave enough members for a quorum, and result in a valid version', () => {
  const { version } = first
  const change = getVersionChange(version)
  const next = new NextVersion({ root: { kind: 'configured', version } }, [])
  assert.deepEqual(
    [{ minimum: 4 }, { minimum: 5 }, { pairs: [] }].map((changed) => next.allows({ ...change, ...changed })),
    [true, false, false],
  )
  assert.equal(new NextVersion({ root: { kind: 'founder', founder: alice.address } }, []).allows(change), false)
})

test('a version may be signed once enough members have approved exactly its change in the same attempt', () => {
  const proposed = nextVersion(first, { ...CHANGE, firstRound: 103, number: 5 }, [alice])
  const approvals = [alice, bob, carol].map((signer) => approve(signer))
  const permits = (changed: Partial<ProposedVersion>): boolean =>
    afterFirst.permits({ ...proposed, approvals, ...changed })
  assert.equal(permits({}), true)
  const changeLastApproval = (changed: Partial<Approval>) => ({
    approvals: [...approvals.slice(0, 2), approve(carol, changed)],
  })
  const wrong: Readonly<Record<string, Partial<ProposedVersion>>> = {
    'no approvals': { approvals: [] },
    'too few': { approvals: approvals.slice(1) },
    'one in another place': changeLastApproval({ parent: OTHER }),
    'one in another attempt': changeLastApproval({ number: 6 }),
    'one of another change': changeLastApproval({ change: OTHER }),
    'one in the attempt of another member': changeLastApproval({ leader: bob.address }),
    'no signature of its leader': signVersion(proposed.version, [bob]),
    'a change of what members cannot change': signVersion({ ...proposed.version, interval: 1_000 }, [alice]),
    'a first round that is not after its parent': signVersion({ ...proposed.version, firstRound: 0 as Round }, [alice]),
    'another version before it': signVersion({ ...proposed.version, parent: OTHER }, [alice]),
  }
  for (const [name, changed] of Object.entries(wrong)) assert.equal(permits(changed), false, name)
})

test('a change that may have been signed in an earlier attempt has to be repeated before another one is made', () => {
  const [same, other] = [{ signedChange: getChangeId(CHANGE) }, { signedChange: OTHER }]
  for (const [signed, expected] of [
    [[{}, {}, { ...other, signedNumber: 4 }], false],
    [[{}, {}, { ...same, signedNumber: 4 }], true],
    [[{}, { ...other, signedNumber: 3 }, { ...same, signedNumber: 4 }], false],
    [
      [
        { ...same, signedNumber: 4 },
        { ...other, signedNumber: 3 },
        { ...same, signedNumber: 4 },
      ],
      true,
    ],
    [
      [
        { ...same, signedNumber: 2 },
        { ...other, signedNumber: 3 },
        { ...same, signedNumber: 4 },
      ],
      false,
    ],
    [[{}, {}, {}, { ...other, signedNumber: 4 }], true],
    [[{}, { ...other, signedNumber: 4 }, { ...same, signedNumber: 4 }], false],
    [[{}, { ...other, signedNumber: 4 }, { ...same, signedNumber: 3 }], false],
    [[{}, {}, { ...other, signedNumber: 3 }, { ...other, signedNumber: 4 }], false],
  ] as const) {
    const approvals = signed.map((approval, index) =>
      approve([alice, bob, carol, dave][index] ?? assert.fail(), approval),
    )
    assert.equal(afterFirst.hasEnoughApprovals(approvals), expected, JSON.stringify(signed))
  }
  const founding = new NextVersion({ root: { kind: 'founder', founder: alice.address } }, [])
  assert.deepEqual(
    [
      founding.hasEnoughApprovals([approve(alice)]),
      founding.hasEnoughApprovals([approve(bob)]),
      founding.hasEnoughApprovals([]),
    ],
    [true, false, false],
  )
})

test('members that have signed the version are witnesses that an earlier one was abandoned', () => {
  const approvals = [
    approve(alice, { signedNumber: 3, signedChange: OTHER }),
    approve(bob, { signedNumber: 4, signedChange: getChangeId(CHANGE) }),
    approve(carol),
  ]
  assert.equal(afterFirst.hasEnoughApprovals(approvals, [bob.address]), false, 'each witness counts once')
  assert.equal(afterFirst.hasEnoughApprovals(approvals, [alice.address]), true)
})

test('a leader cannot add its delay to that of a version that has not begun yet', () => {
  const parent = nextVersion(first, { ...CHANGE, firstRound: 200 }, [alice, bob, carol])
  const next = new NextVersion({ root: { kind: 'version', id: first.id } }, [first, parent])
  const isInTime = (firstRound: number): boolean =>
    next.isInTime(nextVersion(parent, { firstRound }, []).version, 100 as Round)
  assert.deepEqual([isInTime(201), isInTime(202)], [true, false])
})

test('a version begins after two full rounds, except that the first version of a founder begins in the next round', () => {
  const { version } = firstVersion([alice, bob, carol].map((signer) => [signer, '']))
  const founder = { root: { kind: 'founder', founder: alice.address }, draft: version } as const
  for (const [origin, noticeRounds] of [
    [{ root: { kind: 'configured', version } }, 3],
    [founder, 1],
  ] as const) {
    const next = new NextVersion(origin, [])
    const created = next.create(getVersionChange(version), 1, 100 as Round)
    assert.ok(created)
    assert.equal(created.firstRound, 100 + noticeRounds)
    const latest = 100 + (noticeRounds === 1 ? 0 : 1)
    assert.equal(next.isInTime(created, latest as Round), true)
    assert.equal(next.isInTime(created, (latest + 1) as Round), false)
  }
  assert.equal(new NextVersion(founder, []).approvalsNeeded, 1)
  const late = { ...version, firstRound: 200 as Round }
  const afterLate = new NextVersion({ root: { kind: 'configured', version: late } }, [])
  assert.equal(afterLate.create(getVersionChange(version), 2, 100 as Round)?.firstRound, 201)
})

test('a name with a character that this engine does not know is read, but neither approved nor signed', () => {
  for (const [name, isKnown] of [
    ['x😀', true],
    ['x\u{3FFFD}', false],
  ] as const) {
    const proposed = firstVersion([alice, bob, carol].map((signer) => [signer, name]))
    const change = getVersionChange(proposed.version)
    const beforeFirst = new NextVersion({ root: { kind: 'founder', founder: alice.address } }, [])
    assert.deepEqual(parseNetworkVersion(proposed.version), proposed.version)
    assert.equal(!isErr(parseNetworkChange(change)), isKnown)
    assert.equal(afterFirst.allows(change), isKnown)
    assert.equal(beforeFirst.permits({ ...proposed, approvals: [] }), isKnown)
  }
})

test('a first version may be signed only if the founder has signed it', () => {
  const next = new NextVersion({ root: { kind: 'founder', founder: alice.address } }, [])
  const permits = (signers: readonly TestSigner[]): boolean =>
    next.permits({ ...signVersion(first.version, signers), approvals: [] })
  assert.deepEqual([permits([alice]), permits([bob, carol, dave])], [true, false])
})

test("a version may be signed only if its number is above its parent's", () => {
  const { number } = first.version
  const approvals = [alice, bob, carol].map((signer) => approve(signer, { number }))
  const proposed = nextVersion(first, { ...CHANGE, firstRound: 103, number }, [alice])
  assert.equal(afterFirst.permits({ ...proposed, approvals }), false)
})

test('a lock to another change is overruled only by witnesses of a later attempt at the approved change', () => {
  const locked = approve(alice, { signedNumber: 3, signedChange: OTHER })
  const isOverruledBy = (report: Partial<Approval>): boolean =>
    afterFirst.hasEnoughApprovals([locked, approve(bob, report), approve(carol, report)])
  assert.equal(isOverruledBy({ signedNumber: 4, signedChange: getChangeId(CHANGE) }), true)
  assert.equal(isOverruledBy({ signedNumber: 3, signedChange: getChangeId(CHANGE) }), false)

  const lockedLater = [bob, carol].map((signer) => approve(signer, { signedNumber: 4, signedChange: OTHER }))
  const alsoLocked = approve(dave, { signedNumber: 3, signedChange: OTHER })
  const sixMembers = firstVersion(testSigners(6).map((signer) => [signer, '']))
  const next = new NextVersion({ root: { kind: 'version', id: sixMembers.id } }, [sixMembers])
  const unlocked = testSigners(6)
    .slice(4)
    .map((signer) => approve(signer))
  assert.equal(next.hasEnoughApprovals([locked, alsoLocked, ...lockedLater, ...unlocked]), false)
})
