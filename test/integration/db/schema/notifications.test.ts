import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Client } from 'pg'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { price, round } from '../../../helpers/protocol/statements.ts'
import { until } from '../../../helpers/until.ts'

const CHANNEL = 'price_committed'
const LAST = 'end'

/** What programs of users read. */
interface Committed {
  readonly network: string
  readonly ids: readonly string[]
  readonly equivocations?: readonly string[]
}

const parse = (payload: string): Committed => JSON.parse(payload) as Committed

/** Returns all payloads received while `task` runs. */
async function collectPayloads(database: TestDatabase, task: () => Promise<unknown>): Promise<string[]> {
  const payloads: string[] = []
  const client = new Client({ connectionString: database.url })
  client.on('notification', ({ channel, payload = '' }) => {
    assert.equal(channel, CHANNEL)
    payloads.push(payload)
  })
  await client.connect()
  try {
    await client.query(`LISTEN ${CHANNEL}`)
    await task()
    // Notifications arrive in commit order.
    await database.query('SELECT pg_notify($1, $2)', [CHANNEL, LAST])
    await until(() => payloads.at(-1) === LAST, 'all notifications are received')
  } finally {
    await client.end()
  }
  return payloads.slice(0, -1)
}

const getRowId = ({ attestation }: ReturnType<typeof priceRow>): string => attestation.id

describe('notifications of new rows', () => {
  it('list the new rows of one SQL statement together, and disputed rows separately', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    const rows = Array.from({ length: 5 }, (_, index) => priceRow({ round: round(index) }))
    const conflicting = priceRow({ round: round(0), price: price('1') })
    await table.write(rows.slice(0, 2))
    const payloads = await collectPayloads(database, () => table.write([...rows, conflicting]))
    const [reported, disputed, ...more] = payloads.map(parse)
    assert.equal(reported?.network, 'test-network')
    assert.deepEqual(reported.ids.toSorted(), rows.slice(2).map(getRowId).toSorted())
    assert.deepEqual(disputed, { network: 'test-network', ids: [], equivocations: [getRowId(conflicting)] })
    assert.deepEqual(more, [])
    assert.deepEqual(await collectPayloads(database, () => table.write([...rows, conflicting])), [])
  })

  it('contain up to 100 ids each because of the payload limit', async (t) => {
    const database = await createTestDatabase(t)
    const network = 'n'.repeat(64)
    await database.query('INSERT INTO networks VALUES ($1, 600)', [network])
    for (const table of ['prices', 'equivocations'] as const) {
      const payloads = await collectPayloads(database, () => database.query(insertMany(table), [[network], 250]))
      const reported = payloads.map(parse)
      const ids = reported.map((committed) => (table === 'prices' ? committed.ids : committed.equivocations) ?? [])
      assert.deepEqual(
        ids.map(({ length }) => length).toSorted((a, b) => b - a),
        [100, 100, 50],
      )
      assert.ok(reported.every((committed) => committed.network === network))
      assert.equal(new Set(ids.flat()).size, 250)
    }
  })

  it('are sent per network', async (t) => {
    const database = await createTestDatabase(t)
    await database.query("INSERT INTO networks VALUES ('one', 600), ('two', 600)")
    const payloads = await collectPayloads(database, () => database.query(insertMany('prices'), [['one', 'two'], 3]))
    const reported = payloads.map(parse)
    assert.deepEqual(new Set(reported.map((committed) => committed.network)), new Set(['one', 'two']))
    assert.equal(reported.length, 2)
    for (const committed of reported) assert.equal(committed.ids.length, 3)
  })

  it('are sent for a role that only has the INSERT privilege', async (t) => {
    const database = await createTestDatabase(t)
    await database.query("INSERT INTO networks VALUES ('one', 600)")
    const { role, url } = await database.createRole()
    await database.query(`GRANT INSERT ON prices, equivocations TO ${role}`)
    const payloads = await collectPayloads(database, async () => {
      const client = new Client({ connectionString: url })
      await client.connect()
      await client.query(insertMany('prices'), [['one'], 1])
      await client.query(insertMany('equivocations'), [['one'], 1])
      await client.end()
    })
    assert.equal(payloads.length, 2)
  })

  it('are not sent when the transaction is rolled back', async (t) => {
    const database = await createTestDatabase(t)
    await database.query("INSERT INTO networks VALUES ('one', 600)")
    const payloads = await collectPayloads(database, async () => {
      const client = new Client({ connectionString: database.url })
      await client.connect()
      await client.query('BEGIN')
      await client.query(insertMany('prices'), [['one'], 1])
      await client.query('ROLLBACK')
      await client.end()
    })
    assert.deepEqual(payloads, [])
  })
})

/** Inserts $2 generated rows for each of the networks $1. */
const insertMany = (table: 'prices' | 'equivocations'): string => `
INSERT INTO ${table} (id, price, first_signer, sign_data, lastsigned_time, network, pair, round, source, observed_time,
  signer_count)
SELECT '0x' || encode(sha256(convert_to(network || number, 'UTF8')), 'hex'), 1, signer,
  jsonb_build_array(jsonb_build_object('signer', signer, 'signature', '0x' || repeat('5e', 64) || '1b')),
  'epoch', network, 'ETH-USD', number, 'coinbase', 'epoch', 1
FROM unnest($1::text[]) AS network, generate_series(1, $2::integer) AS number,
  (SELECT '0x' || repeat('a1', 20) AS signer) AS someone`
