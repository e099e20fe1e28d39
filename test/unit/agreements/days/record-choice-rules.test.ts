import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Candidate, CandidatePool } from '../../../../src/agreements/days/candidate-pool.ts'
import { CONTENTS_WAIT_MS, RecordChoice, STEP_MS } from '../../../../src/agreements/days/record-choice.ts'
import type { DayNumber, UnsignedDay } from '../../../../src/protocol/days/day-record.ts'
import { type TestSigner, alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'

const DAY = 100 as DayNumber
/** Four required signatures make two steps. */
const CHOICE_MS = 2 * STEP_MS

const toSignatures = (signers: readonly TestSigner[]) =>
  new Map(signers.map(({ address }) => [address, new Uint8Array(65)]))

/** Creates a permitted record whose contents are known. */
function createCandidate(id: string, endorsers: readonly TestSigner[] = [], signers: readonly TestSigner[] = []) {
  return {
    id,
    unsignedDay: { id },
    announcements: toSignatures([alice, bob, carol, dave]),
    endorsements: toSignatures(endorsers),
    signatures: toSignatures(signers),
  } as unknown as Candidate
}

const getSigners = () => ({ isSigner: () => true, requiredSignatures: 4 })

/** Starts alice's steps at time 0. */
function start(...candidates: Candidate[]) {
  const pool = {
    getEntries: () => candidates.map((candidate) => [candidate.id, candidate]),
  } as unknown as CandidatePool
  const choice = new RecordChoice(pool, { localSigner: alice.address, getSigners })
  const firstEndorsed = choice.selectRecordsToEndorse(DAY, 0)
  const choose = (nowMs: number, maySign = (_record: UnsignedDay) => true) => choice.choose(DAY, nowMs, maySign)?.id
  return { choice, candidates, firstEndorsed, choose }
}

describe('a signer endorses', () => {
  it('at first only the record with the most endorsements, and those that another signer has endorsed', () => {
    assert.deepEqual(start(createCandidate('a'), createCandidate('b')).firstEndorsed, ['a'])
    assert.deepEqual(start(createCandidate('a'), createCandidate('b', [bob])).firstEndorsed, ['b'])
  })

  it('a further record only with one endorsement per step, and never after the last step', () => {
    const { choice, candidates } = start(createCandidate('a', [alice]), createCandidate('b', [bob]))
    assert.deepEqual(choice.selectRecordsToEndorse(DAY, STEP_MS - 1), ['b'])
    assert.deepEqual(choice.selectRecordsToEndorse(DAY, STEP_MS), [])

    candidates.push(createCandidate('c', [bob, carol, dave]))
    assert.deepEqual(choice.selectRecordsToEndorse(DAY, CHOICE_MS - 1), ['c'])
    assert.deepEqual(choice.selectRecordsToEndorse(DAY, CHOICE_MS), [])
  })
})

describe('a signer chooses', () => {
  it('the endorsed record with the lowest id, once the steps have ended', () => {
    const { choice, choose } = start(createCandidate('c', [alice]), createCandidate('b', [alice]), createCandidate('a'))
    const times = [CHOICE_MS - 1, CHOICE_MS, CHOICE_MS + CONTENTS_WAIT_MS]
    assert.deepEqual(
      times.map((nowMs) => choose(nowMs)),
      [undefined, 'b', 'b'],
    )
    assert.deepEqual([choice.getNextChoiceTimeMs(0), choice.getNextChoiceTimeMs(CHOICE_MS)], [CHOICE_MS, Infinity])
  })

  it('a record immediately if half of the required signers have signed it', () => {
    const endorsed = createCandidate('a', [alice])
    assert.equal(start(endorsed, createCandidate('b', [], [bob])).choose(0), undefined)
    assert.equal(start(endorsed, createCandidate('b', [], [bob, carol])).choose(0), 'b')
  })

  it('no record that it must not sign, whatever the others do', () => {
    const { choose } = start(createCandidate('a', [alice], [bob, carol, dave]))
    assert.equal(
      choose(CHOICE_MS + CONTENTS_WAIT_MS, () => false),
      undefined,
    )
  })

  it('nothing for a deleted day until its steps have run again', () => {
    const { choice, choose } = start(createCandidate('a', [alice]))
    choice.deleteDay(DAY)
    assert.equal(choose(CHOICE_MS), undefined)
  })
})
