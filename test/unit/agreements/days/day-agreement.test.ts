import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DayAgreement } from '../../../../src/agreements/days/day-agreement.ts'
import { mayWriteRecord } from '../../../../src/agreements/days/day-store.ts'
import type { EarlierRecords } from '../../../../src/agreements/days/known-records.ts'
import { STEP_MS } from '../../../../src/agreements/days/record-choice.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import {
  type CompactDay,
  type DayNumber,
  type SignedDay,
  type UnsignedDay,
  createUnsignedDay,
} from '../../../../src/protocol/days/day-record.ts'
import type { Round, StatementId } from '../../../../src/protocol/statement.ts'

const SIGNERS = [1, 2, 3, 4].map((digit) => `0x${`${digit}`.repeat(40)}` as Address)
const [LOCAL, ...OTHERS] = SIGNERS as [Address, ...Address[]]
const SIGNATURE = new Uint8Array(65)
/** How long four signers take to choose a record. */
const CHOICE_MS = 2 * STEP_MS

function createDay(day: number, statement: number, history: readonly UnsignedDay[] = []): UnsignedDay {
  const id = `0x${statement.toString(16).padStart(64, '0')}` as StatementId
  const contents = [{ pair: 'ETH-USD', round: 1 as Round, ids: [id] }]
  return createUnsignedDay(
    { network: 'test-network', day: day as DayNumber },
    contents,
    history.map(({ record }) => record),
  )
}

/** @param signed - what the key has signed */
function createAgreement(signed: readonly CompactDay[] = [], localSigner = LOCAL): DayAgreement {
  return new DayAgreement({
    localSigner,
    signed: new Map(signed.map((day) => [day.record.day, day])),
    getSigners: () => ({ isSigner: (signer) => SIGNERS.includes(signer), requiredSignatures: 3 }),
    areEnoughCurrentSigners: (signers) => [...signers].includes(LOCAL),
    isCurrentSigner: (signer) => signer === LOCAL,
  })
}

function complete(day: UnsignedDay, signers: readonly Address[] = SIGNERS): SignedDay {
  return { ...day, signatures: new Map(signers.map((signer) => [signer, SIGNATURE])) }
}

function toEarlierRecords(...days: readonly Pick<UnsignedDay, 'record'>[]): EarlierRecords {
  return new Map(days.map(({ record }) => [record.day, record]))
}

/** Endorses the permitted records of recent days at time 0. */
function endorse(agreement: DayAgreement): void {
  for (const record of agreement.getRecordsToEndorse(102 as DayNumber, 0)) {
    agreement.addEndorsement({ ...record, signer: LOCAL, signature: SIGNATURE })
  }
}

/** Announces and signs all there is, and fails if that never ends. */
function perform(agreement: DayAgreement, computed: readonly UnsignedDay[]): void {
  for (let turn = 0; turn < 10; turn++) {
    endorse(agreement)
    const task = agreement.getNextTask(computed, CHOICE_MS)
    if (task === undefined) return
    const { day, kind } = task
    if (kind === 'announce') {
      agreement.addAnnouncement({ day: day.record.day, id: day.id, signer: LOCAL, signature: SIGNATURE })
    } else {
      agreement.records.recordSigned(day)
      agreement.addSignatures({ ...day, signatures: new Map([[LOCAL, SIGNATURE]]) })
    }
  }
  assert.fail('there is always something to sign')
}

const [BOB, CAROL, DAVE] = OTHERS as [Address, Address, Address]
const STRANGER = `0x${'9'.repeat(40)}` as Address

function announce(agreement: DayAgreement, { id, record }: UnsignedDay, ...signers: readonly Address[]): boolean {
  return signers
    .map((signer) => agreement.addAnnouncement({ day: record.day, id, signer, signature: SIGNATURE }))
    .includes(true)
}

