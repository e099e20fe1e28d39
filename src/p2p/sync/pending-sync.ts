// Syncs *pending* statements, which are the signed prices of the rounds that are still collecting signatures.

import { hash } from 'node:crypto'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { StatementView } from '../../core/consensus/statement-state.ts'
import { type ValidationResult, wasDroppedUnvalidated } from '../../core/gossip/validation-result.ts'
import type { Instant } from '../../lib/clock.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import type { Address } from '../../protocol/address.ts'
import { type Hex, fromHex, toHex } from '../../protocol/hex.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { SyncError } from './sync-error.ts'
import { MAX_IDS_PER_REQUEST, type PendingEntry } from './sync-messages.ts'
import type { SyncPeer } from './sync-peer.ts'

/** At most this many pages of the list of pending statements are requested from a peer in one session. */
export const MAX_PENDING_PAGES = 64

export interface PendingStatements extends Pick<PoolView, 'getPending'> {
  get(id: StatementId): Pick<StatementView, 'phase' | 'signatures' | 'toAttestation'> | undefined
}

export interface PendingSyncComponents {
  readonly pending: PendingStatements
  /** Passes a price message to the inbox, so that synced statements are validated exactly like gossiped ones. */
  readonly receive: (data: Uint8Array, peerId: string) => Promise<ValidationResult>
}

/**
 * Lists the pending statements in the form in which peers compare them, sorted by id.
 *
 * @param proposer - lists only this signer's proposals
 */
export function getPendingEntries(
  pool: Pick<PendingStatements, 'getPending'>,
  now: Instant,
  proposer?: Address,
): readonly PendingEntry[] {
  const states = pool
    .getPending(now)
    .filter(({ statement }) => proposer === undefined || statement.proposer === proposer)
  const entries = states.map((state): PendingEntry => {
    const signers = acceptsSignatures(state) ? [...state.signatures.keys()].toSorted() : undefined
    return { id: state.id, signers }
  })
  return entries.toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

/**
 * Computes the SHA-256 hash of sorted entries. Each entry is encoded as its id (32 bytes), followed by one of:
 *
 * - the byte 0, if the statement accepts no more signatures
 * - the byte 1, the number of signers (2 bytes, big-endian), and their addresses in ascending order (20 bytes each)
 */
export function computePendingDigest(entries: readonly PendingEntry[]): Hex {
  const chunks: Uint8Array[] = []
  for (const { id, signers } of entries) {
    chunks.push(fromHex(id))
    if (signers === undefined) chunks.push(Uint8Array.of(0))
    else chunks.push(Uint8Array.of(1, signers.length >> 8, signers.length & 0xff), ...signers.map(fromHex))
  }
  return toHex(hash('sha256', Buffer.concat(chunks), 'buffer'))
}

/**
 * Downloads the pending statements and signatures that a peer has and this node is missing.
 *
 * @param options.ownProposals - asks only for the peer's own proposals, and downloads no further signatures for known statements
 * @returns the number of statements that were requested
 * @throws {SyncError} if the peer fails or misbehaves
 * @throws the abort reason if the session is aborted
 */
export async function syncPending(
  { pending, receive }: PendingSyncComponents,
  peer: SyncPeer,
  { ownProposals } = { ownProposals: false },
): Promise<number> {
  const isWanted = ownProposals ? isUnknown : hasNews
  let requestedCount = 0
  let cursor: StatementId | undefined
  for (let page = 0; page < MAX_PENDING_PAGES; page++) {
    const { entries, more } = await peer.request({ kind: 'pending', after: cursor, ownProposals })
    const listedIds = entries.map(({ id }) => id)
    cursor = peer.checkPage(cursor, listedIds, more)

    const wantedIds = entries.filter((entry) => isWanted(pending, entry)).map(({ id }) => id)
    for (const ids of splitIntoChunks(wantedIds, MAX_IDS_PER_REQUEST)) {
      requestedCount += ids.length
      const { messages } = await peer.request({ kind: 'content', ids })
      // Don't penalize the peer, because the statements may have expired since it listed them.
      if (messages.length === 0) {
        throw new SyncError('refused', 'the peer sent none of the statements that it listed', { reason: 'withheld' })
      }
      for (const message of messages) {
        peer.signal.throwIfAborted()
        assertProcessed(await receive(message, peer.peerId))
      }
    }
    if (!more) break
  }
  return requestedCount
}

/** Ends the session if a message was invalid, or if the inbox has no capacity for it. The inbox has already applied any penalty. */
function assertProcessed(result: ValidationResult): void {
  if (result.kind === 'reject') {
    throw new SyncError('invalid-response', `the peer sent an invalid statement: ${result.code}`, {
      reason: result.code,
    })
  }
  if (result.kind === 'ignore' && wasDroppedUnvalidated(result)) {
    throw new SyncError('refused', `a statement was dropped before validation: ${result.code}`, { reason: result.code })
  }
}

function isUnknown(pool: PendingStatements, { id }: PendingEntry): boolean {
  return pool.get(id) === undefined
}

/** Whether a peer's entry shows that the peer has a statement or signatures that this node is missing and can use. */
function hasNews(pool: PendingStatements, { id, signers }: PendingEntry): boolean {
  const state = pool.get(id)
  if (state === undefined) return true
  // If the peer's copy accepts no more signatures, it has a quorum. That is useful only if the local copy has no quorum yet.
  if (signers === undefined) return state.phase === 'collecting'
  return acceptsSignatures(state) && signers.some((signer) => !state.signatures.has(signer))
}

function acceptsSignatures({ phase }: Pick<StatementView, 'phase'>): boolean {
  return phase === 'collecting' || phase === 'quorum'
}
