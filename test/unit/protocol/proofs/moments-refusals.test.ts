import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { DAY_MS, HOUR_MS } from '../../../../src/lib/time.ts'
import { type DayNumber, type RoundContent, computeRoundPath } from '../../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { formatPrice } from '../../../../src/protocol/price.ts'
import { evaluatePriceList } from '../../../../src/protocol/proofs/price-list.ts'
import {
  type MomentProof,
  type MomentsProof,
  type ProvenRounds,
  verifyMomentsProof,
} from '../../../../src/protocol/proofs/verify-moments.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { type PriceStatement, getRoundAt, listSignatures } from '../../../../src/protocol/statement.ts'
import { toPriceTypedData } from '../../../../src/protocol/typed-data.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  OBSERVED_AT,
  type TestSigner,
  alice,
  attest,
  dave,
  digest,
  price,
  statement,
} from '../../../helpers/protocol/statements.ts'

/** A day has four rounds. */
const INTERVAL_MS = 6 * HOUR_MS
const DAY = '2025-01-01'
const CLOSE: MomentProof = { day: DAY, rule: 'close' }
const MEAN: MomentProof = { day: DAY, rule: 'mean' }

interface SignedRounds {
  readonly signed: MomentsProof['signed'][number]
  readonly day: ProvenRounds
  readonly contents: readonly RoundContent[]
}

const getRoundStartMs = (index: number): number => OBSERVED_AT + index * INTERVAL_MS

/** The price of the day's first round is 1, that of the second is 2, and so on. */
function createPrice(index: number): PriceStatement {
  const observedAt = getRoundStartMs(index) + 1_000
  return statement({ observedAt, round: getRoundAt(observedAt, INTERVAL_MS), price: price(`${index + 1}`) })
}

/** Signs a day with the rounds of these statements. The rounds of the statements in `empty` have no price. */
function signRounds(
  statements: readonly PriceStatement[],
  { signer = alice, empty = [] }: { readonly signer?: TestSigner; readonly empty?: readonly PriceStatement[] } = {},
): SignedRounds {
  const rounds = statements.map((signed) => {
    const { round } = signed
    if (empty.includes(signed)) return { round, ids: [], price: null }
    return { round, ids: [digest(signed)], price: toPriceTypedData(signed).message }
  })
  const contents = rounds.map(({ round, ids }) => ({ pair: 'ETH-USD', round, ids }))
  const { record, signatures } = signDay((OBSERVED_AT / DAY_MS) as DayNumber, contents, { signers: [signer] })
  const day = { record, historyPath: [], signedBy: 0, pairPath: [], rounds }
  return { signed: { record, signatures: listSignatures(signatures) }, day, contents }
}

function createProof(moment: MomentProof, ...days: readonly SignedRounds[]): MomentsProof {
  return {
    network: 'test-network',
    pair: 'ETH-USD',
    timeZone: 'UTC',
    signed: days.map(({ signed }) => signed),
    days: days.map(({ day }, signedBy) => Object.assign({}, day, { signedBy })),
    moments: [moment],
  }
}

/** Returns the price in a proof, and what it proves to a reader who trusts only alice. */
function judge(proof: MomentsProof): string {
  const list = verifyMomentsProof(proof)
  const signers = createSignerSet([{ address: alice.address, fromRound: undefined, toRound: undefined }])
  const { results } = evaluatePriceList(list, () => ({ signers, minimumSigners: 1 }))
  return `${list.prices[0]?.texts[1]} ${results[0]}`
}

function assertRefused(proof: MomentsProof): void {
  assert.throws(() => verifyMomentsProof(proof), InvalidDataError)
}

const statements = [0, 1, 2, 3].map(createPrice)
const genuine = signRounds(statements)

/** The genuine day with only some rounds, each with its own Merkle path. */
function selectRounds(...indexes: readonly number[]): SignedRounds {
  const { pairPath: _, rounds, ...day } = genuine.day
  const withPaths = rounds.map((round, index) => {
    const path = computeRoundPath(genuine.contents, genuine.contents[index] as RoundContent).map(toHex)
    return Object.assign({ path }, round)
  })
  return { ...genuine, day: { ...day, rounds: withPaths.filter((_round, index) => indexes.includes(index)) } }
}

