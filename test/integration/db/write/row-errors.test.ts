import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ROW_CONSTRAINTS } from '../../../../src/db/write/row-errors.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { chooseLongRoundLength } from '../../../helpers/cluster/round-length.ts'
import { NodeNetwork, type ObservedNode } from '../../../helpers/cluster/running-node.ts'
import { price } from '../../../helpers/protocol/statements.ts'

/** SQL for a user's trigger that runs `body` for each new bitcoin price. */
const createTrigger = (body: string, { timing = 'AFTER', table = 'prices' } = {}): string => `
  CREATE FUNCTION on_price() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN NEW; END $$;
  CREATE TRIGGER on_price ${timing} INSERT ON ${table} FOR EACH ROW WHEN (NEW.pair = 'BTC-USD') EXECUTE FUNCTION on_price()`
const DROP_TRIGGER = 'DROP FUNCTION on_price CASCADE'

const MISSING_PARTITION = `
  CREATE TABLE copies (id text, time timestamptz) PARTITION BY RANGE (time);
  ${createTrigger('INSERT INTO copies VALUES (NEW.id, NEW.observed_time)')}`
const ADD_PARTITION = 'CREATE TABLE other_copies PARTITION OF copies DEFAULT'

const PROBLEMS: Readonly<Record<string, { setup: string; reason: RegExp; repair?: string }>> = {
  'a missing partition': {
    setup: MISSING_PARTITION,
    reason: /no partition of relation "copies" .*SQLSTATE 23514, in .*on_price\(\)/,
    repair: ADD_PARTITION,
  },
  'a constraint that was added to prices': {
    setup: `ALTER TABLE prices ADD CONSTRAINT no_bitcoin CHECK (pair <> 'BTC-USD')`,
    reason: /no_bitcoin/,
    repair: 'ALTER TABLE prices DROP CONSTRAINT no_bitcoin',
  },
  'a constraint with one of our names on another table': {
    setup: `CREATE TABLE copies (price numeric CONSTRAINT price_range CHECK (price < 1));
      ${createTrigger('INSERT INTO copies VALUES (NEW.price)')}`,
    reason: /price_range/,
  },
  'a table and a constraint with our names in another schema': {
    setup: `CREATE SCHEMA app; CREATE TABLE app.prices (price numeric CONSTRAINT price_range CHECK (price < 1));
      ${createTrigger('INSERT INTO app.prices VALUES (NEW.price)')}`,
    reason: /price_range/,
  },
  'a numeric overflow in a trigger': {
    setup: createTrigger('PERFORM NEW.price::numeric(2, 1)'),
    reason: /SQLSTATE 22003/,
  },
  'an exception that a trigger raises': {
    setup: createTrigger(`RAISE 'the books are closed'`),
    reason: /the books are closed/,
  },
  'a trigger whose table was dropped': {
    setup: createTrigger('INSERT INTO copies VALUES (NEW.id)'),
    reason: /"copies" does not exist/,
  },
  'a foreign key that is checked at commit': {
    setup: `CREATE TABLE pairs (pair text PRIMARY KEY); INSERT INTO pairs VALUES ('ETH-USD'), ('SOL-USD');
      ALTER TABLE prices ADD FOREIGN KEY (pair) REFERENCES pairs DEFERRABLE INITIALLY DEFERRED`,
    reason: /SQLSTATE 23503/,
    repair: `INSERT INTO pairs VALUES ('BTC-USD')`,
  },
  'a trigger that discards the row': {
    setup: createTrigger('RETURN NULL', { timing: 'BEFORE' }),
    reason: /discards rows/,
  },
}

describe('a row that the database rejects', () => {
  for (const [problem, { setup, reason, repair = DROP_TRIGGER }] of Object.entries(PROBLEMS)) {
    it(`is deferred, and the rest of its batch is written: ${problem}`, async (t) => {
      const database = await createTestDatabase(t)
      const table = openPriceTable(database)
      const rows = ['BTC-USD', 'ETH-USD', 'SOL-USD'].map((pair) => priceRow({ pair }))
      await database.query(setup)
      const results = await table.write(rows)
      assert.deepEqual(getOutcomeKinds(results, rows), ['deferred', 'written', 'written'])
      assert.match([...results.values()].find((result) => result.kind === 'deferred')?.reason ?? '', reason)
      await database.query(repair)
      assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['written', 'present', 'present'])
    })
  }

  it('is deferred if it is an equivocation', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    await table.write([priceRow({ pair: 'BTC-USD' })])
    await database.query(createTrigger(`RAISE 'no'`, { table: 'equivocations' }))
    const rows = [priceRow({ pair: 'BTC-USD', price: price('1') }), priceRow()]
    assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['deferred', 'written'])
    await database.query(DROP_TRIGGER)
    assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['slot-taken', 'present'])
  })

  it('is treated as an outage if the server runs out of a resource inside a trigger', async (t) => {
    const database = await createTestDatabase(t)
    await database.query(createTrigger('RAISE disk_full'))
    await assert.rejects(openPriceTable(database).write([priceRow({ pair: 'BTC-USD' })]), {
      message: /is out of disk space/,
    })
  })

  it('is rejected permanently for exactly the CHECK constraints that the migrations create', async (t) => {
    const database = await createTestDatabase(t)
    const select = `SELECT conname FROM pg_constraint WHERE conrelid = $1::regclass AND contype = 'c'`
    for (const table of ['prices', 'equivocations']) {
      const constraints = await database.query<{ conname: string }>(select, [table])
      assert.deepEqual(new Set(constraints.map(({ conname }) => conname)), ROW_CONSTRAINTS)
    }
  })
})

describe('a node whose row needs a missing partition', { timeout: 480_000, concurrency: true }, () => {
  for (const shouldRestart of [false, true]) {
    it(`is not ready, and writes the row after the repair${shouldRestart ? ', even after a restart' : ''}`, async (t) => {
      const database = await createTestDatabase(t)
      await database.query(MISSING_PARTITION)
      const env = {
        GP_MINIMUMSIGNERCOUNT: '1',
        GP_QUIETPERIOD: '0.1',
        GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`,
        GP_PAIRS: 'ETH-USD,BTC-USD',
        GP_HTTPADDR: '127.0.0.1:0',
      }
      const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 1, env })
      network.coinbase.setPrice('BTC-USD', '60123.45')
      const startRejectedNode = async (): Promise<ObservedNode> => {
        const started = await network.startNode('node1')
        await network.until(() => started.line('warn', /rejects rows: no partition/) ?? false, 'a row is rejected')
        return started
      }
      let node = await startRejectedNode()
      await network.waitForCommits([node], 1)
      if (shouldRestart) {
        await node.stop()
        node = await startRejectedNode()
      }
      const request = (path: string): Promise<Response> => fetch(`${node.httpUrl}${path}`)
      const notReady = await request('/readyz')
      assert.equal(notReady.status, 503)
      assert.match(await notReady.text(), /no partition of relation/)
      // The alerts TableAway and OutboxWaits use these metrics.
      const metrics = await (await request('/metrics')).text()
      assert.match(metrics, /^gp_table_available 0$/m)
      assert.match(metrics, /^gp_outbox_age_seconds (?!0$)/m)

      await database.query(ADD_PARTITION)
      await network.until(async () => (await request('/readyz')).ok, 'the node is ready')
      const pairs = await database.query('SELECT pair FROM prices ORDER BY pair')
      assert.deepEqual(pairs, [{ pair: 'BTC-USD' }, { pair: 'ETH-USD' }])
      assert.equal((await database.query('SELECT FROM copies')).length, 1)
    })
  }
})
