import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createFakeEngine } from '../../helpers/docker/fake-engine.ts'
import { Document } from '../../helpers/documents.ts'

const BACK_UP = `cd clone\n${new Document('docs/compose-recipes.md').getIndentedBlock('## Upgrade to Postgres 18')}`

it('the backup before an upgrade of Postgres can be repeated after it has failed', async (t) => {
  const { run, succeed, list } = await createFakeEngine(t)
  assert.equal((await run(BACK_UP, 'pg_dump')).exitCode, 1)
  assert.deepEqual(list('clone/prices.dump'), [])

  await succeed(BACK_UP)
  assert.deepEqual(list('clone/prices.dump'), ['clone/prices.dump'])
})
