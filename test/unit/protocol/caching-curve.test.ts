import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createCachingCurve } from '../../../src/protocol/caching-curve.ts'
import { createKeyedHashCurve } from '../../helpers/core/keys/keyed-hash-curve.ts'
import { alice, bob } from '../../helpers/protocol/statements.ts'

it('createCachingCurve recovers each recent signature only once per digest', () => {
  const curve = createKeyedHashCurve()
  const { recover } = createCachingCurve(curve, 2)
  const [one, other] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)]
  const [ofAlice, ofBob] = [alice, bob].map(({ privateKey }) => curve.sign(one, privateKey.reveal())) as [
    Uint8Array,
    Uint8Array,
  ]
  const recoverBoth = (): readonly unknown[] => [recover(one, ofAlice), recover(one, ofBob)]
  for (let time = 0; time < 2; time++) assert.deepEqual(recoverBoth(), [alice.address, bob.address])
  assert.equal(curve.recoveries, 2)
  assert.notEqual(recover(other, ofBob), bob.address)
  assert.deepEqual([recover(one, ofBob), curve.recoveries], [bob.address, 3])
  // Forgotten, since two others were used later.
  assert.deepEqual([recover(one, ofAlice), curve.recoveries], [alice.address, 4])
})
