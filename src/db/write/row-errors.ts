import { DatabaseError } from 'pg'
import type { WriteResult } from '../../core/consensus/price-rows.ts'
import { INVALID_ROWS_SECTION } from '../../lib/manual-links.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { DAMAGED_FILES_ADVICE, isDamagedFileError } from '../connection/damaged-files.ts'
import { SQL_STATE, isServerFailure } from '../connection/sql-state.ts'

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

/** The SQLSTATE classes for data exceptions (22) and integrity constraint violations (23). */
const DATA_ERROR = /^2[23]/

/** Whether an insert may have failed because of one of its rows, in which case the other rows can still be written. */
export function isRowError(error: unknown): error is DatabaseError {
  if (!(error instanceof DatabaseError)) return false
  const sqlState = error.code ?? ''
  if (DATA_ERROR.test(sqlState)) return true
  // `where` is the call stack of the failed function. A user's trigger can raise any error for a particular row.
  const isFromTrigger = error.where !== undefined
  return isFromTrigger && !isServerFailure(sqlState)
}

/**
 * Decides what happens to a row that caused an error. If it violates one of our constraints, it is rejected permanently. Otherwise it
 * is deferred until the operator has fixed the database.
 *
 * The SQLSTATE isn't enough to tell these cases apart, because a user's constraint or a missing partition raises the same code as our
 * constraints. The constraint's name isn't enough either, because a user's copy of `prices` can have constraints with the same names.
 *
 * @param database - the name of the database, for the message
 */
export function classifyRowError(error: DatabaseError, database: string): WriteResult {
  const { code, message, schema, table = '', constraint = '', column, where } = error
  const isOurTable = schema === 'public' && ROW_TABLES.has(table)
  const isOurConstraint = isOurTable && ROW_CONSTRAINTS.has(constraint)
  if (isOurConstraint) return { kind: 'rejected', reason: `SQLSTATE ${code}: ${message}` }

  if (isOurTable && code === SQL_STATE.notNullViolation && column === 'created_time') {
    const reason =
      `${database} rejects rows, because the default of ${table}.created_time was dropped. Run \`gossip-price migrate\` as the ` +
      'owner of the tables. The pending rows will then be written automatically.'
    return { kind: 'deferred', reason }
  }

  // Our own triggers read other tables, so that is where damage may show first.
  if (isDamagedFileError(code ?? '', message)) {
    return {
      kind: 'deferred',
      reason: `A table or index in ${database} is damaged: ${message}. ${DAMAGED_FILES_ADVICE}`,
    }
  }

  // The last line of the call stack is the outermost function, which is the trigger.
  const context = where === undefined ? '' : `, in ${where.split('\n').at(-1)}`
  const reason =
    `${database} rejects rows: ${message} (SQLSTATE ${code}${context}). Fix or remove the trigger or constraint that ` +
    'raises this error. The pending rows will then be written automatically.'
  return { kind: 'deferred', reason }
}

/** Returns the result for a row whose id is used by a row in another slot. That row is invalid, because an id is a hash of the slot. */
export function deferRowWithUsedId(id: StatementId, database: string): WriteResult {
  const reason =
    `${database} contains an invalid row with the id ${id}, which blocks the valid row with that id. Check who has write ` +
    `access to the table prices, and follow ${INVALID_ROWS_SECTION}. The valid row will then be written automatically.`
  return { kind: 'deferred', reason }
}

/** Returns the result for a row that the database silently discarded. */
export function deferDiscardedRow(database: string): WriteResult {
  const reason =
    `${database} discards rows without an error. Fix or remove the BEFORE INSERT trigger or the unique index that was ` +
    'added to the table prices. The pending rows will then be written automatically.'
  return { kind: 'deferred', reason }
}
