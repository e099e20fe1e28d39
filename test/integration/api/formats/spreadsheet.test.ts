import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { type IncomingMessage, get } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { type TestContext, describe, it } from 'node:test'
import { readXlsx } from 'hucre/xlsx'
import { createSpreadsheet } from '../../../../src/api/formats/spreadsheet.ts'
import type { PriceReader } from '../../../../src/db/read/price-reader.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { OBSERVED_AT, price } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { FakeTable, createCommittedRow, createCommittedRound, startApi } from '../../../helpers/api/test-api.ts'
import { until } from '../../../helpers/until.ts'

type Rows = readonly (readonly unknown[])[]

async function readRows(file: Uint8Array): Promise<Rows> {
  return (await readXlsx(file)).sheets[0]?.rows ?? assert.fail('no sheet')
}

async function open(url: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    get(url, resolve).on('error', reject)
  })
}

async function download(url: string): Promise<{ readonly status: number | undefined; readonly file: Uint8Array }> {
  const response = await open(url)
  return { status: response.statusCode, file: await buffer(response) }
}

const PAGE = 200

/** So many pages of rounds. */
class LongTable extends FakeTable {
  readonly #count: number

  constructor(count: number) {
    super()
    this.#count = count
  }

  override async listRounds({
    after,
  }: Parameters<PriceReader['listRounds']>[0]): ReturnType<PriceReader['listRounds']> {
    const age = after === undefined ? 0 : createCommittedRow().attestation.statement.round - after.round + 1
    // A real database does not respond immediately.
    await setImmediate()
    if (this.isDown) await this.getLatestRounds({})
    const round = createCommittedRound(createCommittedRow(age))
    return {
      rounds: Array.from({ length: PAGE }, () => round),
      next: age + 1 < this.#count ? { round: round.round, pair: round.pair } : undefined,
    }
  }
}

async function serve(t: TestContext, count: number): Promise<{ readonly table: LongTable; readonly url: string }> {
  const table = new LongTable(count)
  const { server } = await startApi(t, { components: { prices: table } })
  return { table, url: `${server.url}/v1/rounds?format=xlsx` }
}

describe('a spreadsheet', () => {
  it('contains numbers and dates, and never evaluates text as a formula', async () => {
    const row = { time: '2025-01-02T03:04:05.000Z', pair: '=1+1', price: '0.000000000000000001', round: 7, final: true }
    const days = { day: '2025-03-30', close: null }
    const columns = [...Object.keys(row), ...Object.keys(days)]
    const file = createSpreadsheet({ columns, rows: [{ ...row, ...days }], timezone: 'Asia/Tokyo' })
    assert.deepEqual(await readRows(await buffer(file)), [
      ['time (UTC)', 'pair', 'price', 'round', 'final', 'day (Asia/Tokyo)', 'close'],
      [new Date(row.time), '=1+1', 1e-18, 7, true, new Date(days.day), null],
    ])
  })

  it("has room for all digits of a day's mean", async () => {
    const mean = '2972.97123456789'
    const { sheets } = await readXlsx(await buffer(createSpreadsheet({ columns: ['mean'], rows: [{ mean }] })))
    assert.ok((sheets[0]?.columns?.[0]?.width ?? 0) > mean.length)
  })

  it('contains the whole range instead of one page when requested over HTTP', async (t) => {
    const { url } = await serve(t, 3)
    const { status, file } = await download(url)
    assert.deepEqual([status, (await readRows(file)).length], [200, 1 + 3 * PAGE])
    assert.equal((await download(`${url}&limit=3`)).status, 400)
  })

  it('returns 503 without a database, and aborts the download if the database is lost midway', async (t) => {
    const { table, url } = await serve(t, Infinity)
    const response = await open(url)
    assert.equal(response.statusCode, 200)
    table.isDown = true
    await assert.rejects(buffer(response), { code: 'ECONNRESET' })
    assert.equal((await download(url)).status, 503)
  })

  it('stops reading from the database when its client disconnects', async (t) => {
    const { url } = await serve(t, Infinity)
    const responses = await Promise.all([1, 2, 3, 4].map(() => open(url)))
    assert.deepEqual(
      responses.map(({ statusCode }) => statusCode),
      [200, 200, 200, 200],
    )
    const refused = await open(url)
    assert.deepEqual([refused.statusCode, refused.headers['retry-after']], [503, '30'])
    refused.resume()
    for (const response of responses) response.destroy()
    await until(async () => {
      const response = await open(url)
      response.destroy()
      return response.statusCode === 200
    }, 'another spreadsheet can be downloaded')
  })

  it('is written by gossip-price prices --xlsx to a new file', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write([priceRow({ price: price('3021.455') })])
    const directory = await temporaryDirectory(t)
    const write = (...args: readonly string[]) =>
      runCli(['prices', '--database', database.url, '--xlsx', ...args], { directory })
    assert.deepEqual(await write(), { exitCode: 0, stdout: 'prices.xlsx\n', stderr: '' })
    const [, row] = await readRows(await readFile(join(directory, 'prices.xlsx')))
    assert.deepEqual(row?.slice(0, 3), [new Date(OBSERVED_AT), 'ETH-USD', 3021.455])
    const again = await write()
    assert.deepEqual([again.exitCode, again.stdout], [1, ''])
    assert.match(again.stderr, /prices\.xlsx already exists/)
  })
})
