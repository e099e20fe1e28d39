import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { selectMedianStatement } from '../../../src/protocol/median-statement.ts'
import { price } from '../../helpers/protocol/statements.ts'

type Row = readonly [id: string, amount: string, source?: string]

/** Returns the id of the median, which must not depend on the order of the rows. */
function selectId(...rows: readonly Row[]): string | undefined {
  const statements = rows.map(([id, amount, source = 'coinbase']) => ({
    id,
    statement: { price: price(amount), source },
  }))
  const median = selectMedianStatement(statements)
  assert.equal(selectMedianStatement(statements.toReversed()), median)
  return median?.id
}

describe('the statement that sets the price of a round', () => {
  it('is the middle one, or the lower of the middle two', () => {
    assert.equal(selectId(), undefined)
    assert.equal(selectId(['b', '30'], ['c', '10'], ['a', '20']), 'a')
    assert.equal(selectId(['a', '40'], ['d', '20'], ['c', '10'], ['b', '30']), 'd')
  })

  it('is chosen by id among equal prices', () => {
    assert.equal(selectId(['c', '10'], ['a', '10'], ['d', '10'], ['b', '10']), 'b')
  })

  it('comes from the source with the most statements, or from the first by name in a tie', () => {
    assert.equal(selectId(['a', '10', 'binance'], ['b', '20', 'kraken'], ['c', '30', 'kraken']), 'b')
    assert.equal(selectId(['a', '10', 'kraken'], ['b', '20', 'binance']), 'b')
  })
})
