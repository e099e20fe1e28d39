import { hash } from 'node:crypto'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { StatementView } from '../../core/consensus/statement-state.ts'
import type { Instant } from '../../lib/clock.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import { type Hex, fromHex, toHex } from '../../protocol/hex.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { type ValidationResult, wasDroppedUnvalidated } from '../../core/gossip/validation-result.ts'
import { MAX_IDS_PER_REQUEST, type PendingEntry } from './sync-messages.ts'
import type { SyncPeer } from './sync-peer.ts'
import { SyncError } from './sync-error.ts'

/** Pages that are requested of a peer in one session. */
export const MAX_PENDING_PAGES = 64

/** The statements of rounds that are still being collected. */
export interface PendingStatements extends Pick<PoolView, 'getPending'> {
  get(id: StatementId): Pick<StatementView, 'phase' | 'signatures' | 'toAttestation'> | undefined
}

/** Pending statements as peers compare them: in ascending order of id. */
export function getPendingEntries(pool: Pick<PendingStatements, 'getPending'>, now: Instant): readonly PendingEntry[] {
  return Array.from(pool.getPending(now), (held) => {
    return { id: held.id, signers: isOpen(held) ? [...held.signatures.keys()].toSorted() : undefined }
  }).toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

/**
 * All pending statements in one hash: SHA-256 of the entries in ascending order of id, each as its id (32 bytes), then 0
 * when its set is closed, or 1, the number of signers (2 bytes, big-endian) and their addresses (20 bytes each), ascending.
 */
export function computePendingDigest(entries: readonly PendingEntry[]): Hex {
  const parts = entries.flatMap(({ id, signers }) => {
    const head = signers === undefined ? [0] : [1, signers.length >> 8, signers.length & 0xff]
    return [fromHex(id), Uint8Array.from(head), ...(signers ?? []).map(fromHex)]
  })
  return toHex(hash('sha256', Buffer.concat(parts), 'buffer'))
}

export interface PendingSyncComponents {
  readonly pending: PendingStatements
  /** The inbox of prices: what a peer responds is validated like what it sends by gossip. */
  readonly receive: (data: Uint8Array, peerId: string) => Promise<ValidationResult>
}

/**
 * Takes over the pending statements and signatures of a peer that this node does not hold.
 *
 * @returns how many statements were requested
 * @throws {SyncError} and the reason of the signal
 */
export async function syncPending({ pending, receive }: PendingSyncComponents, peer: SyncPeer): Promise<number> {
  let requested = 0
  let after: StatementId | undefined
  for (let page = 0; page < MAX_PENDING_PAGES; page++) {
    const { entries, more } = await peer.request({ kind: 'pending', after })
    const listed = entries.map(({ id }) => id)
    after = peer.checkPage(after, listed, more)
    const wanted = entries.filter((entry) => isWanted(pending, entry)).map(({ id }) => id)
    for (const ids of splitIntoChunks(wanted, MAX_IDS_PER_REQUEST)) {
      requested += ids.length
      const { messages } = await peer.request({ kind: 'content', ids })
      // The peer may have dropped them since it listed them.
      if (messages.length === 0) throw new SyncError('refused', 'nothing of what was listed', { reason: 'withheld' })
      for (const message of messages) {
        peer.signal.throwIfAborted()
        const verdict = await receive(message, peer.peerId)
        if (verdict.kind === 'reject') throw new SyncError('false', `false: ${verdict.code}`, { reason: verdict.code })
        if (verdict.kind === 'ignore' && wasDroppedUnvalidated(verdict)) {
          throw new SyncError('refused', `not validated: ${verdict.code}`, { reason: verdict.code })
        }
      }
    }
    if (!more) break
  }
  return requested
}

/** Whether a peer that lists a statement like this has anything of it that counts here. */
function isWanted(pool: PendingStatements, { id, signers }: PendingEntry): boolean {
  const held = pool.get(id)
  if (held === undefined) return true
  // A closed set has a quorum, whoever is in it.
  if (signers === undefined) return held.phase === 'collecting'
  return isOpen(held) && signers.some((signer) => !held.signatures.has(signer))
}

/** Whether a statement takes more signatures. */
function isOpen({ phase }: Pick<StatementView, 'phase'>): boolean {
  return phase === 'collecting' || phase === 'quorum'
}
