import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import type { Libp2p } from 'libp2p'
import type { NodeOptions, TestNode } from './libp2p-network.ts'
import { freePorts } from '../ports.ts'

/** A node that does not listen, and announces an address at which it cannot be reached. */
export const HIDDEN: NodeOptions = { listen: [], announce: [`/ip4/127.0.0.1/tcp/${await freePorts(1)}`] }

interface Peer {
  readonly peerId: string
}

export function listConnections(node: TestNode, { peerId }: Peer): readonly string[] {
  return node.host
    .getConnections()
    .filter(({ remotePeer, status }) => remotePeer.toString() === peerId && status === 'open')
    .map(({ remoteAddr }) => remoteAddr.toString())
}

/** Dials a peer through another one. */
export function dialThrough(
  from: TestNode | Libp2p,
  relay: Peer & { readonly address: string },
  to: Peer,
): Promise<Connection> {
  const host = 'host' in from ? from.host : from
  return host.dial(multiaddr(`${relay.address}/p2p/${relay.peerId}/p2p-circuit/p2p/${to.peerId}`))
}
