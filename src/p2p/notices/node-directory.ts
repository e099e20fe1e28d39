import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Address } from '../../protocol/address.ts'
import { equalBytes } from '../../protocol/hex.ts'
import {
  type NodeStatus,
  type SignedStatus,
  STATUS_INTERVAL_MS,
  STATUS_INTERVAL_PER_NODE_MS,
} from '../../protocol/status.ts'
import { isGossipPriceAgent } from '../../version.ts'
import type { IgnoreCode } from '../../core/gossip/validation-result.ts'

/** Without a status for so many intervals a node counts as gone. */
const INTERVALS_UNTIL_GONE = 3
/** Signers whose statuses are kept in an open network, where anybody can create any number. */
const OPEN_LIMIT = 64
/** Connected peers whose status is kept although their signer is not allowed. */
const UNLISTED_LIMIT = 64
/** The same without a signer set, where only connected peers are known: more than can be connected. */
const CONNECTED_LIMIT = 256
/** Peer ids remembered of one signer after it has gone, and signers of whom any are. */
const REMEMBERED_OF_ONE = 4
const REMEMBERED_LIMIT = 1_024

/** A node as its statuses show it. */
export interface KnownNode extends SignedStatus {
  /** Whether its signer is in the signer set. */
  readonly listed: boolean
  /** When its status was received, on the monotonic clock. */
  readonly receivedAtMs: number
}

export interface NodeDirectoryOptions {
  /** Whether anybody may sign. */
  readonly open: boolean
  /**
   * Only without a signer set: whether a peer is connected. The status of every connected peer is then kept, in place of
   * those that have disconnected, and their number is the size of the network.
   */
  readonly isConnected?: ((peerId: string) => boolean) | undefined
}

/**
 * The latest status of every signer, until it is too old. The peer that an allowed signer's status names belongs to that
 * signer, one at a time: peer ids cost nothing, signers are limited.
 */
export class NodeDirectory {
  readonly #clock: Clock
  readonly #options: NodeDirectoryOptions
  /** In the order in which they were received. */
  readonly #nodes = new Map<Address, KnownNode>()
  #listed = 0
  /** Which signers name a peer id. */
  readonly #signersByPeer = new Map<string, Set<Address>>()
  readonly #remembered = new RecentMap<Address, readonly string[]>({ limit: REMEMBERED_LIMIT })

  constructor({ clock }: { readonly clock: Clock }, options: NodeDirectoryOptions) {
    this.#clock = clock
    this.#options = options
  }

  /** Whether this very status is held; asked before its signer is known. */
  hasStatus({ status, signature }: Pick<SignedStatus, 'status' | 'signature'>): boolean {
    return [...(this.#signersByPeer.get(status.peerId) ?? [])].some((signer) => {
      const known = this.#nodes.get(signer)
      return known?.status.sequence === status.sequence && equalBytes(known.signature, signature)
    })
  }

