import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import {
  CO_SIGN_DOUBLING_MS,
  MAX_CO_SIGN_DELAY_MS,
  CO_SIGN_WAIT_MS,
  computeCoSignDelayMs,
  computeCoSignTurn,
  MAX_CO_SIGN_AGE_MS,
} from '../../../../src/core/consensus/timing.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { digest, price, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const MAXIMUM = 16
const signers = testSigners(100).map(({ address }) => address)
const [proposer = assert.fail(), ...others] = signers
const id = digest(statement({ proposer }))
const among = { among: signers, maximumSigners: MAXIMUM }

/** The sort key defined in docs/protocol.md, computed with another library, in hexadecimal. */
function sortKey(signer: Address, statementId = id): string {
  return createHash('sha256')
    .update(Buffer.from(`${statementId.slice(2)}${signer.slice(2)}`, 'hex'))
    .digest('hex')
}

const inTurn = others.toSorted((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1))
const getTurn = (localSigner: Address): number => computeCoSignTurn({ id, proposer, localSigner }, among)
const getDelayMs = (localSigner: Address): number => computeCoSignDelayMs({ id, proposer, localSigner }, among)

describe('the turn to co-sign', () => {
  it('follows the order of sha256(id ‖ signer): 0 for the co-signers that fit in the set, then one more for each signer', () => {
    assert.deepEqual(
      inTurn.map(getTurn),
      inTurn.map((_, index) => Math.max(0, index - (MAXIMUM - 2))),
    )
  })

  it('is 0 for all signers when the set can hold all of them', () => {
    const few = signers.slice(0, MAXIMUM)
    for (const localSigner of few.slice(1)) {
      assert.equal(computeCoSignTurn({ id, proposer, localSigner }, { among: few, maximumSigners: MAXIMUM }), 0)
    }
  })

  it('does not depend on the order in which signers are listed', () => {
    const reversed = { ...among, among: signers.toReversed() }
    for (const localSigner of others)
      assert.equal(computeCoSignTurn({ id, proposer, localSigner }, reversed), getTurn(localSigner))
  })

  it('is computed for an unknown signer as if it were a known one', () => {
    for (const localSigner of inTurn) {
      const unknown = { ...among, among: signers.filter((signer) => signer !== localSigner) }
      assert.equal(computeCoSignTurn({ id, proposer, localSigner }, unknown), getTurn(localSigner))
    }
  })

  it('is 0 about equally often for every signer', () => {
    const ids = Array.from({ length: 60 }, (_, index) => digest(statement({ price: price(`${index + 1}`) })))
    for (const localSigner of others.slice(0, 5)) {
      const first = ids.filter(
        (statementId) => computeCoSignTurn({ id: statementId, proposer, localSigner }, among) === 0,
      ).length
      assert.ok(first > 2 && first < 20, `${localSigner} signs ${first} of ${ids.length} at once`)
    }
  })
})

describe('the co-sign delay', () => {
  it('is 0 for the first signers, then starts at the minimum delay and grows in ever smaller steps', () => {
    assert.equal(getDelayMs(inTurn[MAXIMUM - 2] ?? proposer), 0)
    const delays = inTurn.slice(MAXIMUM - 1).map(getDelayMs)
    assert.equal(delays[0], CO_SIGN_WAIT_MS)
    assert.equal(delays[MAXIMUM], CO_SIGN_WAIT_MS + CO_SIGN_DOUBLING_MS)
    assert.equal(delays[3 * MAXIMUM], CO_SIGN_WAIT_MS + 2 * CO_SIGN_DOUBLING_MS)
    const steps = delays.slice(1).map((wait, index) => wait - (delays[index] ?? 0))
    // A delay is rounded to a whole millisecond.
    for (const [index, step] of steps.entries()) assert.ok(step > 0 && step <= 1 + (steps[index - 1] ?? Infinity))
  })

  it('lets a quorum of later signers sign within two seconds when all earlier ones are offline', () => {
    assert.ok(getDelayMs(inTurn[MAXIMUM + 1] ?? proposer) < 2_000)
  })

  it('is at most a third of the co-sign window, however many signers there are', () => {
    const many = Array.from({ length: 10_000 }, (_, index) => `0x${index.toString(16).padStart(40, '0')}` as Address)
    const last = many.reduce((latest, signer) => (sortKey(signer) > sortKey(latest) ? signer : latest))
    for (const maximumSigners of [1, 16]) {
      const delayMs = computeCoSignDelayMs({ id, proposer, localSigner: last }, { among: many, maximumSigners })
      assert.equal(delayMs, MAX_CO_SIGN_DELAY_MS)
    }
    assert.ok(MAX_CO_SIGN_DELAY_MS <= MAX_CO_SIGN_AGE_MS / 3)
  })
})
