import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PriceStatement } from '../../../../src/protocol/statement.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { allowOldPrices, makePastRoundsFinal, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { INTERVAL_MS, OBSERVED_AT, price, round, testSigners } from '../../../helpers/protocol/statements.ts'

const signers = testSigners(4)

/** Writes one row of the round for each price, each with a different proposer. */
async function writeRound(
  database: TestDatabase,
  prices: readonly string[],
  overrides: Partial<PriceStatement> = {},
): Promise<void> {
  const rows = prices.map((text, index) => {
    const proposer = signers[index] ?? assert.fail('more prices than signers')
    return priceRow({ price: price(text), proposer: proposer.address, ...overrides }, signers)
  })
  await openPriceTable(database).write(rows)
}

describe('price_rounds', () => {
  const MEDIANS: readonly (readonly [what: string, prices: readonly string[], median: string])[] = [
    ['one price', ['3021.455'], '3021.455'],
    ['the middle of three', ['3', '1', '2'], '2'],
    ['the mean of two', ['3021.455', '3021.465'], '3021.46'],
    ['the mean of the middle two of four', ['100', '2', '4', '1'], '3'],
    [
      'a mean with one more decimal place than a price',
      ['0.000000000000000001', '0.000000000000000002'],
      '0.0000000000000000015',
    ],
    [
      'the largest prices',
      ['999999999999999999.999999999999999999', '999999999999999999.999999999999999998'],
      '999999999999999999.9999999999999999985',
    ],
  ]
  for (const [what, prices, median] of MEDIANS) {
    it(`computes the exact median: ${what}`, async (t) => {
      const database = await createTestDatabase(t)
      await writeRound(database, prices)
      const [row] = await database.query('SELECT median::text, rows::int FROM price_rounds')
      assert.deepEqual(row, { median, rows: prices.length })
    })
  }

  it('has one row per network, pair, source and round, with the lowest and highest price', async (t) => {
    const database = await createTestDatabase(t)
    await writeRound(database, ['3', '1', '2'])
    await writeRound(database, ['7'], { pair: 'BTC-USD' })
    await writeRound(database, ['8'], { source: 'elsewhere', observedAt: OBSERVED_AT + INTERVAL_MS })
    const rows = await database.query(`
      SELECT pair, source, rows::int, lowest::float8, highest::float8 FROM price_rounds ORDER BY pair, round`)
    assert.deepEqual(rows, [
      { pair: 'BTC-USD', source: 'coinbase', rows: 1, lowest: 7, highest: 7 },
      { pair: 'ETH-USD', source: 'coinbase', rows: 3, lowest: 1, highest: 3 },
      { pair: 'ETH-USD', source: 'elsewhere', rows: 1, lowest: 8, highest: 8 },
    ])
  })
})

describe('latest_price', () => {
  it('is the most recently observed row for every network, pair and source', async (t) => {
    const database = await createTestDatabase(t)
    const later = { observedAt: OBSERVED_AT + 1 }
    await writeRound(database, ['2'], { ...later, round: round(1) })
    await writeRound(database, ['1'])
    await writeRound(database, ['3'], { pair: 'BTC-USD' })
    await writeRound(database, ['5'], { source: 'elsewhere', round: round(2) })
    await openPriceTable(database, { network: 'other' }).write([priceRow({ network: 'other', price: price('4') })])
    const rows = await database.query(`
      SELECT network, pair, source, price::float8 FROM latest_price ORDER BY network, pair, source`)
    assert.deepEqual(rows, [
      { network: 'other', pair: 'ETH-USD', source: 'coinbase', price: 4 },
      { network: 'test-network', pair: 'BTC-USD', source: 'coinbase', price: 3 },
      { network: 'test-network', pair: 'ETH-USD', source: 'coinbase', price: 2 },
      { network: 'test-network', pair: 'ETH-USD', source: 'elsewhere', price: 5 },
    ])
  })

  it('is empty while there are no prices', async (t) => {
    const database = await createTestDatabase(t)
    assert.deepEqual(await database.query('SELECT FROM latest_price'), [])
  })
})

describe('the views with a declared scale', () => {
  for (const view of ['current_price', 'price_rounds', 'daily_prices']) {
    it(`${view}_scaled has the same columns and exact values as ${view}`, async (t) => {
      const database = await createTestDatabase(t)
      await writeRound(database, ['0.000000000000000001', '0.000000000000000002'])
      await writeRound(database, ['999999999999999999.999999999999999999'], { pair: 'BTC-USD' })
      await allowOldPrices(database)
      const readColumns = (name: string): Promise<{ name: string; type: string }[]> =>
        database.query(
          `SELECT attname AS name, format_type(atttypid, atttypmod) AS type
           FROM pg_attribute WHERE attrelid = $1::regclass ORDER BY attnum`,
          [name],
        )
      const expected = (await readColumns(view)).map(({ name, type }) => {
        const scale = name === 'median' ? 19 : 18
        return { name, type: type === 'numeric' ? `numeric(38,${scale})` : type }
      })
      assert.deepEqual(await readColumns(`${view}_scaled`), expected)
      assert.notDeepEqual(await database.query(`TABLE ${view}_scaled`), [])
      assert.deepEqual(await database.query(`TABLE ${view} EXCEPT TABLE ${view}_scaled`), [])
    })
  }
})

