import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { withRowReader } from '../../../../src/cli/connect/database.ts'
import { FailoverDetector } from '../../../../src/core/write/failover-detector.ts'
import { ConnectionPool, MAX_CONNECTION_AGE_MS } from '../../../../src/db/connection/connection-pool.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { createTestDatabase, startOwnPostgres } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { startSwitchableProxy } from '../../../helpers/db/switchable-proxy.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, price, round } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

const ALL_ROUNDS = { from: round(0), before: round(2 ** 40) }

/** Creates two databases, and a proxy that leads to the blue one. */
async function createBlueAndGreen(t: TestContext) {
  const [blue, green] = [await createTestDatabase(t), await createTestDatabase(t)]
  const proxy = await startSwitchableProxy(t, blue.url)
  return { blue, green, proxy, clock: new ManualClock() }
}

function createPool(t: TestContext, url: string, clock = new ManualClock()): ConnectionPool {
  const pool = new ConnectionPool({ clock, logger: new RecordingLogger() }, { url, size: 1 })
  defer(t, () => pool.close())
  return pool
}

const readPort = async (pool: ConnectionPool) => (await pool.queryOne('SHOW port'))['port']

/** Returns a table that sends the named statements to the green database, and all others to the blue one. */
async function createSplitTable(t: TestContext, greenStatements: readonly string[]) {
  const { blue, green, proxy, clock } = await createBlueAndGreen(t)
  const counters = new RecordingCounters()
  // A pool counts each statement just before it picks a connection.
  t.mock.method(counters, 'add', (_name: string, { statement }: { statement: string }) => {
    proxy.switchTo(greenStatements.includes(statement) ? green.url : blue.url)
    clock.compute(MAX_CONNECTION_AGE_MS)
  })
  return { blue, green, table: openPriceTable(green, { url: proxy.url, clock, counters }) }
}

