import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { choosePair } from '../../../../../src/api/web/site/page-link.ts'

const PAIRS = ['BTC-USD', 'ETH-USD']

describe('the dashboard opens', () => {
  it('on ETH-USD, unless the link requests another pair', () => {
    assert.equal(choosePair(PAIRS, null), 'ETH-USD')
    assert.equal(choosePair(PAIRS, 'BTC-USD'), 'BTC-USD')
  })

  it('on the first pair if ETH-USD was added later, or has been removed', () => {
    assert.equal(choosePair(PAIRS, null, ['BTC-USD']), 'BTC-USD')
    assert.equal(choosePair(['BTC-USD'], null, PAIRS), 'BTC-USD')
  })
})
