import { isIP } from 'node:net'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Component, multiaddr } from '@multiformats/multiaddr'
import { getErrorMessage } from '../lib/errors.ts'
import { type Err, type Result, isErr } from '../lib/result.ts'
import { isHostname } from './parse-url.ts'
import { type Parser, createListParser, rejectValue } from './parse.ts'

// This file contains the parsers for libp2p addresses (multiaddrs) and peer ids. People often write an address as HOST:PORT or as a
// URL instead, so the parsers suggest the multiaddr that was probably meant.

const EXPECTED_LISTEN_ADDRESS =
  'a multiaddr to listen on, for example /ip4/0.0.0.0/tcp/8000, or /ip4/127.0.0.1/tcp/8001/ws behind an HTTPS proxy'
const EXPECTED_DIAL_ADDRESS =
  'a multiaddr to dial, for example /ip4/192.0.2.7/tcp/8000, /dns4/HOST/tcp/8000/p2p/PEER-ID or /dns4/HOST/tcp/443/wss'
const TLS_NOT_SUPPORTED =
  'TLS is not supported here: let a proxy terminate it and forward to /ws, and set GP_ANNOUNCEADDR to /dns4/HOST/tcp/443/wss'

/** Longer input is rejected without parsing it, because decoding base58 takes quadratic time. */
const MAX_ADDRESS_LENGTH = 1_000
const DEFAULT_PORT = '8000'

/** The host and port that the user probably meant by an invalid address. */
interface GuessedAddress {
  readonly host: string
  readonly port: string
  /** Whatever follows the port in a multiaddr, such as `/ws`, `/wss` or `/p2p/…`. */
  readonly suffix: string
}

const DEFAULTS_BY_SCHEME: Readonly<Record<string, Omit<GuessedAddress, 'host'>>> = {
  '': { port: DEFAULT_PORT, suffix: '' },
  'tcp://': { port: DEFAULT_PORT, suffix: '' },
  'http://': { port: DEFAULT_PORT, suffix: '' },
  'ws://': { port: '80', suffix: '/ws' },
  'wss://': { port: '443', suffix: '/wss' },
  'https://': { port: '443', suffix: '/wss' },
}

/** Matches multiaddrs with common mistakes, such as `/ip4/HOST/udp/PORT`, `/ip4/NAME/tcp/PORT`, `/dns4/HOST` or `/HOST/tcp/PORT`. */
const SLOPPY_MULTIADDR =
  /^(?:\/(?:ip4|ip6|dns|dns4|dns6|dnsaddr))?\/(?<host>[^/]+)(?:\/(?:tcp|udp)\/(?<port>\d+)(?<suffix>\/.+)?)?\/?$/
const URL_WITHOUT_PATH = /^(?<scheme>[a-z]+:\/\/)?(?<authority>[^/\s]*)\/?$/i
/** Matches `HOST:PORT`, `[IPV6]:PORT`, `:PORT` and `HOST`. */
const HOST_AND_PORT = /^(?:\[(?<ipv6>[^\]]+)\]|(?<name>[^:[\]]*))(?::(?<port>\d+))?$/

/** Parses the addresses to listen on. Each has an IP address, a TCP port (0 for any free one), and optionally `/ws` for WebSocket. */
export const parseListenAddresses = createMultiaddrListParser(validateListenAddress, suggestListenAddress)

/** Parses the addresses of other nodes. Each has an IP address or host name, a TCP port, and optionally WebSocket and a peer id. */
export const parseDialAddresses = createMultiaddrListParser(validateDialAddress, formatMultiaddr)

/** Parses the addresses at which other nodes can reach this one. */
export const parseAnnounceAddresses = createMultiaddrListParser(validateAnnounceAddress, formatMultiaddr)

export const parsePeerIds: Parser<readonly string[]> = createListParser((text) => {
  const peerId = normalizePeerId(text)
  if (peerId !== undefined) return { value: peerId }
  // The user may have pasted a whole multiaddr.
  const suggestion = /\/p2p\/(?<peerId>[^/\s]{1,100})\/?$/.exec(text)?.groups?.['peerId']
  return rejectValue('a peer id, which is the part after /p2p/ in an address', suggestion)
})

/** @param validate - returns an error that describes the expected format, or undefined if the address is valid */
function createMultiaddrListParser(
  validate: (text: string) => Err | undefined,
  suggest: (guess: GuessedAddress) => string,
): Parser<readonly string[]> {
  return createListParser((text) => {
    const invalid = validate(text)
    if (invalid === undefined) return { value: text }
    const guess = guessAddress(text)
    return rejectValue(invalid.error, guess && suggest(guess))
  })
}

