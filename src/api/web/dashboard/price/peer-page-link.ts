import { isLoopback } from '../../../../lib/http/loopback.ts'

interface PeerPageTarget {
  /** The multiaddrs that the node listens on. */
  readonly addresses: readonly string[]
  /** The network's fingerprint, against which the peer page verifies prices. */
  readonly pin: string
}

interface PeerPageLink {
  readonly link: string
  /** True if the link has a loopback address, and therefore works only on the node's machine. */
  readonly isLocal: boolean
}

const WEB_SOCKET_MULTIADDR = /^\/ip4\/(?<host>[\d.]+)\/tcp\/(?<port>\d+)\/ws\b/

/**
 * Builds a link to `/peer`, the page that joins the network from a browser. If `nodeUrl` has a loopback address but the node
 * also listens on another address, the link uses the other address, so that it works on a phone too.
 */
export function buildPeerPageLink(nodeUrl: string, { addresses, pin }: PeerPageTarget): PeerPageLink {
  const url = new URL('peer', nodeUrl)
  url.hash = pin
  if (!isLoopback(url)) return { link: url.href, isLocal: false }

  const externalHost = findExternalHost(addresses, url.port)
  if (externalHost === undefined) return { link: url.href, isLocal: true }
  url.hostname = externalHost
  return { link: url.href, isLocal: false }
}

/** Finds a non-loopback IPv4 address on which the node's HTTP server accepts WebSocket connections. */
function findExternalHost(addresses: readonly string[], httpPort: string): string | undefined {
  for (const address of addresses) {
    const { host, port } = WEB_SOCKET_MULTIADDR.exec(address)?.groups ?? {}
    if (host !== undefined && port === httpPort && !isLoopback({ hostname: host })) return host
  }
  return undefined
}