describe('DayAgreement', () => {
  it('accepts up to 32 distinct announcements per signer and day, until the day is complete', () => {
    const agreement = createAgreement()
    const records = Array.from({ length: 33 }, (_, index) => createDay(100, index))
    const [first, last] = [records[0] ?? assert.fail(), records[32] ?? assert.fail()]
    assert.equal(announce(agreement, first, STRANGER), false)
    for (const record of records.slice(0, 32)) assert.equal(announce(agreement, record, BOB), true)
    assert.deepEqual([announce(agreement, first, BOB), announce(agreement, last, BOB)], [false, false])
    assert.equal(announce(agreement, last, CAROL), true)
    assert.equal(agreement.getPending(101 as DayNumber).announcements.length, 33)
    agreement.addSignatures(complete(first))
    assert.equal(announce(agreement, first, DAVE), false)
    assert.deepEqual(agreement.getPending(101 as DayNumber).announcements, [])
  })

  it('does not count the signature of a signer that a change has removed since', () => {
    const agreement = createAgreement()
    const day = createDay(100, 1)
    const withoutDave = { isSigner: (signer: Address) => signer !== DAVE, requiredSignatures: 3 }
    agreement.addSignatures(complete(day, [DAVE]))
    agreement.addSignatures(complete(day, [LOCAL, BOB]), new Map(), withoutDave)
    assert.equal(agreement.records.newest, undefined)

    agreement.addSignatures(complete(day, [CAROL]), new Map(), withoutDave)
    assert.deepEqual([...(agreement.records.get(day.record.day)?.signatures.keys() ?? [])], [LOCAL, BOB, CAROL])
  })

  it('completes a record without a new signature once a change has lowered the number that it needs', () => {
    const agreement = createAgreement()
    const day = complete(createDay(100, 1), [LOCAL, BOB, CAROL])
    agreement.addSignatures(day, new Map(), { isSigner: () => true, requiredSignatures: 4 })
    assert.deepEqual(agreement.records.getCompleteDays(), [])

    assert.deepEqual([agreement.addSignatures(day), agreement.addSignatures(day)], [true, false])
    assert.deepEqual(agreement.records.getCompleteDays(), [100])
  })

  it('completes an announced record without a new signature once it is confirmed', () => {
    const agreement = createAgreement()
    const day = complete(createDay(100, 1), OTHERS)
    announce(agreement, day, BOB)
    assert.deepEqual([agreement.addSignatures(day), agreement.addSignatures(day)], [true, false])
    assert.deepEqual(agreement.records.getCompleteDays(), [])

    agreement.records.addConfirmation({ day: day.record.day, id: day.id, signer: LOCAL, signature: SIGNATURE })
    agreement.addSignatures(day)
    assert.deepEqual(agreement.records.getCompleteDays(), [100])
  })

  it('announces its signed record again after a restart, but no other', () => {
    const record = createDay(100, 1)
    const agreement = createAgreement([record])
    perform(agreement, [createDay(100, 2), record])
    const { announcements, days } = agreement.getPending(101 as DayNumber)
    assert.deepEqual([announcements.map(({ id }) => id), days.map(({ id }) => id)], [[record.id], [record.id]])
  })

  it('signs a record that enough signers have announced, choosing the lowest id if there are several', () => {
    const agreement = createAgreement()
    const records = [createDay(100, 1), createDay(100, 2)] as const
    for (const record of records) {
      assert.deepEqual(agreement.getNextTask([record], 0), { kind: 'announce', day: record })
      announce(agreement, record, LOCAL, BOB)
      assert.equal(agreement.getNextTask([record], 0), undefined)
    }
    for (const record of records) announce(agreement, record, CAROL)
    const [lowest] = records.toSorted((one, other) => (one.id < other.id ? -1 : 1))
    for (const { id, record } of records)
      agreement.addEndorsement({ day: record.day, id, signer: BOB, signature: SIGNATURE })
    endorse(agreement)
    assert.equal(agreement.getNextTask(records, CHOICE_MS - 1), undefined)
    for (const record of records)
      assert.deepEqual(agreement.getNextTask([record], CHOICE_MS), { kind: 'sign', day: lowest })
  })

  it('signs a record without waiting only if that record is permitted and no other can be completed', () => {
    const [local, other] = [createDay(100, 1), createDay(100, 2)]
    const getTaskAfter = (announcers: readonly Address[], signers: readonly Address[], signed: UnsignedDay[] = []) => {
      const agreement = createAgreement(signed)
      perform(agreement, [local])
      announce(agreement, other, ...announcers)
      agreement.addSignatures(complete(other, signers))
      return agreement.getNextTask([local], 0)
    }
    assert.deepEqual(getTaskAfter(OTHERS, [BOB, CAROL]), { kind: 'sign', day: other })
    assert.equal(getTaskAfter(OTHERS, [BOB]), undefined)
    assert.equal(getTaskAfter([BOB, CAROL], [BOB, CAROL]), undefined, 'two dishonest signers cannot make a record up')
    assert.equal(getTaskAfter(OTHERS, [BOB, CAROL], [local]), undefined, 'it never signs two records')
  })

  it('signs nothing for a day on which it is not a signer, or that others have completed', () => {
    const day = createDay(100, 1)
    const observer = createAgreement([], STRANGER)
    announce(observer, day, BOB, CAROL, DAVE)
    assert.equal(observer.getNextTask([day], 0), undefined)
    const agreement = createAgreement()
    agreement.addSignatures(complete(day))
    assert.equal(agreement.getNextTask([createDay(100, 2)], 0), undefined)
  })

  it('accepts signatures only from signers, once each, and for at most four records per day', () => {
    const agreement = createAgreement()
    const sign = (statement: number, ...signers: readonly Address[]): boolean =>
      agreement.addSignatures(complete(createDay(100, statement), signers))
    assert.deepEqual([sign(1, STRANGER), sign(1, BOB), sign(1, BOB), sign(1, BOB, CAROL)], [false, true, false, true])
    assert.deepEqual(
      [2, 3, 4, 5].map((statement) => sign(statement, BOB)),
      [true, true, true, false],
    )
    assert.equal(agreement.getPending(101 as DayNumber).days[0]?.signatures.size, 2)
    assert.equal(sign(1, LOCAL), true)
    assert.deepEqual(agreement.records.getCompleteDays(), [100])
    assert.equal(sign(1, DAVE), true, 'it is added to a complete record')
    assert.equal(sign(2, DAVE), false)
    assert.equal(agreement.records.get(100 as DayNumber)?.signatures.size, 4)
  })

  it('sorts earlier records by day, regardless of when they were completed', () => {
    const agreement = createAgreement()
    for (const day of [3, 1, 2]) agreement.addSignatures(complete(createDay(day, day)))
    assert.deepEqual(
      agreement.records.getAncestors(10 as DayNumber)?.map(({ day }) => day),
      [1, 2],
    )
  })

  it('reports silent signers, and signers whose record differs from the majority', () => {
    const agreement = createAgreement()
    announce(agreement, createDay(100, 1), LOCAL)
    announce(agreement, createDay(100, 2), BOB)
    agreement.addSignatures(complete(createDay(100, 2), [CAROL]))
    assert.deepEqual(agreement.getMissingSigners(100 as DayNumber, SIGNERS), { silent: [DAVE], differing: [LOCAL] })
    assert.deepEqual(agreement.getMissingSigners(99 as DayNumber, SIGNERS), { silent: SIGNERS, differing: [] })
  })

  it('still signs other days when disputes keep changing the rows of one day', () => {
    const agreement = createAgreement()
    const other = createDay(101, 0)
    for (let change = 0; change < 50; change++) perform(agreement, [createDay(100, change)])
    for (const signer of OTHERS) {
      agreement.addAnnouncement({ day: other.record.day, id: other.id, signer, signature: SIGNATURE })
    }
    perform(agreement, [createDay(100, 50), other])
    assert.deepEqual(
      [agreement.records.hasSigned(100 as DayNumber), agreement.records.hasSigned(101 as DayNumber)],
      [false, true],
    )
  })

  it('postpones recreating a lost signature while earlier records are also missing', () => {
    const first = complete(createDay(1, 1))
    const signed = createDay(9, 2, [first])
    const agreement = createAgreement()
    agreement.records.recordSigned(signed)
    perform(agreement, [createDay(9, 3)])
    assert.deepEqual(agreement.getPending(10 as DayNumber).days, [])
    agreement.addSignatures(first)
    perform(agreement, [signed])
    assert.deepEqual(
      agreement.getPending(10 as DayNumber).days.map(({ id }) => id),
      [signed.id],
    )
  })

  it('abandons a record that was completed only on this node when a later record omits it', () => {
    const [late, later, newest] = [createDay(1, 1), createDay(9, 2), createDay(10, 3, [createDay(1, 1)])].map((day) =>
      complete(day),
    ) as [SignedDay, SignedDay, SignedDay]
    const agreement = createAgreement()
    agreement.addSignatures(late)
    assert.deepEqual(agreement.records.getCompleteDays(), [1])
    assert.deepEqual(
      [9, 10, 17, 18].map((today) => mayWriteRecord(agreement.records, late.record.day, today as DayNumber)),
      [true, false, false, true],
    )
    agreement.addSignatures(later)
    assert.deepEqual([agreement.records.getCompleteDays(), agreement.records.get(late.record.day)], [[9], undefined])
    // A record that was completed without knowing that one.
    agreement.addSignatures(newest)
    assert.deepEqual(agreement.records.getCompleteDays(), [1, 9, 10])
    assert.equal(mayWriteRecord(agreement.records, late.record.day, 17 as DayNumber), true)
  })

  it('replaces a record by former signers that the newest record does not contain', () => {
    const [first, forged] = [complete(createDay(1, 1), OTHERS), complete(createDay(1, 7), OTHERS)]
    const second = complete(createDay(2, 2))
    const newest = complete(createDay(10, 3, [first, second]))
    const table = [forged, second, newest]
    const agreement = createAgreement()
    assert.equal(agreement.records.restore(table), false)
    assert.equal(agreement.records.getAncestors(11 as DayNumber), undefined)
    assert.equal(agreement.addSignatures(newest, toEarlierRecords(first, second)), true)
    assert.equal(agreement.records.restore(table), true)
    assert.deepEqual(agreement.records.getCompleteDays(), [10, 2])
    assert.equal(agreement.records.getDecidedId(first.record.day), first.id)
    assert.equal(agreement.addSignatures(forged), false)
    assert.equal(agreement.addSignatures(first), true)
    assert.equal(agreement.records.get(first.record.day)?.id, first.id)
  })

  it('restores the records that the newest one contains without computing each history', () => {
    const first = complete(createDay(1, 1))
    const second = complete(createDay(9, 2, [first]))
    const newest = complete(createDay(17, 3, [first, second]))
    const agreement = createAgreement()
    // Computing the history of this record would fail.
    const withoutHistoryDays = { ...second, historyDays: [] }
    assert.equal(agreement.records.restore([first, withoutHistoryDays, newest]), true)
    assert.deepEqual(agreement.records.getCompleteDays(), [17, 9, 1])
  })

  it('accepts a record signed only by former signers once a later record contains it', () => {
    const [first, later] = [complete(createDay(1, 1), OTHERS), complete(createDay(8, 2))]
    const newest = complete(createDay(9, 3, [first]))
    const agreement = createAgreement()
    agreement.addSignatures(later)
    agreement.addSignatures(first)
    assert.deepEqual(agreement.records.getCompleteDays(), [8])
    agreement.addSignatures(newest, toEarlierRecords(first))
    agreement.addSignatures(first)
    assert.deepEqual(agreement.records.getCompleteDays(), [8, 9, 1])
  })

  it('waits for a record signed only by former signers, and accepts it once current signers confirm it', () => {
    const former = complete(createDay(1, 1), OTHERS)
    const { day } = former.record
    const createConfirmation = (signer: Address) => ({ day, id: former.id, signer, signature: SIGNATURE })
    const agreement = createAgreement()
    assert.equal(agreement.addSignatures(former), false)
    assert.deepEqual(
      [agreement.records.getCompleteDays(), agreement.records.getUnconfirmedDays(9 as DayNumber)],
      [[], [1]],
    )
    assert.deepEqual(
      [agreement.records.getAncestors(8 as DayNumber), agreement.records.getAncestors(9 as DayNumber)],
      [[], undefined],
    )
    assert.deepEqual(agreement.records.getAncestors(9 as DayNumber, { omitUnconfirmed: true }), [])
    assert.equal(agreement.records.addConfirmation(createConfirmation(OTHERS[0] as Address)), false)
    assert.equal(agreement.addSignatures(former), false)
    assert.equal(agreement.records.addConfirmation(createConfirmation(LOCAL)), true)
    assert.equal(agreement.records.addConfirmation(createConfirmation(LOCAL)), false)
    assert.equal(agreement.addSignatures(former), true)
    for (const history of [
      agreement.records.getAncestors(9 as DayNumber),
      agreement.records.getAncestors(9 as DayNumber, { omitUnconfirmed: true }),
    ]) {
      assert.deepEqual(history, [former.record])
    }
  })

  it('needs only the ids of earlier records, which it gets from its disk or from peers', () => {
    const [first, second] = [createDay(1, 1), createDay(2, 2)]
    const newest = complete(createDay(10, 3, [first, second]))
    const peer = createAgreement()
    assert.equal(peer.records.restore([complete(second), newest]), false)
    assert.deepEqual(peer.records.getUnknownDays(), [1])
    const signer = createAgreement([first])
    assert.equal(signer.records.restore([complete(second), newest]), true)
    const earlier = signer.records.getAncestorsForPeer([newest.record.day], [])
    assert.equal(peer.addSignatures(newest, toEarlierRecords(...earlier.map((record) => ({ record })))), true)
    for (const agreement of [signer, peer]) {
      assert.deepEqual(
        agreement.records.getAncestors(11 as DayNumber)?.map(({ day }) => day),
        [1, 2],
      )
    }
  })

  it("sends a peer only the earlier records that the peer's own records do not prove", () => {
    const days = [createDay(1, 1)]
    for (let day = 2; day <= 20; day++) days.push(createDay(day, day, days.slice(0, Math.max(0, day - 8))))
    const agreement = createAgreement()
    assert.equal(agreement.records.restore(days.map((day) => complete(day))), true)
    const getSentHistory = (has: readonly number[]): unknown =>
      agreement.records.getAncestorsForPeer([19, 20] as DayNumber[], has as DayNumber[]).map(({ day }) => day)
    assert.deepEqual(getSentHistory([]), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])
    assert.deepEqual(getSentHistory([3, 17]), [10, 11, 12])
  })

  it('requests earlier records from nodes that do not send them automatically', () => {
    const former = complete(createDay(1, 1), OTHERS)
    const second = complete(createDay(2, 2))
    const newest = complete(createDay(10, 3, [former, second]))
    const agreement = createAgreement()
    assert.equal(agreement.addSignatures(newest), true)
    assert.deepEqual([agreement.records.getCompleteDays(), agreement.records.getUnknownDays()], [[], [1, 2]])
    for (const day of [former, second]) assert.equal(agreement.addSignatures(day), true)
    assert.deepEqual(agreement.records.getUnknownDays(), [])
    assert.equal(agreement.addSignatures(newest), true)
    assert.equal(agreement.records.newest?.id, newest.id)
    assert.equal(agreement.addSignatures(former), true)
    assert.deepEqual(agreement.records.getCompleteDays(), [2, 10, 1])
  })

  it('rejects a record whose list of history days differs from the one it was signed with', () => {
    const [first, second] = [complete(createDay(1, 1)), complete(createDay(2, 2))]
    const newest = complete(createDay(10, 3, [first]))
    for (const historyDays of [[], [2], [1, 2]] as DayNumber[][]) {
      const agreement = createAgreement()
      assert.equal(agreement.records.restore([first, second]), true)
      agreement.addSignatures({ ...newest, historyDays })
      assert.equal(agreement.records.get(newest.record.day), undefined)
      agreement.addSignatures(newest)
      assert.deepEqual(agreement.records.get(newest.record.day)?.historyDays, [1])
    }
  })
})

