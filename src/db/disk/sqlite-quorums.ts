import type { SqliteDatabase } from './sqlite.ts'

/** The minimum of signers for a quorum, as configured from a moment on. */
export interface QuorumChange {
  /** Milliseconds since the Unix epoch. */
  readonly fromMs: number
  readonly minimumSigners: number
}

/** The nodes of a network do not restart at the same time, and a quorum may be committed in the next round. */
const TRANSITION_ROUNDS = 2

/**
 * Adds the minimum that is configured now to the history. The first one applies to all earlier rows, too. Around a change
 * the lower minimum is enough: a raised one applies two rounds later, a lowered one two rounds earlier.
 *
 * @param history - in ascending order of `fromMs`
 */
export function addQuorumChange(
  history: readonly QuorumChange[],
  { minimumSigners, nowMs, intervalMs }: Readonly<Record<'minimumSigners' | 'nowMs' | 'intervalMs', number>>,
): readonly QuorumChange[] {
  const last = history.at(-1)
  if (last === undefined) return [{ fromMs: 0, minimumSigners }]
  if (last.minimumSigners === minimumSigners) return history
  const fromMs = nowMs + (minimumSigners > last.minimumSigners ? TRANSITION_ROUNDS : -TRANSITION_ROUNDS) * intervalMs
  const before = history.filter((entry) => entry.fromMs < fromMs)
  return before.at(-1)?.minimumSigners === minimumSigners ? before : [...before, { fromMs, minimumSigners }]
}

/** The minimum for a statement that was observed at `ms`; 1 without any history. */
export function getQuorumAt(history: readonly QuorumChange[], ms: number): number {
  return (history.findLast(({ fromMs }) => fromMs <= ms) ?? history[0])?.minimumSigners ?? 1
}

/** The minimum of signers of each network over time, as this node was configured at its starts. */
export class QuorumHistoryStore {
  readonly #database: SqliteDatabase

  constructor(database: SqliteDatabase) {
    this.#database = database
  }

  /** In ascending order of time. */
  load(network: string): readonly QuorumChange[] {
    const select = 'SELECT from_ms, minimum FROM quorums WHERE network = ? ORDER BY from_ms'
    const rows = this.#database.all<{ from_ms: number; minimum: number }>(select, network)
    return rows.map(({ from_ms, minimum }) => ({ fromMs: from_ms, minimumSigners: minimum }))
  }

  /** Replaces the history of the network. */
  replace(network: string, history: readonly QuorumChange[]): void {
    const insert = 'INSERT INTO quorums (network, from_ms, minimum) VALUES (?, ?, ?)'
    const database = this.#database
    database.transaction(() => {
      database.run('DELETE FROM quorums WHERE network = ?', network)
      for (const { fromMs, minimumSigners } of history)
        database.run(insert, network, Math.round(fromMs), minimumSigners)
    })
  }
}
