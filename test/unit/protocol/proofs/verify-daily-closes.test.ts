import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError, isInvalidData } from '../../../../src/lib/errors.ts'
import type { StoredDay } from '../../../../src/protocol/days/day-json.ts'
import type { ListedDayProof } from '../../../../src/protocol/days/day-proof.ts'
import { type DayNumber, computeRecordsPath } from '../../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { type Attestation, listSignatures } from '../../../../src/protocol/statement.ts'
import { type PriceList, evaluatePriceList } from '../../../../src/protocol/proofs/price-list.ts'
import { type ClosesProof, verifyClosesProof } from '../../../../src/protocol/proofs/verify-daily-closes.ts'
import { readLegacyFile } from '../../../../src/addons/receipts/legacy/read-legacy-file.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  OBSERVED_AT,
  type TestSigner,
  alice,
  attest,
  bob,
  carol,
  dave,
  statement,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const FORMER = [alice, bob, carol]
const PRESENT = [dave, testSigner(5), testSigner(6)]
const DAY_MS = 86_400_000
const DAYS = [0, 1, 2].map((index) => (OBSERVED_AT / DAY_MS + index) as DayNumber)

const prices = DAYS.map((day) => attest(statement({ observedAt: day * DAY_MS + 1 }), ...FORMER))
const records = prices.map(({ id, statement: { pair, round } }, index) => {
  return signDay(DAYS[index] as DayNumber, [{ pair, round, ids: [id] }], { signers: FORMER })
})
const ids = records.map(({ id }) => id)
const newest = signDay(
  ((DAYS[0] as DayNumber) + 300) as DayNumber,
  [{ pair: 'ETH-USD', round: statement().round, ids: [] }],
  { signers: PRESENT, history: records },
)

const proof: ClosesProof = {
  network: 'test-network',
  pair: 'ETH-USD',
  signed: [{ record: newest.record, signatures: listSignatures(newest.signatures) }],
  days: records.map(({ id, record }, index) => {
    const { round, observedAt, source, proposer } = statement({ observedAt: record.day * DAY_MS + 1 })
    const path = computeRecordsPath(ids, id).map(toHex)
    const close = { price: '3021.455', round, observedAt, source, proposer }
    return { day: DAYS[index] as DayNumber, close, proof: { record, historyPath: path, signedBy: 0 } }
  }),
}

/** The verdict of a reader who trusts these signers. */
function judge(json: ClosesProof, signers: readonly TestSigner[], minimumSigners = 3) {
  const entries = signers.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  return evaluatePriceList(verifyClosesProof(json), () => ({ signers: createSignerSet(entries), minimumSigners }))
}

/** The proof with a change of its second day. */
function changeSecondDay(change: object): ClosesProof {
  return { ...proof, days: proof.days.map((day, index) => (index === 1 ? { ...day, ...change } : day)) }
}

/** A month in which the ninth day has no record, and the tenth no price of ETH-USD. Everything has one signature. */
function createMonth(): { readonly proof: ClosesProof; readonly noon: readonly Attestation[] } {
  const first = DAYS[0] as DayNumber
  const [unsigned, without] = [8, 9]
  const signed: StoredDay[] = []
  const attestAt = (index: number, hour: number, pair = 'ETH-USD'): Attestation => {
    return attest(statement({ pair, observedAt: (first + index) * DAY_MS + hour * 3_600_000 }), alice)
  }
  const closes = Array.from({ length: 30 }, (_, index) =>
    attestAt(index, 23, index === without ? 'BTC-USD' : undefined),
  )
  for (const [
    index,
    {
      id,
      statement: { pair, round },
    },
  ] of closes.entries()) {
    const history = signed.filter(({ record }) => record.day <= first + index - 8)
    const day = signDay((first + index) as DayNumber, [{ pair, round, ids: [id] }], { signers: [alice], history })
    if (index !== unsigned) signed.push(day)
  }
  const last = signed.at(-1) ?? assert.fail()
  const ofLast = signed.filter(({ record }) => last.historyDays.includes(record.day)).map(({ id }) => id)
  const recent = signed.filter(({ id }) => !ofLast.includes(id))
  const createDayProof = (index: number): ListedDayProof => {
    const { id, record } = signed.find((signedDay) => signedDay.record.day === first + index) ?? assert.fail()
    const signedBy = recent.findIndex((candidate) => candidate.id === id)
    return signedBy >= 0
      ? { record, historyPath: [], signedBy }
      : { record, historyPath: computeRecordsPath(ofLast, id).map(toHex), signedBy: recent.length - 1 }
  }
  const days = closes.map(({ statement: { pair, round, observedAt, source, proposer }, signatures }, index) => {
    const day = (first + index) as DayNumber
    const close = { price: '3021.455', round, observedAt, source, proposer }
    if (index === without) return { day, close: null, proof: createDayProof(index), others: [{ ...close, pair }] }
    if (index !== unsigned) return { day, close, proof: createDayProof(index) }
    return {
      day,
      close,
      signatures: listSignatures(signatures),
      unsigned: [createDayProof(15), createDayProof(16)] as const,
    }
  })
  const ofRecent = recent.map(({ record, signatures }) => ({ record, signatures: listSignatures(signatures) }))
  const noon = closes.map((_, index) => attestAt(index, 12))
  return { proof: { network: 'test-network', pair: 'ETH-USD', signed: ofRecent, days }, noon }
}