/** Adds repeated days, days without a record, and days that are too recent to be ancestors. */
function pad<Day extends UnsignedDay>(day: Day): Day {
  const padding = [...day.historyDays, 7, day.record.day + 1, Number.MAX_SAFE_INTEGER]
  return { ...day, historyDays: [...day.historyDays, ...padding] as DayNumber[] }
}

describe('the unsigned list historyDays', () => {
  const first = complete(createDay(2_000, 1))
  const second = createDay(2_008, 2, [first])
  const TODAY = 2_009 as DayNumber

  function getPendingHistoryDays(agreement: DayAgreement, today = TODAY): unknown {
    return agreement.getPending(today).days.map(({ historyDays }) => historyDays)
  }

  it('is passed on and saved without padding while a record has too few signatures', () => {
    const agreement = createAgreement()
    agreement.addSignatures(first)
    announce(agreement, second, ...OTHERS)
    const computed = createDay(2_008, 3, [first])
    announce(agreement, computed, LOCAL)
    agreement.addSignatures(complete(pad(second), [BOB, CAROL]))
    assert.deepEqual(getPendingHistoryDays(agreement), [[2_000]])
    assert.deepEqual(agreement.getNextTask([computed], 0), { kind: 'sign', day: second })
  })

  it('is passed on without padding while a fully signed record awaits current signers', () => {
    const agreement = createAgreement()
    agreement.addSignatures(first)
    announce(agreement, second, BOB)
    agreement.addSignatures(complete(pad(second), OTHERS))
    assert.deepEqual(getPendingHistoryDays(agreement), [[2_000]])
  })

  it('does not replace the verified list when it arrives with the last signature', () => {
    const agreement = createAgreement()
    agreement.addSignatures(first)
    agreement.addSignatures(complete(second, [LOCAL, BOB]))
    agreement.addSignatures({ ...complete(second, [DAVE]), historyDays: [7 as DayNumber] })
    assert.deepEqual(
      [agreement.records.get(second.record.day)?.historyDays, agreement.records.getUnknownDays()],
      [[2_000], []],
    )
  })

  it('makes a node request a limited number of days, which are all old enough to be ancestors', () => {
    const agreement = createAgreement()
    const historyDays = Array.from({ length: 65_536 }, (_, index) => (65_535 - index) as DayNumber)
    agreement.addSignatures({ ...complete(second), historyDays })
    assert.equal(agreement.records.getUnknownDays().length, 1_024)
    agreement.addSignatures({ ...complete(second), historyDays: [2_000, 2_001] as DayNumber[] })
    assert.deepEqual(agreement.records.getUnknownDays(), [2_000])
  })

  it('is passed on without the padding that release 1.1 saved in the signing history', () => {
    const agreement = createAgreement([pad(second)])
    agreement.addSignatures(first)
    perform(agreement, [second])
    assert.deepEqual(getPendingHistoryDays(agreement), [[2_000]])
  })

  it('does not keep a signer from signing a lost record again, if the padding lists a day that was signed later', () => {
    const next = complete(createDay(2_009, 3, [first]))
    const newest = complete(createDay(2_016, 4, [first, second]))
    const agreement = createAgreement([pad(second)])
    agreement.records.restore([first, next, newest])
    perform(agreement, [])
    assert.deepEqual(getPendingHistoryDays(agreement, 2_017 as DayNumber), [[2_000]])
  })

  it('does not make a signer sign a lost record forever if it does not match', () => {
    const agreement = createAgreement([{ ...second, historyDays: [] }])
    agreement.records.restore([first, complete(createDay(2_016, 4, [first, second]))])
    assert.equal(agreement.getNextTask([], 0), undefined)
  })
})

