import type { PeerId } from '@libp2p/interface'
import { type KadDHT, type QueryEvent, kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { getInternal, replaceInternal } from '../internals.ts'

export const DHT_PROTOCOL = '/gossip-price/kad/1'

/** How often the DHT searches for this node's closest peers. The default is 5 minutes. */
const SELF_QUERY_INTERVAL_MS = 1_800_000
/** A search ends after this many responses. Each lists up to 20 peers, and storing their addresses is expensive. */
const RESPONSES_PER_SEARCH = 2

/** Private properties of the DHT, which its type declarations don't expose. */
interface DhtInternals {
  readonly routingTable: { pingContact(contact: { readonly peerId: PeerId }): Promise<boolean> }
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
    querySelfInterval: SELF_QUERY_INTERVAL_MS,
    // Query one peer at a time.
    alpha: 1,
  })
  return (components) => {
    const dht = create(components) as ReturnType<typeof create> & DhtInternals
    preventDials(dht, (peerId) => components.connectionManager.getConnections(peerId).length > 0)
    refuseRecords(dht)
    return dht
  }
}

/**
 * By default, the DHT dials every peer that it discovers, in order to ping or query it. When a whole network starts at once, those
 * handshakes all time out. Dialing is therefore left to the peer manager, which limits the rate of dials.
 */
function preventDials(dht: DhtInternals, isConnected: (peerId: PeerId) => boolean): void {
  const routingTable = getInternal(dht, 'routingTable')
  replaceInternal(routingTable, 'pingContact', ({ peerId }) => Promise.resolve(isConnected(peerId)))

  const network = getInternal(dht, 'network')
  const sendRequest = getInternal(network, 'sendRequest').bind(network)
  replaceInternal(network, 'sendRequest', async function* (to, ...rest) {
    if (isConnected(to)) yield* sendRequest(to, ...rest)
  })
}

/** Keeps only two request handlers. The others would store anybody's records and providers, in memory and without a limit. */
function refuseRecords(dht: DhtInternals): void {
  const rpc = getInternal(dht, 'rpc')
  const handlers = getInternal(rpc, 'handlers')
  replaceInternal(rpc, 'handlers', {
    FIND_NODE: getInternal(handlers, 'FIND_NODE'),
    PING: getInternal(handlers, 'PING'),
  })
}

/** Queries connected peers for the peers that are closest to a key. libp2p reports the results as `peer:discovery` events. */
export async function searchPeers(dht: KadDHT, key: Uint8Array, signal: AbortSignal): Promise<void> {
  let responses = 0
  for await (const event of dht.getClosestPeers(key, { signal })) {
    if (event.name === 'PEER_RESPONSE') responses += 1
    if (responses === RESPONSES_PER_SEARCH) return
  }
}
