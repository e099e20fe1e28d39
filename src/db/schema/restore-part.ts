// Restores one default, constraint or index while nodes keep writing. A step either blocks inserts or reads the table, but never both.

import type { Client } from 'pg'
import type { Logger } from '../../lib/logger.ts'
import { runIndexStatements } from './indexes.ts'
import { disableLoadBalancing } from '../connection/load-balancing.ts'
import { BEGIN_MIGRATION, INTERRUPT_AUTOVACUUM } from './migration-locks.ts'
import type { TablePart } from './table-parts.ts'

export interface RepairSession {
  readonly logger: Logger
  readonly client: Client
  readonly url: string
}

const FIND_CONSTRAINT = `SELECT FROM pg_constraint WHERE conrelid = $1::regclass AND conname = $2`
const FIND_INDEX = `
SELECT indisvalid AS "isValid", pg_get_indexdef(indexrelid) AS statement FROM pg_index WHERE indexrelid = to_regclass($1)`

/** Continues where an interrupted call has stopped. After an error, the caller must roll back. */
export async function restorePart(session: RepairSession, part: TablePart): Promise<void> {
  const { client } = session
  const { type, table, name, definition } = part
  switch (type) {
    case 'DEFAULT':
      return alterTable(client, table, `ALTER ${name} SET DEFAULT ${definition}`)
    case 'NOT NULL':
      return restoreNotNull(client, part)
    case 'PRIMARY KEY':
    case 'UNIQUE':
      await buildIndex(session, name, `CREATE UNIQUE INDEX ${name} ON public.${table} USING btree ${definition}`)
      return alterTable(client, table, `ADD CONSTRAINT ${name} ${type} USING INDEX ${name}`)
    case 'INDEX':
      return buildIndex(session, name, `CREATE INDEX ${name} ON public.${table} ${definition}`)
    case 'FOREIGN KEY':
    case 'CHECK':
      return addAndValidate(client, part)
  }
}

/** SET NOT NULL reads the table under its lock, unless a check has already proved that there are no nulls. */
async function restoreNotNull(client: Client, { table, name: column }: TablePart): Promise<void> {
  const name = `gossip_price_${column}_not_null`
  await addAndValidate(client, { type: 'CHECK', table, name, definition: `(${column} IS NOT NULL)` })
  await alterTable(client, table, `ALTER ${column} SET NOT NULL`, `DROP CONSTRAINT ${name}`)
}

/** If old rows violate the constraint, it still applies to new ones. */
async function addAndValidate(client: Client, { type, table, name, definition }: TablePart): Promise<void> {
  const { rowCount } = await client.query(disableLoadBalancing(FIND_CONSTRAINT), [`public.${table}`, name])
  if (rowCount === 0) await alterTable(client, table, `ADD CONSTRAINT ${name} ${type} ${definition} NOT VALID`)
  await alterTable(client, table, `VALIDATE CONSTRAINT ${name}`)
}

/** Fails if the user has another index with this name. */
async function buildIndex({ logger, client, url }: RepairSession, name: string, statement: string): Promise<void> {
  type Index = { isValid: boolean; statement: string }
  const { rows } = await client.query<Index>(disableLoadBalancing(FIND_INDEX), [`public.${name}`])
  const [existing] = rows
  if (existing?.isValid === true && existing.statement === statement) return

  // A build that fails leaves an invalid index behind.
  if (existing?.isValid === false) await runIndexStatements(logger, [`DROP INDEX CONCURRENTLY public.${name}`], { url })
  await runIndexStatements(logger, [statement.replace('INDEX', 'INDEX CONCURRENTLY')], { url })
}

/** Sends the whole transaction together, so that the table doesn't stay locked if this process hangs. */
async function alterTable(client: Client, table: string, ...actions: readonly string[]): Promise<void> {
  const statements = actions.map((action) => `ALTER TABLE public.${table} ${action}`)
  await client.query([BEGIN_MIGRATION, INTERRUPT_AUTOVACUUM, ...statements, 'COMMIT'].join(';\n'))
}
