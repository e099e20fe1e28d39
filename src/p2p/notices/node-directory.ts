import type { IgnoreCode } from '../../core/gossip/validation-result.ts'
import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import type { Address } from '../../protocol/address.ts'
import { equalBytes } from '../../protocol/hex.ts'
import { type SettingsByRound, formatSignerLabel } from '../../protocol/network.ts'
import {
  type NodeStatus,
  type SignedStatus,
  STATUS_INTERVAL_MS,
  STATUS_INTERVAL_PER_NODE_MS,
} from '../../protocol/status.ts'
import { isGossipPriceAgent } from '../../version.ts'

/** A node counts as offline after this many status intervals without a status. */
const INTERVALS_UNTIL_OFFLINE = 3
/** The maximum number of signers that are stored in an open network, where anybody can create any number of them. */
const MAX_OPEN_NETWORK_NODES = 64
/** The maximum number of *unlisted* nodes, which are connected peers whose signer is not in the signer set. */
const MAX_UNLISTED_NODES = 64
/** Replaces {@link MAX_UNLISTED_NODES} on a node without a signer set, where all nodes are unlisted. It is enough for all connected peers. */
const MAX_CONNECTED_NODES = 256

/** Another node, as described by its latest status. */
export interface KnownNode extends SignedStatus {
  /** Whether the node's signer is in the signer set. */
  readonly listed: boolean
  /** When the status was received, on the monotonic clock. */
  readonly receivedAtMs: number
}

export interface NodeDirectoryOptions {
  /** Whether this is an open network, in which anybody may sign. */
  readonly open: boolean
  /**
   * Set this only on a node that has no signer set, such as a plain bootstrap node. The directory then keeps the status of every
   * connected peer, evicting disconnected peers if necessary, and uses the number of stored statuses as the size of the network.
   */
  readonly isConnected?: ((peerId: string) => boolean) | undefined
  /** Called with every stored status of a listed signer. */
  readonly onClaim?: ((signed: SignedStatus) => void) | undefined
}

/**
 * Stores the latest status of every signer until it expires, and thereby tracks which peer id belongs to which signer. A *status* is
 * the signed message in which a node regularly describes itself. A signer is *listed* if it is in the network's signer set.
 *
 * A signer *claims* a peer id by putting it into its status. Each signer can claim only one peer id at a time, because it could
 * otherwise create any number of peer ids that all get a signer's privileges. `SignerPeers` keeps a claim after its status has expired.
 */
export class NodeDirectory {
  readonly #clock: Clock
  readonly #options: NodeDirectoryOptions
  /** The entries are in the order in which their statuses were received. */
  readonly #nodes = new Map<Address, KnownNode>()
  #listedCount = 0
  /** The listed signers that claim each peer id, in the order in which they began to claim it. */
  readonly #signersByPeer = new Map<string, Set<Address>>()

  constructor({ clock }: { readonly clock: Clock }, options: NodeDirectoryOptions) {
    this.#clock = clock
    this.#options = options
  }

  /** Whether exactly this status is already stored. The check doesn't need the signer, so it can precede signature recovery. */
  hasStatus({ status, signature }: Pick<SignedStatus, 'status' | 'signature'>): boolean {
    for (const signer of this.#signersByPeer.get(status.peerId) ?? []) {
      const known = this.#nodes.get(signer)
      if (known?.status.sequence === status.sequence && equalBytes(known.signature, signature)) return true
    }
    return false
  }

