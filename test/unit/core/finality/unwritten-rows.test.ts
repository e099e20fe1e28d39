import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Engine } from '../../../../src/core/consensus/engine.ts'
import { createEngineSettings } from '../../../../src/core/consensus/statement-state.ts'
import { countUnwrittenRows, findFirstUnwrittenRound } from '../../../../src/core/finality/unwritten-rows.ts'
import type { PoolView } from '../../../../src/core/consensus/statement-pool.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { OBSERVED_AT, alice, bob, carol, round } from '../../../helpers/protocol/statements.ts'

it("a day is missing the rows that were restored from disk and haven't reached the writer", async () => {
  const engine = new Engine(createEngineSettings(createFixedSettings(createSettings([alice, bob, carol]))))
  const row = priceRow()
  engine.handle({ kind: 'pending-row', row }, { wallMs: OBSERVED_AT + 2 * DAY_MS, monoMs: 0 })
  const count = (from: number) =>
    countUnwrittenRows(engine.pool, { countMissing: async () => 0 }, { from: round(from), before: round(from + 1) })
  const rowRound = row.attestation.statement.round
  assert.deepEqual([await count(rowRound), await count(rowRound + 1)], [1, 0])
})

/** A pool in which the rows of rounds 11 and 12 are waiting. The other statements have no quorum, or have reached the writer. */
function createPool(): PoolView {
  const phases = { 9: 'committed', 10: 'collecting', 11: 'closed', 12: 'quorum', 13: 'expired' }
  const states = new Map(Object.entries(phases).map(([id, phase]) => [id, { phase, statement: { round: Number(id) } }]))
  return { getIds: () => states.keys(), get: (id: string) => states.get(id) } as unknown as PoolView
}

const findFirstRound = (inWriter: number) =>
  findFirstUnwrittenRound(createPool(), { getFirstUnwrittenRound: () => inWriter })
const countRowsBefore = (before: number) =>
  countUnwrittenRows(createPool(), { countMissing: async () => 5 }, { from: round(0), before: round(before) })

it('the first unwritten round is the oldest one with a row in the pool or in the writer', () => {
  assert.deepEqual([findFirstRound(Infinity), findFirstRound(5)], [11, 5])
})

it("a range of rounds is missing the writer's rows and its own rows in the pool", async () => {
  assert.deepEqual(await Promise.all([11, 12, 20].map(countRowsBefore)), [5, 6, 7])
})
