import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type TestContext, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ConnectionPool } from '../../../../src/db/connection/connection-pool.ts'
import { MultiNetworkReader } from '../../../../src/db/read/multi-network-reader.ts'
import { PostgresPriceReader } from '../../../../src/db/read/postgres-price-reader.ts'
import { POLL_INTERVAL_MS, PriceFollower } from '../../../../src/db/read/price-follower.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { startCommand } from '../../../helpers/cli/child-process.ts'
import { defer } from '../../../helpers/defer.ts'
import { startSilentServer } from '../../../helpers/db/silent-server.ts'
import { WITHOUT_POOLER, startPooler } from '../../../helpers/db/pgbouncer.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { type ProvableRow, prove } from '../../../helpers/protocol/row-proof.ts'
import { OBSERVED_AT } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { until } from '../../../helpers/until.ts'

const ROWS = Array.from({ length: 6 }, (_, index) => priceRow({ observedAt: OBSERVED_AT + index * 600_000 }))
const IDS = ROWS.map(({ attestation }) => attestation.id)

type FollowerOptions = ConstructorParameters<typeof PriceFollower>[0]

interface Options extends Partial<FollowerOptions> {
  readonly url?: string
  readonly network?: string
}

async function createFollower(database: TestDatabase, { url = database.url, network, ...others }: Options = {}) {
  const reported: string[] = []
  const logger = new RecordingLogger()
  const prices = await MultiNetworkReader.open({ logger }, { url, network })
  database.defer(() => prices.close())
  const follower = new PriceFollower({
    clock: { ...systemClock, sleep: (ms, signal) => systemClock.sleep(ms / 10, signal) },
    logger,
    prices,
    pollIntervalMs: POLL_INTERVAL_MS.command,
    onRows: (rows) => void reported.push(...rows.map(({ attestation }) => attestation.id)),
    onReset: (reason) => void reported.push(reason),
    ...others,
  })
  database.defer(async () => follower.stop())
  async function* streamNewest(limit: number): AsyncGenerator<Attestation> {
    for await (const { attestation } of prices.streamRows({ limit })) yield attestation
  }
  const untilReported = (count: number) => until(() => reported.length >= count, `${count} rows are reported`)
  return { follower, reported, logger, untilReported, streamNewest, prices }
}

