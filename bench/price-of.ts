import { Client } from 'pg'
import { formatCount } from '../src/lib/text.ts'
import { timeAlternately } from './large-tables.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

const TARGET_MS = 4
/** This pair sorts last, so Postgres can't stop before it has looked at all others. */
const QUERIES = {
  price_of: "SELECT * FROM price_of('bench', 'ETH-ZAR')",
  current_price: "SELECT * FROM current_price WHERE network = 'bench' AND pair = 'ETH-ZAR'",
}

/** Inserts a day of ten-minute rounds with four unsigned rows each. $1 is the number of pairs. */
const INSERT_ROWS = `
INSERT INTO prices (id, price, first_signer, sign_data, lastsigned_time, network, pair, round, source, observed_time, signer_count)
SELECT
  '0x' || encode(sha256(concat_ws(' ', pair, round, signer)::bytea), 'hex'), 3000 + signer_number, signer,
  jsonb_build_array(jsonb_build_object('signer', signer, 'signature', '0x' || repeat('1', 128) || '1b')),
  now(), 'bench', pair, round, 'coinbase', to_timestamp(round * 600), 1
FROM generate_series(1, $1::int) AS pair_number,
  concat('ETH-', CASE pair_number WHEN 1 THEN 'ZAR' ELSE pair_number::text END) AS pair,
  generate_series(extract(epoch FROM now())::bigint / 600 - 143, extract(epoch FROM now())::bigint / 600) AS round,
  generate_series(1, 4) AS signer_number,
  concat('0x', repeat(signer_number::text, 40)) AS signer`

/** Measures how long an application waits for the current price of one pair. */
export async function measurePriceOf(workbench: Workbench): Promise<Measurement[]> {
  await using connections = new AsyncDisposableStack()
  const measurements: Measurement[] = []
  for (const pairCount of [1, 64]) {
    const clients: Client[] = []
    for (const version of workbench.versions) {
      const client = new Client(await workbench.createDatabase(version))
      connections.defer(() => client.end())
      await client.connect()
      await client.query("INSERT INTO networks VALUES ('bench', 600)")
      await client.query(INSERT_ROWS, [pairCount])
      await client.query('VACUUM ANALYZE')
      clients.push(client)
    }
    for (const [label, sql] of Object.entries(QUERIES)) {
      const name = `${label} with ${formatCount(pairCount, 'pair')}`
      const values = await timeAlternately(clients.map((client) => ({ name, run: () => client.query(sql) })))
      measurements.push({ name, unit: 'ms', values, target: TARGET_MS })
    }
  }
  return measurements
}
