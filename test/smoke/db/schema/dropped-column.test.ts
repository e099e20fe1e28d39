import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { describe, it } from 'node:test'
import { connectDatabase } from '../../../../src/db/connection/connection.ts'
import { DUMP_END, DUMP_START, readDump } from '../../../../src/db/dump/read-dump.ts'
import { StagedRows, staged } from '../../../../src/db/merge/staged-rows.ts'
import { migrateAndRepair } from '../../../../src/db/schema/migrations.ts'
import { UNDO_DROPPED_COLUMN } from '../../../helpers/db/legacy-migrator.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { alice } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const components = { logger: new RecordingLogger() }

describe('the column since_time of release 5.0', () => {
  it("is dropped, unless a user's view depends on it", async (t) => {
    const database = await createTestDatabase(t)
    async function upgrade(change: string): Promise<boolean> {
      await database.query(`${change}; DELETE FROM gossip_price_migrations WHERE name >= '0033'`)
      const { applied, missing } = await migrateAndRepair(components, database)
      assert.deepEqual([applied[0], missing], ['0033_price_of_old_pair', []])
      return (await database.query("SELECT FROM pg_attribute WHERE attname = 'since_time'")).length > 0
    }

    const isKept = await upgrade(`
      ${UNDO_DROPPED_COLUMN};
      CREATE VIEW my_nodes AS SELECT * FROM signer_quiet_periods`)
    assert.equal(isKept, true)
    const table = openPriceTable(database, { quietPeriod: { signer: alice.address, durationMs: 30_000 } })
    const rows = [priceRow()]
    assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['written'])
    assert.deepEqual(await database.query('SELECT signer FROM my_nodes'), [{ signer: alice.address }])

    assert.equal(await upgrade('DROP VIEW my_nodes'), false)
  })

  it('neither causes a warning nor shifts the other columns in a merge', async (t) => {
    await using client = await connectDatabase(components, (await createTestDatabase(t)).url)
    const [since, complete, final, reported] = [1, 2, 3, 4].map((year) => `'200${year}-07-01 00:00:00+00'`)
    const report = `${complete}, ${final}, ${reported}`
    const sources = [
      // Release 5.0, with and without the names of the columns.
      [`(network, signer, seconds, since_time, final_until) VALUES ('n', 's', 30, ${since}, ${final})`, 2003],
      [`VALUES ('n', 's', 30, ${since}, ${report}, '{ETH-USD}')`, 2003],
      [`VALUES ('n', 's', 30, ${since}, NULL, NULL, NULL, NULL)`, null],
      // Before there were pairs, a row had as many columns as it has now.
      [`VALUES ('n', 's', 30, ${since}, ${report})`, 2003],
      [`VALUES ('n', 's', 30, ${report}, '{ETH-USD}')`, 2003],
      [`VALUES ('n', 's', 30, ${report}, NULL)`, 2003],
    ] as const

    async function stage(insert: string) {
      const sql = [
        DUMP_START,
        'COPY public.prices (id) FROM stdin;',
        '\\.',
        `INSERT INTO public.signer_quiet_periods ${insert};`,
        DUMP_END,
      ]
      await client.query('BEGIN')
      const rows = await StagedRows.create(client)
      for await (const batch of readDump(Readable.from([Buffer.from(sql.join('\n'))]), { warn: assert.fail }))
        await rows.add(batch)
      const { rows: years } = await client.query(
        `SELECT extract(year FROM final_until)::int AS year FROM ${staged('signer_quiet_periods')}`,
      )
      await client.query('ROLLBACK')
      return { years, warningCount: rows.describeSkippedColumns().length }
    }
    for (const [insert, year] of sources) {
      assert.deepEqual(await stage(insert), { years: [{ year }], warningCount: 0 }, insert)
    }
    const withUserColumn = await stage(`VALUES ('n', 's', 30, ${report}, '{ETH-USD}', 'note')`)
    assert.deepEqual(withUserColumn, { years: [{ year: 2003 }], warningCount: 1 })
  })
})