describe('when the address moves to another server and the old one stays up', () => {
  it('a pool follows it at the maximum connection age, even to a physical copy', async (t) => {
    const [blue, green] = [await startOwnPostgres(t), await startOwnPostgres(t)]
    const { username, password } = new URL(blue.url)
    await query(green.url, `ALTER ROLE ${username} PASSWORD '${password}'`)
    const proxy = await startSwitchableProxy(t, blue.url)
    const clock = new ManualClock()
    const [aging, young] = [createPool(t, proxy.url, clock), createPool(t, proxy.url)]
    await readPort(aging)
    await readPort(young)

    proxy.switchTo(green.url)
    await clock.advance(MAX_CONNECTION_AGE_MS - 1)
    assert.equal(await readPort(aging), new URL(blue.url).port)
    await clock.advance(1)
    assert.equal(await readPort(aging), new URL(green.url).port)

    const listConnections = `SELECT FROM pg_stat_activity WHERE application_name = 'gossip-price'`
    await until(async () => (await query(blue.url, listConnections)).length === 0, 'the other pool has disconnected')
    assert.equal(await readPort(young), new URL(green.url).port)
  })

  it('a background pool keeps its connection until another pool reaches the new server', async (t) => {
    const { green, proxy, clock } = await createBlueAndGreen(t)
    const options = { url: proxy.url, size: 1, followsOtherPools: true }
    const background = new ConnectionPool({ clock, logger: new RecordingLogger() }, options)
    defer(t, () => background.close())
    const readSession = () => background.queryOne('SELECT pg_backend_pid(), current_database()')
    const firstSession = await readSession()

    proxy.switchTo(green.url)
    await clock.advance(10 * MAX_CONNECTION_AGE_MS)
    assert.deepEqual(await readSession(), firstSession)
    await readPort(createPool(t, proxy.url))
    assert.notEqual((await readSession())['current_database'], firstSession['current_database'])
  })

  it("a table's routine queries keep their connection, but a write goes to the new server", async (t) => {
    const { green, proxy, clock } = await createBlueAndGreen(t)
    const quietPeriod = { signer: alice.address, durationMs: 1_000 }
    await openPriceTable(green).write([])
    const table = openPriceTable(green, { url: proxy.url, clock, logger: new RecordingLogger(), quietPeriod })
    const onServerChanged = t.mock.fn()
    table.watch(onServerChanged)
    await table.write([])

    proxy.switchTo(green.url)
    await clock.advance(2 * MAX_CONNECTION_AGE_MS)
    await table.days.listRecordIds()
    await table.findLastRound(ALL_ROUNDS.before)
    await table.readProposals(ALL_ROUNDS)
    await table.reportFinality(undefined)
    assert.equal(onServerChanged.mock.callCount(), 0)

    await table.write([priceRow()])
    assert.equal((await query(green.url, 'SELECT FROM prices')).length, 1)
  })

  it('a table warns, requests a poll, and prepares the new server', async (t) => {
    const { green, proxy, clock } = await createBlueAndGreen(t)
    const logger = new RecordingLogger()
    const quietPeriod = { signer: alice.address, durationMs: 1_000 }
    const table = openPriceTable(green, { url: proxy.url, clock, logger, quietPeriod })
    const onLost = t.mock.fn()
    table.watch(onLost)
    const row = priceRow()
    await table.write([row])

    await clock.advance(MAX_CONNECTION_AGE_MS)
    assert.equal((await table.readContents(ALL_ROUNDS)).committed.size, 1)
    assert.deepEqual([logger.at('warn'), onLost.mock.callCount()], [[], 0], 'replacing a connection is not an event')

    proxy.switchTo(green.url)
    await clock.advance(MAX_CONNECTION_AGE_MS)
    assert.equal((await table.readContents(ALL_ROUNDS)).committed.size, 0)
    assert.deepEqual([logger.at('warn').length, onLost.mock.callCount()], [1, 1])
    assert.deepEqual(getOutcomeKinds(await table.write([row]), [row]), ['written'])
    assert.equal((await green.query('SELECT FROM signer_quiet_periods')).length, 1)
  })

  it('a reconciliation starts even if the address has moved back before the next poll', async (t) => {
    const { blue, green, proxy, clock } = await createBlueAndGreen(t)
    const table = openPriceTable(green, { url: proxy.url, clock })
    const failovers = new FailoverDetector()
    failovers.update(await table.readContents(ALL_ROUNDS))

    proxy.switchTo(green.url)
    await clock.advance(MAX_CONNECTION_AGE_MS)
    await table.write([priceRow()])
    proxy.switchTo(blue.url)
    await clock.advance(MAX_CONNECTION_AGE_MS)
    assert.equal(failovers.update(await table.readContents(ALL_ROUNDS)), true)
  })

  it('a command that scans the table stays on its server', async (t) => {
    const { blue, green, proxy } = await createBlueAndGreen(t)
    const row = priceRow()
    await openPriceTable(blue).write([row])
    await withRowReader(proxy.url, async (reader) => {
      await reader.countBlocks()
      proxy.switchTo(green.url)
      await createPool(t, proxy.url).query('SELECT')
      assert.equal((await reader.findById(row.attestation.id)).length, 1)
    })
  })
})

describe('when the statements of one write reach different servers', () => {
  it('a row that only one of them has is not given up', async (t) => {
    const { blue, table } = await createSplitTable(t, ['find_holders'])
    const row = priceRow()
    await openPriceTable(blue).write([row])
    assert.deepEqual(getOutcomeKinds(await table.write([row]), [row]), ['deferred'])
  })

  it('a row is not stored as an equivocation on a server where its slot is free', async (t) => {
    const { blue, green, table } = await createSplitTable(t, ['insert_equivocations'])
    await openPriceTable(blue).write([priceRow({ price: price('1') })])
    await openPriceTable(green).write([])
    const row = priceRow({ price: price('2') })
    assert.deepEqual(getOutcomeKinds(await table.write([row]), [row]), ['deferred'])
    assert.deepEqual(await green.query('SELECT FROM equivocations'), [])
  })
})
