import type { Client, QueryResultRow } from 'pg'

/** Runs queries on the primary, and returns their rows. */
export interface Queryable {
  query<R extends QueryResultRow>(text: string, values: unknown[]): Promise<R[]>
}

/**
 * Makes Pgpool-II send a query to the primary. Without this comment, which Postgres ignores, Pgpool-II may send a read to a standby.
 * A standby would look like a different server, and may not have what we have just written.
 */
export function disableLoadBalancing(sql: string): string {
  return `/*NO LOAD BALANCE*/ ${sql}`
}

export function onPrimary(client: Client): Queryable {
  return { query: async (text, values) => (await client.query(disableLoadBalancing(text), values)).rows }
}
