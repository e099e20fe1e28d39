// Hides the secrets in what an operator has typed, which may be malformed or in the wrong variable.

import { couldBeKey, redactUrlKeys } from './url-keys.ts'
import { hasSecondVariable, removeSecondVariable } from './second-variable.ts'
import { isLikelyPath } from './secret-files.ts'
import { redactUrls, redactUserInfo } from './redact-urls.ts'
import { SECRET_PARAMETER_PATTERN } from './secret-names.ts'
import { REDACTED } from './secret-value.ts'

/**
 * How much of a variable's value is secret:
 *
 * - `whole`: all of it.
 * - `url-password`: the credentials and API keys in its URL.
 * - `url-list`: the same, in each of its comma-separated URLs.
 * - `file-name`: nothing if it is the path of a file, and otherwise all of it, since it may be that file's secret.
 */
export type Secrecy = 'whole' | 'url-password' | 'url-list' | 'file-name'

/** Matches anything that could be a private key, a network key or an invitation. */
const KEY = /[\da-f]{64,}|\bgp1[a-z\d]{50,}/gi
const SECRET_SETTING_NAME = new RegExp(String.raw`${SECRET_PARAMETER_PATTERN}\s*=`, 'gi')
/** The value extends to the next parameter, because a password may contain any separator. */
const SECRET_SETTING = new RegExp(String.raw`(?<prefix>${SECRET_SETTING_NAME.source}).*?(?=&[\w-]+=|$)`, 'gis')
const SECRET_AFTER_HOST = new RegExp(String.raw`^[^/?]*[/?].*(?:passfile|${SECRET_PARAMETER_PATTERN})=`, 'is')
const PASSFILE_SETTING = /(?<=passfile=)[^&]+/g
const HTTP_URL = /\bhttps?:\/\/[^\s'"]*[^\s'",.;)]/gi

/** Removes the secrets from a value. Keys and passwords are removed from every value, in case they are in the wrong variable. */
export function redact(text: string, secrecy?: Secrecy): string {
  if (text === '') return ''
  if (secrecy === 'whole') return REDACTED
  if (hasSecondVariable(text)) return `${redact(removeSecondVariable(text).trimEnd(), secrecy)} ${REDACTED}`
  if (secrecy === 'file-name') return isLikelyPath(text.replace(/^@/, '')) ? text : REDACTED
  if (secrecy === 'url-list') return text.replace(/[^,\s][^,]*/g, (url) => redact(url, 'url-password'))

  return (secrecy === 'url-password' ? redactSingleUrl(text) : redactOtherValue(text))
    .replace(KEY, REDACTED)
    .replace(SECRET_SETTING, `$<prefix>${REDACTED}`)
    .replace(PASSFILE_SETTING, (path) => redact(path, 'file-name'))
}

/** Removes keys and the secrets of URLs from a sentence. Unlike {@link redact}, it keeps advice such as `NAME=VALUE`. */
export function redactMessage(text: string): string {
  return redactUrls(text).replace(HTTP_URL, redactHttpUrl).replace(KEY, REDACTED)
}

function redactOtherValue(text: string): string {
  const redacted = redactMessage(text)
  // Once the name of a secret setting has been hidden as part of a key, we can no longer find the rest of its value.
  return countSecretSettings(redacted) < countSecretSettings(text) ? REDACTED : redacted
}

function countSecretSettings(text: string): number {
  return text.match(SECRET_SETTING_NAME)?.length ?? 0
}

/** Removes the secrets from a value that is supposed to be a single URL, but may be malformed. */
function redactSingleUrl(text: string): string {
  const scheme = /^[a-z][a-z0-9+.-]*:\/\//i.exec(text)?.[0]
  // A value that isn't a URL at all may be a bare password.
  if (scheme === undefined) return REDACTED
  const url = redactPassword(text, scheme)
  return /^postgres/i.test(scheme) ? url : redactHttpUrl(url)
}

function redactPassword(url: string, scheme: string): string {
  // A password that isn't percent-encoded can contain `@` itself, so we assume that it extends to the last `@`.
  const atIndex = url.lastIndexOf('@')
  if (atIndex === -1) return URL.canParse(url) ? url : scheme + REDACTED

  const userInfo = url.slice(scheme.length, atIndex)
  // In `/prices?password=P@ssword`, the secret continues after the `@`.
  if (SECRET_AFTER_HOST.test(userInfo)) return scheme + REDACTED

  const { user = '', colon = '' } = /^(?<user>[^@/?#:]*)(?<colon>:?)/.exec(userInfo)?.groups ?? {}
  return redactUserInfo(scheme, user, colon) + url.slice(atIndex + 1)
}

/** @param url - its password is already redacted. Some vendors expect the key as the user name. */
function redactHttpUrl(url: string): string {
  return redactUrlKeys(url).replace(/(?<=:\/\/)[^@/:]+(?=:[^@/]*@)/, (user) => (couldBeKey(user) ? REDACTED : user))
}
