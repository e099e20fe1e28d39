import { Client } from 'pg'
import { query } from './postgres-server.ts'

/** The number of rows per round and pair. The SQL in {@link INSERT_ROWS} hard-codes the same number. */
const PROPOSERS = 5

export interface LargeTableOptions {
  /** @default 'large' */
  readonly network?: string
  /** @default ['ETH-USD'] */
  readonly pairs?: readonly string[]
  /** The total number of rows. Each round gets five rows per pair, and the newest round is the current one. */
  readonly rows: number
  /** @default 600 */
  readonly intervalSeconds?: number
}

/**
 * Quickly fills a migrated database with rows that look like real ones, with four signatures each. The ids and signatures are
 * just hashes, which only an audit would notice. The database role must be a superuser.
 */
export async function fillLargeTable(
  url: string,
  { network = 'large', pairs = ['ETH-USD'], rows, intervalSeconds = 600 }: LargeTableOptions,
): Promise<void> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    await client.query('BEGIN')
    // Checking the constraints row by row, and inserting random ids into an index, would take longer than everything else.
    // So the constraints are dropped, and added again afterwards.
    const { rows: constraints } = await client.query<{ name: string; definition: string }>(SELECT_CONSTRAINTS)
    await client.query(
      `ALTER TABLE public.prices DISABLE TRIGGER USER,
        ${constraints.map(({ name }) => `DROP CONSTRAINT ${name}`).join(', ')}`,
    )
    await client.query('INSERT INTO public.networks VALUES ($1, $2) ON CONFLICT DO NOTHING', [network, intervalSeconds])
    const rounds = Math.ceil(rows / (PROPOSERS * pairs.length))
    await client.query(INSERT_ROWS, [network, pairs, rounds, intervalSeconds])
    await client.query(
      `ALTER TABLE public.prices ENABLE TRIGGER USER,
        ${constraints.map(({ name, definition }) => `ADD CONSTRAINT ${name} ${definition}`).join(', ')}`,
    )
    // Nodes would report a constraint that hasn't been validated.
    await client.query(`UPDATE pg_constraint SET convalidated = true WHERE conrelid = 'public.prices'::regclass`)
    await client.query('COMMIT')
    await client.query('VACUUM (ANALYZE) public.prices')
  } finally {
    await client.end()
  }
}

/**
 * Adds pairs with a single row to a large table with one network: NEW-USD in its newest round, and in its oldest round OLD-USD and
 * the ETH-USD of the network `old-simulated`. The statistics don't know them, as with the sample of a really large table.
 */
export async function addRarePairs(url: string): Promise<void> {
  await query(
    url,
    `INSERT INTO networks SELECT 'old-simulated', interval_seconds FROM networks;
     WITH oldest AS (SELECT * FROM prices ORDER BY round LIMIT 1), newest AS (SELECT * FROM prices ORDER BY round DESC LIMIT 1)
     INSERT INTO prices
     SELECT changed.* FROM (
       SELECT ROW(newest.*)::prices AS original, network, 'NEW-USD' AS pair FROM newest
       UNION ALL SELECT ROW(oldest.*)::prices, network, 'OLD-USD' FROM oldest
       UNION ALL SELECT ROW(oldest.*)::prices, 'old-simulated', 'ETH-USD' FROM oldest
     ) AS rare, jsonb_populate_record(
       original, jsonb_build_object('network', network, 'pair', pair, 'id', '0x' || repeat(md5(network || pair), 2))
     ) AS changed`,
  )
}

/** Lists the table's constraints. Checks and foreign keys get NOT VALID, so that adding them again skips the existing rows. */
const SELECT_CONSTRAINTS = `
SELECT
  quote_ident(conname) AS name,
  replace(pg_get_constraintdef(oid), ' NOT VALID', '') || CASE WHEN contype IN ('c', 'f') THEN ' NOT VALID' ELSE '' END
    AS definition
FROM pg_constraint
WHERE conrelid = 'public.prices'::regclass AND contype IN ('c', 'f', 'p', 'u')`

/** Parameters: $1 is the network, $2 the pairs, $3 the number of rounds, and $4 the round interval in seconds. */
const INSERT_ROWS = `
WITH signers AS MATERIALIZED (
  SELECT '0x' || repeat(to_hex(number), 40) AS signer, number FROM generate_series(1, 5) AS number
),
-- Each statement is signed by all signers except the one after its proposer.
proposers AS MATERIALIZED (
  SELECT proposers.signer, proposers.number, (
    SELECT jsonb_agg(jsonb_build_object('signer', signers.signer, 'signature', 'SIGNATURE') ORDER BY signers.signer)::text
    FROM signers
    WHERE signers.number <> proposers.number % 5 + 1
  ) AS sign_data
  FROM signers AS proposers
)
INSERT INTO public.prices (id, price, first_signer, sign_data, lastsigned_time, created_time, network, pair, round, source,
  observed_time, signer_count)
SELECT
  '0x' || hash,
  3000 + round(1000 * sin(round / 5000.0)::numeric, 2) + (number + round) % 5 * 0.01,
  signer,
  replace(sign_data, 'SIGNATURE', '0x' || hash || hash || '1b')::jsonb,
  observed_time + interval '2 seconds',
  observed_time + interval '12 seconds',
  $1,
  pair,
  round,
  'simulated',
  observed_time,
  4
FROM (
  SELECT floor(extract(epoch FROM now()) / $4)::bigint - $3 + nth AS round, pair, proposers.*
  FROM generate_series(1, $3::bigint) AS nth CROSS JOIN proposers CROSS JOIN unnest($2::text[]) AS pair
  ORDER BY nth, number, pair
) AS slots
CROSS JOIN LATERAL (
  SELECT
    encode(sha256(convert_to(concat_ws(' ', $1::text, pair, round, number), 'UTF8')), 'hex') AS hash,
    to_timestamp(round * $4 + number) AS observed_time
) AS row`