/** Reads a legacy file that shows these texts, and throws if they are not the signed ones. */
function readFile(json: string, shown: readonly string[]): PriceList | undefined {
  const cells = shown.map((text) => `<td class="shown">${text}</td>`).join('')
  const warning = '<body class="simulated"><p class="mark">It is simulated</p>'
  const file = readLegacyFile(`${warning}${cells}<script id="closes">${json}</script>`)
  if (file?.difference !== undefined) throw new InvalidDataError(file.difference.kind)
  return file?.prices.kind === 'closes' ? file.prices.list : undefined
}

/** What an honest file shows. */
function listTexts({ pair, network, about, prices: listed }: PriceList): readonly string[] {
  return [pair, network, ...about, ...listed.flatMap(({ texts }) => texts)]
}

function getResult(json: ClosesProof, index: number) {
  return judge(json, [alice], 1).results[index]
}

describe('the daily closes of a month', () => {
  const { proof: whole, noon } = createMonth()
  const edit = (index: number, change: object): ClosesProof => {
    return { ...whole, days: whole.days.map((day, position) => (position === index ? { ...day, ...change } : day)) }
  }

  it('show which days had no price, and which had no record', () => {
    const { results, problem, notes } = judge(whole, [alice], 1)
    assert.deepEqual([problem, results[8], results[9], notes.length], [undefined, 'no-record', 'no-price', 2])
    assert.equal(results.filter((result) => result === 'proven').length, 28)
    // Whoever trusts others does not know whether there is a record.
    assert.equal(judge(whole, [bob], 1).results[9], 'unproven')
  })

  it('are rejected if a signed day is shown without its price, or with a different price', () => {
    for (const index of [5, 9]) {
      const {
        statement: { round, observedAt, source, proposer },
        signatures,
      } = noon[index] as Attestation
      const other = { price: '3021.455', round, observedAt, source, proposer }
      const forged: readonly object[] = [
        { close: null, others: undefined },
        { close: null, others: [] },
        { close: null, others: [{ ...other, pair: 'BTC-USD' }] },
        { close: other, proof: undefined, signatures: listSignatures(signatures) },
        { close: other, proof: undefined, signatures: listSignatures(signatures), unsigned: whole.days[8]?.unsigned },
        { close: other },
      ]
      for (const change of forged)
        assert.throws(() => verifyClosesProof(edit(index, change)), InvalidDataError, JSON.stringify(change))
      for (const isUnproven of [undefined, true]) {
        assert.equal(getResult(edit(index, { close: null, proof: undefined, isUnproven }), index), 'unproven')
      }
    }
  })

  it('do not prove the days whose records are missing from the file, and list those days', () => {
    const {
      statement: { round, observedAt, source, proposer },
      signatures,
    } = noon[25] as Attestation
    const close = { price: '3021.455', round, observedAt, source, proposer }
    const recent = { close, proof: undefined, signatures: listSignatures(signatures) }
    assert.equal(getResult(edit(25, recent), 25), 'unproven')
    assert.equal(getResult(edit(25, { close: null, proof: undefined }), 25), 'unproven')
    // The records of other days show it, too.
    assert.equal(getResult(edit(8, { unsigned: undefined }), 8), 'no-record')
    // Only its last round has no later prices.
    const atEnd = attest(statement({ observedAt: (whole.days[25]?.day ?? 0) * DAY_MS + DAY_MS - 1 }), alice)
    const last = { ...close, round: atEnd.statement.round, observedAt: atEnd.statement.observedAt }
    const isLast = { close: last, proof: undefined, signatures: listSignatures(atEnd.signatures) }
    assert.equal(getResult(edit(25, isLast), 25), 'signed')
    assert.match(judge(edit(25, isLast), [alice], 1).notes.join(), /: 2025-01-26$/)
    // Release 0.3 writes the days before a pair's first price like this, and adds a note that they are not proven.
    const withoutFirst = edit(0, { close: null, proof: undefined })
    assert.equal(getResult(withoutFirst, 0), 'unproven')
    assert.match(judge(withoutFirst, [alice], 1).unproven ?? '', /: 2025-01-01$/)
    assert.match(judge(edit(25, recent), [alice], 1).unproven ?? '', /: 2025-01-26$/)
    assert.equal(judge(whole, [alice], 1).unproven, undefined)
  })
})

