import { REDACTED } from '../../../lib/secret-value.ts'
import { decodeUrlComponent, encodeCredentials } from '../../../lib/http/url-credentials.ts'

/** Shorter components of a URL, such as `v3`, can't be secrets. Redacting them would only garble messages. */
const MIN_SECRET_LENGTH = 4

/** Removes the components of an RPC endpoint's URL from a message, because providers put API keys anywhere in the URL. */
export function redactSecrets(message: string, url: URL, { isHostSecret }: { readonly isHostSecret: boolean }): string {
  const { host, hostname, username, password, pathname, search, href } = url
  const segments = `${pathname}${search}`.split(/[/?&=]/)
  const components = [href, pathname, search, username, password, encodeCredentials(url), ...segments]
  if (isHostSecret) components.push(host, hostname)
  // A server may echo a component either as we sent it or decoded.
  const secretsLongestFirst = components
    .flatMap((component) => [component, decodeUrlComponent(component)])
    .filter((secret) => secret.length >= MIN_SECRET_LENGTH)
    .toSorted((a, b) => b.length - a.length)

  let redacted = message
  for (const secret of secretsLongestFirst) redacted = redacted.replaceAll(secret, REDACTED)
  return redacted
}
