import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { NodeApi } from '../../../src/cli/connect/node-api.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { formatUtcTime } from '../../../src/lib/text.ts'
import { HOUR_MS, MINUTE_MS } from '../../../src/lib/time.ts'
import { computeFinalTimeMs } from '../../../src/protocol/finality.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { FakeNode, startApi } from '../../helpers/api/test-api.ts'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceReader, openPriceTable } from '../../helpers/db/price-tables.ts'
import { INTERVAL_MS, alice } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

async function startNode(t: TestContext) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database, { quietPeriod: { signer: alice.address, durationMs: 30_000 } })
  const view = Object.assign(new FakeNode(), { staleAgeMs: 17 * MINUTE_MS })
  let skippedMs = 0
  const clock = { ...systemClock, now: () => ({ ...systemClock.now(), monoMs: skippedMs }) }
  const api = await startApi(t, { components: { view, clock, prices: openPriceReader(database) } })
  return { ...api, database, table, view, skipTime: (ms: number) => (skippedMs += ms) }
}

describe('/v1/prices/latest', () => {
  it('names a stale pair with its time but without its price, and fails if no requested pair is current', async (t) => {
    const { table, request, server } = await startNode(t)
    const observedAt = Date.now() - HOUR_MS
    const stale = [{ pair: 'BTC-USD', time: new Date(observedAt).toISOString() }]
    await table.write([priceRow({ pair: 'BTC-USD', observedAt }), priceRow({ observedAt: Date.now() })])
    const read = async (query: string) => {
      const response = await request(`/v1/prices/latest?${query}`)
      const body = response.json() as { latest?: { pair: string }[]; stale: unknown }
      return [response.status, body.latest?.map(({ pair }) => pair), body.stale]
    }

    assert.deepEqual(await read(''), [200, ['ETH-USD'], stale])
    assert.deepEqual(await read('pair=BTC-USD'), [404, undefined, stale])
    assert.deepEqual(await read('pair=BTC-USD&format=csv'), [404, undefined, stale])
    assert.deepEqual(await read(`maxAgeMs=${2 * HOUR_MS}`), [200, ['BTC-USD', 'ETH-USD'], []])
    assert.deepEqual(await read('pair=SOL-USD'), [200, [], []])
    const { body: csv } = await request('/v1/prices/latest?format=csv')
    assert.equal(csv.split('\r\n')[2], `${stale[0]?.time},BTC-USD,,,,,`)

    // This is how `status` and `why` get the last prices.
    const node = new NodeApi(server.url)
    assert.equal((await node.getLastPrices(undefined)).length, 2)
    assert.equal((await node.getLastPrices('BTC-USD'))[0]?.time, stale[0]?.time)
  })
})

