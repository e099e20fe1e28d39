import type { TestContext } from 'node:test'
import { type Namespace, holdNamespace } from './namespace.ts'
import type { NodeHost } from './process-cluster.ts'
import { ARE_TOOLS_REQUIRED } from '../required-tools.ts'

/** The address plan for the public network and for the private networks behind routers. */
interface Plan {
  readonly family: 4 | 6
  /** Prefix length of the networks. */
  readonly prefix: number
  readonly publicHost: (last: number) => string
  /** The first host address belongs to the router. */
  readonly privateHost: (home: number, last: number) => string
  /** A network behind a router, and the public address of the router. */
  readonly routed?: (home: number) => string
}

/** Both private networks use the same addresses, as home networks do; their routers translate them. */
const IPV4: Plan = {
  family: 4,
  prefix: 24,
  publicHost: (last) => `198.51.100.${last}`,
  privateHost: (_home, last) => `192.168.1.${last}`,
}
/** Every host has a public address, and its router blocks incoming connections. */
const IPV6: Plan = {
  family: 6,
  prefix: 64,
  publicHost: (last) => `2001:db8::${last}`,
  privateHost: (home, last) => `2001:db8:0:${1 + home}::${last}`,
  routed: (home) => `2001:db8:0:${1 + home}::/64`,
}

/** Host addresses in the public network. Other hosts come first. */
const ROUTERS = 50
const SERVICES = 100
/** The first host address of a private network belongs to its router. */
const ROUTER = 1
const PORT = 8_000

/** A host of {@link openNetwork}, for a node of a cluster. */
export interface Host extends NodeHost {
  readonly through: readonly string[]
  /**
   * Drops all packets between this host and others, without closing connections.
   *
   * @param from - with `peers`, the test's services stay reachable
   */
  disconnect(from: 'everything' | 'peers'): Promise<void>
  reconnect(): Promise<void>
}

export interface TestNetwork {
  /** Public hosts, which every other host can reach. */
  readonly hosts: readonly Host[]
  /** Private hosts, grouped by router. They can reach each other and the public network, but not be reached from it. */
  readonly homes: readonly (readonly Host[])[]
}

interface NetworkOptions {
  readonly family?: 4 | 6
  /** The number of public hosts. */
  readonly hosts: number
  /** The number of hosts in each private network. By default, there are no private networks. */
  readonly homes?: readonly number[]
  /** Ports of the test's loopback address that all hosts need. */
  readonly services: readonly number[]
}

/**
 * Creates a public network, and private networks behind routers that drop incoming connections, in separate network
 * namespaces.
 *
 * @throws if this machine does not support it
 */
export async function openNetwork(
  t: TestContext,
  { family = 4, hosts: count, homes = [], services }: NetworkOptions,
): Promise<TestNetwork> {
  const plan = family === 4 ? IPV4 : IPV6
  const servicesHost = plan.publicHost(SERVICES)
  const hub = await holdNamespace(t)
  await openSwitch(hub, `${servicesHost}/${plan.prefix}`)
  for (const port of services) await hub.serve({ host: servicesHost, port })

  const join = async (space: Namespace, last: number): Promise<void> => {
    await plugIn(hub, space, { name: `host${last}`, address: `${plan.publicHost(last)}/${plan.prefix}` })
    for (const [home] of homes.entries()) {
      if (plan.routed === undefined || last === ROUTERS + home) continue
      await space.ip('route', 'add', plan.routed(home), 'via', plan.publicHost(ROUTERS + home))
    }
  }
  for (const [home] of homes.entries()) {
    if (plan.routed !== undefined)
      await hub.ip('route', 'add', plan.routed(home), 'via', plan.publicHost(ROUTERS + home))
  }
  const createHost = (space: Namespace, address: string): Host => ({
    listen: `/ip${family}/${address}/tcp/${PORT}`,
    servicesHost: family === 4 ? servicesHost : `[${servicesHost}]`,
    through: space.enter,
    disconnect: (from) => space.run(`nft '${dropAll(from === 'peers' ? [servicesHost] : [])}'`),
    reconnect: () => space.run('nft delete table inet cut'),
  })
  const hosts: Host[] = []
  for (let last = 1; last <= count; last++) {
    const space = await holdNamespace(t)
    await join(space, last)
    hosts.push(createHost(space, plan.publicHost(last)))
  }

  const inside: Host[][] = []
  for (const [home, size] of homes.entries()) {
    const router = await holdNamespace(t)
    await openSwitch(router, `${plan.privateHost(home, ROUTER)}/${plan.prefix}`)
    await join(router, ROUTERS + home)
    await router.run(family === 4 ? TRANSLATE : KEEP_OUT)
    const members: Host[] = []
    for (let last = ROUTER + 1; last <= ROUTER + size; last++) {
      const space = await holdNamespace(t)
      const address = plan.privateHost(home, last)
      await plugIn(router, space, { name: `host${last}`, address: `${address}/${plan.prefix}` })
      await space.ip(`-${family}`, 'route', 'add', 'default', 'via', plan.privateHost(home, ROUTER))
      members.push(createHost(space, address))
    }
    inside.push(members)
  }
  return { hosts, homes: inside }
}

