import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { basename } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { skip } from '../../helpers/db/old-rows.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { type TestDatabase, createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../helpers/db/price-tables.ts'
import { readRepositoryFile, listPackagedFiles } from '../../helpers/documents.ts'
import { INTERVAL_MS, OBSERVED_AT, price } from '../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

const network = 'gossip-price'
/** The exit code of psql after an error in a script. */
const SCRIPT_FAILED = 3

/** Runs a script with the options from the command in its header. */
function runPsql(url: string, script: string): { readonly status: number | null; readonly stderr: string } {
  const variables = script.match(/-v ON_ERROR_STOP=1/)?.[0].split(' ') ?? []
  return spawnSync('psql', ['--no-psqlrc', url, ...variables, '-f', '-'], { input: script, encoding: 'utf8' })
}

function runRateFile({ url }: TestDatabase): ReturnType<typeof runPsql> {
  return runPsql(url, readRepositoryFile('sql/rate.sql'))
}

/** Creates a database with our tables, and with the Go program's table, which has one row with the price 1. */
async function createGoDatabase(t: TestContext): Promise<TestDatabase> {
  const database = await createTestDatabase(t)
  await database.query(`
    CREATE TABLE rate (
      id text PRIMARY KEY, price text NOT NULL, first_signer text NOT NULL, sign_data text NOT NULL,
      lastsigned_time timestamp NOT NULL, created_time timestamp NOT NULL
    );
    INSERT INTO rate VALUES ('old', '1', 'signer', 'signatures', now(), now())`)
  return database
}

/** Returns a row whose price is the given number. Each number has its own round. */
function createRow(value: number, pair = 'ETH-USD'): ReturnType<typeof priceRow> {
  return priceRow({ network, pair, price: price(`${value}`), observedAt: OBSERVED_AT + value * INTERVAL_MS })
}

describe("sql/rate.sql in the Go program's database", { skip }, () => {
  it('keeps the rows, privileges and views of the table, and adds each price once', async (t) => {
    const database = await createGoDatabase(t)
    const reader = await database.createRole()
    const writer = await database.createRole()
    await database.query(readRepositoryFile('sql/prices-writer.sql').replaceAll('prices_writer', writer.role))
    await database.query(`CREATE VIEW report AS SELECT price FROM rate; GRANT SELECT ON rate, report TO ${reader.role}`)
    const table = openPriceTable(database, { network, url: writer.url })

    await table.write([createRow(2)])
    assert.equal(runRateFile(database).status, 0)
    await table.write([createRow(3), createRow(4, 'BTC-USD')])
    await openPriceTable(database).write([priceRow()])
    assert.equal(runRateFile(database).status, 0)
    await table.write([createRow(5)])

    for (const relation of ['rate', 'report']) {
      const rows = await query<{ price: string }>(reader.url, `SELECT price FROM ${relation} ORDER BY price`)
      assert.deepEqual(
        rows.map((row) => row.price),
        ['1', '2.00', '3.00', '5.00'],
      )
    }
  })

  it('lets nodes write prices after the table has been dropped, and can then replace it with the view', async (t) => {
    const database = await createGoDatabase(t)
    const table = openPriceTable(database, { network })
    assert.equal(runRateFile(database).status, 0)
    await database.query('DROP TABLE rate')
    const rows = [createRow(2)]
    assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['written'])

    assert.equal(runRateFile(database).status, 0)
    await table.write([createRow(3)])
    assert.deepEqual(await database.query('SELECT price FROM rate ORDER BY 1'), [{ price: '2.00' }, { price: '3.00' }])
  })

  it("warns about roles that could run their own triggers on the table with the function's privileges", async (t) => {
    const database = await createGoDatabase(t)
    const { role } = await database.createRole()
    await database.query(`GRANT SELECT, INSERT ON rate TO ${role}`)
    assert.doesNotMatch(runRateFile(database).stderr, /WARNING/)

    const warning = new RegExp(`WARNING.*${role}`)
    await database.query(`GRANT ALL ON rate TO ${role}`)
    assert.match(runRateFile(database).stderr, warning)
    // An owner can always grant the privilege to itself again.
    await database.query(`ALTER TABLE rate OWNER TO ${role}; REVOKE ALL ON rate FROM ${role}`)
    assert.match(runRateFile(database).stderr, warning)
  })

  it('fails and changes nothing if the network has another name', async (t) => {
    const database = await createGoDatabase(t)
    await openPriceTable(database, { network: 'acme' }).write([priceRow({ network: 'acme' })])
    const { status, stderr } = runRateFile(database)
    assert.equal(status, SCRIPT_FAILED)
    assert.match(stderr, /network_name[^]*acme/)
    assert.deepEqual(await database.query("SELECT to_regclass('rate_source') AS view"), [{ view: null }])
  })
})

async function listWarnings(url: string): Promise<readonly string[]> {
  const logger = new RecordingLogger()
  await migrate({ logger }, { url })
  return logger.at('warn')
}

describe('the warning about a table rate that gets no new rows', { skip }, () => {
  it('is logged once by a node, even if its role may not read that table', async (t) => {
    const database = await createGoDatabase(t)
    const { role, url } = await database.createRole()
    await database.query(readRepositoryFile('sql/prices-writer.sql').replaceAll('prices_writer', role))
    const logger = new RecordingLogger()
    await openPriceTable(database, { network, url, logger }).write([createRow(2)])
    assert.match(logger.at('warn').join(), /sql\/rate\.sql/)
    assert.deepEqual(await listWarnings(url), [])
  })

  it('is not logged after sql/rate.sql has run, whether rate is a table or a view', async (t) => {
    for (const database of [await createGoDatabase(t), await createTestDatabase(t)]) {
      assert.equal(runRateFile(database).status, 0)
      assert.deepEqual(await listWarnings(database.url), [])
    }
  })

  it("is not logged for another program's table of that name", async (t) => {
    const database = await createTestDatabase(t)
    await database.query('CREATE TABLE rate (percent numeric)')
    assert.deepEqual(await listWarnings(database.url), [])
  })
})

it('the command for every SQL file in sql/ fails after an error', { skip }, async (t) => {
  const database = await createTestDatabase(t, { migrated: false })
  // This role can neither create roles nor find any tables.
  const { url } = await database.createRole()
  for (const file of listPackagedFiles('sql')
    .map((path) => basename(path))
    .filter((name) => name.endsWith('.sql'))) {
    assert.equal(runPsql(url, readRepositoryFile(`sql/${file}`)).status, SCRIPT_FAILED, file)
  }
})
