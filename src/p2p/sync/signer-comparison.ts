// Finds out whether this node is up to date, by syncing with the other signers.

import { getOldestOpenRound } from '../../core/consensus/timing.ts'
import type { Comparison } from '../../core/finality/finality-rule.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import { getHistoryRange } from './history-sync.ts'
import type { PeerSync, SessionResult } from './peer-sync.ts'
import type { RequestStreams } from './request-streams.ts'

export interface SignerComparisonComponents {
  readonly settings: SettingsByRound
  readonly sessions: Pick<PeerSync, 'syncNow'>
  readonly streams: Pick<RequestStreams, 'peers'>
  /** Returns the known peer ids of the other current signers. */
  readonly listPeers: () => ReadonlySet<string>
  /** Dials a peer, unless it is connected. */
  readonly dial: (peerId: string) => void
}

/**
 * Syncs with every connected signer, and returns one comparison for each session that has finished. It doesn't stop at a quorum, whose
 * members may be catching up too. Sessions have a time limit, so a dishonest signer can only delay the result.
 *
 * @param required - how many comparisons a round needs. If there may be too few, the other signers are dialed for the next attempt
 */
export async function compareWithSigners(
  { settings, sessions, streams, listPeers, dial }: SignerComparisonComponents,
  required: number,
): Promise<readonly Comparison[]> {
  const signerPeers = listPeers()
  const connectedPeers = streams.peers().filter((peerId) => signerPeers.has(peerId))

  const peersToSync = connectedPeers.length >= required ? connectedPeers : []
  const outcomes = await Promise.all(peersToSync.map((peerId) => sessions.syncNow(peerId)))
  const results = outcomes.filter((result) => result !== undefined)
  // Only valid rows that were missing count as progress, so nobody can keep this up forever.
  const isStillCopying = results.some(({ history }) => history.outcome === 'stopped' && history.written > 0)
  if (isStillCopying) return []

  const comparisons = results.filter(hasCoveredAllRows).map((result) => toComparison(result, settings))
  // Up to `required` signers can be dishonest, and finish a session that covers no round.
  const mayBeTooFew = comparisons.length < 2 * required
  if (mayBeTooFew) for (const peerId of signerPeers) dial(peerId)
  return comparisons
}

/** A peer leaves out the id of its database server while it is behind with writing. Its history is then missing rows that it holds. */
function hasCoveredAllRows({ summary, history }: SessionResult): boolean {
  return history.outcome !== 'stopped' && (summary.shared || summary.mark !== undefined)
}

/** Each node uses its own clock to decide which rounds are pending and which are history. Only the overlap has been compared. */
function toComparison(result: SessionResult, settings: SettingsByRound): Comparison {
  const { intervalMs } = settings
  const { time: peerTimeMs = result.startedAtMs, range: servedRange } = result.summary
  const startedAtMs = Math.min(result.startedAtMs, peerTimeMs)
  const endedAtMs = Math.max(result.startedAtMs, peerTimeMs) + result.durationMs
  const { untilMs } = getHistoryRange(settings, { wallMs: startedAtMs, historyMs: Infinity })
  return {
    startedAtMs,
    historyBefore: getRoundAt(Math.min(untilMs, servedRange?.untilMs ?? Infinity), intervalMs),
    pendingFrom: getOldestOpenRound(endedAtMs, intervalMs),
  }
}
