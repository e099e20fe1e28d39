import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { readRepositoryFile } from '../../../helpers/documents.ts'

const SIGNER = `0x${'a1'.repeat(20)}`
const SIGNATURE = `0x${'b2'.repeat(64)}1b`

/** Inserts, replaces and deletes characters at both ends of a value. */
function listVariants(value: string): string[] {
  const positions = [0, 1, 2, value.length - 3, value.length - 2, value.length - 1, value.length]
  return positions.flatMap((position) =>
    ['', '0', 'c', 'd', 'g', 'A', 'é', '\n'].flatMap((inserted) =>
      [0, 1, 2].map((deletedCount) => value.slice(0, position) + inserted + value.slice(position + deletedCount)),
    ),
  )
}

it('is_sign_data accepts the same values as in release 0.1', async (t) => {
  const database = await createTestDatabase(t)
  const [original = ''] =
    /CREATE FUNCTION is_sign_data.+?^END;/ms.exec(readRepositoryFile('migrations/0001_prices.sql')) ?? []
  await database.query(original.replace('is_sign_data', 'original_check'))

  const values = [
    ...[...listVariants(SIGNER), null, 1].map((signer) => [{ signer, signature: SIGNATURE }]),
    ...[...listVariants(SIGNATURE), null, 1].map((signature) => [{ signer: SIGNER, signature }]),
  ]
  const results = await database.query(
    'SELECT DISTINCT original_check(value) AS before, is_sign_data(value) AS now FROM jsonb_array_elements($1) ORDER BY 1',
    [JSON.stringify(values)],
  )
  assert.deepEqual(results, [
    { before: false, now: false },
    { before: true, now: true },
  ])
})
