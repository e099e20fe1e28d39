import { BlockList, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { Address, PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { isPrivateIp } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { hostLookups } from '../../lib/host-lookups.ts'

/** The number of addresses that are dialed for one peer. */
export const MAX_ADDRESSES_PER_PEER = 8
/** How many addresses of one peer libp2p's peer store keeps, which are the first that it gets. */
export const MAX_STORED_ADDRESSES: number = 2 * MAX_ADDRESSES_PER_PEER
/** How long the result of `networkInterfaces` is cached. A call takes a millisecond or two, and peers send hundreds of addresses. */
const LOCAL_NETWORKS_TTL_MS = 10_000

const PRINTABLE_ASCII = /^[!-~]+$/
const TRAILING_PEER_ID = /\/p2p\/(?<peerId>[^/]+)$/
/** An address with a host name and without TLS, which would need the name to check the certificate. */
const PLAIN_DNS_ADDRESS = /^\/dns(?<family>[46]?)\/(?<name>[^/]+)(?<rest>\/tcp\/\d+(?:\/ws)?(?:\/p2p\/[^/]+)?)$/
const IPV4_LOOPBACK = /^127\.\d+\.\d+\.\d+$/

/** The order in which addresses are dialed. */
const DIAL_RANK = {
  /** Host names, public addresses, and addresses in a network that this machine is connected to. */
  reachable: 0,
  /** Packets to a private address in some other network are usually dropped. */
  foreignPrivate: 1,
  /** A loopback address may lead to this node's own machine instead of the peer's. */
  loopback: 2,
} as const

interface ConnectionAddresses {
  readonly direction: 'inbound' | 'outbound'
  /** The multiaddr at the other end of the connection. */
  readonly remote: string
  /** The multiaddrs that the peer announces as its listen addresses. */
  readonly announced: readonly string[]
}

/**
 * Returns the addresses at which a connected peer can be dialed in the future. The address that this node dialed comes first. It is
 * followed by the announced addresses that have the same host as the connection, and then by the others in order of reachability.
 *
 * @returns up to {@link MAX_ADDRESSES_PER_PEER} multiaddrs, without `/p2p/…`
 */
export function getDialableAddresses({ direction, remote, announced }: ConnectionAddresses): string[] {
  // A relayed connection doesn't reveal the peer's host. Neither does an inbound WebSocket, which may come from a local proxy.
  const mayBeProxied = direction === 'inbound' && remote.includes('/ws')
  const revealsHost = !isRelayed(remote) && !mayBeProxied
  const peerHost = revealsHost ? getHost(remote) : undefined

  const usable = sortByReachability(announced.map(stripPeerId)).filter((address) => {
    // Addresses are printed in terminals, so a host name must not contain control characters.
    if (!PRINTABLE_ASCII.test(address)) return false
    if (!address.includes('/tcp/') || isRelayed(address)) return false
    // The loopback address of a peer on another machine would lead to this machine.
    return !isLoopback(address) || getHost(address) === peerHost
  })
  const dialed = revealsHost && direction === 'outbound' ? [stripPeerId(remote)] : []
  const onPeerHost = usable.filter((address) => getHost(address) === peerHost)
  return [...new Set([...dialed, ...onPeerHost, ...usable])].slice(0, MAX_ADDRESSES_PER_PEER)
}

/** Sorts addresses by {@link DIAL_RANK}, and drops those that can't be parsed. */
export function sortByReachability(addresses: readonly string[]): string[] {
  const localNetworks = getLocalNetworks()
  return addresses
    .filter((address) => getHost(address) !== '')
    .map((address) => ({ address, rank: getDialRank(address, localNetworks) }))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ address }) => address)
}

function getDialRank(address: string, localNetworks: BlockList): number {
  if (isLoopback(address)) return DIAL_RANK.loopback
  const host = getHost(address)
  const ipVersion = isIP(host)
  const isHostName = ipVersion === 0
  if (isHostName || isPrivateIp(host) !== true) return DIAL_RANK.reachable
  const isInLocalNetwork = localNetworks.check(host, ipVersion === 6 ? 'ipv6' : 'ipv4')
  return isInLocalNetwork ? DIAL_RANK.reachable : DIAL_RANK.foreignPrivate
}

