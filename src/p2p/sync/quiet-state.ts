// Decides when a periodic sync with a peer could only repeat the previous one. With long rounds, that is most of the time.

import { hash } from 'node:crypto'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { Clock, Instant } from '../../lib/clock.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { NodeDirectory } from '../notices/node-directory.ts'
import type { DatabaseIdentity } from './history-session.ts'

export interface QuietStateComponents {
  readonly clock: Clock
  readonly settings: SettingsByRound
  readonly pool: Pick<PoolView, 'getPending' | 'get'>
  readonly directory: Pick<NodeDirectory, 'getNodes'>
  readonly table: DatabaseIdentity
  /** Returns the root of this node's history, as its status reports it. */
  readonly historyRoot: () => Hex | undefined
  /** An older status doesn't show what a peer has now. */
  readonly maxStatusAgeMs: number
}

/**
 * Returns a fingerprint of what this node and a peer have, which changes when either receives anything new. It is undefined unless
 * both are *quiet*: this node has every statement of the open rounds in its table, and the peer has just reported the same history.
 *
 * A peer can hide something by lying in its status, but it could just as well hide it in a sync session.
 */
export function getQuietState(components: QuietStateComponents, peerId: string): string | undefined {
  const { clock, settings, pool, directory, table, historyRoot, maxStatusAgeMs } = components
  const now = clock.now()
  if (settings.signers.open || !areOpenRoundsComplete(components, now)) return undefined

  // If several signers claim the peer id, we can't tell which status describes the peer.
  const [peer, ...otherClaims] = directory.getNodes().filter(({ status }) => status.peerId === peerId)
  if (peer === undefined || otherClaims.length > 0 || now.monoMs - peer.receivedAtMs > maxStatusAgeMs) return undefined

  const { instance, report } = peer.status
  if (report.historyRoot !== historyRoot() || report.outbox > 0) return undefined

  const localState = [table.server, pool.getPending(now).map(({ id }) => id)]
  const peerState = [instance, report.historyRoot, report.received, report.lastCommittedAtMs]
  return hash('sha256', JSON.stringify([localState, peerState]))
}

/**
 * Whether every signer has a committed statement for every pair. The previous round is still open too, but it counts only if this node
 * has any of its statements. Otherwise the network wasn't running yet, or the first sync with a peer will deliver some.
 */
function areOpenRoundsComplete({ settings, pool }: QuietStateComponents, now: Instant): boolean {
  const countsByRound = new Map([[getRoundAt(now.wallMs, settings.intervalMs), 0]])
  for (const { id } of pool.getPending(now)) {
    const state = pool.get(id)
    if (state?.phase !== 'committed') return false
    const { round } = state.statement
    countsByRound.set(round, (countsByRound.get(round) ?? 0) + 1)
  }
  return [...countsByRound].every(
    ([round, count]) => count === settings.signers.getSizeAt(round) * settings.at(round).pairs.length,
  )
}