function validateListenAddress(text: string): Err | undefined {
  const components = parseMultiaddr(text)
  if (isErr(components)) return { error: `${EXPECTED_LISTEN_ADDRESS} (${components.error})` }

  const [host, tcp, ...transportComponents] = components
  const isIpAddress = host?.name === 'ip4' || host?.name === 'ip6'
  const transport = getTransport(transportComponents)
  if (!isIpAddress || tcp?.name !== 'tcp' || transport === undefined) return { error: EXPECTED_LISTEN_ADDRESS }
  if (transport === 'wss') return { error: `${EXPECTED_LISTEN_ADDRESS} (${TLS_NOT_SUPPORTED})` }
  return undefined
}

function validateDialAddress(text: string): Err | undefined {
  const reject = (reason: string): Err => ({ error: `${EXPECTED_DIAL_ADDRESS} (${reason})` })
  const components = parseMultiaddr(text)
  if (isErr(components)) return reject(components.error)

  const [host, tcp, ...rest] = components
  const peer = rest.at(-1)?.name === 'p2p' ? rest.at(-1) : undefined
  const transport = getTransport(peer === undefined ? rest : rest.slice(0, -1))
  const hasHost = host !== undefined && /^(?:ip[46]|dns[46]?)$/.test(host.name)
  if (!hasHost || tcp?.name !== 'tcp' || transport === undefined) return { error: EXPECTED_DIAL_ADDRESS }

  if (host.name.startsWith('dns') && !isHostname(host.value ?? '')) return reject('invalid host name')
  if (tcp.value === '0') return reject('port 0 cannot be dialed')
  if (peer !== undefined && normalizePeerId(peer.value ?? '') === undefined) return reject('invalid peer id')
  return undefined
}

function validateAnnounceAddress(text: string): Err | undefined {
  const isWildcard = text.startsWith('/ip4/0.0.0.0/') || text.startsWith('/ip6/::/')
  if (isWildcard) return { error: 'an address at which others can reach this node, not a wildcard address' }
  return validateDialAddress(text)
}

/** Identifies the transport from the components after the TCP port. Returns undefined if we don't support it. */
function getTransport(components: readonly Component[]): 'plain' | 'ws' | 'wss' | undefined {
  const protocols = components.map(({ name }) => name).join('/')
  if (protocols === '') return 'plain'
  if (protocols === 'ws') return 'ws'
  if (protocols === 'wss' || protocols === 'tls/ws') return 'wss'
  return undefined
}

function parseMultiaddr(text: string): Result<readonly Component[]> {
  if (text.length > MAX_ADDRESS_LENGTH) return { error: `longer than ${MAX_ADDRESS_LENGTH} characters` }
  try {
    return multiaddr(text).getComponents()
  } catch (error) {
    return { error: getErrorMessage(error) }
  }
}

/** Returns the peer id in the encoding that libp2p prints, or undefined if it is invalid. */
function normalizePeerId(text: string): string | undefined {
  if (text.length > MAX_ADDRESS_LENGTH) return undefined
  try {
    return peerIdFromString(text).toString()
  } catch {
    return undefined
  }
}

/** Tries to find a host and a port in a multiaddr with mistakes, in `HOST:PORT` and its variants, or in a URL. */
function guessAddress(text: string): GuessedAddress | undefined {
  if (text.startsWith('/')) {
    const { host, port = DEFAULT_PORT, suffix = '' } = SLOPPY_MULTIADDR.exec(text)?.groups ?? {}
    return host === undefined ? undefined : { host, port, suffix }
  }

  const { scheme = '', authority = '' } = URL_WITHOUT_PATH.exec(text)?.groups ?? {}
  const defaults = DEFAULTS_BY_SCHEME[scheme.toLowerCase()]
  if (defaults === undefined || authority === '') return undefined
  if (isIP(authority) === 6) return { ...defaults, host: authority }
  const isOnlyPort = /^\d+$/.test(authority)
  if (isOnlyPort) return { ...defaults, host: '0.0.0.0', port: authority }

  const groups = HOST_AND_PORT.exec(authority)?.groups
  if (groups === undefined) return undefined
  const { ipv6, name = '', port = defaults.port } = groups
  return { ...defaults, host: ipv6 ?? (name || '0.0.0.0'), port }
}

/** Suggests a listen address. A node can only listen on an IP address and without TLS, so host names and `wss` are replaced. */
function suggestListenAddress({ host, port, suffix }: GuessedAddress): string {
  const canListenOnHost = host === 'localhost' || isIP(host) > 0
  const isWebSocket = /^\/(?:tls\/)?wss?(?:\/|$)/.test(suffix)
  return formatMultiaddr({ host: canListenOnHost ? host : '0.0.0.0', port, suffix: isWebSocket ? '/ws' : '' })
}

function formatMultiaddr({ host, port, suffix }: GuessedAddress): string {
  const address = host === 'localhost' ? '127.0.0.1' : host
  const ipVersion = isIP(address)
  const protocol = ipVersion === 0 ? 'dns4' : `ip${ipVersion}`
  return `/${protocol}/${address}/tcp/${port}${suffix}`
}