it('every table, view and column has a description', async (t) => {
  const database = await createTestDatabase(t)
  const undescribed = await database.query(`
    SELECT relname, attname
    FROM pg_class JOIN pg_attribute ON attrelid = oid AND attnum > 0 AND NOT attisdropped
    WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v') AND relname !~ 'migrations'
      AND (obj_description(oid, 'pg_class') IS NULL OR col_description(oid, attnum) IS NULL)`)
  assert.deepEqual(undescribed, [])
})

it('a disputed slot is excluded from all views, but its row remains in the table', async (t) => {
  const database = await createTestDatabase(t)
  await writeRound(database, ['1', '2', '6'])
  await writeRound(database, ['9'], { observedAt: OBSERVED_AT + 1 })
  const readPrices = (view: string): Promise<object[]> =>
    database.query(`SELECT price::float8 FROM ${view} ORDER BY price`)
  assert.deepEqual(await readPrices('undisputed_prices'), [{ price: 2 }, { price: 6 }])
  assert.deepEqual(await readPrices('prices'), [{ price: 1 }, { price: 2 }, { price: 6 }])
  const [disputed] = await database.query('SELECT median::float8, rows::int, lowest::float8 FROM price_rounds')
  assert.deepEqual(disputed, { median: 4, rows: 2, lowest: 2 })
  const latest = await database.query<{ price: number }>('SELECT price::float8 FROM latest_price')
  assert.equal(latest.length, 1)
  assert.notEqual(latest[0]?.price, 1)
})

it('views read only the part of the table that a query needs', async (t) => {
  const database = await createTestDatabase(t)
  await writeRound(database, ['1'])
  await database.query(`
    INSERT INTO prices (id, price, first_signer, sign_data, lastsigned_time, network, pair, round, source, observed_time,
      signer_count)
    SELECT '0x' || lpad(to_hex(n), 64, '0'), price, first_signer, sign_data, lastsigned_time, network,
      CASE n % 3 WHEN 0 THEN 'ETH-USD' WHEN 1 THEN 'BTC-USD' ELSE 'SOL-USD' END, round + n, source,
      observed_time + n * interval '1 minute', signer_count
    FROM prices, generate_series(1, 5000) AS n`)
  await allowOldPrices(database)
  await makePastRoundsFinal(database)
  await database.query('ANALYZE')
  const limits: readonly (readonly [query: string, rows: number])[] = [
    ['latest_price', 50],
    ['current_price', 50],
    ['current_price_scaled', 50],
    [`price_rounds_scaled WHERE pair = 'ETH-USD' ORDER BY round DESC LIMIT 5`, 50],
    [`price_rounds WHERE pair = 'ETH-USD' ORDER BY round DESC LIMIT 5`, 50],
    [`price_rounds WHERE network = 'test-network' AND pair = 'ETH-USD' AND final ORDER BY round DESC LIMIT 5`, 50],
    [`price_rounds WHERE time > (SELECT max(observed_time) FROM prices) - interval '10 minutes'`, 50],
  ]
  for (const [text, most] of limits) {
    const [plan] = await database.query<{ 'QUERY PLAN': [{ Plan: Plan }] }>(
      `EXPLAIN (ANALYZE, FORMAT JSON) SELECT * FROM ${text}`,
    )
    const rows = countRowsRead((plan ?? assert.fail())['QUERY PLAN'][0].Plan)
    assert.ok(rows < most, `${rows} rows of prices were read for ${text}`)
  }
})

it('the plans of the views do not include price_finality, whose cost Postgres overestimates', async (t) => {
  // Above a cost of 100,000, Postgres spends seconds on JIT compilation, and daily_prices is not far below that.
  const database = await createTestDatabase(t)
  for (const view of ['current_price', 'price_rounds', 'daily_prices', `daily_prices('Asia/Tokyo')`]) {
    const plan = JSON.stringify(await database.query(`EXPLAIN (VERBOSE) SELECT final FROM ${view}`))
    assert.match(plan, /first_open_rounds\(\)/, view)
    assert.doesNotMatch(plan, /skip_signed_days/, view)
  }
})

interface Plan {
  readonly 'Relation Name'?: string
  readonly 'Actual Rows': number
  readonly 'Actual Loops': number
  readonly Plans?: readonly Plan[]
}

function countRowsRead(plan: Plan): number {
  const nodeRows = plan['Relation Name'] === 'prices' ? plan['Actual Rows'] * plan['Actual Loops'] : 0
  return (plan.Plans ?? []).reduce((sum, part) => sum + countRowsRead(part), nodeRows)
}
