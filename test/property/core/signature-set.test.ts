import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Attestation, type SignatureSet, isQuorum } from '../../../src/protocol/statement.ts'
import { TestEngine, attestFake } from '../../helpers/core/test-engine.ts'
import * as fc from '../../helpers/fast-check.ts'
import { type TestInbox, createTestInbox } from '../../helpers/core/test-inbox.ts'
import { statement, testSigner } from '../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000

/** Four statements, two of which conflict in one slot, and the existing signatures of each. */
const allAttestations: readonly Attestation[] = [
  { proposer: 1, signers: [1, 2, 3, 4, 5, 6, 7, 8] },
  { proposer: 2, signers: [2, 3, 4] },
  { proposer: 2, signers: [2, 5], observedAt: statement().observedAt + 1 },
  { proposer: 3, signers: [3] },
].map(({ proposer, signers, observedAt = statement().observedAt }) => {
  const one = statement({ proposer: testSigner(proposer).address, observedAt })
  return attestFake(one, ...signers.map(testSigner))
})

/** One message: for each statement the signature of the proposer, as on the wire, and any of the others. */
const group = fc.uniqueArray(
  fc.constantFrom(...allAttestations).chain(({ id, statement: one, signatures }) =>
    fc.shuffledSubarray([...signatures]).map((some) => {
      const proposers = [...signatures].slice(0, 1)
      return { id, statement: one, signatures: new Map([...proposers, ...some]) }
    }),
  ),
  { selector: ({ id }) => id, minLength: 1 },
)

/** Messages in any number and order, including duplicates, that together contain every signature at least once. */
const delivery = fc
  .tuple(fc.array(group, { maxLength: 12 }), fc.array(fc.nat({ max: 11 }), { maxLength: 6 }))
  .chain(([groups, again]) => {
    const repeated = again.flatMap((index) => groups.slice(index, index + 1))
    const rest = allAttestations.map((whole) => [whole])
    const all = [...groups, ...repeated, ...rest]
    return fc.shuffledSubarray(all, { minLength: all.length, maxLength: all.length })
  })

const toComparableRow = ({ id, signatures }: Attestation) => ({ id, signatures: sortSignatures(signatures) })
const byId = (a: { readonly id: string }, b: { readonly id: string }) => (a.id < b.id ? -1 : 1)
const sortSignatures = (signatures: SignatureSet | undefined) =>
  [...(signatures ?? [])].toSorted(([a], [b]) => (a < b ? -1 : 1))

function assertAllStored(node: Pick<TestInbox, 'engine'>): void {
  for (const { id, statement: one, signatures } of allAttestations) {
    assert.deepEqual(sortSignatures(node.engine.pool.get(id)?.signatures), sortSignatures(signatures))
    assert.equal(node.engine.pool.get(id)?.phase, isQuorum(signatures, one, 3) ? 'quorum' : 'collecting')
  }
}

describe('for any order, duplication and grouping of the same signatures', () => {
  it('the engine has the same signature sets, quorums and rows', async () => {
    await fc.assert(
      fc.property(delivery, async (groups) => {
        const node = new TestEngine()
        for (const attestation of groups.flat()) node.receive(attestation)
        assertAllStored(node)
        await node.until(QUIET_MS)
        const rows = node.getCommits().map(({ row: { attestation } }) => toComparableRow(attestation))
        const expected = allAttestations.slice(0, 2).map(toComparableRow)
        assert.deepEqual(rows.toSorted(byId), expected.toSorted(byId))
      }),
      { numRuns: 100 },
    )
  })

  it('the inbox passes on the same signatures, and recovers each only once', async () => {
    await fc.assert(
      fc.property(delivery, async (groups) => {
        const node = createTestInbox()
        for (const attestations of groups) {
          const { kind } = await node.receive(...attestations)
          assert.notEqual(kind, 'reject')
        }
        assertAllStored(node)
        assert.equal(
          node.curve.recoveries,
          allAttestations.reduce((sum, { signatures }) => sum + signatures.size, 0),
        )
      }),
      { numRuns: 100 },
    )
  })

  it('a message is accepted if it contains anything new, and otherwise ignored as known', async () => {
    await fc.assert(
      fc.property(delivery, async (groups) => {
        const node = createTestInbox()
        const received = new Set<string>()
        for (const attestations of groups) {
          const parts = attestations.flatMap(({ id, signatures }) => [...signatures.keys()].map((one) => id + one))
          const isNew = parts.some((part) => !received.has(part))
          const result = await node.receive(...attestations)
          assert.deepEqual(result, isNew ? { kind: 'accept' } : { kind: 'ignore', code: 'known' })
          for (const part of parts) received.add(part)
        }
      }),
      { numRuns: 100 },
    )
  })
})
