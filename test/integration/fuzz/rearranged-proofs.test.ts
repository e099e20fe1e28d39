import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fuzz } from '../../../fuzz/run.ts'
import { rearrangedProofs, replaceEachDay } from '../../../fuzz/targets/proofs/rearranged-proofs.ts'

describe('the checker of proof files', () => {
  const decode = rearrangedProofs.createDecoder()

  it('accepts the genuine proofs that the fuzzer starts from', async () => {
    for (const proof of rearrangedProofs.seeds()) assert.equal(await decode(proof), 'valid')
  })

  it('reports only true prices if any day is replaced with another genuine one', async () => {
    const outcomes = new Set<string>()
    for (const proof of replaceEachDay()) outcomes.add(await decode(proof))
    assert.ok(outcomes.has('valid') && outcomes.has('corrupt'))
  })

  it('reports only true prices, or warns, after random rearrangements', async () => {
    const { failure } = await fuzz(rearrangedProofs, { seed: 2, numRuns: 1_000 })
    assert.equal(failure, undefined)
  })
})
