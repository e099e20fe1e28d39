// The filter that every log line and every command's error passes through.

import { SECRET_PARAMETER_PATTERN } from './secret-names.ts'
import { REDACTED } from './secret-value.ts'

/** Captures a URL's scheme, its user name, and the colon that precedes any password. The match extends to the last `@`. */
const USER_INFO = /\b([a-z][a-z0-9+.-]*:\/\/)([^\s@/:]*)(:?)\S*@/gi
/** In `?aB3sigX9==`, what looks like a name is the key. Giving it a value would stop `redactUrlKeys` from hiding it. */
const BASE64_PADDING = String.raw`==?['"]?[.,;)]?(?:[&\s]|$)`
const SECRET_PARAMETER = new RegExp(
  String.raw`(?<prefix>[?&;#]${SECRET_PARAMETER_PATTERN}(?!${BASE64_PADDING})=)[^&\s]*`,
  'gi',
)
/** Matches a secret variable that has become part of a URL, because the two share a line of `.env`. */
const SECRET_VARIABLE =
  /(?<prefix>(?:GP_(?:PRIVATEKEY|NETWORKKEY|JOIN|RPC)|PGPASSWORD| \w+_(?:KEY|TOKEN|SECRET|PASSWORD))=)(?!@FILE|VALUE)\S+/g

/** Redacts the passwords and tokens in all URLs within a string. */
export function redactUrls(text: string): string {
  return text
    .replace(USER_INFO, (_, scheme: string, user: string, colon: string) => redactUserInfo(scheme, user, colon))
    .replace(SECRET_VARIABLE, `$<prefix>${REDACTED}`)
    .replace(SECRET_PARAMETER, redactParameter)
}

/** @param prefix - the separator, the name and the first `=` */
function redactParameter(parameter: string, prefix: string): string {
  // In `?aB3sigX9==#top`, the secret could be on either side of the padding.
  const mayBePaddedKey = parameter.startsWith(`${prefix}=`)
  const separator = prefix.charAt(0)
  return (mayBePaddedKey ? separator : prefix) + REDACTED
}

/**
 * Returns the beginning of a URL, up to and including its `@`, with the secret redacted.
 *
 * @param colon - `:` if the URL has a password, and empty otherwise
 */
export function redactUserInfo(scheme: string, user: string, colon: string): string {
  const hasPassword = colon !== ''
  if (hasPassword) return `${scheme}${user}:${REDACTED}@`

  // A user name without a password may be an API token, except in a database URL.
  const isDatabaseUrl = /^postgres/i.test(scheme)
  return `${scheme}${isDatabaseUrl ? user : REDACTED}@`
}
