import { isIP } from 'node:net'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Component, multiaddr } from '@multiformats/multiaddr'
import { getErrorMessage } from '../lib/errors.ts'
import { isHostname } from './parse-url.ts'
import { type Parser, rejectValue, createListParser } from './parse.ts'

const LISTEN = 'a multiaddr to listen on, as /ip4/0.0.0.0/tcp/8000, or /ip4/127.0.0.1/tcp/8001/ws behind an HTTPS proxy'
const DIAL =
  'a multiaddr to dial, as /ip4/192.0.2.7/tcp/8000, /dns4/HOST/tcp/8000/p2p/PEER-ID or /dns4/HOST/tcp/443/wss'
const NO_TLS =
  'no TLS here: a proxy ends it and passes on to /ws, and GP_ANNOUNCEADDR tells others of /dns4/HOST/tcp/443/wss'

/** Multiaddrs of this machine: an IP address and a TCP port, 0 for any free one, and `/ws` for WebSocket. */
export const parseListenAddresses = parseMultiaddrs(listenFault, ({ host, port, rest }) => {
  // This machine can listen on its own IP addresses only, and without TLS.
  const own = host === 'localhost' || isIP(host) > 0 ? host : '0.0.0.0'
  return formatMultiaddr({ host: own, port, rest: /^\/(?:tls\/)?wss?(?:\/|$)/.test(rest) ? '/ws' : '' })
})

/** Multiaddrs of other nodes: an IP address or a name, a TCP port, optionally WebSocket and a peer id. */
export const parseDialAddresses = parseMultiaddrs(dialFault)

/** Multiaddrs at which other nodes reach this one. */
export const parseAnnounceAddresses = parseMultiaddrs((text) =>
  /^\/ip(?:4\/0\.0\.0\.0|6\/::)\//.test(text)
    ? 'an address at which others reach this node, not one that stands for all of its own'
    : dialFault(text),
)

/** @param faultOf - what is expected in place of an invalid one; undefined for a valid one */
function parseMultiaddrs(
  faultOf: (text: string) => string | undefined,
  suggest = formatMultiaddr,
): Parser<readonly string[]> {
  return createListParser((text) => {
    const expected = faultOf(text)
    if (expected === undefined) return { value: text }
    const meant = readOtherNotation(text)
    return rejectValue(expected, meant && suggest(meant))
  })
}

function listenFault(text: string): string | undefined {
  const components = readMultiaddr(text)
  if (typeof components === 'string') return `${LISTEN} (${components})`
  const [host, tcp, ...rest] = components
  const transport = getTransport(rest)
  if (!/^ip[46]$/.test(host?.name ?? '') || tcp?.name !== 'tcp' || transport === undefined) return LISTEN
  return transport === 'wss' ? `${LISTEN} (${NO_TLS})` : undefined
}

function dialFault(text: string): string | undefined {
  const components = readMultiaddr(text)
  if (typeof components === 'string') return `${DIAL} (${components})`
  const [host, tcp, ...rest] = components
  const peer = rest.at(-1)?.name === 'p2p' ? rest.pop() : undefined
  const isHost = /^(?:ip[46]|dns[46]?)$/.test(host?.name ?? '')
  if (host === undefined || !isHost || tcp?.name !== 'tcp' || getTransport(rest) === undefined) return DIAL
  if (host.name.startsWith('dns') && !isHostname(host.value ?? '')) return `${DIAL} (invalid host name)`
  if (tcp.value === '0') return `${DIAL} (port 0 cannot be dialled)`
  return peer !== undefined && readPeerId(peer.value ?? '') === undefined ? `${DIAL} (invalid peer id)` : undefined
}

/** The transport over TCP, by what follows the port; undefined when it is not supported. */
function getTransport(components: readonly Component[]): 'plain' | 'ws' | 'wss' | undefined {
  const names = components.map(({ name }) => name).join('/')
  if (names === '') return 'plain'
  if (names === 'ws') return 'ws'
  return names === 'wss' || names === 'tls/ws' ? 'wss' : undefined
}

/** Peer ids, as they stand after /p2p/ in an address. */
export const parsePeerIds: Parser<readonly string[]> = createListParser((text) => {
  const value = readPeerId(text)
  const [, meant] = /\/p2p\/([^/\s]{1,100})\/?$/.exec(text) ?? []
  return value === undefined ? rejectValue('a peer id, as it stands after /p2p/ in an address', meant) : { value }
})

/** Reading base58 takes time that grows with the square of its length. */
const MAX_ADDRESS_LENGTH = 1_000

/** The components of a multiaddr, or why it is invalid. */
function readMultiaddr(text: string): readonly Component[] | string {
  if (text.length > MAX_ADDRESS_LENGTH) return `longer than ${MAX_ADDRESS_LENGTH} characters`
  try {
    return multiaddr(text).getComponents()
  } catch (error) {
    return getErrorMessage(error)
  }
}

/** A peer id in the spelling that libp2p prints. */
function readPeerId(text: string): string | undefined {
  if (text.length > MAX_ADDRESS_LENGTH) return undefined
  try {
    return peerIdFromString(text).toString()
  } catch {
    return undefined
  }
}

function formatMultiaddr({ host, port, rest }: OtherNotation): string {
  const name = host === 'localhost' ? '127.0.0.1' : host
  const kind = isIP(name) === 0 ? 'dns4' : `ip${isIP(name)}`
  return `/${kind}/${name}/tcp/${port}${rest}`
}

/** An address in another notation than that of multiaddrs, or a multiaddr with mistakes. */
interface OtherNotation {
  readonly host: string
  readonly port: string
  /** What follows the port: `/ws`, `/wss`, `/p2p/…`. */
  readonly rest: string
}

const DEFAULT_PORT = '8000'

/** The default port and the transport by the scheme of a URL. */
const SCHEMES: Readonly<Record<string, { readonly port: string; readonly rest: string }>> = {
  '': { port: DEFAULT_PORT, rest: '' },
  'tcp://': { port: DEFAULT_PORT, rest: '' },
  'http://': { port: DEFAULT_PORT, rest: '' },
  'ws://': { port: '80', rest: '/ws' },
  'wss://': { port: '443', rest: '/wss' },
  'https://': { port: '443', rest: '/wss' },
}

function readOtherNotation(text: string): OtherNotation | undefined {
  if (text.startsWith('/')) {
    // `/ip4/HOST/udp/PORT`, `/ip4/NAME/tcp/PORT`, `/dns4/HOST`, `/HOST/tcp/PORT` …
    const match = /^(?:\/(?:ip4|ip6|dns|dns4|dns6|dnsaddr))?\/([^/]+)(?:\/(?:tcp|udp)\/(\d+)(\/.+)?)?\/?$/.exec(text)
    const [, host, port = DEFAULT_PORT, rest = ''] = match ?? []
    return host === undefined ? undefined : { host, port, rest }
  }
  // `HOST:PORT`, `[IPV6]:PORT`, `:PORT`, `PORT`, `HOST`, or any of them as a URL.
  const [, scheme = '', place = ''] = /^([a-z]+:\/\/)?([^/\s]*)\/?$/i.exec(text) ?? []
  const known = SCHEMES[scheme.toLowerCase()]
  if (known === undefined || place === '') return undefined
  if (isIP(place) === 6) return { host: place, ...known }
  if (/^\d+$/.test(place)) return { host: '0.0.0.0', port: place, rest: known.rest }
  const match = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d+))?$/.exec(place)
  const [, ipv6, name = '', port = known.port] = match ?? []
  return match === null ? undefined : { host: ipv6 ?? (name || '0.0.0.0'), port, rest: known.rest }
}
