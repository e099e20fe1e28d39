import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SimpleMerkleTree, StandardMerkleTree } from '@openzeppelin/merkle-tree'
import { hashTypedData, keccak256, toHex } from 'viem'
import { DayAgreement, type DayAgreementOptions } from '../../../../src/agreements/days/day-agreement.ts'
import { STEP_MS } from '../../../../src/agreements/days/record-choice.ts'
import { parseStoredDay, toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import {
  type DayNumber,
  type DayRecordId,
  type RoundContent,
  type SignedDay,
  type UnsignedDay,
  getAnnouncementDataToSign,
  createUnsignedDay,
  formatDayRange,
  getDayDataToSign,
  getDayOfRound,
  getFirstRoundOfDay,
} from '../../../../src/protocol/days/day-record.ts'
import { ZERO_HASH, fromHex } from '../../../../src/protocol/hex.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { alice, bob, carol, dave, round, testCurve } from '../../../helpers/protocol/statements.ts'

const NETWORK = 'test-network'
const SETTINGS = { network: NETWORK, intervalMs: 600_000 }

function createStatementId(number: number): StatementId {
  return `0x${number.toString(16).padStart(64, '0')}` as StatementId
}

function toDayNumber(number: number): DayNumber {
  return number as DayNumber
}

/** Three rounds, one of them without a price. */
const CONTENTS: readonly RoundContent[] = [
  { pair: 'BTC-USD', round: round(144), ids: [createStatementId(1)] },
  {
    pair: 'ETH-USD',
    round: round(144),
    ids: [createStatementId(2), createStatementId(3), createStatementId(4), createStatementId(5)],
  },
  { pair: 'BTC-USD', round: round(145), ids: [] },
  { pair: 'ETH-USD', round: round(145), ids: [createStatementId(6), createStatementId(7)] },
]

describe('the record of a day', () => {
  it("has Merkle roots that contracts can verify with OpenZeppelin's library", () => {
    const earlier = createUnsignedDay({ network: NETWORK, day: toDayNumber(0) }, CONTENTS, [])
    const { record, historyDays } = createUnsignedDay({ network: NETWORK, day: toDayNumber(9) }, CONTENTS, [
      earlier.record,
    ])
    const trees = ['BTC-USD', 'ETH-USD'].map((pairName) => {
      const leaves = CONTENTS.filter(({ pair }) => pair === pairName).map(({ pair, round: number, ids }) => [
        keccak256(toHex(pair)),
        BigInt(number),
        keccak256(`0x${ids.map((id) => id.slice(2)).join('')}`),
      ])
      return StandardMerkleTree.of(leaves, ['bytes32', 'uint64', 'bytes32'])
    })
    assert.equal(record.prices, SimpleMerkleTree.of(trees.map(({ root }) => root)).root)
    assert.equal(record.history, StandardMerkleTree.of([[earlier.id]], ['bytes32']).root)
    assert.deepEqual(historyDays, [0])
    // The last price of each pair: of an even number, the lower one of the middle two.
    assert.deepEqual(record.closes, [createStatementId(1), createStatementId(6)])
    assert.equal(earlier.record.history, ZERO_HASH)
  })

  it('is typed data that every Ethereum library can verify', () => {
    const { id, record } = createUnsignedDay({ network: NETWORK, day: toDayNumber(9) }, CONTENTS, [])
    const { domain, types, message } = getDayDataToSign(record).typedData()
    assert.equal(id, hashTypedData({ domain, types, primaryType: 'Day', message }))
  })

  it("includes the rounds that start on that day, even if the round length doesn't divide a day", () => {
    const odd = { network: NETWORK, intervalMs: 7 * 3_600_000 }
    const days = Array.from({ length: 12 }, (_, index) => getDayOfRound(round(index), odd))
    assert.deepEqual(days, [0, 0, 0, 0, 1, 1, 1, 2, 2, 2, 2, 3])
    for (const number of [0, 1, 2, 3]) assert.equal(getFirstRoundOfDay(number, odd), days.indexOf(toDayNumber(number)))
    assert.equal(getDayOfRound(round(143), SETTINGS), 0)
    assert.equal(getFirstRoundOfDay(1, SETTINGS), 144)
    assert.equal(getFirstRoundOfDay(1, { network: 'x-simulated', intervalMs: 10_000 }), 60)
  })

  it('is parsed from JSON only if its signatures are valid and all of its rounds are present', () => {
    const unsigned = createUnsignedDay({ network: NETWORK, day: toDayNumber(9) }, CONTENTS, [])
    const signatures = new Map([[alice.address, testCurve.sign(fromHex(unsigned.id), alice.privateKey.reveal())]])
    const json = JSON.parse(JSON.stringify(toStoredDayJson({ ...unsigned, signatures, rounds: CONTENTS }))) as object
    assert.deepEqual(parseStoredDay(testCurve, { ...json }, NETWORK), { ...unsigned, signatures, rounds: CONTENTS })
    const read = (change: object) => () => parseStoredDay(testCurve, { ...json, ...change }, NETWORK)
    assert.throws(read({ rounds: CONTENTS.slice(1) }), /rounds of day 9 /)
    assert.throws(read({ record: { ...unsigned.record, day: 8 } }), /a signature is by/)
    for (const id of [null, 5, '0x12', `0x${'AB'.repeat(32)}`]) {
      assert.throws(read({ rounds: [{ ...CONTENTS[0], ids: [id] }] }), /malformed|hexadecimal/)
    }
    assert.throws(() => parseStoredDay(testCurve, { ...json }, 'other-network'), /a signature is by/)
  })
})

const SIGNERS = [alice, bob, carol, dave].map(({ address }) => address)
const SIGNATURE = new Uint8Array(65)

function createAgreement(signed: DayAgreementOptions['signed'] = new Map()): DayAgreement {
  const signers = { isSigner: (signer: string) => SIGNERS.includes(signer as never), requiredSignatures: 3 }
  return new DayAgreement({
    localSigner: alice.address,
    getSigners: () => signers,
    areEnoughCurrentSigners: () => true,
    isCurrentSigner: () => true,
    signed,
  })
}

/** Different days for different versions. */
function createDay(number: number, version = 0): UnsignedDay {
  return createUnsignedDay(
    { network: NETWORK, day: toDayNumber(number) },
    [{ pair: 'ETH-USD', round: round(version), ids: [] }],
    [],
  )
}

function addSignatures({ id, record, historyDays }: UnsignedDay, count: number): SignedDay {
  return { id, record, historyDays, signatures: new Map(SIGNERS.slice(-count).map((signer) => [signer, SIGNATURE])) }
}

function announce(agreement: DayAgreement, { id, record }: UnsignedDay, ...signers: readonly number[]): void {
  for (const index of signers) {
    agreement.addAnnouncement({ day: record.day, id, signer: SIGNERS[index] ?? alice.address, signature: SIGNATURE })
  }
}

/** How long the signers take to choose a record. */
const CHOICE_MS = 2 * STEP_MS

/** Endorses the permitted records of a day at time 0. */
function endorse(agreement: DayAgreement, { record }: UnsignedDay): void {
  for (const permitted of agreement.getRecordsToEndorse(toDayNumber(record.day + 1), 0)) {
    agreement.addEndorsement({ ...permitted, signer: alice.address, signature: SIGNATURE })
  }
}

describe('DayAgreement', () => {
  it('signs a record once the required number of signers have computed it', () => {
    const agreement = createAgreement()
    const computed = createDay(5)
    assert.deepEqual(agreement.getNextTask([computed], CHOICE_MS), { kind: 'announce', day: computed })
    announce(agreement, computed, 0, 1)
    assert.equal(agreement.getNextTask([computed], CHOICE_MS), undefined)
    announce(agreement, computed, 2)
    endorse(agreement, computed)
    assert.deepEqual(agreement.getNextTask([computed], CHOICE_MS), { kind: 'sign', day: computed })
  })

  it('never signs two records for a day, and signs the same record again after a crash', () => {
    const [first, second] = [createDay(5, 1), createDay(5, 2)]
    const agreement = createAgreement(new Map([[toDayNumber(5), first]]))
    announce(agreement, second, 0, 1, 2, 3)
    assert.deepEqual(agreement.getNextTask([second], CHOICE_MS), { kind: 'sign', day: first })
    agreement.addSignatures({ ...first, signatures: new Map([[alice.address, SIGNATURE]]) })
    assert.equal(agreement.getNextTask([second], CHOICE_MS), undefined)
  })

  it('signs the record that it announced earlier, even if its table has gained rows since', () => {
    const agreement = createAgreement()
    const [before, now] = [createDay(5, 1), createDay(5, 2)]
    assert.equal(agreement.getNextTask([before], CHOICE_MS)?.kind, 'announce')
    announce(agreement, before, 0)
    assert.equal(agreement.getNextTask([now], CHOICE_MS)?.kind, 'announce')
    announce(agreement, now, 0)
    announce(agreement, before, 1, 2)
    endorse(agreement, before)
    assert.deepEqual(agreement.getNextTask([now], CHOICE_MS), { kind: 'sign', day: before })
  })

  it('adds a record to the history eight days later, and never adds one that was completed after that', () => {
    const agreement = createAgreement()
    const getHistoryDays = (number: number): unknown =>
      agreement.records.getAncestors(toDayNumber(number))?.map((record) => record.day)
    for (const number of [0, 1, 3]) agreement.addSignatures(addSignatures(createDay(number), 3))
    assert.deepEqual(getHistoryDays(9), [0, 1])
    const earlier = agreement.records.getAncestors(toDayNumber(10)) ?? assert.fail('it has all records')
    agreement.addSignatures(
      addSignatures(createUnsignedDay({ network: NETWORK, day: toDayNumber(10) }, CONTENTS, earlier), 3),
    )
    assert.deepEqual(getHistoryDays(11), [0, 1, 3])
    // Its signatures were complete too late, or are by former signers.
    assert.equal(agreement.addSignatures(addSignatures(createDay(2), 3)), false)
    assert.deepEqual(agreement.getOpenDays(toDayNumber(11)), [4, 5, 6, 7, 8, 9])
  })

  it('ignores the signers of other days, and endless repeats from dishonest signers', () => {
    const agreement = createAgreement()
    const stranger = {
      day: toDayNumber(5),
      id: ZERO_HASH as DayRecordId,
      signer: `0x${'9'.repeat(40)}` as never,
      signature: SIGNATURE,
    }
    assert.equal(agreement.addAnnouncement(stranger), false)
    const taken = Array.from({ length: 100 }, (_, version) => {
      const { id } = createDay(5, version)
      return agreement.addAnnouncement({ day: toDayNumber(5), id, signer: bob.address, signature: SIGNATURE })
    })
    assert.equal(taken.filter((isTaken) => isTaken).length, 32)
  })

  it('includes the day and the record in an announcement', () => {
    const { id } = createDay(5)
    const digests = [
      getAnnouncementDataToSign(NETWORK, toDayNumber(5), id),
      getAnnouncementDataToSign(NETWORK, toDayNumber(6), id),
      getAnnouncementDataToSign('other', toDayNumber(5), id),
    ]
    assert.equal(new Set(digests.map(({ digest }) => digest)).size, 3)
  })
})

describe('formatDayRange', () => {
  const [first, second] = [1, 2] as [DayNumber, DayNumber]

  it('formats dates, and a single date only once', () => {
    assert.equal(formatDayRange(first, second, NETWORK), '1970-01-02 to 1970-01-03')
    assert.equal(formatDayRange(first, first, NETWORK), '1970-01-02')
  })

  it('joins simulated days into one range of rounds', () => {
    assert.equal(formatDayRange(first, second, 'demo-simulated'), 'rounds 60 to 179')
  })
})
