import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  listResyncProblems,
  sortResyncFindings,
  summarizeResync,
  toResyncJson,
} from '../../../src/cli/commands/maintain/resync-report.ts'
import type { PeerResult, ResyncReport } from '../../../src/node/resync.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'

function report(peers: Readonly<Record<string, Partial<PeerResult>>>): ResyncReport {
  const none = {
    outcome: 'same',
    reason: undefined,
    written: 0,
    present: 0,
    disputed: 0,
    rejected: 0,
    leftOut: 0,
  } as const
  return {
    peers: new Map(Object.entries(peers).map(([peerId, peer]) => [peerId, { ...none, ...peer }])),
    history: { rows: 5_678, days: 12 },
    network: 'test-network',
    incompleteDays: [],
    hasVersions: false,
  }
}

describe('the resync report', () => {
  it('contains the number of rows received, the number of nodes and the size of the history', () => {
    const result = report({ a: { outcome: 'complete', written: 1_200, disputed: 34 }, b: {}, c: { outcome: 'shared' } })
    assert.match(summarizeResync(result), /^\D+1,234 rows from 1 node; \D+5,678 rows in 12 days, \D+2 \D+$/)
    assert.deepEqual(listResyncProblems(result), [])
  })

  it('names peers that sent invalid data and peers whose sync was interrupted', () => {
    const result = report({
      a: { outcome: 'lied', reason: 'bad-signature' },
      b: { outcome: 'stopped', reason: 'timeout' },
      c: {},
    })
    const [invalidData, interrupted, ...others] = listResyncProblems(result)
    assert.match(invalidData ?? '', /^peer a sent an invalid response \(bad-signature\)/)
    assert.match(interrupted ?? '', /^syncing with peer b stopped \(timeout\)/)
    assert.deepEqual(others, [])
    assert.match(summarizeResync(result), /^no rows .* 1 other node$/)
    assert.deepEqual(toResyncJson(result, [])['peers'], [
      { peer: 'a', outcome: 'lied', reason: 'bad-signature', rows: 0, leftOut: 0, refused: 0 },
      { peer: 'b', outcome: 'stopped', reason: 'timeout', rows: 0, leftOut: 0, refused: 0 },
      { peer: 'c', outcome: 'same', rows: 0, leftOut: 0, refused: 0 },
    ])
  })

  it('sends the operator to the node for postponed rows, which another resync would not copy', () => {
    const problems = listResyncProblems(report({ a: { outcome: 'stopped', reason: 'postponed' } }))
    assert.match(problems.join(), /start the node/)
    assert.doesNotMatch(problems.join(), /again/)
  })

  it('names signed days that no peer serves, and fails only if they were asked for', () => {
    const result = { ...report({ a: {} }), incompleteDays: [20_089, 20_090, 20_091, 20_100] as DayNumber[] }
    const { problems, notes } = sortResyncFindings(result, { hasStartDate: false })
    assert.deepEqual(problems, [])
    assert.match(notes.join(), /4 signed days \(2025-01-01 to 2025-01-03 and 2025-01-12\).* won't help/)
    assert.deepEqual(sortResyncFindings(result, { hasStartDate: true }), { problems: notes, notes: [] })
    assert.deepEqual(sortResyncFindings(report({ a: {} }), { hasStartDate: true }), { problems: [], notes: [] })
  })

  it("doesn't discourage another run if a peer may still have the missing days", () => {
    for (const peers of [{}, { a: {}, b: { outcome: 'stopped', reason: 'timeout' } }] as const) {
      const result = { ...report(peers), incompleteDays: [20_089] as DayNumber[] }
      assert.match(sortResyncFindings(result, { hasStartDate: false }).notes.join(), /\(2025-01-01\)$/)
    }
  })

  it('counts omitted statements once if several peers have them', () => {
    const [message] = listResyncProblems(report({ a: { leftOut: 3 }, b: { leftOut: 3 } }))
    assert.match(message ?? '', /^3 statements had no quorum/)
  })

  it('throws an error with the reason if no peer completed the sync', () => {
    const cases = [
      { peers: {}, message: /no node could be reached: check GP_BOOTSTRAPADDR/ },
      { peers: { a: { outcome: 'shared' } }, message: /this same database/ },
      { peers: { a: { outcome: 'not-served' } }, message: /no connected node serves its history/ },
      { peers: { a: { outcome: 'stopped' }, b: { outcome: 'shared' } }, message: /no node sent its whole history/ },
    ] as const
    for (const { peers, message } of cases) assert.throws(() => summarizeResync(report(peers)), message)
  })
})
