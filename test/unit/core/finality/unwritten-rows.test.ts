import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Engine } from '../../../../src/core/consensus/engine.ts'
import { createEngineSettings } from '../../../../src/core/consensus/statement-state.ts'
import { countUnwrittenRows } from '../../../../src/core/finality/unwritten-rows.ts'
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
