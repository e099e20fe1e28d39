import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_CO_SIGN_DELAY_MS, computeCoSignDelayMs, computeCoSignTurn } from '../../../../src/core/consensus/timing.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { round } from '../../../helpers/protocol/statements.ts'

const arbitraryHex = (bytes: number): fc.Arbitrary<string> =>
  fc.uint8Array({ minLength: bytes, maxLength: bytes }).map((value) => `0x${Buffer.from(value).toString('hex')}`)

describe('co-sign turns', () => {
  it('let as many signers as fit in the set sign immediately, and all others later, for any signer set and statement', async () => {
    await fc.assert(
      fc.property(
        arbitraryHex(32),
        fc.uniqueArray(arbitraryHex(20), { minLength: 1, maxLength: 80 }),
        fc.integer({ min: 1, max: 64 }),
        (id, addresses, maximumSigners) => {
          const entries = addresses.map((address) => {
            return { address: address as Address, fromRound: undefined, toRound: undefined }
          })
          const among = createSignerSet(entries).getSignersAt(round(7))
          const [proposer = assert.fail(), ...others] = among
          const named = others.map((localSigner) => ({ id: id as StatementId, proposer, localSigner }))
          const turns = named.map((one) => computeCoSignTurn(one, { among, maximumSigners }))
          const atOnce = turns.filter((turn) => turn === 0).length
          assert.equal(atOnce, Math.min(among.length, maximumSigners) - 1)
          assert.deepEqual(
            turns.filter((turn) => turn > 0).toSorted((a, b) => a - b),
            Array.from({ length: others.length - atOnce }, (_, index) => index + 1),
          )
          for (const [index, one] of named.entries()) {
            const delayMs = computeCoSignDelayMs(one, { among, maximumSigners })
            assert.ok(delayMs >= 0 && delayMs <= MAX_CO_SIGN_DELAY_MS)
            assert.equal(delayMs === 0, turns[index] === 0)
          }
        },
      ),
      { numRuns: 100 },
    )
  })
})
