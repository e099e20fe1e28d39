import { raceSignal } from '../../lib/async.ts'
import { SyncError } from './sync-error.ts'

/**
 * Gets a peer's network versions, unless this node has just done so or the peer doesn't support that. Resolves with false if the peer
 * fails, and never rejects.
 */
export type VersionFetcher = (peerId: string) => Promise<boolean>

/**
 * Call this before using a peer's rows or lists. A node that has missed a change would skip rows that are valid now, remove the
 * signatures of new members, and still conclude that it is up to date.
 *
 * @throws {SyncError} if the peer fails
 * @throws the abort reason if `signal` is aborted
 */
export async function requirePeerVersions(
  fetchVersions: VersionFetcher,
  peerId: string,
  signal: AbortSignal,
): Promise<void> {
  const hasVersions = await raceSignal(fetchVersions(peerId), signal)
  if (hasVersions) return
  throw new SyncError('refused', 'the peer has not sent its network versions', { reason: 'no-versions' })
}
