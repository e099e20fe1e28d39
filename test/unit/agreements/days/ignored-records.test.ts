import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DayAgreement } from '../../../../src/agreements/days/day-agreement.ts'
import type { KnownRecords } from '../../../../src/agreements/days/known-records.ts'
import {
  type IgnoredRecord,
  blocksSigning,
  describeIgnoredRecords,
  isBeyondRepair,
  markIfReplaced,
} from '../../../../src/agreements/days/ignored-records.ts'
import { REUSED_NAME_SECTION } from '../../../../src/lib/manual-links.ts'
import type { DayNumber, DayRecordId } from '../../../../src/protocol/days/day-record.ts'
import { LOCAL_SETTINGS } from '../../../helpers/p2p/test-notices.ts'
import { signDayChain } from '../../../helpers/protocol/signed-days.ts'
import { alice } from '../../../helpers/protocol/statements.ts'

const DAY = 100 as DayNumber
const OTHER_ID = `0x${'1'.repeat(64)}` as DayRecordId

function createKnownRecords(...signedDays: readonly number[]): KnownRecords {
  const agreement = new DayAgreement({
    localSigner: alice.address,
    signed: new Map(),
    getSigners: () => ({ isSigner: () => true, requiredSignatures: 1 }),
    areEnoughCurrentSigners: () => true,
    isCurrentSigner: () => true,
  })
  agreement.records.restore(signDayChain(signedDays))
  return agreement.records
}

function ignore(cause: IgnoredRecord['cause'], id = OTHER_ID): IgnoredRecord {
  return cause === 'malformed' ? { cause, reason: 'damaged' } : { cause, day: DAY, id }
}

function blocks(day: number, knownRecords: KnownRecords): boolean {
  return blocksSigning(ignore('undersigned'), day as DayNumber, knownRecords)
}

describe('an ignored record', () => {
  it('with too few signatures blocks the days that would make it void', () => {
    assert.equal(blocks(107, createKnownRecords(99)), false)
    assert.equal(blocks(108, createKnownRecords(99)), true)
    assert.equal(blocks(108, createKnownRecords(100)), false, 'the day has a valid record')
    assert.equal(blocks(109, createKnownRecords(108)), false, 'it is already void')
  })

  it('of strangers blocks every day while the node accepts no record', () => {
    assert.equal(blocksSigning(ignore('unlisted'), DAY, createKnownRecords()), true)
    assert.equal(blocksSigning(ignore('unlisted'), 108 as DayNumber, createKnownRecords(99)), false)
  })

  it('that is malformed or revoked blocks nothing', () => {
    for (const cause of ['malformed', 'revoked'] as const) {
      assert.equal(blocksSigning(ignore(cause), 108 as DayNumber, createKnownRecords()), false)
    }
  })

  it('is beyond repair only if it is revoked, or genuine and void', () => {
    const causes = ['malformed', 'unlisted', 'undersigned', 'revoked', 'replaced'] as const
    const listBeyondRepair = (knownRecords: KnownRecords) =>
      causes.filter((cause) => isBeyondRepair(ignore(cause), knownRecords))
    assert.deepEqual(listBeyondRepair(createKnownRecords(107)), ['revoked'])
    assert.deepEqual(listBeyondRepair(createKnownRecords(108)), ['undersigned', 'revoked'])
  })

  it('leads to advice about GP_SIGNERS only if the network has no versions', () => {
    for (const hasVersions of [false, true]) {
      const advice = describeIgnoredRecords([ignore('undersigned')], {
        ...LOCAL_SETTINGS,
        hasVersions: () => hasVersions,
      })
      assert.equal(advice?.includes('GP_SIGNERS'), !hasVersions)
      assert.equal(advice?.includes(REUSED_NAME_SECTION), hasVersions)
    }
  })

  it('counts as replaced if it is revoked and its day has another record', () => {
    const knownRecords = createKnownRecords(100)
    assert.equal(markIfReplaced(ignore('revoked'), knownRecords).cause, 'replaced')
    assert.equal(markIfReplaced(ignore('revoked', knownRecords.newest?.id), knownRecords).cause, 'revoked')
    assert.equal(markIfReplaced(ignore('revoked'), createKnownRecords()).cause, 'revoked')
    assert.equal(markIfReplaced(ignore('undersigned'), knownRecords).cause, 'undersigned')
  })
})