describe('following the prices table', () => {
  it('reports the newest existing rows, oldest first, and then every new row once', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    await table.write(ROWS.slice(0, 3))
    const { follower, reported, untilReported, streamNewest } = await createFollower(database)
    await follower.start(streamNewest(2))
    assert.deepEqual(reported, IDS.slice(1, 3))
    await table.write(ROWS.slice(2, 4))
    await untilReported(3)
    await table.write(ROWS.slice(4))
    await untilReported(5)
    assert.deepEqual(reported, IDS.slice(1))
  })

  it('reports the rows written while the connection was lost, without repeating earlier ones', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS.slice(0, 2))
    const { follower, reported, untilReported, streamNewest } = await createFollower(database)
    await follower.start(streamNewest(1))
    await database.endOthers()
    await openPriceTable(database).write(ROWS.slice(2, 3))
    await untilReported(2)
    await openPriceTable(database).write(ROWS.slice(3, 4))
    await untilReported(3)
    assert.deepEqual(reported, IDS.slice(1, 4))
  })

  it('handles a row whose created_time is in the future', async (t) => {
    const database = await createTestDatabase(t)
    const { follower, reported, untilReported } = await createFollower(database)
    await follower.start()
    await database.query(`ALTER TABLE prices ALTER COLUMN created_time SET DEFAULT 'infinity'`)
    await openPriceTable(database).write(ROWS.slice(0, 1))
    await untilReported(1)
    await database.query('ALTER TABLE prices ALTER COLUMN created_time SET DEFAULT now()')
    await openPriceTable(database).write(ROWS.slice(1, 2))
    await untilReported(2)
    assert.deepEqual(reported, IDS.slice(0, 2))
  })

  it('reports a row that is committed between reading the existing rows and the first poll', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS.slice(0, 1))
    const { follower, reported, untilReported, streamNewest } = await createFollower(database)
    async function* streamExisting(): AsyncGenerator<Attestation> {
      yield* streamNewest(1)
      await openPriceTable(database).write(ROWS.slice(1, 2))
    }
    await follower.start(streamExisting())
    await untilReported(2)
    assert.deepEqual(reported, IDS.slice(0, 2))
  })

  it('can be stopped while the database is not responding', async (t) => {
    const database = await createTestDatabase(t)
    const server = await startSilentServer(t, database.url)
    const { follower, reported, prices } = await createFollower(database, { url: server.url })
    await follower.start()
    server.fallSilent()
    await server.tried
    follower.stop()
    await prices.close()
    assert.deepEqual(reported, [])
  })

  it('reports either one network or all networks, including new ones', async (t) => {
    const database = await createTestDatabase(t)
    const one = await createFollower(database, { network: 'test-network' })
    const all = await createFollower(database)
    await Promise.all([one.follower.start(), all.follower.start()])
    const foreign = priceRow({ network: 'another' })
    await openPriceTable(database, { network: 'another' }).write([foreign])
    await all.untilReported(1)
    await openPriceTable(database).write(ROWS.slice(0, 1))
    await Promise.all([one.untilReported(1), all.untilReported(2)])
    assert.deepEqual(one.reported, IDS.slice(0, 1))
    assert.deepEqual(all.reported, [foreign.attestation.id, ...IDS.slice(0, 1)])
  })

  it('skips an invalid row with a warning, and continues', async (t) => {
    const database = await createTestDatabase(t)
    const { follower, reported, logger, untilReported } = await createFollower(database)
    await follower.start()
    await database.query('ALTER TABLE prices DROP CONSTRAINT sign_data_format, DROP CONSTRAINT signer_count_exact')
    await database.query('ALTER TABLE prices DROP CONSTRAINT first_signer_signed')
    const bad = ROWS[0] ?? assert.fail()
    await database.query(`
      CREATE FUNCTION invalidate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.sign_data = '7'; RETURN NEW; END $$;
      CREATE TRIGGER invalidate BEFORE INSERT ON prices FOR EACH ROW WHEN (NEW.id = '${bad.attestation.id}')
        EXECUTE FUNCTION invalidate()`)
    await openPriceTable(database).write(ROWS.slice(0, 2))
    await untilReported(1)
    assert.deepEqual(reported, IDS.slice(1, 2))
    assert.match(logger.at('warn').join('\n'), /^skipping the invalid row 0x[0-9a-f]{64} .*: run gossip-price verify /)
  })

  it('reads through a pooler in transaction mode', { skip: WITHOUT_POOLER }, async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS.slice(0, 1))
    const url = await startPooler(t, database.url, { mode: 'transaction' })
    const { follower, reported, logger, untilReported, streamNewest } = await createFollower(database, { url })
    await follower.start(streamNewest(1))
    await openPriceTable(database).write(ROWS.slice(1))
    await untilReported(ROWS.length)
    assert.deepEqual(reported.toSorted(), IDS.toSorted())
    assert.deepEqual(logger.lines, [])
  })

  it('detects a connection that is open but unresponsive, and catches up', async (t) => {
    const database = await createTestDatabase(t)
    const server = await startSilentServer(t, database.url)
    const logger = new RecordingLogger()
    const pool = new ConnectionPool({ logger }, { url: server.url, size: 1, statementTimeoutMs: 500 })
    database.defer(() => pool.close())
    const prices = new PostgresPriceReader({ logger, pool, network: 'test-network', canReadAllTables: true })
    const { follower, reported, untilReported } = await createFollower(database, { prices, logger })
    await follower.start()
    await openPriceTable(database).write(ROWS.slice(0, 1))
    await untilReported(1)
    server.hang()
    await openPriceTable(database).write(ROWS.slice(1, 2))
    await untilReported(2)
    assert.deepEqual(reported, IDS.slice(0, 2))
    assert.match(logger.at('warn')[0] ?? '', /^cannot read new prices/)
  })
})

async function startFollowCommand(t: TestContext, database: TestDatabase, ...args: string[]) {
  const directory = await temporaryDirectory(t)
  return startCommand(t, ['prices', '--follow', ...args], { directory, env: { GP_DATABASEURL: database.url } })
}

describe('gossip-price prices --follow', () => {
  it('prints rows under a single header as they are committed, and exits with 0 on Ctrl-C', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS.slice(0, 2))
    const command = await startFollowCommand(t, database, '--limit', '1')
    await command.printed(/3021\.455/)
    await openPriceTable(database).write(ROWS.slice(2, 4))
    await command.printed(/3021\.455/, 3)
    command.send('SIGINT')
    assert.equal(await command.ended, 0)
    assert.equal(command.lines.length, 4)
    assert.match(command.lines[0] ?? '', /^time +pair +price/)
    const columns = command.lines.map((line) => line.search(/pair|ETH-USD/))
    assert.equal(new Set(columns).size, 1)
  })

  it('exits without an error when its standard output is closed', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS.slice(0, 1))
    const main = fileURLToPath(new URL('../../../../dist/main.js', import.meta.url))
    const args = [main, 'prices', '--follow', '--json', '--database', database.url]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    defer(t, () => child.kill('SIGKILL'))
    let errorOutput = ''
    child.stderr.on('data', (chunk) => (errorOutput += String(chunk)))
    await once(child.stdout, 'data')
    child.stdout.destroy()
    const exit = once(child, 'exit')
    await openPriceTable(database).write(ROWS.slice(1, 2))
    assert.deepEqual([await exit, errorOutput], [[0, null], ''])
  })

  it('prints one verifiable JSON line per row, and waits for the first row', async (t) => {
    const database = await createTestDatabase(t)
    const command = await startFollowCommand(t, database, '--json')
    await command.printed(/^no prices yet: waiting for the first$/)
    await openPriceTable(database).write(ROWS.slice(0, 1))
    const [line] = await command.printed(/^\{.*$/)
    await prove(JSON.parse(line?.[0] ?? '') as ProvableRow)
    command.send('SIGTERM')
    assert.equal(await command.ended, 0)
  })
})
