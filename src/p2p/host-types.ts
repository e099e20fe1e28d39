import type { Identify } from '@libp2p/identify'
import type { Libp2p } from '@libp2p/interface'
import type { KadDHT } from '@libp2p/kad-dht'
import type { Ping } from '@libp2p/ping'
import type { Components } from '../lib/components.ts'
import type { Gossipsub } from './gossip/gossipsub.ts'
import type { ReadScheduler } from './limits/read-scheduler.ts'
import type { UnknownPeerBudget } from './limits/unknown-peer-budget.ts'
import type { ConnectedPeers } from './peers/connected-peers.ts'
import type { SharedHttpServer } from './transport/websocket-transport.ts'

/** A libp2p node with the services that gossip-price uses. `createHost` creates it. */
export type GossipHost = Libp2p<{
  readonly identify: Identify
  readonly connectedPeers: ConnectedPeers
  readonly ping: Ping
  readonly dht: KadDHT
  readonly pubsub: Gossipsub
  readonly unknownPeers: UnknownPeerBudget
  readonly metering: ReadScheduler
  readonly httpServer: SharedHttpServer
}>

/** The libp2p node, together with a selection of the shared components, such as the clock and the logger. */
export type HostComponents<Name extends keyof Components> = Pick<Components, Name> & { readonly host: GossipHost }
