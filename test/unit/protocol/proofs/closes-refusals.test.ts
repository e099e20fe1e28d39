import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { formatPrice } from '../../../../src/protocol/price.ts'
import { type PriceFields, evaluatePriceList } from '../../../../src/protocol/proofs/price-list.ts'
import {
  type CloseProof,
  type ClosesProof,
  verifyClosesProof,
} from '../../../../src/protocol/proofs/verify-daily-closes.ts'
import { verifySignedPrice } from '../../../../src/protocol/proofs/verify-price.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { type PriceStatement, listSignatures } from '../../../../src/protocol/statement.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  attest,
  dave,
  digest,
  round,
  statement,
} from '../../../helpers/protocol/statements.ts'

const FIRST_DAY = OBSERVED_AT / DAY_MS

interface SignedClose {
  readonly signed: ClosesProof['signed'][number]
  readonly entry: CloseProof
}

/** A price from the last round of a day, or from some rounds before it. Days are counted from the first one. */
function createClose(day: number, { pair = 'ETH-USD', roundsBefore = 0 } = {}): PriceStatement {
  return statement({ pair, observedAt: OBSERVED_AT + (day + 1) * DAY_MS - (roundsBefore + 1) * INTERVAL_MS })
}

function toFields(close: PriceStatement): PriceFields & Pick<PriceStatement, 'pair'> {
  return { ...close, price: formatPrice(close.price) }
}

function signClose(day: number, close = createClose(day), signer: TestSigner = alice): SignedClose {
  const rounds = [{ pair: close.pair, round: close.round, ids: [digest(close)] }]
  const { record, signatures } = signDay((FIRST_DAY + day) as DayNumber, rounds, { signers: [signer] })
  return {
    signed: { record, signatures: listSignatures(signatures) },
    entry: { day: record.day, close: toFields(close), proof: { record, historyPath: [], signedBy: 0 } },
  }
}

function createProof(...closes: readonly SignedClose[]): ClosesProof {
  const days = closes.map(({ entry }, signedBy) => ({ ...entry, proof: entry.proof && { ...entry.proof, signedBy } }))
  return { network: 'test-network', pair: 'ETH-USD', signed: closes.map(({ signed }) => signed), days }
}

/** Claims that a signed day had no price, and that its record has only the closes in `others`. */
function withoutClose({ signed, entry }: SignedClose, others: readonly PriceStatement[]): SignedClose {
  return { signed, entry: { ...entry, close: null, others: others.map(toFields) } }
}

/** What a proof shows to a reader who trusts only alice. */
function judge(proof: ClosesProof): readonly string[] {
  const signers = createSignerSet([{ address: alice.address, fromRound: undefined, toRound: undefined }])
  return evaluatePriceList(verifyClosesProof(proof), () => ({ signers, minimumSigners: 1 })).results
}

function assertRefused(proof: ClosesProof): void {
  assert.throws(() => verifyClosesProof(proof), InvalidDataError)
}

describe('a proof of daily closes', () => {
  const [first, second, third] = [signClose(0), signClose(1), signClose(2)]
  const otherPair = createClose(1, { pair: 'BTC-USD' })

  it('is refused if its days are not consecutive', () => {
    assert.deepEqual(judge(createProof(first, second, third)), ['proven', 'proven', 'proven'])
    assertRefused(createProof(first, third))
    assertRefused(createProof(first, first))
  })

  it('is refused if a day without a close has one in its record', () => {
    assertRefused(createProof(first, withoutClose(second, [createClose(1)])))
    assertRefused(createProof(first, withoutClose(second, [])))
    assertRefused(createProof(first, withoutClose(second, [otherPair])))
  })

  it('only proves that a day had no price with a trusted record', () => {
    const trusted = withoutClose(signClose(1, otherPair), [otherPair])
    const untrusted = withoutClose(signClose(1, otherPair, dave), [otherPair])
    assert.deepEqual(judge(createProof(first, trusted)), ['proven', 'no-price'])
    assert.deepEqual(judge(createProof(first, untrusted)), ['proven', 'unproven'])
    // Without any price, the round length is unknown, and so are the signers of the day.
    assert.deepEqual(judge(createProof(untrusted)), ['unproven'])
  })

  it("doesn't call a close without a record signed unless it is from the day's last round", () => {
    const results = [0, 1].flatMap((roundsBefore) => {
      const close = createClose(0, { roundsBefore })
      const signatures = listSignatures(attest(close, alice).signatures)
      return judge({ ...createProof(), days: [{ day: first.entry.day, close: toFields(close), signatures }] })
    })
    assert.deepEqual(results, ['signed', 'unproven'])
  })
})

function verify(signed: PriceStatement, change: object = {}): unknown {
  const { id, signatures } = attest(signed, alice)
  return verifySignedPrice({ id, statement: signed, signatures: listSignatures(signatures), ...change })
}

describe('a single signed price', () => {
  it('is refused with another id, without a valid signature, or if its round contradicts its time', () => {
    verify(statement())
    assert.throws(() => verify(statement(), { id: digest(createClose(0)) }), InvalidDataError)
    assert.throws(() => verify(statement(), { signatures: [] }), InvalidDataError)
    assert.throws(() => verify(statement({ round: round(statement().round - 1) })), InvalidDataError)
  })
})
