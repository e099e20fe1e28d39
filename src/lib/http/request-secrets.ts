// Removes API keys from the text of a response, because servers like to repeat the key that they reject.

import { unescape } from 'node:querystring'
import { REDACTED } from '../secret-value.ts'
import { KEY_NAME, listUrlKeys } from './url-keys.ts'

interface SentRequest {
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  /** Values that are known to be secret, wherever they are in the request. */
  readonly secrets?: readonly string[]
}

const AUTHORIZATION = /^(?<scheme>[\w-]+) +(?<token>\S+)$/
/** A shorter secret is only redacted as a whole word, because it could be part of any other word by chance. */
const MIN_UNIQUE_LENGTH = 6

/** Use this only for messages. A parameter such as `token=ethereum` looks like a key, but the path to the price may need its value. */
export function redactSecrets(text: string, request: SentRequest): string {
  const secrets = listSecrets(request).filter((secret) => secret !== '')
  if (secrets.length === 0) return text
  // One secret may start with another.
  const patterns = secrets.toSorted((a, b) => b.length - a.length).map(toPattern)
  return text.replace(new RegExp(patterns.join('|'), 'gi'), REDACTED)
}

function listSecrets({ url, headers = {}, secrets = [] }: SentRequest): readonly string[] {
  const parsedUrl = new URL(url)
  const { searchParams, username, password } = parsedUrl
  const namedValues = [...searchParams, ...Object.entries(headers)].filter(([name]) => KEY_NAME.test(name))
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
