import type { Components } from '../lib/components.ts'
import { RetrySchedule, type BackoffOptions } from '../lib/backoff.ts'

export const PEER_RETRY: BackoffOptions = { firstMs: 500, capMs: 60_000 }
/** Known peers; anybody can invent more. */
export const MAX_KNOWN_PEERS = 512

/** A peer and where it was reached before. */
export interface PeerAddresses {
  readonly peerId: string
  /** Multiaddrs without `/p2p/…`, best first. */
  readonly addresses: readonly string[]
}

/** Peers that were connected, kept on disk so that a node which restarts does not depend on bootstrap nodes. */
export interface SavedPeers {
  load(): readonly PeerAddresses[]
  save(peer: PeerAddresses): void
  delete(peerId: string): void
}

export interface KnownPeer extends PeerAddresses {
  readonly dials: RetrySchedule
  /** Otherwise others told of it, and libp2p's peer store has its addresses. */
  readonly wasConnected: boolean
}

interface KnownPeersComponents extends Pick<Components, 'random' | 'logger'> {
  readonly savedPeers?: SavedPeers | undefined
  readonly isConnected: (peerId: string) => boolean
}

/** The peers that can be dialled, at most {@link MAX_KNOWN_PEERS}. */
export class KnownPeers {
  readonly #components: KnownPeersComponents
  readonly #peers = new Map<string, KnownPeer>()

  constructor(components: KnownPeersComponents) {
    this.#components = components
    this.#useSaved((saved) => {
      for (const peer of saved.load()) this.#set({ ...peer, wasConnected: true })
    })
  }

  get(peerId: string): KnownPeer | undefined {
    return this.#peers.get(peerId)
  }

  getAll(): readonly KnownPeer[] {
    return [...this.#peers.values()]
  }

  /** @returns whether the peer is new, and there is room for it */
  addDiscovered(peerId: string): boolean {
    if (this.#peers.has(peerId) || this.#peers.size >= MAX_KNOWN_PEERS) return false
    this.#set({ peerId, addresses: [], wasConnected: false })
    return true
  }

  /** Saves a connected peer; one that was never connected, or that cannot be reached, makes room for it. */
  addConnected({ peerId, addresses }: PeerAddresses): void {
    const known = this.#peers.get(peerId)
    if (known?.wasConnected === true && known.addresses.join() === addresses.join()) return
    if (known === undefined && this.#peers.size >= MAX_KNOWN_PEERS) {
      const worst = this.getAll().find(({ wasConnected, dials, peerId: id }) => {
        return !dials.isRunning && !this.#components.isConnected(id) && (!wasConnected || dials.consecutiveFailures > 0)
      })
      if (worst === undefined) return
      this.forget(worst.peerId)
    }
    this.#set({ peerId, addresses, wasConnected: true })
    this.#useSaved((saved) => saved.save({ peerId, addresses }))
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
    this.#useSaved((saved) => saved.delete(peerId))
  }

  #set(peer: Omit<KnownPeer, 'dials'>): void {
    const dials = this.#peers.get(peer.peerId)?.dials ?? new RetrySchedule(this.#components.random, PEER_RETRY)
    this.#peers.set(peer.peerId, { ...peer, dials })
  }

  /** A node also works without its disk. */
  #useSaved(task: (saved: SavedPeers) => void): void {
    const { savedPeers, logger } = this.#components
    try {
      if (savedPeers !== undefined) task(savedPeers)
    } catch (error) {
      logger.warn('the addresses of peers cannot be kept; see that GP_DATADIR is on a disk that works', { error })
    }
  }
}
