// Whose X-Forwarded-For header the server believes. That header decides which client a request counts against.

import { BlockList, isIPv6 } from 'node:net'
import type { IncomingMessage } from 'node:http'
import type { Logger } from '../../lib/logger.ts'

const LOOPBACK_SUBNETS = ['127.0.0.0/8', '::1/128']
const PRIVATE_SUBNETS = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '169.254.0.0/16', 'fc00::/7', 'fe80::/10']

const PRIVATE_ADDRESSES = new BlockList()
for (const subnet of PRIVATE_SUBNETS) {
  const [address = '', prefixLength] = subnet.split('/')
  PRIVATE_ADDRESSES.addSubnet(address, Number(prefixLength), getFamily(address))
}

/**
 * Lists the subnets of trusted proxies. If a reverse proxy is configured, it may run in another container, so private addresses are
 * trusted too.
 *
 * @param hosts - the value of GP_HTTPHOSTS
 */
export function listTrustedProxies(hosts: readonly string[]): string[] {
  return hosts.length === 0 ? LOOPBACK_SUBNETS : [...LOOPBACK_SUBNETS, ...PRIVATE_SUBNETS]
}

/** Returns a request listener that warns once about a proxy that the server would trust if GP_HTTPHOSTS were set. */
export function createProxyWarning(logger: Logger, hosts: readonly string[]): (request: IncomingMessage) => void {
  let shouldWarn = hosts.length === 0
  return ({ headers, socket: { remoteAddress = '' } }) => {
    if (!shouldWarn || headers['x-forwarded-for'] === undefined) return
    if (!PRIVATE_ADDRESSES.check(remoteAddress, getFamily(remoteAddress))) return
    shouldWarn = false
    logger.warn(
      "ignoring a proxy's X-Forwarded-For header, so all its visitors share one client's limits on requests and event streams: " +
        "set GP_HTTPHOSTS to the proxy's host name",
      { proxy: remoteAddress },
    )
  }
}

function getFamily(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4'
}
