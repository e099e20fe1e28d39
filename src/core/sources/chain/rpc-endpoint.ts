import { REDACTED } from '../../../lib/secret-value.ts'

/** Shorter components of a URL, such as `v3`, can't be secrets. Redacting them would only garble messages. */
const MIN_SECRET_LENGTH = 4

/** An RPC endpoint's URL, prepared for a request. Providers put API keys anywhere in the URL, so never log any of these fields. */
export interface RpcEndpoint {
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  /** The components of the URL that must not appear in errors, longest first. */
  readonly secrets: readonly string[]
}

export function parseEndpoint(url: string, { isHostSecret }: { readonly isHostSecret: boolean }): RpcEndpoint {
  const { host, hostname, username, password, pathname, search, href } = new URL(url)
  const basicAuth = Buffer.from(`${decodeLeniently(username)}:${decodeLeniently(password)}`).toString('base64')

  const segments = `${pathname}${search}`.split(/[/?&=]/)
  const components = [href, pathname, search, username, password, basicAuth, ...segments]
  if (isHostSecret) components.push(host, hostname)
  // A server may echo a component either as we sent it or decoded.
  const secrets = components
    .flatMap((component) => [component, decodeLeniently(component)])
    .filter((secret) => secret.length >= MIN_SECRET_LENGTH)
    .toSorted((a, b) => b.length - a.length)

  // `fetch` rejects URLs that contain credentials, so they are moved to a header.
  const headers: Record<string, string> = { 'content-type': 'application/json', 'user-agent': 'gossip-price' }
  if (username !== '' || password !== '') headers['authorization'] = `Basic ${basicAuth}`
  const urlWithoutCredentials = href.replace(/\/\/[^/]*@/, '//')
  return { url: urlWithoutCredentials, headers, secrets }
}

/** Removes the endpoint's secrets from a message. */
export function redactSecrets(message: string, { secrets }: RpcEndpoint): string {
  let redacted = message
  for (const secret of secrets) redacted = redacted.replaceAll(secret, REDACTED)
  return redacted
}

/** Decodes a URL component, or returns it unchanged if its percent-encoding is invalid. */
function decodeLeniently(component: string): string {
  try {
    return decodeURIComponent(component)
  } catch {
    return component
  }
}
