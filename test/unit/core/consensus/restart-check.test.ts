import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createRestartCheck } from '../../../../src/core/consensus/restart-check.ts'
import { MAX_CO_SIGN_AGE_MS } from '../../../../src/core/consensus/timing.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { INTERVAL_MS, alice, bob, statement } from '../../../helpers/protocol/statements.ts'

const proposeAfter = (ms: number) => statement({ proposer: alice.address, observedAt: 1_000 * INTERVAL_MS + ms })
const SIGNED = [attestFake(proposeAfter(0), alice, bob)]

it('a restarted co-signer refuses much later timestamps of the same round only', () => {
  const mayBeLate = createRestartCheck(SIGNED, bob.address)
  const verdicts = [MAX_CO_SIGN_AGE_MS, MAX_CO_SIGN_AGE_MS + 1, INTERVAL_MS].map((ms) => mayBeLate(proposeAfter(ms)))
  assert.deepEqual(verdicts, [false, true, false])
})

it('a restarted signer that had only proposed can still help the round to a price', () => {
  assert.equal(createRestartCheck(SIGNED, alice.address)(proposeAfter(MAX_CO_SIGN_AGE_MS + 1)), false)
})
