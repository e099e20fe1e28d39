import { DAY_MS } from '../../lib/time.ts'
import type { SqliteDatabase } from './sqlite.ts'

/** A quorum (the number of signatures that a price needs), and the time from which it applies. */
export interface QuorumChange {
  /** A Unix timestamp. */
  readonly fromMs: number
  readonly minimumSigners: number
}

/**
 * For this many rounds around a change, both the old and the new quorum are accepted. The nodes of a network don't all restart at
 * the same time, and a statement may not be committed until the round after its own.
 */
export const TRANSITION_ROUNDS = 2
/** A start with a quorum of 1 must not let a single signer add rows to the rounds before or after that run. */
const MIN_EXTENDED_QUORUM = 2

/**
 * Returns the changes with the currently configured quorum added. The first quorum also applies to all earlier rows.
 *
 * Around a change, the lower quorum is enough: an increase takes effect two rounds after now, and a decrease is backdated by two rounds.
 *
 * @param changes - in ascending order of `fromMs`
 */
export function addQuorumChange(
  changes: readonly QuorumChange[],
  { minimumSigners, nowMs, intervalMs }: Readonly<Record<'minimumSigners' | 'nowMs' | 'intervalMs', number>>,
): readonly QuorumChange[] {
  const last = changes.at(-1)
  if (last === undefined) return [{ fromMs: 0, minimumSigners }]
  if (last.minimumSigners === minimumSigners) return changes

  const transitionMs = TRANSITION_ROUNDS * intervalMs
  const isIncrease = minimumSigners > last.minimumSigners
  const fromMs = isIncrease ? nowMs + transitionMs : nowMs - transitionMs
  // The new change replaces any recorded changes that would take effect at the same time or later.
  const earlierChanges = changes.filter((change) => change.fromMs < fromMs)
  if (earlierChanges.at(-1)?.minimumSigners === minimumSigners) return earlierChanges
  return [...earlierChanges, { fromMs, minimumSigners }]
}

/**
 * Returns the quorum for a statement that was observed at the given time, or 1 if there are no changes.
 *
 * A lower quorum that was configured later applies too, because the other nodes may have had it all along.
 */
export function getQuorumAt(changes: readonly QuorumChange[], observedAtMs: number): number {
  const change = changes.findLast(({ fromMs }) => fromMs <= observedAtMs) ?? changes[0]
  const laterChanges = changes.filter(({ fromMs }) => fromMs > observedAtMs)
  const laterQuorums = laterChanges.map(({ minimumSigners }) => Math.max(minimumSigners, MIN_EXTENDED_QUORUM))
  return Math.min(change?.minimumSigners ?? 1, ...laterQuorums)
}

/** Like {@link getQuorumAt}, but for rows that other nodes have stored. Operators have a day to restart them all with a higher quorum. */
export function getAcceptedQuorumAt(changes: readonly QuorumChange[], observedAtMs: number): number {
  const formerQuorum = Math.max(getQuorumAt(changes, observedAtMs - DAY_MS), MIN_EXTENDED_QUORUM)
  return Math.min(getQuorumAt(changes, observedAtMs), formerQuorum)
}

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
