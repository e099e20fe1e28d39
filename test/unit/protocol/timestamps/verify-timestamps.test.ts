import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { DayNumber, DayRules } from '../../../../src/protocol/days/day-record.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import {
  type TimestampVerifierOptions,
  verifyRecordTimestamps,
} from '../../../../src/protocol/timestamps/verify-timestamps.ts'
import { type Round, listSignatures } from '../../../../src/protocol/statement.ts'
import { signEmptyDay, toSignedRecord } from '../../../helpers/protocol/forged-records.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  INTERVAL_MS,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  testCurve,
} from '../../../helpers/protocol/statements.ts'
import { WITHOUT_OPENSSL, createAuthority } from '../../../helpers/protocol/timestamp-authority.ts'

function createDayRules(...trusted: readonly TestSigner[]): DayRules {
  const signers = createSignerSet(trusted.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined })))
  return { network: 'test-network', intervalMs: INTERVAL_MS, at: () => ({ signers, minimumSigners: 3 }) }
}

describe('verifying timestamps', { skip: WITHOUT_OPENSSL }, () => {
  it('recovers their signers only once, applies the rules of each call, and yields to the event loop', async (t) => {
    const authority = await createAuthority(t, { curve: 'P-256' })
    const records = ([20_000, 20_001] as DayNumber[]).map((day) => {
      const { id, record, signatures } = signDay(day, [{ pair: 'ETH-USD', round: 1 as Round, ids: [] }])
      const stamp = authority.stampText(JSON.stringify({ record, signatures: listSignatures(signatures) }))
      return { day, id, stamp: { ...stamp, historyPath: [] } }
    })
    const curve = { ...testCurve }
    const recover = t.mock.method(curve, 'recover')
    const takeTurn = t.mock.fn(() => Promise.resolve())
    const reader: TimestampVerifierOptions = {
      subtle: crypto.subtle,
      roots: [authority.root],
      curve,
      yieldToEventLoop: takeTurn,
    }
    const countValidStamps = async (rules: DayRules): Promise<number> =>
      (await verifyRecordTimestamps(records, rules, reader)).filter(({ stamp }) => stamp !== undefined).length

    assert.equal(await countValidStamps(createDayRules(alice, bob, carol)), 2)
    assert.equal(await countValidStamps(createDayRules(alice, bob, dave)), 0)
    assert.deepEqual([recover.mock.callCount(), takeTurn.mock.callCount()], [6, 4])
    assert.equal(await countValidStamps({ ...createDayRules(alice, bob, carol), network: 'another' }), 0)
  })

  it("accepts the timestamp of a record whose history contains the day's record only if it is from a later day", async (t) => {
    const authority = await createAuthority(t, { curve: 'P-256' })
    const signers = [alice, bob, carol]
    const covered = signEmptyDay(20_000, signers, [])
    const isDatedBy = async (stampedDay: number): Promise<boolean> => {
      const stamp = authority.stampText(JSON.stringify(toSignedRecord(signEmptyDay(stampedDay, signers, [covered]))))
      const record = { day: covered.record.day, id: covered.id, stamp: { ...stamp, historyPath: [] } }
      const [dated] = await verifyRecordTimestamps([record], createDayRules(...signers), {
        subtle: crypto.subtle,
        roots: [authority.root],
      })
      return dated?.stamp !== undefined
    }
    assert.deepEqual(await Promise.all([19_990, 20_000, 20_008].map(isDatedBy)), [false, false, true])
  })
})
