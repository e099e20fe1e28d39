/**
 * Makes Pgpool-II send a query to the primary. Without this comment, which Postgres ignores, Pgpool-II may send a read to a standby.
 * A standby would look like a different server, and may not have what we have just written.
 */
export function disableLoadBalancing(sql: string): string {
  return `/*NO LOAD BALANCE*/ ${sql}`
}