describe('a download of a period', () => {
  it('fails while the table has skipped some of its rounds, until they are final', async (t) => {
    const { database, table, request } = await startNode(t)
    const firstRound = getRoundAt(Date.now(), INTERVAL_MS) - 10
    const toTime = (offset: number) => new Date((firstRound + offset) * INTERVAL_MS).toISOString()
    await table.write([0, 1, 8, 9].map((offset) => priceRow({ observedAt: Date.parse(toTime(offset)) })))
    const options = { directory: await temporaryDirectory(t), env: { GP_DATABASEURL: database.url } }

    async function download(end: number) {
      const period = `from=${toTime(0)}&to=${toTime(end)}`
      const paths = ['/v1/rounds?', '/v1/rounds?format=xlsx&', '/v1/prices?format=csv&pair=ETH-USD&']
      // One at a time, because loading the spreadsheet library can block this process until another request's query has timed out.
      const responses = await Array.fromAsync(paths, (path) => request(path + period))
      const { exitCode } = await runCli(['prices', '--csv', '--from', toTime(0), '--to', toTime(end)], options)
      return [...new Set(responses.map(({ status }) => status)), exitCode]
    }

    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [toTime(2)])
    assert.deepEqual(await download(2), [200, 0])
    assert.deepEqual(await download(4), [503, 1])
    assert.deepEqual(await download(11), [503, 1])
    // The dashboard, the clients and `push` still get the rows that have arrived.
    for (const path of [`/v1/rounds?to=${toTime(4)}`, `/v1/prices?from=${toTime(0)}`]) {
      assert.equal((await request(path)).status, 200, path)
    }

    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [toTime(8)])
    assert.deepEqual(await download(11), [200, 0])
  })

  it('fails for two minutes after the start if the table ends before rounds that are overdue', async (t) => {
    const { database, table, request, view, skipTime } = await startNode(t)
    view.getDeadlineMs = (round) => computeFinalTimeMs(round, INTERVAL_MS)
    const firstRound = getRoundAt(Date.now(), INTERVAL_MS) - 19
    const toTime = (offset: number) => new Date((firstRound + offset) * INTERVAL_MS).toISOString()
    await table.write([priceRow({ observedAt: Date.parse(toTime(0)) })])
    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [toTime(1)])
    const download = async (period: string) => (await request(`/v1/rounds?format=csv&${period}`)).status

    assert.equal(await download(`from=${toTime(0)}`), 503)
    const { status, body } = await request(`/v1/rounds?from=${toTime(5)}&to=${toTime(6)}`)
    assert.deepEqual([status, body.includes(formatUtcTime(Date.parse(toTime(5))))], [503, true])
    assert.equal(await download(`from=${toTime(0)}&to=${toTime(1)}`), 200, 'all rounds are final')
    assert.equal(await download(`from=${toTime(19)}`), 200, 'no round is overdue')

    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [toTime(19)])
    assert.equal(await download(`from=${toTime(0)}`), 200, 'all overdue rounds are final')

    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [toTime(1)])
    skipTime(2 * MINUTE_MS)
    assert.equal(await download(`from=${toTime(0)}`), 200, 'the network has had an outage')
  })

  it('names an abandoned network that has a gap, and the option that reads the other one', async (t) => {
    const { database, table } = await startNode(t)
    const firstRound = getRoundAt(Date.now(), INTERVAL_MS) - 30
    const toTimeMs = (offset: number) => (firstRound + offset) * INTERVAL_MS
    const network = 'abandoned'
    const abandoned = openPriceTable(database, { network, quietPeriod: { signer: alice.address, durationMs: 30_000 } })
    await abandoned.write([0, 10].map((offset) => priceRow({ network, observedAt: toTimeMs(offset) })))
    await table.write([priceRow({ observedAt: toTimeMs(0) })])
    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [new Date(toTimeMs(1))])

    const options = { directory: await temporaryDirectory(t), env: { GP_DATABASEURL: database.url } }
    const args = ['prices', '--from', new Date(toTimeMs(0)).toISOString()]
    const { exitCode, stderr } = await runCli(args, options)
    assert.deepEqual([exitCode, stderr.includes(network)], [1, true])
    const [advice = ''] = /--network \S+/.exec(stderr) ?? []
    assert.equal((await runCli([...args, ...advice.split(' ')], options)).exitCode, 0)
  })

  it('fails for a removed pair too while a new node copies the history, but not once it has caught up', async (t) => {
    const { database, table, request } = await startNode(t)
    const firstRound = getRoundAt(Date.now(), INTERVAL_MS) - 20
    const toTimeMs = (offset: number) => (firstRound + offset) * INTERVAL_MS
    await table.write([priceRow({ observedAt: toTimeMs(19) }), priceRow({ observedAt: toTimeMs(20) })])
    const download = async () => (await request('/v1/rounds?format=csv&pair=BTC-USD&from=2020-01-01')).status

    assert.equal(await download(), 503)
    await table.write([0, 5].map((offset) => priceRow({ pair: 'BTC-USD', observedAt: toTimeMs(offset) })))
    assert.equal(await download(), 503)
    await database.query('UPDATE signer_quiet_periods SET final_until = $1', [new Date(toTimeMs(19)).toISOString()])
    assert.equal(await download(), 200)
  })
})
