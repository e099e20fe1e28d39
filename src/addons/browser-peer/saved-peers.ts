import type { PeerAddresses, SavedPeers } from '../../p2p/peers/known-peers.ts'

const STORAGE_KEY = 'gossip-price-peers'
const MAX_SAVED_PEERS = 64

/**
 * Remembers the nodes that this browser has been connected to, in local storage. If the node that serves the page goes down,
 * the browser peer can still rejoin the network through them.
 */
export const browserSavedPeers: SavedPeers = {
  load: loadPeers,
  save: (peer) => storePeers([peer, ...loadPeersExcept(peer.peerId)]),
  delete: (peerId) => storePeers(loadPeersExcept(peerId)),
}

function loadPeers(): readonly PeerAddresses[] {
  return JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '[]') as readonly PeerAddresses[]
}

function loadPeersExcept(peerId: string): readonly PeerAddresses[] {
  return loadPeers().filter((peer) => peer.peerId !== peerId)
}

function storePeers(newestFirst: readonly PeerAddresses[]): void {
  localStorage.setItem(STORAGE_KEY, JSON.stringify(newestFirst.slice(0, MAX_SAVED_PEERS)))
}