describe('a proof of payments with signed days', () => {
  it('proves the last price before a time, the close and the mean', () => {
    const moments = [{ at: getRoundStartMs(2) + 999 }, { at: getRoundStartMs(2) + 1_000 }, CLOSE, MEAN]
    assert.deepEqual(
      moments.map((moment) => judge(createProof(moment, genuine))),
      ['2 proven', '3 proven', '4 proven', '2.5 proven'],
    )
  })

  it('is refused if it leaves out a round that could have another price', () => {
    assert.equal(judge(createProof(CLOSE, selectRounds(3))), '4 proven')
    assertRefused(createProof(CLOSE, selectRounds(2)))
    assertRefused(createProof(MEAN, selectRounds(1, 2, 3)))
  })

  it('is refused if its rounds are not in the record, however they are linked to it', () => {
    const { rounds } = signRounds(statements, { empty: statements.slice(3) }).day
    const { pairPath: _, ...unlinked } = genuine.day
    const forgedDays: readonly ProvenRounds[] = [
      { ...unlinked, rounds, pairPath: [] },
      { ...unlinked, rounds, others: [] },
      { ...unlinked, rounds: rounds.map((round) => Object.assign({ path: [] }, round)) },
    ]
    for (const day of forgedDays) assertRefused(createProof(CLOSE, { ...genuine, day }))
  })

  it("is refused if a day's rounds are listed among the other pairs", () => {
    const others = [{ pair: 'ETH-USD', rounds: genuine.day.rounds }]
    const emptied = { ...genuine, day: { ...genuine.day, rounds: [], others } }
    assertRefused(createProof(CLOSE, selectRounds(1), emptied))
  })

  it('is refused if the last price is more than two rounds old, or the day has none', () => {
    const withGap = signRounds(statements, { empty: statements.slice(1) })
    assert.equal(judge(createProof({ at: getRoundStartMs(2) }, withGap)), '1 proven')
    assertRefused(createProof({ at: getRoundStartMs(3) }, withGap))

    const emptyDay = signRounds(statements, { empty: statements })
    const laterRound = signRounds([createPrice(4)])
    for (const moment of [CLOSE, MEAN]) assertRefused(createProof(moment, laterRound, emptyDay))
  })

  it("is refused if a stranger's day changes the round length", () => {
    const otherIntervalMs = INTERVAL_MS + 1_000
    const observedAt = 60_000 * otherIntervalMs
    const round = getRoundAt(observedAt, otherIntervalMs)
    const strangersDay = signRounds([statement({ observedAt, round })], { signer: dave })
    assertRefused(createProof({ at: createPrice(1).round * otherIntervalMs }, strangersDay, genuine))
  })

  it('is refused if its prices allow several round lengths', () => {
    const daily = statement({ observedAt: OBSERVED_AT + HOUR_MS, round: getRoundAt(OBSERVED_AT, DAY_MS) })
    assertRefused(createProof({ at: daily.observedAt }, signRounds([daily])))
  })

  it("is invalid if a stranger's record says that the last round was empty", () => {
    const lastRound = statements.slice(3)
    const strangersDay = signRounds(lastRound, { signer: dave, empty: lastRound })
    assert.equal(judge(createProof(CLOSE, genuine, strangersDay)), '3 invalid')
  })

  it('is refused if its time zone has never had one of its offsets', () => {
    const proof = { ...createProof({ at: getRoundStartMs(1) }, genuine), timeZone: 'Europe/Berlin' }
    assert.equal(judge({ ...proof, offsets: [{ from: 0, offset: HOUR_MS }] }), '1 proven')
    assertRefused({ ...proof, offsets: [{ from: 0, offset: 7 * HOUR_MS }] })
  })
})

describe('a price with its own signatures in a proof of payments', () => {
  const signed = createPrice(1)
  const { observedAt } = signed
  const signatures = listSignatures(attest(signed, alice).signatures)
  const signedPrice = { ...signed, price: formatPrice(signed.price), signatures }

  it("applies to a time shortly after it, but doesn't prove that it is the close", () => {
    assert.equal(judge(createProof({ at: observedAt + 2 * INTERVAL_MS, signedPrice })), '2 signed')
    assert.equal(judge(createProof({ ...CLOSE, signedPrice })), '2 unproven')
  })

  const otherMoments: Readonly<Record<string, MomentProof>> = {
    'a time before it': { at: observedAt - 1 },
    'a time more than two rounds later': { at: observedAt + 2 * INTERVAL_MS + 1 },
    "another day's close": { day: '2025-01-02', rule: 'close' },
    "its day's mean": MEAN,
  }
  for (const [name, moment] of Object.entries(otherMoments)) {
    it(`is refused for ${name}`, () => assertRefused(createProof({ ...moment, signedPrice })))
  }

  it('is refused if it was changed', () => {
    assertRefused(createProof({ at: observedAt, signedPrice: { ...signedPrice, price: '7' } }))
  })
})
