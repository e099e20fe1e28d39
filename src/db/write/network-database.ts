import type { QueryResultRow } from 'pg'
import type { QueryOptions } from '../connection/connection-pool.ts'

/**
 * The database access that a network's table classes share. Both methods first prepare the database, and throw a
 * `TableUnavailableError` if it is unavailable.
 */
export interface NetworkDatabase {
  readonly options: { readonly network: string; readonly intervalMs: number }
  query<R extends QueryResultRow>(sql: string, values: readonly unknown[], options?: QueryOptions): Promise<R[]>
  /** Runs a statement with the network as $1, and `values` as the parameters after it. */
  queryNetwork<R extends QueryResultRow>(sql: string, values: readonly unknown[]): Promise<R[]>
}
