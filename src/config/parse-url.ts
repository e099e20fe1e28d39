import { isIP } from 'node:net'
import { RpcUrlFromFile } from '../chain/rpc-url-file.ts'
import { ConnectionStringError, parseConnectionString } from '../lib/connection-string.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { SecretValue } from '../lib/secret-value.ts'
import { type Parser, rejectValue, allowFromFile, createIntegerParser, createListParser } from './parse.ts'

/** Where the HTTP API listens: not at all, exactly there, or on the first free port from there. */
export type HttpAddress =
  | { readonly kind: 'off' }
  | { readonly kind: 'exact' | 'first-free'; readonly host: string; readonly port: number }

const parsePort = createIntegerParser({ from: 0, to: 65_535 })

/** `HOST:PORT`, `[IPV6]:PORT`, or `:PORT` for all addresses of the machine. */
export const parseHttpAddress: Parser<HttpAddress> = (text) => {
  const [, ipv6, name, digits = ''] = /^(?:\[([^\]]*)\]|([^:/\s]*)):(\d+)$/.exec(text) ?? []
  const host = ipv6 ?? (name === '' ? '::' : (name ?? ''))
  const port = parsePort(digits)
  const isHost = ipv6 === undefined ? isIP(host) > 0 || isHostname(host) : isIP(ipv6) === 6
  if (isHost && 'value' in port) return { value: { kind: 'exact', host, port: port.value } }
  const [, meant] = /^(?:http:\/\/[^/:]*:)?(\d+)\/?$/.exec(text) ?? []
  return rejectValue('HOST:PORT, as 127.0.0.1:8080, or nothing at all for no HTTP', meant && `127.0.0.1:${meant}`)
}

/** Names or IP addresses of hosts, without a port; in lower case. */
export const parseHostNames: Parser<readonly string[]> = createListParser((text) => {
  if (isIP(text) > 0 || isHostname(text)) return { value: text.toLowerCase() }
  const [, meant] = /^(?:https?:\/\/)?([^/:\s]+)(?::\d+)?(?:\/.*)?$/i.exec(text) ?? []
  return rejectValue('a host name, as prices.example.com', meant)
})

export function isHostname(text: string): boolean {
  return /^(?=.{1,253}$)[a-z0-9_](?:[a-z0-9_-]{0,62})(?:\.[a-z0-9_](?:[a-z0-9_-]{0,62}))*\.?$/i.test(text)
}

const HTTP_URL = 'a URL that begins with http:// or https://'

export const parseHttpUrl: Parser<URL> = (text) => {
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1]?.toLowerCase()
  if (scheme === undefined) return rejectValue(HTTP_URL)
  if (scheme !== 'http' && scheme !== 'https') {
    const meant = findClosestName(scheme, ['http', 'https'])
    // What follows the scheme may hold a password.
    const rest = text.includes('@') ? '…' : text.slice(scheme.length + '://'.length)
    return rejectValue(HTTP_URL, meant && `${meant}://${rest}`)
  }
  if (!URL.canParse(text)) return rejectValue(`${HTTP_URL}; in a password, / ? # and @ are written %2F %3F %23 and %40`)
  const value = new URL(text)
  return value.hash === '' ? { value } : rejectValue(`${HTTP_URL}, without #; in a password it is written %23`)
}

/** Like {@link parseHttpUrl}, for a URL that no log may show. */
export const parseSecretUrl: Parser<SecretValue<URL>> = (text) => {
  const parsed = parseHttpUrl(text)
  return 'value' in parsed ? { value: new SecretValue(parsed.value) } : parsed
}

/** A URL of which every part is secret, or `@FILE` with it. */
export const parseRpcUrl: Parser<SecretValue<string>> = (text, files) => {
  const parsed = readRpcUrl(text, files)
  if ('faults' in parsed || !text.startsWith('@')) return parsed
  const readAgain = (): string | undefined => {
    const current = readRpcUrl(text, files)
    return 'value' in current ? current.value.reveal() : undefined
  }
  return { value: new RpcUrlFromFile(parsed.value.reveal(), text.slice(1), readAgain) }
}

const readRpcUrl: Parser<SecretValue<string>> = allowFromFile((text) => {
  const parsed = parseHttpUrl(text.trim())
  // Without a suggestion, which would repeat it.
  return 'value' in parsed
    ? { value: new SecretValue(text.trim()) }
    : rejectValue(parsed.faults[0]?.expected ?? HTTP_URL)
})

/** A connection string of a Postgres database, kept as it was written. */
export const parseDatabaseUrl: Parser<SecretValue<string>> = (text) => {
  try {
    parseConnectionString(text)
    return { value: new SecretValue(text) }
  } catch (error) {
    if (!(error instanceof ConnectionStringError)) throw error
    return rejectValue(error.message)
  }
}
