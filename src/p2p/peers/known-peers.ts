import { RetrySchedule, type BackoffOptions } from '../../lib/backoff.ts'
import type { Components } from '../../lib/components.ts'

export const PEER_RETRY: BackoffOptions = { firstMs: 500, capMs: 60_000 }
/** A limit is needed because anybody can create any number of peer ids. */
export const MAX_KNOWN_PEERS = 512

/** A peer, and the addresses at which it was reached before. */
export interface PeerAddresses {
  readonly peerId: string
  /** Multiaddrs without `/p2p/…`, best first. */
  readonly addresses: readonly string[]
}

/** Stores previously connected peers on disk, so that a restarted node doesn't depend on bootstrap nodes. */
export interface SavedPeers {
  load(): readonly PeerAddresses[]
  save(peer: PeerAddresses): void
  delete(peerId: string): void
}

export interface KnownPeer extends PeerAddresses {
  /** When to dial the peer next, and how many dials have failed. */
  readonly dials: RetrySchedule
  /** False for a peer that was only discovered through the DHT. The addresses of such a peer are in libp2p's peer store. */
  readonly wasConnected: boolean
}

interface KnownPeersComponents extends Pick<Components, 'random' | 'logger'> {
  readonly savedPeers?: SavedPeers | undefined
  readonly isConnected: (peerId: string) => boolean
  readonly isSignerPeer: (peerId: string) => boolean
}

/** The address book of the peer manager. It holds up to {@link MAX_KNOWN_PEERS} peers that can be dialed. */
export class KnownPeers {
  readonly #components: KnownPeersComponents
  readonly #peers = new Map<string, KnownPeer>()

  constructor(components: KnownPeersComponents) {
    this.#components = components
    this.#withSavedPeers((saved) => {
      for (const peer of saved.load()) this.#set({ ...peer, wasConnected: true })
    })
  }

  get(peerId: string): KnownPeer | undefined {
    return this.#peers.get(peerId)
  }

  getAll(): readonly KnownPeer[] {
    return [...this.#peers.values()]
  }

  /** @returns whether the peer was added, which requires that it is new and that there is room for it */
  addDiscovered(peerId: string): boolean {
    if (this.#peers.has(peerId)) return false
    const hasRoom = this.#components.isSignerPeer(peerId) ? this.#makeRoom(peerId) : this.#peers.size < MAX_KNOWN_PEERS
    if (!hasRoom) return false
    this.#set({ peerId, addresses: [], wasConnected: false })
    return true
  }

  /**
   * Adds or updates a connected peer, and saves it to disk. If the list is full, the peer is added only if another can be evicted.
   */
  addConnected({ peerId, addresses }: PeerAddresses): void {
    const known = this.#peers.get(peerId)
    const isUnchanged = known?.wasConnected === true && known.addresses.join() === addresses.join()
    if (isUnchanged) return

    if (known === undefined && !this.#makeRoom(peerId)) return
    this.#set({ peerId, addresses, wasConnected: true })
    this.#withSavedPeers((saved) => saved.save({ peerId, addresses }))
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
    this.#withSavedPeers((saved) => saved.delete(peerId))
  }

  /** @returns whether there is room for the new peer */
  #makeRoom(newPeerId: string): boolean {
    if (this.#peers.size < MAX_KNOWN_PEERS) return true
    const evicted = this.#findPeerToEvict(newPeerId)
    if (evicted !== undefined) this.forget(evicted.peerId)
    return evicted !== undefined
  }

  /**
   * Prefers a peer that has never been connected or whose last dial failed. A signer's peer is never evicted, and can replace any other
   * peer that is not in use.
   */
  #findPeerToEvict(newPeerId: string): KnownPeer | undefined {
    const { isConnected, isSignerPeer } = this.#components
    const unused = this.getAll().filter(
      ({ peerId, dials }) => !dials.isRunning && !isConnected(peerId) && !isSignerPeer(peerId),
    )
    const unproven = unused.find(({ wasConnected, dials }) => !wasConnected || dials.consecutiveFailures > 0)
    return unproven ?? (isSignerPeer(newPeerId) ? unused[0] : undefined)
  }

  /** Keeps the peer's existing retry schedule, if it has one. */
  #set(peer: Omit<KnownPeer, 'dials'>): void {
    const dials = this.#peers.get(peer.peerId)?.dials ?? new RetrySchedule(this.#components.random, PEER_RETRY)
    this.#peers.set(peer.peerId, { ...peer, dials })
  }

  /** Disk errors are only logged, because the node also works without saved peers. */
  #withSavedPeers(operation: (saved: SavedPeers) => void): void {
    const { savedPeers, logger } = this.#components
    if (savedPeers === undefined) return
    try {
      operation(savedPeers)
    } catch (error) {
      logger.warn('failed to load or save peer addresses; check the disk that holds GP_DATADIR', { error })
    }
  }
}
