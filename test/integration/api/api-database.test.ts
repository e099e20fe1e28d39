import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { Client } from 'pg'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { type PostgresPriceReader, createPostgresPriceReader } from '../../../src/db/read/postgres-price-reader.ts'
import type { PostgresPriceTable } from '../../../src/db/write/price-table.ts'
import { createMetrics } from '../../../src/node/monitoring/metrics/metrics.ts'
import { type TestApi, startApi } from '../../helpers/api/test-api.ts'
import { Contract } from '../../helpers/api/api-contract.ts'
import { defer } from '../../helpers/defer.ts'
import { createTestDatabase, startOwnPostgres } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { RecordingCounters, RecordingLogger } from '../../helpers/recorders.ts'
import { prove } from '../../helpers/protocol/row-proof.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, price } from '../../helpers/protocol/statements.ts'

const ROWS = [0, 1, 2].flatMap((age) =>
  [alice, bob].map(({ address }) =>
    priceRow({
      observedAt: OBSERVED_AT - age * INTERVAL_MS,
      proposer: address,
      price: price(`300${age}.000000000000000001`),
    }),
  ),
)

async function startOnDatabase(t: TestContext): Promise<
  Omit<TestApi, 'table'> & {
    readonly contract: Contract
    readonly reader: PostgresPriceReader
    readonly table: PostgresPriceTable
    readonly url: string
  }
> {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write(ROWS)
  const metrics = createMetrics({ logger: new RecordingLogger() })
  const reader = createPostgresPriceReader(
    { logger: new RecordingLogger(), counters: metrics.counters },
    { url: database.url, network: 'test-network' },
  )
  database.defer(() => reader.close())
  const { counters, gauges, histograms } = metrics
  const api = await startApi(t, { components: { prices: reader, metrics, counters, gauges, histograms } })
  return {
    ...api,
    reader,
    table,
    url: database.url,
    contract: new Contract((await api.request('/openapi.json')).json()),
  }
}

interface ProvedPrice {
  readonly id: `0x${string}`
  readonly network: string
  readonly proof: {
    readonly typedData: {
      readonly message: {
        readonly pair: string
        readonly price: string
        readonly round: string
        readonly observedAt: string
        readonly source: string
        readonly proposer: `0x${string}`
      }
    }
    readonly signatures: readonly { readonly signer: `0x${string}`; readonly signature: `0x${string}` }[]
  }
}

