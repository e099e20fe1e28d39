import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Client } from 'pg'
import { openDatabase } from '../../../helpers/core/finality-database.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import type { TestDatabase } from '../../../helpers/db/postgres.ts'
import { readRepositoryFile } from '../../../helpers/documents.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'

/** Listens on the channel, and returns a function that returns the payloads that are new since its last call. */
async function listen(database: TestDatabase): Promise<() => Promise<unknown[]>> {
  const payloads: unknown[] = []
  const client = new Client(database.url)
  client.on('notification', ({ payload = '' }) => payloads.push(JSON.parse(payload)))
  await client.connect()
  database.defer(() => client.end())
  await client.query('LISTEN round_final')
  return async () => {
    // Postgres delivers the notifications of earlier commits before it ends a query.
    await client.query('SELECT')
    return payloads.splice(0)
  }
}

describe('the channel round_final', () => {
  it('is notified once when the nodes advance the cursor, and not for new rows or other reports', async (t) => {
    const { database, write, startNode } = await openDatabase(t)
    const [first, second] = [await startNode(alice), await startNode(bob)]
    const takePayloads = await listen(database)

    await write(98)
    await first.report()
    assert.deepEqual(await takePayloads(), [])

    await second.report()
    assert.deepEqual(await takePayloads(), [{ network: 'test-network', first_open_round: 99 }])
    assert.deepEqual(await database.query('SELECT round FROM price_rounds WHERE final'), [{ round: '98' }])

    await first.report()
    assert.deepEqual(await takePayloads(), [])
  })

  it('is notified by a restricted role, but not if a node only catches up or the cursor goes back', async (t) => {
    const { database, intervalMs, registerOldNode, stopAt } = await openDatabase(t)
    await registerOldNode(alice)
    await registerOldNode(bob)
    const writer = await database.createRole()
    await database.query(readRepositoryFile('sql/prices-writer.sql').replaceAll('prices_writer', writer.role))
    const takePayloads = await listen(database)
    const advance = (signer: string): Promise<unknown> =>
      query(writer.url, 'UPDATE signer_quiet_periods SET final_until = to_timestamp($1) WHERE signer = $2', [
        (99 * intervalMs) / 1_000,
        signer,
      ])

    await advance(alice.address)
    assert.deepEqual(await takePayloads(), [{ network: 'test-network', first_open_round: 99 }])
    await advance(bob.address)
    await stopAt(50)
    assert.deepEqual(await takePayloads(), [])
  })
})
