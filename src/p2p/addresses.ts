import { BlockList, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isPrivateIp } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'

/** Addresses of one peer that are stored and dialled. */
export const MAX_ADDRESSES_PER_PEER = 8
/** `networkInterfaces` can take one or two milliseconds, and addresses arrive by the hundred: its result is reused. */
const NETWORKS_TTL_MS = 10_000

/**
 * The addresses at which the peer at the other end of a connection can be dialled. The dialled address comes first, then
 * those on the host from which the peer is connected, then the others by reachability.
 *
 * The loopback address of another machine is left out, since it is our own, and so is text that is no host name: it
 * would reach terminals. A relayed connection does not show where the peer is, nor does an incoming WebSocket, which may
 * come from a proxy on this machine.
 *
 * @param connection - `remote`: the address at the other end; `announced`: where the peer says that it listens
 * @returns multiaddrs without `/p2p/…`, at most {@link MAX_ADDRESSES_PER_PEER}
 */
export function getDialableAddresses({
  direction,
  remote,
  announced,
}: {
  readonly direction: 'inbound' | 'outbound'
  readonly remote: string
  readonly announced: readonly string[]
}): string[] {
  const showsHost = !isRelayed(remote) && (direction === 'outbound' || !remote.includes('/ws'))
  const host = showsHost ? hostOf(remote) : undefined
  const usable = sortByReachability(announced.map(stripPeerId)).filter((address) => {
    if (!/^[!-~]+$/.test(address) || !address.includes('/tcp/') || isRelayed(address)) return false
    return !isLoopback(address) || hostOf(address) === host
  })
  const dialled = showsHost && direction === 'outbound' ? [stripPeerId(remote)] : []
  const sameHost = usable.filter((address) => hostOf(address) === host)
  return [...new Set([...dialled, ...sameHost, ...usable])].slice(0, MAX_ADDRESSES_PER_PEER)
}

/**
 * Names, public addresses and those of this machine's networks first; then private addresses of other networks, where
 * packets are usually dropped; then loopback addresses, which may be our own. What cannot be dialled is left out.
 */
export function sortByReachability(addresses: readonly string[]): string[] {
  const networks = ownNetworks()
  const rank = (address: string): number => {
    if (isLoopback(address)) return 2
    const host = hostOf(address)
    const isPrivate = isIP(host) !== 0 && isPrivateIp(host) === true
    return isPrivate && !networks.check(host, isIP(host) === 6 ? 'ipv6' : 'ipv4') ? 1 : 0
  }
  const usable = addresses.filter((address) => hostOf(address) !== '')
  const ranked = usable.map((address) => ({ address, rank: rank(address) }))
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ address }) => address)
}

let cached: { readonly networks: BlockList; readonly atMs: number } | undefined

/** The networks to which this machine is connected. */
function ownNetworks(): BlockList {
  const nowMs = performance.now()
  if (cached !== undefined && nowMs - cached.atMs < NETWORKS_TTL_MS) return cached.networks
  const networks = new BlockList()
  for (const { cidr, family } of Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])) {
    const [network, prefix] = cidr?.split('/') ?? []
    if (network !== undefined) networks.addSubnet(network, Number(prefix), family === 'IPv6' ? 'ipv6' : 'ipv4')
  }
  cached = { networks, atMs: nowMs }
  return networks
}

/** Whether an address leads through a relay. */
export function isRelayed(address: string): boolean {
  return address.includes('/p2p-circuit')
}

export function stripPeerId(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** The peer id at the end of an address, if there is one. */
export function findPeerId(address: string): string | undefined {
  return /\/p2p\/([^/]+)$/.exec(address)?.[1]
}

export function isLoopback(address: string): boolean {
  const host = hostOf(address)
  return host === '::1' || host === 'localhost' || /^127\.\d+\.\d+\.\d+$/.test(host)
}

/** Whether an address may be reached from anywhere: a name, or a public IP address. */
export function isPublic(address: string): boolean {
  const host = hostOf(address)
  return isIP(host) === 0 ? !isLoopback(address) : isPrivateIp(host) !== true
}

/** Empty when there is none, or the text cannot be parsed: peers can announce a host name with slashes in it. */
function hostOf(address: string): string {
  try {
    return multiaddr(address).getComponents()[0]?.value ?? ''
  } catch {
    return ''
  }
}
