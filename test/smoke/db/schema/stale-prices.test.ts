import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../src/lib/time.ts'
import { getOverdueAgeMs } from '../../../../src/node/monitoring/health/overdue-prices.ts'
import { getStaleAgeMs } from '../../../../src/protocol/price-rules.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { readRepositoryFile } from '../../../helpers/documents.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const STALE = { code: 'GP002' }
const SETTLEMENT_QUERY =
  readRepositoryFile('sql/queries.sql')
    .split(';')
    .find((text) => text.includes('for settlement')) ?? assert.fail()

async function setUp(t: TestContext) {
  const database = await createTestDatabase(t)

  function openNode(network: string) {
    const table = openPriceTable(database, { network, quietPeriod: { signer: alice.address, durationMs: 30_000 } })
    return {
      async write(pair: string, ageMs: number) {
        const row = priceRow({ network, pair, observedAt: Date.now() - ageMs })
        await table.write([row])
        return row.attestation
      },
      report: (pairs: string[], quietPeriodMs = 30_000) =>
        table.reportFinality(undefined, { isPassive: false, settings: { pairs, quietPeriodMs } }),
      stop: () =>
        database.query("UPDATE signer_quiet_periods SET reported_time = now() - interval '5m' WHERE network = $1", [
          network,
        ]),
    }
  }

  const readPrices = () => database.query('SELECT network, pair FROM current_price WHERE price > 0 ORDER BY 1, 2')
  return { database, node: openNode('gossip-price'), readPrices }
}

describe('the age after which a price is stale', () => {
  it('is the same in TypeScript and SQL, and later than that at which health fails', async (t) => {
    const { database, node } = await setUp(t)
    for (const intervalMs of [1_000, 10_000, 60_000, 600_000, DAY_MS]) {
      for (const quietPeriodMs of [0, 2_500, 30_000, HOUR_MS]) {
        await node.report(['ETH-USD'], quietPeriodMs)
        await database.query('UPDATE networks SET interval_seconds = $1', [intervalMs / 1_000])
        const ages = await database.query(
          "SELECT extract(epoch FROM stale_price_age('gossip-price'))::float8 * 1000 AS ms",
        )

        const settings = { ...createSettings([alice]), intervalMs, quietPeriodMs, source: 'uniswap-v3' }
        assert.deepEqual(ages, [{ ms: getStaleAgeMs(settings) }])
        assert.ok(getOverdueAgeMs(settings) < getStaleAgeMs(settings))
      }
    }
  })

  it('follows the longest quiet period of the nodes that were running last', async (t) => {
    const { database, node } = await setUp(t)
    const readAge = () => database.query("SELECT stale_price_age('gossip-price')::text AS age")
    await node.report(['ETH-USD'], HOUR_MS)
    await node.stop()
    assert.deepEqual(await readAge(), [{ age: '02:12:00' }])

    await openPriceTable(database, {
      network: 'gossip-price',
      quietPeriod: { signer: bob.address, durationMs: 30_000 },
    }).write([])
    assert.deepEqual(await readAge(), [{ age: '00:17:00' }])
  })
})

describe('while all prices are stale', () => {
  it('the views keep their rows, but refuse the prices and ids to any role, until a new price arrives', async (t) => {
    const { database, node } = await setUp(t)
    await node.write('ETH-USD', 18 * MINUTE_MS)
    const { role, url } = await database.createRole()
    await database.query(`GRANT SELECT ON current_price, current_price_scaled TO ${role}`)

    for (const view of ['current_price', 'current_price_scaled']) {
      const error = { ...STALE, message: /ETH-USD.* \d{4}-.* \d{4}-.*price_rounds/ }
      await assert.rejects(query(url, `SELECT price, lowest, highest, id FROM ${view}`), error)
      const rows = await query(url, `SELECT network, pair, time, round, signers, proposals, final FROM ${view}`)
      assert.equal(rows.length, 1)
    }
    for (const column of ['price', 'lowest', 'highest', 'id']) {
      await assert.rejects(database.query(`SELECT ${column} FROM current_price`), STALE, column)
    }

    await node.write('ETH-USD', 0)
    assert.equal((await query(url, 'SELECT * FROM current_price')).length, 1)
  })

  it('the query for settlement returns no old price, even after new prices have arrived', async (t) => {
    const { database, node } = await setUp(t)
    const makeFinal = (round: number) =>
      database.query('UPDATE signer_quiet_periods SET final_until = to_timestamp(($1 + 1) * 600::float8)', [round])
    await makeFinal((await node.write('ETH-USD', 30 * MINUTE_MS)).statement.round)
    await node.write('ETH-USD', 18 * MINUTE_MS)
    await assert.rejects(database.query(SETTLEMENT_QUERY), STALE)

    const { statement } = await node.write('ETH-USD', 0)
    assert.deepEqual(await database.query(SETTLEMENT_QUERY), [])
    await makeFinal(statement.round)
    assert.equal((await database.query(SETTLEMENT_QUERY)).length, 1)
  })

  it('"prove latest" refuses, and names the id with which the last price can be proven', async (t) => {
    const { database, node } = await setUp(t)
    const options = { directory: await temporaryDirectory(t), env: { GP_DATABASEURL: database.url } }
    const { id } = await node.write('ETH-USD', 18 * MINUTE_MS)
    const { exitCode, stderr } = await runCli(['prove', 'latest'], options)
    assert.deepEqual([exitCode, stderr.includes(id)], [1, true])
    assert.equal((await runCli(['prove', id], options)).exitCode, 0)

    await node.write('ETH-USD', 0)
    assert.equal((await runCli(['prove', 'latest'], options)).exitCode, 0)
  })
})

describe('beside a current price', () => {
  it('a pair that has stopped is refused, also after its nodes have stopped, but not once it is removed', async (t) => {
    const { database, node, readPrices } = await setUp(t)
    await node.write('ETH-USD', 10 * MINUTE_MS)
    await node.write('BTC-USD', HOUR_MS)
    await node.report(['ETH-USD', 'BTC-USD'])
    await assert.rejects(readPrices(), STALE)
    for (const join of ['JOIN', 'LEFT JOIN']) {
      const holdings = "(VALUES ('ETH-USD', 2), ('SOL-USD', 0)) AS holdings (pair, amount)"
      const values = await database.query(
        `SELECT sum(amount * price) > 0 AS valued FROM ${holdings} ${join} current_price USING (pair)`,
      )
      assert.deepEqual(values, [{ valued: true }])
    }

    await node.stop()
    await assert.rejects(readPrices(), STALE)
    await node.report(['ETH-USD'])
    assert.deepEqual(await readPrices(), [{ network: 'gossip-price', pair: 'ETH-USD' }])
  })
})
