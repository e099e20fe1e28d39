import assert from 'node:assert/strict'
import { it } from 'node:test'
import { DatabaseError } from 'pg'
import { classifyRowError } from '../../../../src/db/write/row-errors.ts'
import { CORRUPT_POSTGRES_SECTION } from '../../../../src/lib/manual-links.ts'

function classifyTriggerError(code: string) {
  const error = Object.assign(new DatabaseError('a failure', 0, 'error'), { code, where: 'PL/pgSQL function f()' })
  const result = classifyRowError(error, 'prices')
  assert.ok(result.kind === 'deferred')
  return result.reason
}

it('a damaged index that a trigger finds is not blamed on that trigger', () => {
  assert.ok(classifyTriggerError('XX002').includes(CORRUPT_POSTGRES_SECTION))
  assert.ok(!classifyTriggerError('P0001').includes(CORRUPT_POSTGRES_SECTION))
})