function withoutList<Day extends UnsignedDay>(day: Day) {
  return { ...day, historyDays: undefined }
}

function listDaysWithLists(agreement: DayAgreement): readonly number[] {
  const days = agreement.records
    .getCompleteDays()
    .filter((day) => agreement.records.get(day)?.historyDays !== undefined)
  return days.toSorted((a, b) => a - b)
}

describe('the historyDays of old records', () => {
  /** The record of day 10 omits day 2, which the records after it include. Day 5 has no record. */
  const chain: SignedDay[] = []
  for (let day = 1; day <= 40; day++) {
    const history = chain.filter(({ record }) => record.day <= day - 8 && !(day === 10 && record.day === 2))
    if (day !== 5) chain.push(complete(createDay(day, day, history)))
  }
  const getDay = (day: number): SignedDay => chain.find(({ record }) => record.day === day) ?? assert.fail()
  const [irregular, regular] = [getDay(10), getDay(20)]
  const table = chain.map((day) => (day.record.day > 32 ? day : withoutList(day)))

  it('are dropped as days are signed, unless they cannot be inferred', () => {
    const agreement = createAgreement()
    for (const day of chain) agreement.addSignatures(day)
    assert.deepEqual(listDaysWithLists(agreement), [10, ...Array.from({ length: 17 }, (_, index) => 24 + index)])
    for (const day of chain) assert.deepEqual(agreement.records.getForPeer(day.record.day), day)
  })

  it('are inferred after a restart', () => {
    const agreement = createAgreement()
    assert.equal(agreement.records.restore(table), true)
    assert.deepEqual(agreement.records.getForPeer(regular.record.day), regular)
  })

  it('are accepted from a row or a peer only if they are right and cannot be inferred', () => {
    const agreement = createAgreement()
    agreement.records.restore(table)
    agreement.records.offerHistoryDays(regular.record.day, regular.historyDays)
    agreement.records.offerHistoryDays(irregular.record.day, [2 as DayNumber])
    assert.equal(listDaysWithLists(agreement)[0], 33)
    agreement.addSignatures(pad(irregular))
    assert.deepEqual(agreement.records.getForPeer(irregular.record.day), irregular)
  })

  it('come from the signing history if they cannot be inferred', () => {
    const agreement = createAgreement([irregular])
    agreement.records.restore(table)
    assert.deepEqual(agreement.records.getForPeer(irregular.record.day), irregular)
  })

  it('are not needed to sign a lost record again', () => {
    const agreement = createAgreement([withoutList(regular)])
    agreement.records.restore(table.filter(({ id }) => id !== regular.id))
    const { id, record, historyDays } = agreement.getNextTask([], 0)?.day ?? assert.fail()
    assert.deepEqual(complete({ id, record, historyDays }), regular)
  })
})

