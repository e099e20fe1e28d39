import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DayAgreement } from '../../../../src/agreements/days/day-agreement.ts'
import { DaySigner } from '../../../../src/agreements/days/day-signer.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signDayChain } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, alice, testCurve } from '../../../helpers/protocol/statements.ts'

const DAY = signDayChain([100], { signers: [] })[0] ?? assert.fail()

function createSigner({ historyStartMs = 0, isDiskFull = false } = {}) {
  const events: string[] = []
  const key = createLocalSigner(testCurve, alice)
  const agreement = new DayAgreement({
    localSigner: alice.address,
    signed: new Map(),
    getSigners: () => ({ isSigner: () => true, requiredSignatures: 1 }),
    areEnoughCurrentSigners: () => true,
    isCurrentSigner: () => true,
  })
  const signer = new DaySigner({
    agreement,
    clock: new ManualClock(),
    settings: { network: 'test-network', intervalMs: INTERVAL_MS },
    key: {
      ...key,
      sign(data) {
        events.push('sign')
        return key.sign(data)
      },
    },
    signingHistory: {
      load: () => new Map(),
      save() {
        if (isDiskFull) throw new Error('the disk is full')
        events.push('save')
      },
    },
    getSigningHistoryStartMs: () => historyStartMs,
    scheduleBroadcast: () => undefined,
  })
  return { signer, agreement, events }
}

describe('DaySigner', () => {
  it('can sign only the days that end after its signing history begins', () => {
    const canSign = (historyStartMs: number) => createSigner({ historyStartMs }).signer.canSign(DAY.record.day)
    assert.deepEqual([101 * DAY_MS, 101 * DAY_MS + 1, Infinity].map(canSign), [true, false, false])
    assert.deepEqual(
      [createSigner().signer.isActive, createSigner({ historyStartMs: Infinity }).signer.isActive],
      [true, false],
    )
  })

  it('saves a record once, before it signs it, and saves no announcement', async () => {
    const { signer, agreement, events } = createSigner()
    await signer.performTask({ kind: 'announce', day: DAY })
    assert.deepEqual([events.splice(0), agreement.records.newest], [['sign'], undefined])
    assert.equal(agreement.getPending((DAY.record.day + 1) as DayNumber).announcements[0]?.signer, alice.address)
    await signer.performTask({ kind: 'sign', day: DAY })
    await signer.performTask({ kind: 'sign', day: DAY })
    assert.deepEqual([events, agreement.records.newest?.id], [['save', 'sign', 'sign'], DAY.id])
    assert.deepEqual(agreement.records.newest?.signatures, signDayChain([100], { signers: [alice] })[0]?.signatures)
  })

  it('signs nothing that it cannot save', async () => {
    const { signer, agreement, events } = createSigner({ isDiskFull: true })
    await assert.rejects(signer.performTask({ kind: 'sign', day: DAY }), /full/)
    assert.deepEqual([events, agreement.records.hasSigned(DAY.record.day)], [[], false])
  })
})
