// Checks the staged prices by the rules of `verify`.

import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import { isSignerProblem } from '../../protocol/row-validity.ts'
import { type TrustSettings, createTrust } from '../../protocol/trust/trust.ts'
import { type RowOptions, findRowProblems, hasOnlyTooFewSigners, rowToAttestation } from '../verify/validate-row.ts'
import { ValidationPool, chooseThreadCount } from '../verify/validation-pool.ts'
import { RAW_COLUMNS, ROW_TABLES, type RawRow, type RowTable } from '../write/raw-row.ts'
import type { MergedRecords } from './check-days.ts'
import type { MergeTrust } from './merge-trust.ts'
import { type StagedRows, staged } from './staged-rows.ts'
import { readPages } from './transaction.ts'

const ROWS_PER_THREAD = 500

interface PriceCheck {
  readonly trust: MergeTrust
  readonly trusted: TrustSettings
  readonly records: MergedRecords
  readonly onProgress: (rowCount: number) => void
}

/** Leaves out the invalid prices. Prices of other networks only have to match their own signatures. */
export async function checkPrices(rows: StagedRows, check: PriceCheck): Promise<void> {
  // As for a node, a stranger's extra signature doesn't cost a genuine price.
  const options = {
    curve: getSecp256k1().curve,
    expected: createTrust(check.trusted).getRules,
    extraSignatures: 'any',
  } as const
  const threads = chooseThreadCount(await countBlocks(rows))
  const pool = new ValidationPool({ threads, trusted: check.trusted })
  try {
    for (const table of ROW_TABLES) {
      for await (const page of readPages<RawRow>(rows.client, buildSelectSql(table), threads * ROWS_PER_THREAD)) {
        const rejected = []
        for (const row of await findDoubtfulRows(pool, page)) {
          const problem = await findProblem(row, options, check)
          if (problem === undefined) continue
          const name = `${row.id} of ${row.network}`
          rejected.push({ place: row.place, name, code: problem.code, reason: problem.message })
        }
        await rows.reject(table, rejected)
        check.onProgress(page.length)
      }
    }
  } finally {
    await pool.close()
  }
}

async function countBlocks({ client }: StagedRows): Promise<Record<RowTable, number>> {
  const counts = ROW_TABLES.map((table) => `(pg_relation_size('${staged(table)}') / 8192)::float8 AS ${table}`)
  const { rows } = await client.query<Record<RowTable, number>>(`SELECT ${counts.join(', ')}`)
  return rows[0] as Record<RowTable, number>
}

/** Returns the rows that aren't valid on their own. A signed day or an earlier quorum may still prove them. */
async function findDoubtfulRows(pool: ValidationPool, page: readonly RawRow[]): Promise<readonly RawRow[]> {
  const results = await Promise.all(splitIntoChunks(page, ROWS_PER_THREAD).map((chunk) => pool.validate(chunk)))
  const places = new Set(results.flat().map(({ row }) => row.place))
  return page.filter(({ place }) => places.has(place))
}

/** The round lengths are the staged ones, because a network may be new to the database. */
function buildSelectSql(table: RowTable): string {
  const intervalMs = RAW_COLUMNS.intervalMs.replace('public.networks', `${staged('networks')} AS networks`)
  const columns = Object.entries({ ...RAW_COLUMNS, intervalMs }).map(
    ([name, expression]) => `${expression} AS "${name}"`,
  )
  return `SELECT '${table}' AS table, ctid::text AS place, ${columns.join(', ')} FROM ${staged(table)} AS rows`
}

async function findProblem(
  row: RawRow,
  options: RowOptions,
  { trust, records }: PriceCheck,
): Promise<{ readonly code: string; readonly message: string } | undefined> {
  const faults = findRowProblems(row, options)
  if (faults.length === 0 || !faults.every(isSignerProblem)) return faults[0]

  const { statement, signatures } = rowToAttestation(row)
  const networkRecords = await records.get(statement.network)
  if (await networkRecords.provesRow({ faults }, row)) return undefined

  const rules = options.expected(statement)
  if (rules === undefined || trust.node === undefined || !hasOnlyTooFewSigners({ row, faults })) return faults[0]
  // Only the node knows which quorum its variables specified at that time.
  const { network, round, proposer, observedAt } = statement
  const signers = [...signatures.keys()]
  const minimumSigners = await trust.node.getRowQuorum({ network, round, proposer, observedAt, signers })
  if (minimumSigners === undefined) return faults[0]
  return findRowProblems(row, { ...options, expected: () => ({ ...rules, minimumSigners }) })[0]
}
