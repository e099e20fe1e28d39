import { isLoopback } from '../../../lib/loopback.ts'

/**
 * A link to the page of browser peers. If `url` has a loopback address, but the node listens on others, too, the link has
 * one of those, so that it also works on other machines.
 *
 * @param url - of the node
 * @param node - `addresses`: its multiaddrs; `pin`: the hash of the network, which the page verifies
 */
export function buildPeerPageLink(
  url: string,
  { addresses, pin }: { readonly addresses: readonly string[]; readonly pin: string },
): { readonly link: string; readonly isLocal: boolean } {
  const link = new URL('peer', url)
  link.hash = pin
  const isLocal = isLoopback(link)
  const [other] = addresses.flatMap((address) => {
    const [, host = '', port = ''] = /^\/ip4\/([\d.]+)\/tcp\/(\d+)\/ws\b/.exec(address) ?? []
    return host !== '' && !isLoopback({ hostname: host }) && port === link.port ? host : []
  })
  if (!isLocal || other === undefined) return { link: link.href, isLocal }
  link.hostname = other
  return { link: link.href, isLocal: false }
}
