import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ValidationPool } from '../../../../src/db/verify/validation-pool.ts'
import { TRUST_ANYONE } from '../../../../src/protocol/trust/trust.ts'
import { rawRow } from '../../../helpers/db/verify/raw-rows.ts'

// A thread that is terminated inside the native secp256k1 library aborts the whole process.
it('closing the validation pool lets a thread finish its work', async () => {
  const pool = new ValidationPool({ threads: 1, trusted: TRUST_ANYONE })
  const row = rawRow(undefined, { price: null })
  const [invalidRows] = await Promise.all([pool.validate([row]), pool.close()])
  assert.deepEqual(
    invalidRows.map((invalidRow) => invalidRow.row.id),
    [row.id],
  )
})

it("a batch that can't be sent to a thread doesn't take the next batch's result", async (t) => {
  const pool = new ValidationPool({ threads: 1, trusted: TRUST_ANYONE })
  t.after(() => pool.close())
  await assert.rejects(pool.validate([rawRow(undefined, { price: Symbol('uncloneable') as never })]), {
    name: 'DataCloneError',
  })
  const results = await Promise.all([
    pool.validate([rawRow(undefined, { price: null })]),
    pool.validate([]),
    pool.close(),
  ])
  assert.equal(results[0].length, 1)
})
