import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { describe, it } from 'node:test'
import { DayLeaves } from '../../../../src/db/read/day-leaves.ts'
import { type UtcDay, getUtcDayStartMs } from '../../../../src/protocol/history.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'

const DAY = 20_000 as UtcDay
const START_MS = getUtcDayStartMs(DAY)

const toId = (digit: string): StatementId => `0x${digit.repeat(64)}` as StatementId

function hashUndisputed(...digits: readonly string[]): string {
  return `0x${hash('sha256', Buffer.from(digits.map((digit) => `${digit.repeat(64)}00`).join(''), 'hex'))}`
}

describe('DayLeaves', () => {
  it('hashes the leaves before a time in order of id, including those added since the last hash', () => {
    const leaves = new DayLeaves(DAY)
    assert.equal(leaves.hash(START_MS + 10), undefined)
    leaves.add(toId('b'), START_MS + 9)
    leaves.add(toId('5'), START_MS + 10)
    assert.equal(leaves.hash(START_MS + 10)?.hash, hashUndisputed('b'))
    for (const digit of ['f', 'b', '1']) leaves.add(toId(digit), START_MS + 9)
    assert.equal(leaves.hash(START_MS + 10)?.hash, hashUndisputed('1', 'b', 'f'))
    assert.deepEqual(leaves.hash(Infinity), { day: DAY, hash: hashUndisputed('1', '5', 'b', 'f'), leaves: 4 })
  })

  it('starts a page after any id, and keeps a leaf disputed if it is added again', () => {
    const leaves = new DayLeaves(DAY, Buffer.from(`${'5'.repeat(64)}0100000000`, 'hex'))
    for (const digit of ['9', '5', '1']) leaves.add(toId(digit), START_MS)
    for (const after of [toId('1'), toId('2')]) {
      assert.deepEqual(leaves.getPage({ after, limit: 1 }), [{ id: toId('5'), disputed: true }])
    }
    assert.deepEqual(leaves.getPage({ after: toId('9'), limit: 1 }), [])
  })
})
