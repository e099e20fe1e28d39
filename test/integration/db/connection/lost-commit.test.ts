import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { type TestContext, describe, it } from 'node:test'
import { WITHOUT_POOLER, startPooler } from '../../../helpers/db/pgbouncer.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { defer } from '../../../helpers/defer.ts'
import { until } from '../../../helpers/until.ts'

const COMMIT_MESSAGE = 'Q\0\0\0\u000BCOMMIT\0'

/** Starts a proxy that silently drops the COMMIT after the first insert of a price, and returns its URL. */
async function startLossyProxy(t: TestContext, databaseUrl: string): Promise<string> {
  const url = new URL(databaseUrl)
  const target = { host: url.hostname, port: Number(url.port) }
  let hasDropped = false
  const server = createServer((client) => {
    const upstream = connect(target)
    let isInserting = false
    client.setEncoding('latin1').on('data', (data: string) => {
      isInserting ||= data.includes('INSERT INTO public.prices')
      const shouldDrop = isInserting && !hasDropped && data.includes(COMMIT_MESSAGE)
      hasDropped ||= shouldDrop
      upstream.write(shouldDrop ? data.replace(COMMIT_MESSAGE, '') : data, 'latin1')
    })
    upstream.pipe(client)
    client.on('error', () => undefined).on('close', () => upstream.destroy())
    upstream.on('error', () => client.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => void server.close())
  url.port = String((server.address() as AddressInfo).port)
  url.searchParams.set('sslmode', 'disable')
  return url.href
}

describe("if one node's COMMIT is lost, another node can write the row", { concurrency: true }, () => {
  for (const mode of [undefined, 'session', 'transaction'] as const) {
    it(
      mode ? `behind PgBouncer in ${mode} mode` : 'on a direct connection',
      { skip: mode && WITHOUT_POOLER },
      async (t) => {
        const database = await createTestDatabase(t)
        const url = mode ? await startPooler(t, database.url, { mode }) : database.url
        const sick = openPriceTable(database, { url: await startLossyProxy(t, url) })
        const rows = [priceRow()]

        let hasFailed = false
        const failure = assert.rejects(
          sick.write(rows).finally(() => (hasFailed = true)),
          { code: 'unreachable' },
        )
        const findAbandoned = `
        SELECT FROM pg_stat_activity JOIN pg_locks USING (pid)
        WHERE datname = current_database() AND state = 'idle in transaction' AND relation = 'prices'::regclass AND mode = 'RowExclusiveLock'`
        await until(async () => hasFailed || (await database.query(findAbandoned)).length > 0, 'the insert has run')

        assert.deepEqual(getOutcomeKinds(await openPriceTable(database, { url }).write(rows), rows), ['written'])
        await failure
        assert.deepEqual(getOutcomeKinds(await sick.write(rows), rows), ['present'])
      },
    )
  }
})
