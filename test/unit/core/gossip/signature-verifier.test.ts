import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SignatureVerifier, TimeBudget } from '../../../../src/core/gossip/signature-verifier.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import type { Signature } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { type KeyedHashCurve, createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, price, statement } from '../../../helpers/protocol/statements.ts'

const NONE = { hasTime: () => false, spend: <T>(work: () => T): T => work() }

function createVerifier(yieldToEventLoop = (): Promise<void> => Promise.resolve()): {
  verifier: SignatureVerifier
  curve: KeyedHashCurve
} {
  const curve = createKeyedHashCurve()
  return { verifier: new SignatureVerifier({ curve, yieldToEventLoop }), curve }
}

function createSignature(signer: typeof alice, text = '1'): { id: Hex; signature: Signature } {
  const { id, signatures } = attestFake(statement({ price: price(text) }), signer)
  const signature = signatures.get(signer.address)
  assert.ok(signature)
  return { id, signature }
}

/** Creates distinct dummy signatures by number. */
function createNumbered(): (number: number) => { id: Hex; signature: Signature } {
  const { id, signature } = createSignature(alice)
  return (number) => {
    const bytes = Uint8Array.from(signature)
    new DataView(bytes.buffer).setUint32(40, number)
    return { id, signature: bytes }
  }
}

describe('SignatureVerifier.recover', () => {
  it('spends the given time budget and returns an error when it is used up', async () => {
    const clock = new ManualClock()
    const { verifier, curve } = createVerifier()
    const recover = curve.recover.bind(curve)
    curve.recover = (...signed) => {
      clock.compute(10)
      return recover(...signed)
    }
    const budget = new TimeBudget({ clock }, { burstMs: 9, share: 0.001 })
    assert.deepEqual(await verifier.recover(createSignature(alice), budget), { signer: alice.address })
    assert.deepEqual(await verifier.recover(createSignature(bob), budget), { error: 'budget' })
    assert.equal(curve.recoveries, 1)
  })

  it('yields to the event loop before a recovery, but not if the budget is used up', async () => {
    const others = Promise.withResolvers<void>()
    let yields = 0
    const { verifier, curve } = createVerifier(() => {
      yields += 1
      return others.promise
    })
    assert.deepEqual(await verifier.recover(createSignature(alice), NONE), { error: 'budget' })
    assert.equal(yields, 0)
    const recovering = verifier.recover(createSignature(alice))
    await new Promise((resolve) => setImmediate(resolve))
    assert.deepEqual([yields, curve.recoveries], [1, 0])
    others.resolve()
    assert.deepEqual(await recovering, { signer: alice.address })
  })
})

describe('SignatureVerifier cache', () => {
  it('returns the signer of a cached signature without a recovery', async () => {
    const { verifier, curve } = createVerifier()
    verifier.remember(createSignature(bob), bob.address)
    assert.deepEqual(await verifier.recover(createSignature(bob), NONE), { signer: bob.address })
    assert.equal(curve.recoveries, 0)
  })

  it('does not match another statement or a signature that differs in one bit', async () => {
    const { verifier } = createVerifier()
    const known = createSignature(bob)
    verifier.remember(known, bob.address)
    const { id } = createSignature(bob, '2')
    assert.deepEqual(await verifier.recover({ ...known, id }, NONE), { error: 'budget' })
    for (let bit = 0; bit < 8; bit++) {
      const signature = Uint8Array.from(known.signature, (byte, index) => (index === 50 ? byte ^ (1 << bit) : byte))
      assert.deepEqual(await verifier.recover({ ...known, signature }, NONE), { error: 'budget' })
    }
  })

  it('keeps the latest 8,192 signatures and treats one that is added again as new', async () => {
    const { verifier } = createVerifier()
    const numbered = createNumbered()
    const isRemembered = async (number: number): Promise<boolean> =>
      'signer' in (await verifier.recover(numbered(number), NONE))
    for (let number = 0; number < 8_192; number++) verifier.remember(numbered(number), alice.address)
    assert.equal(await isRemembered(0), true)
    verifier.remember(numbered(0), alice.address)
    verifier.remember(numbered(8_192), alice.address)
    assert.deepEqual([await isRemembered(0), await isRemembered(1), await isRemembered(2)], [true, false, true])
  })
})

describe('TimeBudget', () => {
  it('allows a burst, then the given share of time, and subtracts any excess first', async () => {
    const clock = new ManualClock()
    const budget = new TimeBudget({ clock }, { burstMs: 100, share: 0.2 })
    budget.spend(() => clock.compute(120))
    assert.equal(budget.hasTime(), true, '100 − 120 + 24')
    assert.throws(() =>
      budget.spend(() => {
        clock.compute(2_000)
        throw new Error('work that fails takes time too')
      }),
    )
    await clock.advance(7_900)
    assert.equal(budget.hasTime(), false, '4 − 2,000 + 400 + 1,580')
    await clock.advance(100)
    assert.equal(budget.hasTime(), true)
  })
})