/** @param allowed - hosts that stay reachable */
function dropAll(allowed: readonly string[]): string {
  const formatExceptions = (side: string): string =>
    allowed.map((host) => `${host.includes(':') ? 'ip6' : 'ip'} ${side} ${host} accept;`).join(' ')
  return `table inet cut {
    chain incoming { type filter hook input priority 0; ${formatExceptions('saddr')} iifname "eth0" drop; }
    chain outgoing { type filter hook output priority 0; ${formatExceptions('daddr')} oifname "eth0" drop; }
  }`
}

/** Drops packets that do not belong to an outgoing connection. */
const FORWARD = `
chain forward {
  type filter hook forward priority 0; policy drop;
  iifname "switch" accept
  ct state established,related accept
}`
const KEEP_OUT = `
echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
nft 'table inet router { ${FORWARD}
}'`
const TRANSLATE = `
echo 1 > /proc/sys/net/ipv4/ip_forward
nft 'table inet router {
  ${FORWARD}
  chain translate { type nat hook postrouting priority 100; oifname "eth0" masquerade; }
}'`

async function openSwitch(space: Namespace, address: string): Promise<void> {
  await space.ip('link', 'add', 'switch', 'type', 'bridge')
  await space.ip('address', 'add', address, 'dev', 'switch', ...withoutDelay(address))
  await space.ip('link', 'set', 'switch', 'up')
  await space.ip('link', 'set', 'lo', 'up')
}

async function plugIn(
  hub: Namespace,
  space: Namespace,
  { name, address }: { readonly name: string; readonly address: string },
): Promise<void> {
  await hub.ip('link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', space.pid)
  await hub.ip('link', 'set', name, 'master', 'switch')
  await hub.ip('link', 'set', name, 'up')
  await space.ip('address', 'add', address, 'dev', 'eth0', ...withoutDelay(address))
  await space.ip('link', 'set', 'eth0', 'up')
  await space.ip('link', 'set', 'lo', 'up')
}

/** Disables duplicate address detection, which delays the use of an IPv6 address by a second. */
function withoutDelay(address: string): string[] {
  return address.includes(':') ? ['nodad'] : []
}

/** The `skip` option for these tests: why namespaces cannot be created, or false if they can or are required. */
export async function withoutNamespaces(t: TestContext): Promise<false | string> {
  if (ARE_TOOLS_REQUIRED) return false
  try {
    const space = await holdNamespace(t)
    await space.run('ip link show lo && nft list ruleset && test -w /proc/sys/net/ipv4/ip_forward')
    return false
  } catch (error) {
    return `this machine does not allow this user to create network namespaces, or has no nft (Debian: nftables): ${String(error)}`
  }
}
