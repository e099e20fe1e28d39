import type { ConnectionGater } from '@libp2p/interface'

/** Who may be connected, beyond what is configured. */
export interface AccessPolicy {
  isBanned(peerId: string): boolean
  /** Asked once for every incoming connection. @default all that are not banned */
  admitsConnection?(peerId: string): boolean
  /** Whether the peer belongs to a known signer. @default for none */
  isSignerPeer?(peerId: string): boolean
  /** What this node adds to gossipsub's own score of a peer. @default 0 */
  getScore?(peerId: string): number
}

/** @param allowPeers - peer ids; if there are any, nobody else is connected */
export function createConnectionGater(allowPeers: readonly string[], access?: AccessPolicy): ConnectionGater {
  const allowed = new Set(allowPeers)
  const isDenied = (peerId: { toString(): string }): boolean => {
    const id = peerId.toString()
    return (allowed.size > 0 && !allowed.has(id)) || access?.isBanned(id) === true
  }
  return {
    // In browsers, libp2p's default leaves out private addresses and WebSockets without TLS.
    denyDialMultiaddr: () => false,
    denyDialPeer: isDenied,
    denyOutboundEncryptedConnection: isDenied,
    // A relayed peer is checked twice: by the id that the relay gives, then as any other.
    denyInboundRelayedConnection: (_relay, peerId) => isDenied(peerId),
    // The first check after the handshake has proved the peer's id.
    denyInboundEncryptedConnection: (peerId) =>
      isDenied(peerId) || access?.admitsConnection?.(peerId.toString()) === false,
  }
}
