import { isIP } from 'node:net'
import { RpcUrlFromFile } from '../core/sources/chain/rpc-url-file.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { ConnectionStringError, parseConnectionString } from '../lib/connection-string.ts'
import { isErr } from '../lib/result.ts'
import { EXPECTED_ONE_VARIABLE, hasSecondVariable } from '../lib/secrets/second-variable.ts'
import { SecretValue } from '../lib/secrets/secret-value.ts'
import { type Parser, allowFromFile, createIntegerParser, createListParser, rejectValue } from './parse.ts'

// This file contains the parsers for variables that hold URLs, host names and the address of the HTTP API.

const EXPECTED_HTTP_URL = 'a URL that begins with http:// or https://'

/** Where the HTTP API listens. `exact` requires that very port, while `first-free` uses the first free port from `port` upwards. */
export type HttpAddress =
  | { readonly kind: 'off' }
  | { readonly kind: 'exact' | 'first-free'; readonly host: string; readonly port: number }

const parsePort = createIntegerParser({ from: 0, to: 65_535 })

/** Parses `HOST:PORT`, `[IPV6]:PORT`, or `:PORT` for all of the machine's addresses. */
export const parseHttpAddress: Parser<HttpAddress> = (text) => {
  const { ipv6, name, port = '' } = /^(?:\[(?<ipv6>[^\]]*)\]|(?<name>[^:/\s]*)):(?<port>\d+)$/.exec(text)?.groups ?? {}
  const host = toListenHost(ipv6, name)
  const parsedPort = parsePort(port)
  if (host !== undefined && !isErr(parsedPort)) return { value: { kind: 'exact', host, port: parsedPort.value } }

  // The user may have given only a port, or a whole URL.
  const intendedPort = /^(?:http:\/\/[^/:]*:)?(?<port>\d+)\/?$/.exec(text)?.groups?.['port']
  const suggestion = intendedPort && `127.0.0.1:${intendedPort}`
  return rejectValue('HOST:PORT, for example 127.0.0.1:8080, or an empty value to turn HTTP off', suggestion)
}

/** Returns the host to listen on, given either the IPv6 address or the name from `HOST:PORT`. Returns undefined if it is invalid. */
function toListenHost(ipv6: string | undefined, name: string | undefined): string | undefined {
  if (ipv6 !== undefined) return isIP(ipv6) === 6 ? ipv6 : undefined
  if (name === '') return '::'
  return name !== undefined && isHostOrIp(name) ? name : undefined
}

/** Parses a list of host names or IP addresses without ports, and converts them to lower case. */
export const parseHostNames: Parser<readonly string[]> = createListParser((text) => {
  if (isHostOrIp(text)) return { value: text.toLowerCase() }
  const hostInUrl = /^(?:https?:\/\/)?(?<host>[^/:\s]+)(?::\d+)?(?:\/.*)?$/i.exec(text)?.groups?.['host']
  return rejectValue('a host name, for example prices.example.com', hostInUrl)
})

/** Parses an IP address. An IPv6 address may have brackets, as in Docker's port mappings. */
export const parseIpAddress: Parser<string> = (text) => {
  const address = text.replace(/^\[(?<ipv6>.*)\]$/, '$<ipv6>')
  return isIP(address) > 0 ? { value: address } : rejectValue('an IP address, for example 127.0.0.1')
}

function isHostOrIp(text: string): boolean {
  return isIP(text) > 0 || isHostname(text)
}

/** Whether the text is a DNS name: at most 253 characters, in labels of up to 63. Underscores are allowed too. */
export function isHostname(text: string): boolean {
  if (text.length > 253) return false
  const labels = text.replace(/\.$/, '').split('.')
  return labels.every((label) => /^\w[\w-]{0,62}$/.test(label))
}

export const parseHttpUrl: Parser<URL> = (text) => {
  // The other variable, which may be a key, would be sent to the server.
  if (hasSecondVariable(text)) return rejectValue(EXPECTED_ONE_VARIABLE)
  const scheme = /^(?<scheme>[a-z][a-z0-9+.-]*):\/\//i.exec(text)?.groups?.['scheme']?.toLowerCase()
  if (scheme === undefined) return rejectValue(EXPECTED_HTTP_URL)
  if (scheme !== 'http' && scheme !== 'https') {
    const intendedScheme = findClosestName(scheme, ['http', 'https'])
    // The suggestion must not repeat a password.
    const rest = text.includes('@') ? '…' : text.slice(scheme.length + '://'.length)
    return rejectValue(EXPECTED_HTTP_URL, intendedScheme && `${intendedScheme}://${rest}`)
  }

  const url = URL.parse(text)
  if (url === null) return rejectValue(`${EXPECTED_HTTP_URL}; in a password, write / ? # and @ as %2F %3F %23 and %40`)
  if (url.hash !== '') return rejectValue(`${EXPECTED_HTTP_URL}, without #; in a password, write it as %23`)
  return { value: url }
}

/** Like {@link parseHttpUrl}, but for a URL that must never appear in logs. */
export const parseSecretUrl: Parser<SecretValue<URL>> = (text) => {
  const parsed = parseHttpUrl(text)
  return isErr(parsed) ? parsed : { value: new SecretValue(parsed.value) }
}

/** Parses the URL of an RPC endpoint, and treats the whole URL as secret. With `@FILE`, the result can reload that file later. */
export const parseRpcUrl: Parser<SecretValue<string>> = (text, files) => {
  const parsed = parseRpcUrlOnce(text, files)
  if (isErr(parsed) || !text.startsWith('@')) return parsed

  const readAgain = (): string | undefined => {
    const current = parseRpcUrlOnce(text, files)
    return isErr(current) ? undefined : current.value.reveal()
  }
  return { value: new RpcUrlFromFile(parsed.value.reveal(), text.slice(1), readAgain) }
}

/** Parses the URL of an RPC endpoint. With `@FILE`, it reads the file once, and doesn't follow later changes. */
const parseRpcUrlOnce: Parser<SecretValue<string>> = allowFromFile((content) => {
  const url = content.trim()
  const parsed = parseHttpUrl(url)
  // The suggestion is dropped, because it would repeat the secret URL.
  if (isErr(parsed)) return rejectValue(parsed.error[0]?.expected ?? EXPECTED_HTTP_URL)
  return { value: new SecretValue(url) }
})

/** Validates a Postgres connection string, and returns it unchanged. */
export const parseDatabaseUrl: Parser<SecretValue<string>> = (text) => {
  try {
    parseConnectionString(text)
    return { value: new SecretValue(text) }
  } catch (error) {
    if (!(error instanceof ConnectionStringError)) throw error
    return rejectValue(error.message)
  }
}