describe('the API with a Postgres database', () => {
  it('returns pages that match the OpenAPI document', async (t) => {
    const { request, contract } = await startOnDatabase(t)
    const seen: string[] = []
    let next: string | null = null
    do {
      const response = await request(`/v1/prices?limit=4${next === null ? '' : `&cursor=${next}`}`)
      contract.check('/v1/prices', response)
      const page = response.json() as { prices: { id: string; price: string }[]; next: string | null }
      seen.push(...page.prices.map(({ id }) => id))
      next = page.next
    } while (next !== null)
    assert.deepEqual(seen.toSorted(), ROWS.map(({ attestation }) => attestation.id as string).toSorted())

    for (const path of ['/v1/prices/latest', '/v1/rounds']) contract.check(path, await request(`${path}?pair=ETH-USD`))
    const { rounds } = (await request('/v1/rounds')).json() as { rounds: { startTime: string; median: string }[] }
    assert.deepEqual(
      rounds.map(({ startTime, median }) => [startTime, median]),
      [0, 1, 2].map((age) => [new Date(OBSERVED_AT - age * INTERVAL_MS).toISOString(), `300${age}.000000000000000001`]),
    )
  })

  it('paginates without gaps or duplicates while rows are inserted', async (t) => {
    const { request, table } = await startOnDatabase(t)
    const proposers = [alice, bob, carol].map(({ address }) => address)
    // Written before the first page and between pages: each wave adds rows around those being read.
    const waves = [0, 1, 2, 3].map((wave) =>
      proposers.flatMap((proposer) =>
        [-3, 0, 1, 4].map((age) =>
          priceRow({ observedAt: OBSERVED_AT - age * INTERVAL_MS, proposer, pair: `P${wave}-USD` }),
        ),
      ),
    )
    await table.write(waves[0] ?? [])
    const fetchIds = async (): Promise<string[]> => {
      const { prices } = (await request('/v1/prices?limit=500')).json() as { prices: { id: string }[] }
      return prices.map(({ id }) => id)
    }
    const existing = await fetchIds()
    const seen: string[] = []
    let next: string | null = null
    let pages = 0
    do {
      const response = await request(`/v1/prices?limit=3${next === null ? '' : `&cursor=${next}`}`)
      const page = response.json() as { prices: { id: string }[]; next: string | null }
      seen.push(...page.prices.map(({ id }) => id))
      next = page.next
      pages += 1
      await table.write(waves[pages] ?? [])
    } while (next !== null)
    assert.equal(new Set(seen).size, seen.length)
    assert.deepEqual(
      existing.filter((id) => !seen.includes(id)),
      [],
    )
    const order = await fetchIds()
    assert.equal(order.length, ROWS.length + 48)
    assert.deepEqual(
      seen.toSorted((a, b) => order.indexOf(a) - order.indexOf(b)),
      seen,
    )
  })

  it('returns rows by id, oldest observed first, and none of another network', async (t) => {
    const { reader, url } = await startOnDatabase(t)
    const ids = ROWS.map(({ attestation }) => attestation.id)
    const found = await reader.getPricesByIds([...ids, `0x${'0'.repeat(64)}` as (typeof ids)[number]])
    assert.deepEqual(
      found.map(({ attestation }) => attestation.statement.observedAt),
      found.map(({ attestation }) => attestation.statement.observedAt).toSorted((a, b) => a - b),
    )
    assert.deepEqual(found.map(({ attestation }) => attestation.id).toSorted(), ids.toSorted())
    const other = createPostgresPriceReader(
      { logger: new RecordingLogger(), counters: new RecordingCounters() },
      { url, network: 'another' },
    )
    assert.deepEqual(await other.getPricesByIds(ids), [])
    await other.close()
  })

  it('returns 503 when a query times out, and recovers afterwards', { timeout: 120_000 }, async (t) => {
    const { request, url } = await startOnDatabase(t)
    const blocker = new Client({ connectionString: url })
    await blocker.connect()
    await blocker.query('BEGIN; LOCK TABLE prices IN ACCESS EXCLUSIVE MODE')
    // The table stays locked: without a timeout the queries would never end.
    const responses = await Promise.all([request('/v1/prices'), request('/v1/prices/latest'), request('/v1/rounds')])
    assert.deepEqual(
      responses.map(({ status }) => status),
      [503, 503, 503],
    )
    await blocker.end()
    assert.equal((await request('/v1/prices')).status, 200)
  })

  it('returns 503 when the database is down, and recovers when it is back', async (t) => {
    const postgres = await startOwnPostgres(t)
    await migrate({ logger: new RecordingLogger() }, { url: postgres.url })
    const reader = createPostgresPriceReader(
      { logger: new RecordingLogger(), counters: new RecordingCounters() },
      { url: postgres.url, network: 'test-network' },
    )
    defer(t, () => reader.close())
    const { request } = await startApi(t, { components: { prices: reader } })
    assert.equal((await request('/v1/prices')).status, 200)
    await postgres.stop()
    assert.equal((await request('/v1/prices')).status, 503)
    assert.equal((await request('/v1/prices/latest')).status, 503)
    await postgres.start()
    assert.equal((await request('/v1/prices')).status, 200)
  })

  it('returns a proof of every price that can be verified independently', async (t) => {
    const { request, contract } = await startOnDatabase(t)
    for (const { attestation } of ROWS) {
      const response = await request(`/v1/prices/${attestation.id}`)
      contract.check('/v1/prices/{id}', response)
      const { id, network, proof } = response.json() as ProvedPrice
      const { pair, round, observedAt, source, proposer, price: units } = proof.typedData.message
      const text = `${units.slice(0, -18)}.${units.slice(-18)}`
      const row = {
        id,
        network,
        pair,
        price: text,
        round: Number(round),
        observedAt: Number(observedAt),
        source,
        proposer,
      }
      assert.equal((await prove({ ...row, signatures: proof.signatures })).length, 3)
    }
  })

  it('reports a statement that is in the table as committed, even if the node does not know it', async (t) => {
    const { request, contract } = await startOnDatabase(t)
    const response = await request(`/v1/statements/${ROWS[0]?.attestation.id}/why`)
    contract.check('/v1/statements/{id}/why', response)
    assert.equal((response.json() as { phase: string }).phase, 'committed')
  })

  it('exposes metrics of its SQL statements and HTTP requests', async (t) => {
    const { request } = await startOnDatabase(t)
    await request('/v1/prices')
    const { body, headers } = await request('/metrics')
    assert.match(headers['content-type'] ?? '', /^text\/plain; version=0\.0\.4/)
    assert.match(body, /^gp_sql_statements_total\{statement="read_prices"\} 1$/m)
    assert.match(body, /^gp_http_requests_total\{route="\/v1\/prices",status="200"\} 1$/m)
    assert.match(body, /^gp_http_request_seconds_count\{route="\/v1\/prices"\} 1$/m)
    assert.match(body, /^gp_http_streams 0$/m)
  })

  it('returns 503 while there is no database, and keeps running', async (t) => {
    const { request, contract, reader } = await startOnDatabase(t)
    await reader.close()
    const response = await request('/v1/prices')
    assert.equal(response.status, 503)
    contract.check('/v1/prices', response)
    assert.equal((await request('/livez')).status, 200)
  })
})