  /** @returns the reason why the status is ignored, or undefined if it was stored */
  add(signed: SignedStatus, { listed }: { readonly listed: boolean }): IgnoreCode | undefined {
    this.#removeExpired()
    const { signer, status } = signed
    const { monoMs } = this.#clock.now()

    const previous = this.#findEntryToReplace(signed, listed)
    if (previous === undefined) {
      const hasRoom = this.#makeRoom(listed)
      if (!hasRoom) return 'overload'
    } else {
      // An unlisted peer may have changed its key, and sequence numbers of different keys can't be compared.
      if (previous.signer === signer && status.sequence === previous.status.sequence) return 'known'
      if (previous.signer === signer && status.sequence < previous.status.sequence) return 'old-status'
      if (monoMs - previous.receivedAtMs < this.getStatusIntervalMs() / 2) return 'too-soon'
      const isSameClaim = listed && previous.status.peerId === status.peerId
      this.#remove(previous, { keepClaim: isSameClaim })
    }

    this.#nodes.set(signer, { ...signed, listed, receivedAtMs: monoMs })
    if (listed) {
      this.#listedCount += 1
      getOrInsert(this.#signersByPeer, status.peerId, () => new Set()).add(signer)
      this.#options.onClaim?.(signed)
    }
    return undefined
  }

  /** Returns the listed signer that claims a peer id. If several do, it returns the one that has claimed it the longest. */
  findSigner(peerId: string): Address | undefined {
    return this.getSigners(peerId)[0]
  }

  /** Returns all listed signers that claim a peer id. There can be several, because nothing stops a signer from making a false claim. */
  getSigners(peerId: string): readonly Address[] {
    this.#removeExpired()
    return [...(this.#signersByPeer.get(peerId) ?? [])]
  }

  /** Describes a peer for the log. The result has the form `the node of SIGNER` or `peer ID`. */
  formatPeer(peerId: string, names: Pick<SettingsByRound, 'getSignerName'>): string {
    const signer = this.findSigner(peerId)
    return signer === undefined ? `peer ${peerId}` : `the node of ${formatSignerLabel(names, signer)}`
  }

  /** Returns the peer ids that listed signers currently claim. */
  getSignerPeers(): readonly string[] {
    this.#removeExpired()
    return [...this.#signersByPeer.keys()]
  }

  /**
   * Whether a peer receives the messages that the peer `author` publishes. That requires two things: the author runs this software,
   * which publishes to all of its peers, and the status of either peer lists the other as connected.
   *
   * Any signer can claim another signer's peer id, so the statuses of all signers that claim a peer must agree. A signer that lies
   * about its connections can therefore only stop the forwarding of messages from or to its own node.
   */
  receivesFrom(peerId: string, author: string): boolean {
    if (!this.#allStatusesMatch(author, ({ agent }) => isGossipPriceAgent(agent))) return false
    return (
      this.#allStatusesMatch(author, ({ report }) => report.peers.includes(peerId)) ||
      this.#allStatusesMatch(peerId, ({ report }) => report.peers.includes(author))
    )
  }

  /** Returns all nodes whose status has not expired. */
  getNodes(): readonly KnownNode[] {
    this.#removeExpired()
    return [...this.#nodes.values()]
  }

  /** Returns how often each node sends its status. It depends on the number of online signers, so all nodes arrive at the same interval. */
  getStatusIntervalMs(): number {
    const networkSize = this.#hasSignerSet ? this.#listedCount : this.#unlistedCount
    return Math.max(STATUS_INTERVAL_MS, STATUS_INTERVAL_PER_NODE_MS * networkSize)
  }

  /** Returns how long it takes until a node that sends no status counts as offline. */
  getOfflineAfterMs(): number {
    return INTERVALS_UNTIL_OFFLINE * this.getStatusIntervalMs()
  }

  get #hasSignerSet(): boolean {
    return this.#options.isConnected === undefined
  }

  get #unlistedCount(): number {
    return this.#nodes.size - this.#listedCount
  }

  /** Whether at least one listed signer claims a peer id, and the statuses of all that do pass the test. */
  #allStatusesMatch(peerId: string, test: (status: NodeStatus) => boolean): boolean {
    const statuses = this.getSigners(peerId).flatMap((signer) => this.#nodes.get(signer)?.status ?? [])
    return statuses.length > 0 && statuses.every(test)
  }

  #findEntryToReplace({ signer, status }: SignedStatus, listed: boolean): KnownNode | undefined {
    const sameSigner = this.#nodes.get(signer)
    if (sameSigner !== undefined || listed) return sameSigner
    // Anybody can create keys, so an unlisted peer gets only one entry, no matter which keys it signs with.
    return [...this.#nodes.values()].find((node) => !node.listed && node.status.peerId === status.peerId)
  }

  /**
   * If the directory is full, a node without a signer set evicts a disconnected peer. Other nodes never evict an entry, because in
   * an open network an attacker could otherwise push out the known signers with new keys.
   *
   * @returns whether there is room for another entry
   */
  #makeRoom(listed: boolean): boolean {
    if (!this.#isFull(listed)) return true
    const { isConnected } = this.#options
    if (isConnected === undefined) return false

    const disconnected = [...this.#nodes.values()].find(({ status }) => !isConnected(status.peerId))
    if (disconnected === undefined) return false
    this.#remove(disconnected)
    return true
  }

  #isFull(listed: boolean): boolean {
    if (listed) return this.#options.open && this.#listedCount >= MAX_OPEN_NETWORK_NODES
    return this.#unlistedCount >= (this.#hasSignerSet ? MAX_UNLISTED_NODES : MAX_CONNECTED_NODES)
  }

  /** @param options.keepClaim - set this if the signer renews its claim, so that it stays ahead of later claims to the same peer */
  #remove({ signer, listed, status }: KnownNode, { keepClaim } = { keepClaim: false }): void {
    this.#nodes.delete(signer)
    if (listed) this.#listedCount -= 1
    if (keepClaim) return

    const signers = this.#signersByPeer.get(status.peerId)
    signers?.delete(signer)
    if (signers?.size === 0) this.#signersByPeer.delete(status.peerId)
  }

  #removeExpired(): void {
    const cutoffMs = this.#clock.now().monoMs - this.getOfflineAfterMs()
    for (const node of this.#nodes.values()) {
      if (node.receivedAtMs >= cutoffMs) return
      this.#remove(node)
    }
  }
}