describe('the guards of DayAgreement', () => {
  const first = complete(createDay(1, 1))
  const newest = complete(createDay(9, 2, [first]))
  /** Only former signers have signed this record. */
  const unconfirmed = complete(createDay(1, 1), OTHERS)
  const confirmation = { day: first.record.day, id: first.id, signer: LOCAL, signature: SIGNATURE }

  it('lets a day be signed for seven days', () => {
    assert.deepEqual(createAgreement().getOpenDays(20 as DayNumber), [13, 14, 15, 16, 17, 18, 19])
  })

  it("accepts one endorsement per signer, and only a signer's for a permitted record", () => {
    const [permitted, other] = [createDay(100, 1), createDay(100, 2)]
    const agreement = createAgreement()
    announce(agreement, permitted, ...OTHERS)
    announce(agreement, other, BOB)
    const add = ({ id, record }: UnsignedDay, signer: Address) =>
      agreement.addEndorsement({ day: record.day, id, signer, signature: SIGNATURE })
    assert.deepEqual(
      [add(other, BOB), add(permitted, STRANGER), add(permitted, BOB), add(permitted, BOB)],
      [false, false, true, false],
    )
    assert.deepEqual(
      agreement.getPending(101 as DayNumber).endorsements.map(({ id }) => id),
      [permitted.id],
    )
  })

  it('endorses nothing for a day that it has signed, or on which it is not a signer', () => {
    const day = createDay(100, 1)
    const counts = [createAgreement(), createAgreement([createDay(100, 2)]), createAgreement([], STRANGER)].map(
      (agreement) => {
        announce(agreement, day, ...OTHERS)
        return agreement.getRecordsToEndorse(101 as DayNumber, 0).length
      },
    )
    assert.deepEqual(counts, [1, 0, 0])
  })

  it("accepts an announcement beyond its signer's limit once an honest signer must have made it too", () => {
    const agreement = createAgreement()
    for (let index = 1; index <= 32; index++) announce(agreement, createDay(100, index), BOB)
    const day = createDay(100, 0)
    announce(agreement, day, CAROL)
    assert.deepEqual([announce(agreement, day, CAROL), announce(agreement, day, BOB)], [false, false])
    announce(agreement, day, DAVE)
    assert.equal(announce(agreement, day, BOB), true)
  })

  it('never adds the signatures of another record to a complete one', () => {
    const agreement = createAgreement()
    agreement.addSignatures(complete(createDay(100, 1), [LOCAL, BOB, CAROL]))
    assert.equal(agreement.addSignatures(complete(createDay(100, 2), [DAVE])), false)
    assert.equal(agreement.addSignatures(complete(createDay(100, 1), [BOB])), false)
    assert.equal(agreement.records.get(100 as DayNumber)?.signatures.size, 3)
  })

  it('keeps no signature of a record whose ancestors it cannot verify', () => {
    for (const signers of [[BOB], OTHERS]) {
      const agreement = createAgreement()
      announce(agreement, newest, BOB)
      assert.equal(agreement.addSignatures(complete(newest, signers)), false)
      assert.deepEqual(agreement.getPending(10 as DayNumber).days, [])
    }
  })

  it('does not restore a record that the newest one leaves out', () => {
    const agreement = createAgreement()
    agreement.records.restore([first, complete(createDay(2, 2)), complete(createDay(10, 3, [createDay(2, 2)]))])
    assert.deepEqual(
      [1, 2, 3].map((day) => agreement.records.isOmitted(day as DayNumber)),
      [true, false, false],
    )
    assert.deepEqual(agreement.records.getCompleteDays(), [10, 2])
  })

  it('stops signing for unknown ancestors only if their record would be the newest', () => {
    const withUnknownAncestors = (day: number) => complete(createDay(day, 5, [first]))
    const known = complete(createDay(20, 4))
    const agreement = createAgreement()
    assert.equal(agreement.records.restore([withUnknownAncestors(19), known]), true)
    agreement.addSignatures(withUnknownAncestors(18))
    assert.deepEqual(agreement.records.getAncestors(28 as DayNumber), [known.record])
    agreement.addSignatures(withUnknownAncestors(21))
    assert.equal(agreement.records.getAncestors(28 as DayNumber), undefined)
  })

  it('signs a lost record again only if it has signed exactly that record', () => {
    const getTask = (signed: UnsignedDay[]) => {
      const agreement = createAgreement(signed)
      agreement.addSignatures(newest, toEarlierRecords(first))
      return agreement.getNextTask([], 0)
    }
    assert.equal(getTask([first])?.day.id, first.id)
    assert.deepEqual([getTask([]), getTask([createDay(1, 7)])], [undefined, undefined])
  })

  it('does not recreate its signature on a record that would void a known one, or while a newer one is unverified', () => {
    const omitting = createDay(9, 2)
    const agreement = createAgreement([omitting])
    agreement.addSignatures(first)
    assert.equal(agreement.getNextTask([createDay(9, 3, [first])], 0), undefined)

    const waiting = createAgreement([omitting])
    waiting.addSignatures(complete(createDay(10, 3, [first])))
    assert.equal(waiting.getNextTask([createDay(9, 3)], 0), undefined)
  })

  it('confirms a record of former signers from its table, and until then leaves it out of the confirmed ancestors', () => {
    const agreement = createAgreement()
    agreement.records.restore([unconfirmed, complete(createDay(2, 2))])
    const getState = () => [
      agreement.records.getDaysToConfirm().map(({ record }) => record.day),
      agreement.records.getUnconfirmedDays(10 as DayNumber),
      agreement.records.getAncestors(10 as DayNumber, { omitUnconfirmed: true })?.map(({ day }) => day),
    ]
    assert.deepEqual(getState(), [[1], [1], [2]])
    agreement.records.addConfirmation(confirmation)
    assert.deepEqual(getState(), [[], [], [1, 2]])
  })

  it('waits for the confirmation of a record until its day is decided', () => {
    const agreement = createAgreement()
    agreement.addSignatures(unconfirmed)
    agreement.addSignatures(complete(createDay(8, 2)))
    assert.equal(agreement.records.getAncestors(10 as DayNumber), undefined)
    agreement.records.addConfirmation({ ...confirmation, id: newest.id })
    agreement.addSignatures(complete(createDay(9, 2)))
    assert.deepEqual(agreement.records.getAncestors(10 as DayNumber), [])
    assert.equal(agreement.records.addConfirmation(confirmation), false)
    assert.deepEqual(agreement.getPending(10 as DayNumber).confirmations, [])
  })
})
