// Restores one default, constraint, index or trigger while nodes keep writing. Except for a trigger that has to catch up, a step either
// blocks inserts or reads the table, but never both.

import { type Client, escapeIdentifier } from 'pg'
import type { Logger } from '../../lib/logger.ts'
import { runIndexStatements } from './indexes.ts'
import { disableLoadBalancing, onPrimary } from '../connection/load-balancing.ts'
import { BEGIN_MIGRATION, INTERRUPT_AUTOVACUUM } from './migration-locks.ts'
import { UPDATE_EXCLUDED_STATEMENTS, isExclusionTrigger } from './schema-repair.ts'
import { type TablePart, findMissingParts } from './table-parts.ts'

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
    case 'TRIGGER':
      return enableTrigger(client, part)
  }
}

/** The last exclusion trigger catches up for all of them. It does so in the same transaction, so that an interruption gets noticed. */
async function enableTrigger(client: Client, trigger: TablePart): Promise<void> {
  const statements = [`ALTER TABLE public.${trigger.table} ENABLE TRIGGER ${escapeIdentifier(trigger.name)}`]
  if (isExclusionTrigger(trigger)) {
    const disabled = (await findMissingParts(onPrimary(client))).filter(isExclusionTrigger)
    if (disabled.length === 1) statements.push(UPDATE_EXCLUDED_STATEMENTS)
  }
  await runTransaction(client, statements)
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

async function alterTable(client: Client, table: string, ...actions: readonly string[]): Promise<void> {
  const statements = actions.map((action) => `ALTER TABLE public.${table} ${action}`)
  await runTransaction(client, statements)
}

/** Sends the whole transaction together, so that the table doesn't stay locked if this process hangs. */
async function runTransaction(client: Client, statements: readonly string[]): Promise<void> {
  await client.query([BEGIN_MIGRATION, INTERRUPT_AUTOVACUUM, ...statements, 'COMMIT'].join(';\n'))
}
