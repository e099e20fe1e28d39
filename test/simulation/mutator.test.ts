import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { Mutator } from '../../simulation/liar/mutator.ts'
import { createRandomStreams } from '../../simulation/runtime/random-streams.ts'

const MESSAGE = { name: 'alpha', count: 5, amount: 7n, isSet: true, data: Uint8Array.of(1, 2), list: [10, 20, 30] }
const FIELDS = Object.keys(MESSAGE) as (keyof typeof MESSAGE)[]

/** Each seed has other favorite changes, so it takes several seeds to see them all. */
function mutateOften(message: typeof MESSAGE, learned: unknown[] = []) {
  return Array.from({ length: 20 }, (_, seed) => {
    const mutator = new Mutator(createRandomStreams(seed)('mutator'))
    for (const value of learned) mutator.learn(value)
    return Array.from({ length: 50 }, () => mutator.mutate(message))
  }).flat()
}

describe('Mutator', () => {
  it('changes every field sooner or later, one at a time, and never the original', () => {
    const original = structuredClone(MESSAGE)
    const changedFields = mutateOften(MESSAGE).map((copy) =>
      FIELDS.filter((field) => !isDeepStrictEqual(copy[field], MESSAGE[field])),
    )
    assert.ok(changedFields.every((fields) => fields.length <= 1))
    assert.deepEqual(new Set(changedFields.flat()), new Set(FIELDS))
    assert.deepEqual(MESSAGE, original)
  })

  it('reorders, repeats and drops the items of a list', () => {
    const lists = new Set(mutateOften(MESSAGE).map(({ list }) => list.join(' ')))
    for (const expected of ['30 10 20', '10 10 20 30', '10 30']) assert.ok(lists.has(expected), expected)
  })

  it('splices in values from the same field of other messages', () => {
    const copies = mutateOften(MESSAGE, [{ nested: { name: 'beta', list: [99] } }])
    assert.ok(copies.some(({ name }) => name === 'beta'))
    assert.ok(copies.some(({ list }) => list.includes(99)))
  })
})
