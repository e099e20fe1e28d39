import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { findDifferences, parseCsv } from '../../helpers/cluster/compare-answers.ts'

const listPaths = (before: unknown, after: unknown) => findDifferences(before, after).map(({ path }) => path)

describe('the comparison with the answers of an earlier release', () => {
  it('accepts new fields at any depth, and fields in another order', () => {
    const before = { next: null, rows: [{ price: '1', round: 2 }] }
    assert.deepEqual(listPaths(before, { rows: [{ round: 2, final: true, price: '1' }], next: null, total: 1 }), [])
  })

  it('reports a changed value with its path', () => {
    assert.deepEqual(findDifferences({ rows: [{ price: '1' }] }, { rows: [{ price: '1.0' }] }), [
      { path: 'rows.0.price', before: '1', after: '1.0' },
    ])
  })

  it('reports a missing field and another type', () => {
    const before = { missing: null, number: 1, array: [], object: {} }
    assert.deepEqual(listPaths(before, { number: '1', array: {}, object: null }), Object.keys(before))
  })

  it('reports an array with another order or length', () => {
    assert.deepEqual(listPaths([1, 2], [2, 1]), ['0', '1'])
    assert.deepEqual(listPaths([1], [1, 2]), ['length'])
    assert.deepEqual(listPaths([1, 2], [1]), ['length'])
  })

  it('accepts a new CSV column only at the end', () => {
    const before = parseCsv('pair,note\nETH-USD,"a,b"\n')
    assert.deepEqual(listPaths(before, parseCsv('pair,note,round\nETH-USD,"a,b",1\n')), [])
    assert.deepEqual(listPaths(before, parseCsv('pair,round,note\nETH-USD,1,"a,b"\n')), ['0.1', '1.1'])
    assert.deepEqual(listPaths(before, parseCsv('pair,note\nETH-USD,"a,b,c"\n')), ['1.1'])
  })
})
