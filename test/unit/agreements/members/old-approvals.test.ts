import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { canBypassSigners } from '../../../../src/agreements/members/blocked-changes.ts'
import { warnAboutIgnoredVariables } from '../../../../src/agreements/members/effective-config.ts'
import { TURN_MS, getNumberLimit } from '../../../../src/agreements/members/leader-turns.ts'
import { NO_DECISIONS, withoutApprovals } from '../../../../src/agreements/members/local-decisions.ts'
import { getPendingChanges } from '../../../../src/agreements/members/membership.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { NextVersion } from '../../../../src/agreements/members/next-version.ts'
import { getOpenDecisions } from '../../../../src/agreements/members/open-decisions.ts'
import { describePause, describeUnfinishedChange } from '../../../../src/agreements/members/pause-descriptions.ts'
import { describeSettingConflict, normalizeStatus } from '../../../../src/agreements/members/setting-conflicts.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import type { SignedApproval } from '../../../../src/protocol/members/approval.ts'
import {
  type NetworkVersion,
  NO_VERSION,
  createConfiguredVersion,
  getVersionChange,
  getVersionSettings,
} from '../../../../src/protocol/members/network-version.ts'
import { toStatusSettings } from '../../../../src/protocol/network.ts'
import { AttackedDrivers, FIRST, REMOVAL, approveAsDave } from '../../../helpers/agreements/members/attacked-drivers.ts'
import { createApproval, firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import {
  type TestSigner,
  INTERVAL_MS,
  alice,
  bob,
  carol,
  dave,
  round,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const CONFIGURED = { ...firstVersion([alice, bob, carol, dave].map((signer) => [signer, ''])).version, number: 0 }
const WITHOUT_DAVE = {
  ...CONFIGURED,
  minimum: 2,
  members: CONFIGURED.members.map((member) =>
    member.signer === dave.address ? { ...member, toRound: round(90) } : member,
  ),
}
const CHANGE = { ...getVersionChange(CONFIGURED), source: 'kraken' }
const OTHER = { ...CHANGE, source: 'bitstamp' }
const NOW_MS = 100 * INTERVAL_MS

const asParent = (version: NetworkVersion) => ({ id: NO_VERSION, version, signatures: new Map() })

/** Starts the node of bob in a statically configured network. */
function start(decisions = NO_DECISIONS, version: NetworkVersion = CONFIGURED) {
  return new NetworkAgreement({ root: { kind: 'configured', version }, chain: [], decisions, localSigner: bob.address })
}

function approveAs(signers: readonly TestSigner[], attempt: Partial<Parameters<typeof createApproval>[1]> = {}) {
  return signers.map((signer) => createApproval(signer, { parent: asParent(CONFIGURED), change: CHANGE, ...attempt }))
}

function receive(agreement: NetworkAgreement, approvals: readonly SignedApproval[]) {
  agreement.receivePending({ changes: [CHANGE, OTHER], approvals, proposed: [] })
}

/** Delivers the approvals of attempt 5, and its version, which only alice has signed. */
function receiveProposal(agreement: NetworkAgreement, approvers = [alice, carol, dave]) {
  const approvals = approveAs(approvers)
  const parent = asParent(agreement.next.parent ?? assert.fail())
  const proposed = { ...nextVersion(parent, { ...CHANGE, firstRound: 103, number: 5 }, [alice]), approvals }
  agreement.receivePending({ changes: [CHANGE], approvals, proposed: [proposed] })
  assert.equal(agreement.pending.certificates?.length, 1)
  return agreement
}

function signNext(agreement: NetworkAgreement, nowMs = NOW_MS) {
  const task = agreement.getNextTask(nowMs) ?? assert.fail('there is nothing to sign')
  agreement.completeTask(task, new Uint8Array(65), nowMs)
  return agreement.decisions.approval
}

function approveLocally(agreement: NetworkAgreement) {
  agreement.approve(CHANGE)
  return signNext(agreement) ?? assert.fail()
}

/** Returns what bob's node saves after it has received some approvals. */
function remember(approvals: readonly SignedApproval[]) {
  const agreement = start()
  receive(agreement, approvals)
  agreement.retry(NOW_MS)
  return agreement.decisions
}

describe("an operator's new approval", () => {
  it('starts an attempt above the known ones, instead of joining them', () => {
    const agreement = start()
    receive(agreement, approveAs([alice, carol]))
    assert.partialDeepStrictEqual(approveLocally(agreement), { leader: bob.address, number: 6 })
    assert.equal(agreement.getNextTask(NOW_MS), undefined)
  })

  it('exceeds the plausible numbers from before a restart, as far as the limit allows', () => {
    const limit = getNumberLimit(start().next, NOW_MS)
    const getNumberAfter = (number: number) => approveLocally(start(remember(approveAs([alice], { number })))).number
    assert.deepEqual([50, limit + 30, Number.MAX_SAFE_INTEGER].map(getNumberAfter), [51, limit + 1, 1])
  })
})

describe('a node that stops', () => {
  it('saves the numbers that it has only just heard', async () => {
    const network = new AttackedDrivers()
    const approvals = [approveAsDave(createApproval(dave, { parent: FIRST, change: REMOVAL, number: 7 }).approval)]
    await network.send(bob, { changes: [REMOVAL], approvals })
    await network.getDriver(bob).stop()
    assert.deepEqual(network.getDisk(bob).decisions.seenNumbers, { [dave.address]: 7 })
  })
})

describe('a leader', () => {
  it('asks again instead of creating the version of an old attempt', () => {
    const agreement = start()
    const { number, leader } = approveLocally(agreement)
    receive(agreement, approveAs([alice, carol], { number, leader }))
    assert.equal(agreement.getNextTask(NOW_MS + TURN_MS)?.kind, 'version')

    const laterMs = NOW_MS + TURN_MS + 1
    assert.equal(agreement.getNextTask(laterMs), undefined)
    agreement.retry(laterMs)
    assert.equal(signNext(agreement, laterMs)?.number, number + 1)
  })

  it('creates no version for an attempt from before a restart, whose age it cannot know', () => {
    const before = start()
    const { number, leader } = approveLocally(before)
    const agreement = start(before.decisions)
    assert.equal(signNext(agreement)?.number, number)
    receive(agreement, approveAs([alice, carol], { number, leader }))
    assert.equal(agreement.getNextTask(NOW_MS), undefined)
  })
})

describe('help', () => {
  it('is not triggered by approvals that were withdrawn before a restart', () => {
    assert.deepEqual(receiveProposal(start(remember(approveAs([carol, dave])))).supportedChange, CHANGE)
    const withdrawals = approveAs([carol, dave], { change: OTHER, number: 6 })
    const agreement = receiveProposal(start(remember(withdrawals)))
    assert.equal(agreement.supportedChange, undefined)

    agreement.recordSeenNumbers()
    assert.equal(agreement.supportedChange, undefined, 'replayed approvals must not lower the saved numbers')
  })

  it('is not triggered by approvals from before an edit of the variables', () => {
    const edited = withoutApprovals(remember(approveAs([carol, dave])))
    assert.equal(receiveProposal(start(edited)).supportedChange, undefined)
  })

  it('never brings back a signer with a last round, which only the operator can approve', () => {
    const agreement = receiveProposal(start(NO_DECISIONS, WITHOUT_DAVE), [alice, carol])
    assert.equal(agreement.getNextTask(NOW_MS), undefined)
    assert.doesNotMatch(
      describeUnfinishedChange(agreement, round(103), () => new Map()) ?? assert.fail(),
      /members approve/,
    )
    agreement.approve(CHANGE)
    assert.equal(agreement.getNextTask(NOW_MS)?.kind, 'version')
  })
})

describe('an edit of the variables', () => {
  it('ends the approvals that peers send back, and keeps the promise', () => {
    const before = start(remember(approveAs([alice])))
    const { number } = approveLocally(before)
    const agreement = start(withoutApprovals(before.decisions))
    receive(agreement, [...approveAs([alice]), ...before.pending.approvals])

    assert.equal(agreement.getNextTask(NOW_MS), undefined)
    assert.equal(agreement.decisions.approval?.number, number)
    const [{ approvedBy, helpedBy, formerlyApprovedBy } = assert.fail()] = getPendingChanges(agreement)
    assert.deepEqual([approvedBy, helpedBy, formerlyApprovedBy], [[], [], [alice.address, bob.address]])
    assert.deepEqual(getOpenDecisions(agreement, []).changes, [])
  })
})

function createStatuses(settings: Partial<NetworkVersion>, { address } = carol) {
  const constants = toStatusSettings(getVersionSettings({ ...CONFIGURED, ...settings }))
  return new Map([[address, { agent: '', constants }]])
}

describe('different variables', () => {
  it('are a conflict only if a signer reports them, and they can pause nodes', () => {
    const { next } = start()
    for (const [settings, variable] of [
      [{ members: WITHOUT_DAVE.members }, 'GP_SIGNERS'],
      [{ minimum: 4 }, 'GP_MINIMUMSIGNERCOUNT'],
      [{ maximum: 9 }, 'GP_MAXIMUMSIGNERCOUNT'],
      [{ interval: 5_000 }, 'GP_FETCHPRICEINTERVAL'],
      [{ pairs: ['BTC-USD'], source: 'kraken', quietPeriod: 1, deviation: 1 }, undefined],
    ] as const) {
      assert.equal(describeSettingConflict(next, createStatuses(settings))?.match(/GP_\w+/)?.[0], variable)
    }
    assert.equal(describeSettingConflict(next, createStatuses({ minimum: 4 }, testSigner(9))), undefined)
  })

  it('do not include a first round of 0, which a version leaves out', () => {
    const signers = `${alice.address},${bob.address},${carol.address},${dave.address}@0-1000`
    const { settings } = requireConfig({ GP_SIGNERS: signers })
    const version = createConfiguredVersion(settings)
    const next = new NextVersion({ root: { kind: 'configured', version }, draft: undefined }, [])
    const describeConflictWith = (GP_SIGNERS: string) => {
      const status = { agent: '', constants: toStatusSettings(requireConfig({ GP_SIGNERS }).settings) }
      return describeSettingConflict(next, new Map([[bob.address, normalizeStatus(status, settings)]]))
    }
    assert.equal(describeConflictWith(signers), undefined)
    assert.equal(describeConflictWith(signers.replace('@0-', '@-')), undefined)
    assert.match(describeConflictWith(signers.replace('@0-', '@1-')) ?? '', /GP_SIGNERS/)

    const logger = new RecordingLogger()
    warnAboutIgnoredVariables(logger, { configured: settings, current: getVersionSettings(version), wasStatic: true })
    assert.deepEqual(logger.lines, [])
  })

  it('are named as the cause of a pause, without hiding the command that ends it', () => {
    const agreement = receiveProposal(start())
    signNext(agreement)
    const message = describePause(agreement, round(103), () => createStatuses({ minimum: 4 }))
    assert.match(message ?? '', /GP_MINIMUMSIGNERCOUNT.*change-the-network\.md.*members approve/)
  })
})

describe('the advice to complete another change', () => {
  it('is left out if that needs the approval of a paused node', () => {
    for (const [minimum, isAdvised] of [
      [3, true],
      [4, false],
    ] as const) {
      const agreement = receiveProposal(start(NO_DECISIONS, { ...CONFIGURED, minimum }), [alice, bob, carol, dave])
      assert.equal(describeUnfinishedChange(agreement, round(103), () => new Map())?.includes('another'), isAdvised)
    }
  })

  it('is left out if so many members have signed that the others will help them', () => {
    const electors = Array.from({ length: 5 }, (_, index) => testSigner(index + 1).address)
    assert.equal(canBypassSigners({ electors, needed: 3 }, electors.slice(0, 1)), true)
    assert.equal(canBypassSigners({ electors, needed: 3 }, electors.slice(0, 2)), false)
  })
})
