// The tools for a long transaction that copies rows.

import { type Client, DatabaseError, type QueryResultRow } from 'pg'
import { getErrorCode } from '../../lib/errors.ts'
import { SQL_STATE, isConstraintViolation } from '../connection/sql-state.ts'

/** A node that waits for one of our rows gives up after its statement timeout. Each attempt takes a second by default. */
const MAX_DEADLOCK_ATTEMPTS = 60

/** Yields the result of a query in pages. The query doesn't see what the transaction changes in the meantime. */
export async function* readPages<Row extends QueryResultRow>(
  client: Client,
  query: string,
  pageSize: number,
): AsyncGenerator<readonly Row[]> {
  await client.query(`DECLARE merged_rows NO SCROLL CURSOR FOR ${query}`)
  for (;;) {
    const { rows } = await client.query<Row>(`FETCH ${pageSize} FROM merged_rows`)
    if (rows.length === 0) break
    yield rows
  }
  await client.query('CLOSE merged_rows')
}

/** Runs `write` in a savepoint. If it deadlocks with a node that is writing the same rows, it is repeated. */
export async function writeInSavepoint<T>(client: Client, write: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    await client.query('SAVEPOINT batch')
    try {
      const result = await write()
      await client.query('RELEASE batch')
      return result
    } catch (error) {
      const isDeadlock = getErrorCode(error) === SQL_STATE.deadlockDetected
      if (!isDeadlock && !isRefusedRow(error)) throw error
      await client.query('ROLLBACK TO batch; RELEASE batch')
      if (!isDeadlock || attempt === MAX_DEADLOCK_ATTEMPTS) throw error
    }
  }
}

/** Thrown by the code that writes a batch, if it notices a damaged row that Postgres has accepted. */
export class DamagedRowError extends Error {
  override readonly name = 'DamagedRowError'
}

/** Whether the error is about a row's content: a data exception (class 22), a constraint, or a size limit (class 54). */
function isRefusedRow(error: unknown): error is Error {
  if (error instanceof DamagedRowError) return true
  const sqlState = error instanceof DatabaseError ? (error.code ?? '') : ''
  return /^(?:22|54)/.test(sqlState) || isConstraintViolation(sqlState)
}

/**
 * Writes a batch of rows. One bad row fails a whole statement, so a failed batch is halved until that row is found.
 *
 * @param write - writes some of the rows, and may be called for a row more than once
 * @param onRefused - called for each row that can't be written
 * @returns the sum of the results of the successful calls to `write`
 */
export async function writeBatch<Row>(
  client: Client,
  rows: readonly Row[],
  write: (rows: readonly Row[]) => Promise<number>,
  onRefused: (row: Row, reason: string) => void,
): Promise<number> {
  if (rows.length === 0) return 0
  try {
    return await writeInSavepoint(client, () => write(rows))
  } catch (error) {
    if (!isRefusedRow(error)) throw error
    if (rows.length === 1) {
      onRefused(rows[0] as Row, error.message)
      return 0
    }
  }
  const half = Math.ceil(rows.length / 2)
  const firstCount = await writeBatch(client, rows.slice(0, half), write, onRefused)
  return firstCount + (await writeBatch(client, rows.slice(half), write, onRefused))
}
