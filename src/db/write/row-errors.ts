import { DatabaseError } from 'pg'
import type { WriteResult } from '../../core/consensus/price-rows.ts'

/** The CHECK constraints that our migrations put on `prices` and `equivocations`. A row that violates one can never be stored. */
export const ROW_CONSTRAINTS: ReadonlySet<string> = new Set([
  'first_signer_format',
  'first_signer_signed',
  'id_format',
  'lastsigned_time_finite',
  'network_format',
  'observed_time_exact',
  'pair_format',
  'price_range',
  'round_range',
  'sign_data_format',
  'signer_count_exact',
  'source_format',
])
const ROW_TABLES: ReadonlySet<string> = new Set(['prices', 'equivocations'])

/** SQLSTATE classes: data exception, integrity constraint violation. */
const DATA_ERROR = /^2[23]/
/** SQLSTATE classes that describe the connection, the transaction or the server: no other row would succeed either. */
const SERVER_ERROR = /^(?:08|25|40|53|55P03|57|58)/

/** Whether an insert may have failed because of one of its rows: it raised a data error, or any error inside a trigger. */
export function isRowError(error: unknown): error is DatabaseError {
  if (!(error instanceof DatabaseError)) return false
  const { code = '', where } = error
  return DATA_ERROR.test(code) || (where !== undefined && !SERVER_ERROR.test(code))
}

/**
 * Decides what happens to a row that caused an error. The SQLSTATE can't tell, because users' constraints and missing
 * partitions raise the same one as our constraints. A user's copy of `prices` can even have the same constraint names.
 *
 * @param database - the name of the database, for the message
 */
export function classifyRowError(error: DatabaseError, database: string): WriteResult {
  const { code, message, schema, table = '', constraint = '', where } = error
  if (schema === 'public' && ROW_TABLES.has(table) && ROW_CONSTRAINTS.has(constraint)) {
    return { kind: 'refused', reason: `SQLSTATE ${code}: ${message}` }
  }
  // The last line of the context is the outermost function, which is the trigger.
  const context = where === undefined ? '' : `, in ${where.split('\n').at(-1)}`
  const reason =
    `${database} rejects rows: ${message} (SQLSTATE ${code}${context}). Fix or remove the trigger or constraint that ` +
    'raises this error. The rows wait, and are written automatically afterwards.'
  return { kind: 'deferred', reason }
}

/** The result for a row that the database neither stored nor raised an error for. */
export function deferDiscardedRow(database: string): WriteResult {
  const reason =
    `${database} discards rows without an error. Fix or remove the BEFORE INSERT trigger or the unique index that was ` +
    'added to the table prices. The rows wait, and are written automatically afterwards.'
  return { kind: 'deferred', reason }
}
