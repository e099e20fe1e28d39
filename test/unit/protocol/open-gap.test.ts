import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { findOpenGap } from '../../../src/protocol/open-gap.ts'

const listRounds = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index)

/** The table has the rounds 10 to 100, except for the missing ones. By default, round 100 has just been written. */
function findGap({
  first = 10,
  last = Infinity,
  missing = [] as number[],
  cursor = 100,
  intervalMs = 600_000,
  now = 100,
}) {
  const table = { intervalMs, firstOpenRound: cursor, newestRound: 100, nowMs: now * intervalMs + 32_000 }
  return findOpenGap({ first, last }, table, new Set(listRounds(10, 100).filter((round) => !missing.includes(round))))
}

describe('a period has an open gap', () => {
  it('if it contains rounds that the table has skipped, and that are past their deadline', () => {
    assert.equal(findGap({ missing: listRounds(50, 60), cursor: 50 }), 50)
    assert.equal(findGap({ missing: listRounds(50, 60), cursor: 50, first: 55 }), 55)
    assert.equal(findGap({ missing: [97], cursor: 97 }), 97)
    assert.equal(findGap({ missing: [86], cursor: 86, intervalMs: 10_000 }), 86)
  })

  it('if it ends in a round that may still get a row, although a later round has one', () => {
    assert.equal(findGap({ missing: [99], cursor: 99, last: 99 }), 99)
  })

  it('if a new node has current prices, but has not copied the history yet', () => {
    assert.equal(findGap({ cursor: 0, first: 5 }), 5)
  })
})

describe('a period has no open gap', () => {
  it('if it contains an outage whose rounds are final, or ends before the gap or starts after it', () => {
    const missing = listRounds(50, 60)
    assert.equal(findGap({ missing, cursor: 61 }), undefined)
    assert.equal(findGap({ missing, cursor: 50, last: 49 }), undefined)
    assert.equal(findGap({ missing, cursor: 50, first: 61 }), undefined)
  })

  it('if it contains an outage that has just ended', () => {
    assert.equal(findGap({ missing: listRounds(50, 99), cursor: 98 }), undefined)
    assert.equal(findGap({ missing: listRounds(50, 99), cursor: 87, intervalMs: 10_000 }), undefined)
  })

  it('if it ends in an outage that is still going on, however far the cursor is behind', () => {
    assert.equal(findGap({ cursor: 50, now: 500 }), undefined)
  })

  it('in a copy that no node has used', () => {
    assert.equal(findGap({ cursor: 0, first: 5, missing: [50], now: 102 }), undefined)
  })
})