let cache: { readonly networks: BlockList; readonly atMs: number } | undefined

/** Returns the subnets that this machine is connected to. The `BlockList` serves only as a set of subnets, and blocks nothing. */
function getLocalNetworks(): BlockList {
  const nowMs = performance.now()
  if (cache !== undefined && nowMs - cache.atMs < LOCAL_NETWORKS_TTL_MS) return cache.networks

  const networks = new BlockList()
  const interfaceAddresses = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  for (const { cidr, family } of interfaceAddresses) {
    const [network, prefixLength] = cidr?.split('/') ?? []
    if (network !== undefined) networks.addSubnet(network, Number(prefixLength), family === 'IPv6' ? 'ipv6' : 'ipv4')
  }
  cache = { networks, atMs: nowMs }
  return networks
}

/** Whether an address goes through a circuit relay. */
export function isRelayed(address: string): boolean {
  return address.includes('/p2p-circuit')
}

export function stripPeerId(address: string): string {
  return address.replace(TRAILING_PEER_ID, '')
}

/** Returns the peer id at the end of an address, if there is one. */
export function findPeerId(address: string): string | undefined {
  return TRAILING_PEER_ID.exec(address)?.groups?.['peerId']
}

export function isLoopback(address: string): boolean {
  const host = getHost(address)
  return host === '::1' || host === 'localhost' || IPV4_LOOPBACK.test(host)
}

/** A wildcard is meant for listening. Dialing it leads to the local machine. */
export function isWildcard(address: string): boolean {
  return ['0.0.0.0', '::'].includes(getHost(address))
}

/** Whether an address may be reachable from anywhere, because it has a host name or a public IP address. */
export function isPublic(address: string): boolean {
  const host = getHost(address)
  const isHostName = isIP(host) === 0
  if (isHostName) return !isLoopback(address)
  return isPrivateIp(host) !== true
}

export function hasHostName(address: string): boolean {
  return address.startsWith('/dns')
}

/**
 * Returns a multiaddr for each IP address of a host name, in the same order on every node. A dial of the name itself connects only
 * to the first one that accepts. An address that can't do without its name is returned unchanged.
 */
export async function resolveHostName(address: string): Promise<string[]> {
  const { family, name, rest } = PLAIN_DNS_ADDRESS.exec(address)?.groups ?? {}
  if (name === undefined) return [address]
  const results = await hostLookups.getAddresses(name, { family: Number(family) })
  return results.map((result) => `/ip${result.family}/${result.address}${rest}`).toSorted()
}

/** Returns the IP address or host name in a multiaddr, or an empty string if there is none. */
function getHost(address: string): string {
  try {
    return multiaddr(address).getComponents()[0]?.value ?? ''
  } catch {
    // Peers can announce a host name that contains slashes, and the text form of such an address can't be parsed.
    return ''
  }
}

/** Keeps addresses in the given order, except that loopback addresses go last, because they may lead to this node's own machine. */
export function compareLoopbackLast(a: Address, b: Address): -1 | 0 | 1 {
  const isALoopback = isLoopback(a.multiaddr.toString())
  const isBLoopback = isLoopback(b.multiaddr.toString())
  if (isALoopback === isBLoopback) return 0
  return isALoopback ? 1 : -1
}

/** An announced address doesn't need a peer id, but it must not end with the id of another node. */
export function assertLocalPeerId(peerId: PeerId, address: string): void {
  const announcedId = findPeerId(address)
  if (announcedId === undefined || peerIdFromString(announcedId).equals(peerId)) return
  throw new Error(
    `GP_ANNOUNCEADDR: ${address} has the wrong peer id, because this node is ${peerId.toString()}; remove the /p2p/… part`,
  )
}
