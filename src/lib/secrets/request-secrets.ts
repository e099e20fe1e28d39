// Removes API keys from the text of a response, because servers like to repeat the key that they reject.

import { unescape } from 'node:querystring'
import { decodeUrlComponent, encodeCredentials } from '../http/url-credentials.ts'
import { SECRET_NAME } from './secret-names.ts'
import { REDACTED } from './secret-value.ts'
import { listUrlKeys } from './url-keys.ts'

interface SentRequest {
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  /** Values that are known to be secret, wherever they are in the request. */
  readonly secrets?: readonly string[]
}

const AUTHORIZATION = /^(?<scheme>[\w-]+) +(?<token>\S+)$/
/** A shorter secret is only redacted as a whole word, because it could be part of any other word by chance. */
const MIN_UNIQUE_LENGTH = 4

/** Use this only for messages. A parameter such as `token=ethereum` looks like a key, but the path to the price may need its value. */
export function redactSecrets(text: string, request: SentRequest): string {
  const secrets = [...new Set(listSecrets(request))].filter((secret) => secret !== '')
  if (secrets.length === 0) return text
  // One secret may start with another.
  const patterns = secrets.toSorted((a, b) => b.length - a.length).map(toPattern)
  // The lookahead also finds a secret that starts inside another one.
  const matches = text.matchAll(new RegExp(`(?=(${patterns.join('|')}))`, 'gi'))

  let redacted = ''
  let position = 0
  for (const match of matches) {
    const [, secret = ''] = match
    if (match.index >= position) redacted += text.slice(position, match.index) + REDACTED
    position = Math.max(position, match.index + secret.length)
  }
  return redacted + text.slice(position)
}

/** Lists the `secrets` of a URL that is secret as a whole, such as GP_RPC. Short components, such as `v3`, can't be keys. */
export function listUrlComponents(url: URL, { includeHost }: { readonly includeHost: boolean }): readonly string[] {
  const { host, hostname, username, password, pathname, search, href } = url
  const segments = `${pathname}${search}`.split(/[/?&=]/)
  const components = [href, pathname, search, username, password, encodeCredentials(url), ...segments]
  if (includeHost) components.push(host, hostname)
  // A server may repeat a component either as we sent it or decoded.
  return components
    .flatMap((component) => [component, decodeUrlComponent(component)])
    .filter(({ length }) => length >= MIN_UNIQUE_LENGTH)
}

function listSecrets({ url, headers = {}, secrets = [] }: SentRequest): readonly string[] {
  const parsedUrl = new URL(url)
  const { searchParams, username, password } = parsedUrl
  const namedValues = [...searchParams, ...Object.entries(headers)].filter(([name]) => SECRET_NAME.test(name))
  const hasUserInfo = username !== '' || password !== ''
  return [
    ...secrets,
    ...listUrlKeys(parsedUrl),
    ...namedValues.flatMap(([, value]) => splitCredentials(value)),
    ...(hasUserInfo ? listBasicSecrets(unescape(`${username}:${password}`)) : []),
  ]
}

/** A server may repeat only the token of `Bearer TOKEN`, or only one value of `a=1; b=2`. */
function splitCredentials(value: string): readonly string[] {
  const { scheme, token = value } = AUTHORIZATION.exec(value)?.groups ?? {}
  if (scheme?.toLowerCase() === 'basic') return [token, ...listBasicSecrets(Buffer.from(token, 'base64').toString())]
  const assignedValues = value.match(/(?<=="?)[^\s=;,"]+/g) ?? []
  return [value, token, ...assignedValues]
}

/** @param credentials - `USER:PASSWORD`. Some vendors expect the key as the user name. */
function listBasicSecrets(credentials: string): readonly string[] {
  const [user = ''] = credentials.split(':')
  const password = credentials.slice(user.length + 1)
  return [Buffer.from(credentials).toString('base64').replaceAll('=', ''), user, password]
}

function toPattern(secret: string): string {
  const pattern = secret.replace(/[^a-z\d]/gi, toSpellingsPattern)
  return secret.length < MIN_UNIQUE_LENGTH ? `(?<![a-z\\d])${pattern}(?![a-z\\d])` : pattern
}

/** Matches a punctuation character, also if it is escaped for JSON, a URL or HTML. In a query, `+` and a space are the same. */
function toSpellingsPattern(character: string): string {
  const equivalents = '+ '.includes(character) ? ['+', ' '] : [character]
  const spellings = equivalents.flatMap((equivalent) => {
    const unicodeEscape = `\\u${equivalent.charCodeAt(0).toString(16).padStart(4, '0')}`
    const percentEscape = Buffer.from(equivalent).toString('hex').replace(/../g, '%$&')
    return [`\\\\?${unicodeEscape}`, `\\${unicodeEscape}`, percentEscape]
  })
  return `(?:${spellings.join('|')}|&#?\\w{2,6};)`
}
