import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type Equivocation,
  createEquivocation,
  validateEquivocation,
  isByProposer,
} from '../../../../src/core/consensus/equivocation.ts'
import {
  type TestSigner,
  alice,
  attest,
  bob,
  price,
  statement,
  testCurve,
} from '../../../helpers/protocol/statements.ts'

const proposed = statement()
const rival = statement({ price: price('3021.456') })

function createSigned(one = proposed, signer: TestSigner = bob) {
  const { id, signatures } = attest(one, signer)
  const signature = signatures.get(signer.address)
  assert.ok(signature)
  return { id, statement: one, signature }
}

const valid = createEquivocation(bob.address, [createSigned(proposed), createSigned(rival)])
const [first, second] = valid.statements

describe('equivocation proof', () => {
  it('does not depend on the order of its statements, which are sorted by id', () => {
    assert.deepEqual(createEquivocation(bob.address, [createSigned(rival), createSigned(proposed)]), valid)
    assert.ok(first.id < second.id)
  })

  it('distinguishes equivocation by the proposer from equivocation by a co-signer', () => {
    assert.equal(isByProposer(valid), false)
    assert.equal(isByProposer({ ...valid, signer: alice.address }), true)
  })

  it('is valid with two conflicting statements signed by the same signer', () => {
    assert.equal(validateEquivocation(testCurve, valid), undefined)
  })

  const swapped = { ...second, signature: first.signature }
  const invalidProofs: readonly { readonly name: string; readonly proof: Equivocation; readonly code: string }[] = [
    {
      name: 'with the same statement twice',
      proof: { ...valid, statements: [first, first] },
      code: 'same-statement',
    },
    {
      name: 'with the same statement twice under two ids',
      proof: { ...valid, statements: [first, { ...first, id: second.id }] },
      code: 'wrong-id',
    },
    {
      name: 'with a statement for another pair',
      proof: createEquivocation(bob.address, [createSigned(), createSigned(statement({ pair: 'BTC-USD' }))]),
      code: 'other-slot',
    },
    {
      name: 'with a statement for another round',
      proof: createEquivocation(bob.address, [
        createSigned(),
        createSigned(statement({ observedAt: proposed.observedAt + 600_000 })),
      ]),
      code: 'other-slot',
    },
    {
      name: 'with a statement for another network',
      proof: createEquivocation(bob.address, [createSigned(), createSigned(statement({ network: 'another' }))]),
      code: 'other-slot',
    },
    {
      name: 'with a statement by another proposer',
      proof: createEquivocation(bob.address, [createSigned(), createSigned(statement({ proposer: bob.address }))]),
      code: 'other-slot',
    },
    {
      name: 'with a slot that differs from its statements',
      proof: { ...valid, slot: { ...valid.slot, pair: 'BTC-USD' } },
      code: 'other-slot',
    },
    {
      name: 'with a price changed after signing',
      proof: { ...valid, statements: [first, { ...second, statement: { ...second.statement, price: price('1') } }] },
      code: 'wrong-id',
    },
    {
      name: 'with the signature of the other statement',
      proof: { ...valid, statements: [first, swapped] },
      code: 'other-signer',
    },
    { name: 'that names another signer', proof: { ...valid, signer: alice.address }, code: 'other-signer' },
    {
      name: 'with a signature by another signer',
      proof: createEquivocation(bob.address, [createSigned(), createSigned(rival, alice)]),
      code: 'other-signer',
    },
    {
      name: 'with an invalid signature',
      proof: { ...valid, statements: [first, { ...second, signature: new Uint8Array(65) }] },
      code: 'bad-signature',
    },
  ]

  for (const { name, proof, code } of invalidProofs) {
    it(`rejects ${name}: ${code}`, () => {
      assert.equal(validateEquivocation(testCurve, proof)?.error, code)
    })
  }
})
