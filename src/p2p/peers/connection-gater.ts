import type { ConnectionGater, PeerId } from '@libp2p/interface'
import { DialError } from './dial-errors.ts'

/** Decides at runtime how peers are treated, based on their behavior and on whether they belong to a signer. */
export interface AccessPolicy {
  isBanned(peerId: string): boolean
  /** Called once for every inbound connection. By default, all peers that aren't banned are admitted. */
  admitsConnection?(peerId: string): boolean
  /** Whether the peer belongs to a known signer. By default, none does. */
  isSignerPeer?(peerId: string): boolean
  /** Whether the peer shares the limits of unknown peers. By default, none does. */
  isUnknownPeer?(peerId: string): boolean
  /** Returns a key that stays the same when a signer changes its peer id. The default is the peer id. */
  getAccount?(peerId: string): string
  /** Counts gossip from the peer, and returns for how many milliseconds to stop reading it. By default, there is no limit. */
  chargeGossip?(peerId: string, bytes: number): number
  /** Returns what this node adds to gossipsub's own score for the peer. The default is 0. */
  getScore?(peerId: string): number
}

/**
 * Creates the libp2p connection gater that enforces GP_ALLOWPEERS and the access policy.
 *
 * @param allowPeers - the only peer ids that may connect. If the list is empty, any peer may
 */
export function createConnectionGater(allowPeers: readonly string[], access?: AccessPolicy): ConnectionGater {
  const allowed = new Set(allowPeers)
  const isDenied = (peerId: { toString(): string }): boolean => {
    const id = peerId.toString()
    if (allowed.size > 0 && !allowed.has(id)) return true
    return access?.isBanned(id) === true
  }
  return {
    // In browsers, libp2p would otherwise refuse to dial private addresses and WebSockets without TLS.
    denyDialMultiaddr: () => false,
    denyDialPeer(peerId) {
      assertContainsKey(peerId)
      return isDenied(peerId)
    },
    denyOutboundEncryptedConnection: isDenied,
    // A relayed peer is checked twice: here with the id that the relay reports, and below like any other inbound peer.
    denyInboundRelayedConnection: (_relay, peerId) => isDenied(peerId),
    // This is the first hook that runs after the handshake has proven the peer's id.
    denyInboundEncryptedConnection(peerId) {
      if (isDenied(peerId)) return true
      const isAdmitted = access?.admitsConnection?.(peerId.toString()) ?? true
      return !isAdmitted
    },
  }
}

/**
 * If the dialed peer id is only the hash of a key, as with RSA, libp2p finishes the handshake before it notices that it has reached
 * somebody else. A peer could pass such handshakes on to a signer, who would take them for new connections from this node. The signer
 * would then close the real connection as surplus, and send its requests to that peer instead.
 */
function assertContainsKey({ publicKey }: PeerId): void {
  if (publicKey !== undefined) return
  throw new DialError('not-allowed', 'it is not a gossip-price node, whose peer ids start with 12D3KooW')
}