describe('the daily closes in a file', () => {
  it('are proven by a record from current signers that contains the records of their days', () => {
    const { problem, notes, results } = judge(proof, PRESENT)
    assert.deepEqual([problem, notes, results.length], [undefined, [], 3])
    assert.match(
      judge(proof, FORMER).problem ?? '',
      /^prices that failed verification: 2025-01-01, 2025-01-02, 2025-01-03 /,
    )
  })

  it('are accepted on their own signatures on days without a record, and those days are listed', () => {
    const unsigned = changeSecondDay({
      proof: undefined,
      signatures: listSignatures(prices[1]?.signatures ?? new Map()),
    })
    assert.match(judge(unsigned, PRESENT).problem ?? '', /^prices that failed verification: 2025-01-02 /)
    const { problem, unproven } = judge(unsigned, [...PRESENT, ...FORMER].slice(0, 6))
    assert.match(problem ?? '', /2025-01-01/, '3 of 6 signers are no record')
    assert.match(unproven ?? '', /: 2025-01-02$/)
    const getResults = (change: object) => judge(changeSecondDay({ proof: undefined, ...change }), PRESENT).results
    assert.deepEqual(getResults({ close: null }), ['proven', 'unproven', 'proven'])
    assert.deepEqual(getResults({ close: null, isUnproven: true }), ['proven', 'unproven', 'proven'])
  })

  it('are rejected if a day has the validly signed price of another day', () => {
    const [{ close } = assert.fail('there is a day')] = proof.days
    const signatures = listSignatures(prices[0]?.signatures ?? new Map())
    assert.throws(
      () => verifyClosesProof(changeSecondDay({ close, proof: undefined, signatures })),
      /2025-01-02 is from another day$/,
    )
  })

  it('are rejected if anything was changed, left out or malformed', () => {
    const [first, second] = proof.days as [ClosesProof['days'][0], ClosesProof['days'][0]]
    const changes: readonly unknown[] = [
      changeSecondDay({ close: { ...second.close, price: '3121.455' } }),
      changeSecondDay({ close: first.close }),
      changeSecondDay({ close: first.close, proof: first.proof }),
      changeSecondDay({ proof: { ...second.proof, signedBy: 1 } }),
      changeSecondDay({ proof: { ...second.proof, historyPath: [] } }),
      changeSecondDay({ proof: null }),
      changeSecondDay({ proof: undefined }),
      changeSecondDay({ proof: undefined, signatures: 'none' }),
      changeSecondDay({ day: 1 }),
      { ...proof, days: proof.days.toSpliced(1, 1) },
      { ...proof, days: [null] },
      { ...proof, days: [] },
      { ...proof, pair: 'BTC-USD' },
      { ...proof, network: 'gossip-price' },
      { ...proof, signed: [{ record: newest.record, signatures: [] }] },
      null,
      7,
    ]
    const shown = listTexts(verifyClosesProof(proof))
    assert.deepEqual(shown.slice(0, 7), [
      'ETH-USD',
      'test-network',
      '2025-01-01',
      '2025-01-03',
      '2025-01-01',
      '3021.455',
      '00:00:00',
    ])
    assert.equal(readFile(JSON.stringify(proof), shown)?.prices.length, 3)
    for (const change of changes) {
      assert.throws(() => readFile(JSON.stringify(change), shown), isInvalidData, JSON.stringify(change))
    }
    assert.throws(() => readFile('{', shown), InvalidDataError)
    for (const texts of [shown.with(5, '3121.455'), shown.slice(1), [...shown, '1']]) {
      assert.throws(() => readFile(JSON.stringify(proof), texts), InvalidDataError)
    }
  })
  it('labels simulated days with their start time, and accepts files that label them with their rounds', () => {
    const { statement: signed, signatures } = attest(statement({ network: 'test-simulated' }), ...FORMER)
    const { network, pair, round, observedAt, source, proposer } = signed
    const close = { price: '3021.455', round, observedAt, source, proposer }
    const day = Math.floor(round / 60) as DayNumber
    const json = { network, pair, signed: [], days: [{ day, close, signatures: listSignatures(signatures) }] }
    const shown = listTexts(verifyClosesProof(json))
    // Rounds have ten minutes, and days ten hours.
    assert.deepEqual(shown.slice(2, 5), Array(3).fill('2024-12-31T18:00Z'))
    const rounds = `rounds ${day * 60} to ${day * 60 + 59}`
    const former = shown.map((text) => (text === shown[2] ? rounds : text))
    for (const texts of [shown, former]) assert.equal(readFile(JSON.stringify(json), texts)?.prices.length, 1)
    assert.throws(() => readFile(JSON.stringify(json), shown.with(2, '2024-12-31T08:00Z')), InvalidDataError)
  })
})