  /** Takes a status, or says why not. */
  add(signed: SignedStatus, { listed }: { readonly listed: boolean }): IgnoreCode | undefined {
    this.#expire()
    const { signer, status } = signed
    const { monoMs } = this.#clock.now()
    // Keys cost nothing: an unlisted peer has one place, whatever it signs with.
    const isReplaced = (node: KnownNode): boolean => !node.listed && node.status.peerId === status.peerId
    const known = this.#nodes.get(signer) ?? (listed ? undefined : [...this.#nodes.values()].find(isReplaced))
    if (known === undefined) {
      if (!this.#makeRoom(listed)) return 'overload'
    } else {
      const ahead = known.status.sequence - status.sequence
      // Numbers of another key, as an unlisted peer may have used before, mean nothing.
      if (known.signer === signer && ahead >= 0) return ahead === 0 ? 'known' : 'old-status'
      if (monoMs - known.receivedAtMs < this.getStatusIntervalMs() / 2) return 'too-soon'
      this.#forget(known, { keepsPeer: listed && known.status.peerId === status.peerId })
    }
    this.#nodes.set(signer, { ...signed, listed, receivedAtMs: monoMs })
    if (!listed) return undefined
    this.#listed += 1
    this.#signersByPeer.set(status.peerId, (this.#signersByPeer.get(status.peerId) ?? new Set<Address>()).add(signer))
    const peers = new Set([status.peerId, ...(this.#remembered.get(signer) ?? [])])
    this.#remembered.set(signer, [...peers].slice(0, REMEMBERED_OF_ONE))
    return undefined
  }

  /** The allowed signer whose fresh status names this peer id; of several the one that has done so for longest. */
  findSigner(peerId: string): Address | undefined {
    return this.getSigners(peerId)[0]
  }

  /** All allowed signers whose fresh status names this peer id: any signer may name the peer of another. */
  getSigners(peerId: string): readonly Address[] {
    this.#expire()
    return [...(this.#signersByPeer.get(peerId) ?? [])]
  }

  /** The peer ids that the fresh statuses of allowed signers name. */
  getSignerPeers(): readonly string[] {
    this.#expire()
    return [...this.#signersByPeer.keys()]
  }

  /**
   * Whether a peer receives the messages that `author` publishes: the author runs this software, which publishes to all of
   * its peers, and the status of either one lists the other.
   *
   * Any signer can claim another signer's peer id, so all signers that claim a peer must agree. A signer that lies about
   * its connections therefore only keeps its own messages from others, or their messages from itself.
   */
  receivesFrom(peerId: string, author: string): boolean {
    if (!this.#allStatusesMatch(author, ({ agent }) => isGossipPriceAgent(agent))) return false
    return (
      this.#allStatusesMatch(author, ({ report }) => report.peers.includes(peerId)) ||
      this.#allStatusesMatch(peerId, ({ report }) => report.peers.includes(author))
    )
  }

  /** Whether at least one allowed signer claims a peer id, and the statuses of all that do pass the test. */
  #allStatusesMatch(peerId: string, test: (status: NodeStatus) => boolean): boolean {
    const statuses = this.getSigners(peerId).flatMap((signer) => this.#nodes.get(signer)?.status ?? [])
    return statuses.length > 0 && statuses.every(test)
  }

  /** Whether a signer named this peer id since this node started, and not many others since. */
  wasSignerPeer(peerId: string): boolean {
    for (const peers of this.#remembered.values()) if (peers.includes(peerId)) return true
    return false
  }

  /** All nodes whose status is fresh. */
  getNodes(): readonly KnownNode[] {
    this.#expire()
    return [...this.#nodes.values()]
  }

  /** How often a node of this network sends its status, milliseconds: by the number of signers online, which all know. */
  getStatusIntervalMs(): number {
    const nodes = this.#options.isConnected === undefined ? this.#listed : this.#nodes.size - this.#listed
    return Math.max(STATUS_INTERVAL_MS, STATUS_INTERVAL_PER_NODE_MS * nodes)
  }

  /** Without a status for so long a node counts as gone, milliseconds. */
  getOfflineAfterMs(): number {
    return INTERVALS_UNTIL_GONE * this.getStatusIntervalMs()
  }

  /**
   * Whether there is room for another node. Where only connected peers are kept, one that has disconnected is removed for
   * it. Otherwise known signers keep their place: in an open network new ones cost nothing.
   */
  #makeRoom(listed: boolean): boolean {
    const { open, isConnected } = this.#options
    const unlistedLimit = isConnected === undefined ? UNLISTED_LIMIT : CONNECTED_LIMIT
    const isFull = listed ? open && this.#listed >= OPEN_LIMIT : this.#nodes.size - this.#listed >= unlistedLimit
    if (!isFull) return true
    const left = [...this.#nodes.values()].find(({ status }) => isConnected?.(status.peerId) === false)
    if (left !== undefined) this.#forget(left)
    return left !== undefined
  }

  /** @param options - `keepsPeer`: whether its signer still names the same peer, and stays ahead of those that named it later */
  #forget({ signer, listed, status: { peerId } }: KnownNode, { keepsPeer } = { keepsPeer: false }): void {
    this.#nodes.delete(signer)
    if (listed) this.#listed -= 1
    if (keepsPeer) return
    const signers = this.#signersByPeer.get(peerId)
    signers?.delete(signer)
    if (signers?.size === 0) this.#signersByPeer.delete(peerId)
  }

  #expire(): void {
    const oldestMs = this.#clock.now().monoMs - this.getOfflineAfterMs()
    for (const node of this.#nodes.values()) {
      if (node.receivedAtMs >= oldestMs) return
      this.#forget(node)
    }
  }
}
