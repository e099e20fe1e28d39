import type { QuorumChange } from '../../protocol/trust/quorum-history.ts'
import type { SqliteDatabase } from './sqlite.ts'

/**
 * Stores which quorum this node was configured with over time, for each network. That way, old rows can still be checked
 * against the quorum that applied when they were signed.
 */
export class QuorumChangeStore {
  readonly #database: SqliteDatabase

  constructor(database: SqliteDatabase) {
    this.#database = database
  }

  /** Returns the changes in ascending order of time. */
  load(network: string): readonly QuorumChange[] {
    const select = 'SELECT from_ms, minimum FROM quorums WHERE network = ? ORDER BY from_ms'
    const rows = this.#database.all<{ from_ms: number; minimum: number }>(select, network)
    return rows.map(({ from_ms, minimum }) => ({ fromMs: from_ms, minimumSigners: minimum }))
  }

  replace(network: string, changes: readonly QuorumChange[]): void {
    const insert = 'INSERT INTO quorums (network, from_ms, minimum) VALUES (?, ?, ?)'
    const database = this.#database
    database.transaction(() => {
      database.run('DELETE FROM quorums WHERE network = ?', network)
      for (const { fromMs, minimumSigners } of changes) {
        database.run(insert, network, Math.round(fromMs), minimumSigners)
      }
    })
  }
}
