import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import {
  NON_SIGNER_TURNS,
  TURN_STAGGER_MS,
  computeWriteTurn,
  computeWriteDelayMs,
} from '../../../../src/core/consensus/timing.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { price, round, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const signers = testSigners(16)
const otherNodes = testSigners(40).slice(16)
const ROWS = 200

/** Rows of many rounds that all signers signed. */
const rows = Array.from({ length: ROWS }, (_, index) => attestFake(statement({ round: round(index + 1) }), ...signers))
const [row = assert.fail()] = rows

/** The hash, computed by another library as a sortable hex string. */
function computeOrderKey({ statement: { round: number } }: Attestation, signer: Address): string {
  const bytes = Buffer.from(`${number.toString(16).padStart(64, '0')}${signer.slice(2)}`, 'hex')
  return createHash('sha256').update(bytes).digest('hex')
}

describe('computeWriteTurn', () => {
  it('orders the signers of a row by sha256(round ‖ signer)', () => {
    const ordered = signers
      .map(({ address }) => address)
      .toSorted((a, b) => (computeOrderKey(row, a) < computeOrderKey(row, b) ? -1 : 1))
    assert.deepEqual(
      ordered.map((address) => computeWriteTurn(row, address)),
      ordered.map((_, index) => index),
    )
  })

  it('does not depend on the order of the signatures, and is the same for all rows of a round', () => {
    const reversed = { ...row, signatures: new Map([...row.signatures].toReversed()) }
    const another = attestFake(statement({ round: round(1), price: price('1') }), ...signers)
    for (const { address } of signers) {
      for (const other of [reversed, another])
        assert.equal(computeWriteTurn(other, address), computeWriteTurn(row, address))
    }
  })

  it('puts nodes that did not sign after all signers, spread over a fixed number of turns', () => {
    const turns = otherNodes.map(({ address }) => computeWriteTurn(row, address))
    for (const [index, { address }] of otherNodes.entries()) {
      const lastByte = Number.parseInt(computeOrderKey(row, address).slice(-2), 16)
      assert.equal(turns[index], signers.length + (lastByte % NON_SIGNER_TURNS))
    }
    assert.ok(new Set(turns).size > NON_SIGNER_TURNS / 2)
  })

  it('gives every signer the first turn for a similar share of rows', () => {
    for (const { address } of signers) {
      const first = rows.filter((candidate) => computeWriteTurn(candidate, address) === 0).length
      assert.ok(first > 0 && first < ROWS / 4, `${address} is first ${first} times of ${ROWS}`)
    }
  })

  it('has no delay for the first signer and a limited delay for all others', () => {
    const latestMs = (signers.length + NON_SIGNER_TURNS - 1) * TURN_STAGGER_MS
    for (const { address } of [...signers, ...otherNodes]) {
      const delayMs = computeWriteDelayMs(row, address)
      assert.equal(delayMs, computeWriteTurn(row, address) * TURN_STAGGER_MS)
      assert.ok(delayMs <= latestMs)
    }
    const [only = assert.fail()] = signers
    assert.equal(computeWriteDelayMs(attestFake(statement(), only), only.address), 0)
  })
})
