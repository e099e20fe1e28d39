import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from '../../../helpers/fast-check.ts'
import { TestEngine, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import { digest, price, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const [proposer, ...coSigners] = testSigners(6)
assert.ok(proposer)
const statements = ['3021.455', '3021.456'].map((text) => statement({ price: price(text) }))

/** The statement of an attestation, one of two, and its co-signers in order. */
const part = fc.record({ statementIndex: fc.constantFrom(0, 1), by: fc.shuffledSubarray(coSigners) })
const history = fc.record({
  parts: fc.array(part, { minLength: 1, maxLength: 8 }),
  maximumSigners: fc.integer({ min: 3, max: 8 }),
  waitMs: fc.constantFrom(0, 1_000, 20_000, 45_000),
})

describe('equivocation detection', () => {
  it('finds exactly the signers of both statements, for any order and delay of signatures', async () => {
    await fc.assert(
      fc.property(history, async ({ parts, maximumSigners, waitMs }) => {
        const node = new TestEngine({ maximumSigners })
        const signed = statements.map(() => new Set<string>())
        for (const [index, { statementIndex, by }] of parts.entries()) {
          const [one, signers] = [statements[statementIndex], signed[statementIndex]]
          assert.ok(one && signers)
          const attestation = attest(one, proposer, ...by)
          node.receive(attestation)
          for (const signer of attestation.signatures.keys()) signers.add(signer)
          await node.until(index * waitMs)
          for (const { row } of node.getCommits()) node.settle(row.attestation.id)
        }
        const [first = new Set<string>(), second = new Set<string>()] = signed
        const found = node.getEquivocations()
        const both = [...first].filter((signer) => second.has(signer))
        assert.deepEqual(found.map((proof): string => proof.signer).toSorted(), both.toSorted())
        const ids = statements.map(digest).toSorted()
        for (const { statements: proof } of found) {
          assert.deepEqual(
            proof.map(({ id }) => id),
            ids,
          )
        }
        for (const id of ids) assert.ok((node.engine.pool.get(id)?.signatures.size ?? 0) <= maximumSigners)
      }),
    )
  })
})
