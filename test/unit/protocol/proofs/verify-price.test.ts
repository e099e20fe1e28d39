import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { ANY_SIGNER_RULES } from '../../../../src/protocol/price-rules.ts'
import { createSignerSet, parseSignerEntry } from '../../../../src/protocol/signer-set.ts'
import { type Attestation, listSignatures } from '../../../../src/protocol/statement.ts'
import { type PriceVerdict, evaluatePrice, verifySignedPrice } from '../../../../src/protocol/proofs/verify-price.ts'
import { proveByDay } from '../../../helpers/protocol/signed-days.ts'
import {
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
const price = attest(statement(), ...FORMER)
const { round } = price.statement
const OTHERS = ['a', 'b', 'c'].map((digit) => `0x${digit.repeat(64)}` as const) as Attestation['id'][]

function toSignerList(signers: readonly TestSigner[], range = ''): readonly string[] {
  return signers.map(({ address }) => `${address}${range}`)
}

function read(signedDay?: unknown, { id, statement: members, signatures }: Attestation = price) {
  return verifySignedPrice({ id, statement: members, signatures: listSignatures(signatures), signedDay })
}

/** @param list - as in GP_SIGNERS */
function judge(signedDay: unknown, list: readonly string[], minimumSigners = 3): PriceVerdict {
  const signers = createSignerSet(list.map(parseSignerEntry).filter((entry) => 'address' in entry))
  return evaluatePrice(read(signedDay), () => ({ signers, minimumSigners }))
}

describe('a price', () => {
  it('is accepted on its own signatures, without the record of its day', () => {
    for (const signedDay of [undefined, null]) {
      const { problem, role, note, signers } = judge(signedDay, toSignerList([...FORMER, dave]))
      assert.deepEqual([problem, role, note, signers.length], [undefined, undefined, undefined, 3])
    }
    assert.equal(judge(undefined, toSignerList(PRESENT)).problem?.code, 'below-threshold')
  })

  it('is proven by the record of its day after all its signers have left, which also shows its role', () => {
    for (const [others, shown] of [
      [[], 'price'],
      [OTHERS, 'proposal'],
    ] as const) {
      const verdict = judge(proveByDay(price, { others, laterSigners: PRESENT }), toSignerList(PRESENT))
      const { problem, role, recordSigners } = verdict
      assert.deepEqual([problem, role, recordSigners.length], [undefined, shown, 3])
    }
  })

  it('is accepted with a note if the reader cannot accept its record', () => {
    const { problem, role, note } = judge(proveByDay(price, { signers: PRESENT }), toSignerList(FORMER))
    assert.deepEqual([problem, role], [undefined, undefined])
    assert.match(note ?? '', /was not accepted: .* by 0 trusted signers/)
  })

  it('is accepted with a note if only former signers signed it, with or without a record from them', () => {
    const list = [...toSignerList(FORMER, `@-${round + 1_000}`), ...toSignerList(PRESENT, `@${round + 1_001}-`)]
    for (const signedDay of [undefined, proveByDay(price)]) {
      const { problem, role, note } = judge(signedDay, list)
      assert.deepEqual([problem, role, /could have backdated it/.test(note ?? '')], [undefined, undefined, true])
    }
    assert.equal(judge(proveByDay(price), toSignerList(PRESENT)).problem?.code, 'below-threshold')
    assert.equal(judge(proveByDay(price, { laterSigners: PRESENT }), list).role, 'price')
  })

  it('is checked against the signers of its round and the newest signers when the membership changes', () => {
    const getRulesAt = (at: number) => {
      const members = at < round + 1_000 ? FORMER : PRESENT
      const entries = members.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
      return { signers: createSignerSet(entries), minimumSigners: 3 }
    }
    const judgeByVersions = (signedDay?: unknown): PriceVerdict => evaluatePrice(read(signedDay), getRulesAt)
    assert.equal(judgeByVersions(proveByDay(price)).role, undefined)
    assert.equal(judgeByVersions(proveByDay(price, { laterSigners: PRESENT })).role, 'price')
    assert.match(judgeByVersions().note ?? '', /could have backdated it/)
  })

  it('is rejected if its record was changed, even if its own signatures are valid', () => {
    const proof = proveByDay(price, { laterSigners: PRESENT })
    const other = attest(statement({ proposer: bob.address }), ...FORMER)
    const { signed } = proof
    const changes: readonly unknown[] = [
      {},
      'none',
      { ...proof, path: [] },
      { ...proof, ids: [...proof.ids, other.id] },
      { ...proof, record: { ...proof.record, day: 1 } },
      { ...proof, signed: { ...signed, signatures: [] } },
      { ...proof, signed: { ...signed, record: { ...signed.record, day: 1 } } },
    ]
    for (const change of changes) assert.throws(() => read(change), InvalidDataError, JSON.stringify(change))
    assert.throws(() => read(proof, other), /does not contain it/)
  })

  it('must follow the other rules of its round, even if a record contains it', () => {
    const signed = read(proveByDay(price, { laterSigners: PRESENT }))
    const verdict = evaluatePrice(signed, () => ({ ...ANY_SIGNER_RULES, intervalMs: 60_000 }))
    assert.equal(verdict.problem?.code, 'wrong-round')
  })
})
