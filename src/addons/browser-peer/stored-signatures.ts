/**
 * The page collects signatures like a node, but it can miss one, or get one after its own quiet period. History sync compares only ids,
 * so it never notices. The page therefore replaces the signatures of each displayed price with those in a node's database.
 */
import { HistorySession, type HistorySyncComponents } from '../../p2p/sync/history-session.ts'
import type { RequestStreams } from '../../p2p/sync/request-streams.ts'
import { SyncError } from '../../p2p/sync/sync-error.ts'
import { SyncPeer, type SyncPeerComponents } from '../../p2p/sync/sync-peer.ts'
import type { Attestation } from '../../protocol/statement.ts'
import type { PriceStore } from './price-store.ts'

const CHECK_INTERVAL_MS = 5_000
const TIMEOUT_MS = 30_000

export type StoredSignatureComponents = HistorySyncComponents &
  SyncPeerComponents & {
    readonly streams: Pick<RequestStreams, 'request' | 'peers'>
    readonly store: PriceStore
    readonly getDisplayedPrices: () => readonly Attestation[]
  }

/** Runs until the page is closed. It asks the nodes in turn, because one of them may be unable to write or read its rows. */
export async function keepCopyingStoredSignatures(components: StoredSignatureComponents): Promise<never> {
  for (let turn = 0; ; turn++) {
    await components.clock.sleep(CHECK_INTERVAL_MS)
    const peers = components.streams.peers()
    const peerId = peers[turn % peers.length]
    if (peerId !== undefined) await copyStoredSignatures(components, peerId).catch(reportError)
  }
}

/** Requests the rows of the displayed prices that may have been written by now, unless the page has them already. */
export async function copyStoredSignatures(components: StoredSignatureComponents, peerId: string): Promise<void> {
  const { clock, settings, store, getDisplayedPrices } = components
  const isDue = ({ id, statement }: Attestation): boolean =>
    !store.hasStoredSignatures(id) &&
    statement.observedAt + settings.at(statement.round).quietPeriodMs <= clock.now().wallMs
  const ids = getDisplayedPrices()
    .filter(isDue)
    .map(({ id }) => id)
  if (ids.length === 0) return

  const signal = AbortSignal.timeout(TIMEOUT_MS)
  try {
    const session = new HistorySession(components, new SyncPeer(components, peerId, signal), new Map())
    await store.replaceWithStoredRows(await session.fetchRows(ids))
  } catch (error) {
    // The next turn goes to another node.
    if (!(error instanceof SyncError) && !signal.aborted) throw error
  }
}
