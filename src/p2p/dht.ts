import type { PeerId } from '@libp2p/interface'
import { type KadDHT, type QueryEvent, kadDHT, passthroughMapper } from '@libp2p/kad-dht'

export const DHT_PROTOCOL = '/gossip-price/kad/1'

/** How often the DHT maintains its routing table. The library's defaults are 5 minutes, and 5 seconds for the closest peers. */
const DHT_REFRESH_MS = 1_800_000
/** A search ends after this many responses. Each lists up to 20 peers, and storing their addresses is expensive. */
const RESPONSES_PER_SEARCH = 2

/** Private properties of the DHT, which its type declarations don't expose. */
interface DhtInternals {
  readonly routingTable: {
    readonly closestPeerTagger: { refreshInterval: number }
    pingContact(contact: { readonly peerId: PeerId }): Promise<boolean>
  }
  readonly routingTableRefresh: { refreshTable: () => void }
  readonly network: { sendRequest(to: PeerId, ...rest: readonly unknown[]): AsyncGenerator<QueryEvent> }
  readonly rpc: { handlers: Readonly<Record<string, unknown>> }
}

/** Creates a DHT that only finds peers. It stores no records, and never opens a connection itself. */
export function createDht({ clientMode }: { readonly clientMode: boolean }): ReturnType<typeof kadDHT> {
  const create = kadDHT({
    protocol: DHT_PROTOCOL,
    clientMode,
    // The default mapper drops private addresses, which would break every local cluster and container network.
    peerInfoMapper: passthroughMapper,
    // The first query starts as soon as there is a peer to send it to.
    initialQuerySelfInterval: 100,
    querySelfInterval: DHT_REFRESH_MS,
    // Query one peer at a time.
    alpha: 1,
  })
  return (components) => {
    const dht = create(components)
    const { routingTable, routingTableRefresh, network, rpc } = dht as unknown as DhtInternals

    // Refresh the routing table as little as possible, because refreshing would keep a small network busy all the time. The peer
    // manager searches whenever it needs peers.
    routingTable.closestPeerTagger.refreshInterval = DHT_REFRESH_MS
    routingTableRefresh.refreshTable = () => undefined

    // By default, the DHT dials every peer that it discovers, in order to ping or query it. When a whole network starts at once, those
    // handshakes all time out. Dialing is therefore left to the peer manager, which limits the rate of dials.
    const isConnected = (peerId: PeerId): boolean => components.connectionManager.getConnections(peerId).length > 0
    routingTable.pingContact = ({ peerId }) => Promise.resolve(isConnected(peerId))
    const sendRequest = network.sendRequest.bind(network)
    network.sendRequest = async function* (to, ...rest) {
      if (isConnected(to)) yield* sendRequest(to, ...rest)
    }

    // Keep only these two request handlers. The others would store anybody's records and providers, in memory and without a limit.
    const { FIND_NODE, PING } = rpc.handlers
    rpc.handlers = { FIND_NODE, PING }
    return dht
  }
}

/** Queries connected peers for the peers that are closest to a key. libp2p reports the results as `peer:discovery` events. */
export async function searchPeers(dht: KadDHT, key: Uint8Array, signal: AbortSignal): Promise<void> {
  let responses = 0
  for await (const event of dht.getClosestPeers(key, { signal })) {
    if (event.name === 'PEER_RESPONSE') responses += 1
    if (responses === RESPONSES_PER_SEARCH) return
  }
}
