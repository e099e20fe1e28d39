import type { ApiJson } from '../api/schemas/api-schemas.ts'
import type { Clock } from '../lib/clock.ts'
import { formatCount, formatList } from '../lib/text.ts'
import type { KnownNode, NodeDirectory } from '../p2p/notices/node-directory.ts'
import type { Address } from '../protocol/address.ts'
import { type ConstantsByRound, formatSignerLabel } from '../protocol/network.ts'
import { getRoundAt } from '../protocol/statement.ts'

/** Signers that are named in a sentence; the others are counted. */
const MAX_LISTED_SIGNERS = 3

const CHECK_BOOTSTRAP =
  'check that GP_BOOTSTRAPADDR points to a running node, and that no firewall blocks the connection'
const OPEN_A_PORT =
  "open the port of one node to all the others and set that node's GP_ANNOUNCEADDR to its public address"

/** Whether a node is a signer that this node can exchange messages with. */
export function isReachableSigner({ listed, state, connection }: ApiJson<'Node'>): boolean {
  return listed && state !== 'gone' && connection !== 'none'
}

/** Why this node can exchange messages with fewer signers than a quorum takes. */
export interface ReachProblem {
  /** Changes when the cause does. */
  readonly about: string
  /** The cause, and what to do. */
  readonly reason: string
}

export interface ReachabilityOptions {
  readonly directory: Pick<NodeDirectory, 'getNodes'>
  /** Peer ids, bootstrap nodes included. */
  readonly connectedPeers: () => readonly string[]
  /** The number of peers that receive prices from this node. */
  readonly topicPeers: () => number
  readonly clock: Clock
  readonly constants: ConstantsByRound
  /** The only peers that this node connects to, by their ids. @default any */
  readonly allowedPeers?: readonly string[] | undefined
  /** The signer of this node. */
  readonly localSigner: Address
}

/** Returns a function that checks whether enough signers for a quorum can be reached; undefined while they can. */
export function createReachCheck(options: ReachabilityOptions): () => ReachProblem | undefined {
  const { directory, connectedPeers, topicPeers, clock, constants, allowedPeers = [], localSigner: own } = options
  const { signers, intervalMs } = constants
  return () => {
    const round = getRoundAt(clock.now().wallMs, intervalMs)
    const wanted = constants.at(round).minimumSigners - (signers.allows(own, round) ? 1 : 0)
    const connected = new Set(connectedPeers())
    const hasTopicPeers = topicPeers() > 0
    const nodes = directory.getNodes()
    const others = nodes.filter(({ signer, listed }) => listed && signer !== own)
    const suffice = (reachable: readonly KnownNode[]): boolean => (hasTopicPeers ? reachable.length : 0) >= wanted
    // Usually enough are connected directly, and nothing else needs to be found out.
    if (suffice(others.filter(({ status }) => connected.has(status.peerId)))) return undefined
    const peers = findReachablePeers(connected, nodes)
    const { reached = [], unconnected = [] } = Object.groupBy(others, ({ status }) =>
      peers.has(status.peerId) ? 'reached' : 'unconnected',
    )
    if (suffice(reached)) return undefined
    const known = new Set(others.map(({ signer }) => signer))
    const absent = signers.getSignersAt(round).filter((signer) => signer !== own && !known.has(signer))
    const about = [connected.size > 0, hasTopicPeers, reached.length, unconnected.length, absent.length].join(' ')
    const because = (reason: string): ReachProblem => ({ about, reason })
    if (connected.size === 0) return because(`this node is not connected to any other node: ${CHECK_BOOTSTRAP}`)
    if (!hasTopicPeers && reached.length > 0) {
      const whom = `the ${formatCount(reached.length, 'signer')} it is connected to`
      return because(`this node is not exchanging messages with ${whom}: if this continues, check their logs`)
    }
    const head =
      reached.length === 0
        ? 'this node cannot reach any other signer'
        : `this node can reach only ${formatCount(reached.length, 'other signer')}`
    const offline = absent.length === 0 ? [] : [`${signersText(constants, absent)} not online`]
    if (unconnected.length === 0) {
      const start =
        'check that enough signers are running with the same GP_NETWORK and can connect to their GP_BOOTSTRAPADDR'
      // Without a signer set a bootstrap node forwards no statuses: nodes behind NAT do not even know each other.
      const port = reached.length === 0 ? [`if all nodes are behind NAT or firewalls, ${OPEN_A_PORT}`] : []
      return because(`${head}: ${[...offline, start, ...port].join('; ')}`)
    }
    const wouldSuffice = reached.length + unconnected.length >= wanted
    const signersKnown = unconnected.map(({ signer }) => signer)
    const who = [`${signersText(constants, signersKnown)} known but not connected`, ...(wouldSuffice ? [] : offline)]
    const excluded = unconnected
      .map(({ status }) => status.peerId)
      .filter((peerId) => allowedPeers.length > 0 && !allowedPeers.includes(peerId))
    const remedy =
      excluded.length === 0
        ? `${OPEN_A_PORT}, or upgrade all nodes so that the bootstrap node can relay messages between them`
        : `GP_ALLOWPEERS on this node excludes the peer ids of some signers: add ${excluded.slice(0, MAX_LISTED_SIGNERS).join(',')}, and check that their GP_ALLOWPEERS includes this node`
    return because(`${head}: ${who.join(', and ')}; ${remedy}`)
  }
}

/** Signers with the verb: `0x12345678 is`, `0x12345678, 0x23456789 and 3 more are`. */
function signersText(constants: ConstantsByRound, signers: readonly Address[]): string {
  const names = signers.map((signer) => formatSignerLabel(constants, signer, 10))
  return `${formatList(names, MAX_LISTED_SIGNERS)} ${names.length === 1 ? 'is' : 'are'}`
}

/**
 * The nodes that can exchange messages with this one: its connections, and theirs in turn, as statuses report them. A peer
 * without a status, such as a bootstrap node, forwards nothing.
 *
 * @param connected - peer ids of this node's connections
 * @returns peer ids
 */
export function findReachablePeers(
  connected: Iterable<string>,
  nodes: readonly Pick<KnownNode, 'status'>[],
): ReadonlySet<string> {
  const reached = new Set<string>()
  const named = new Set(connected)
  for (let known = -1; known !== reached.size + named.size;) {
    known = reached.size + named.size
    for (const { status } of nodes) {
      const { peers } = status.report
      // A status names only some of many connections: the other end may name this one.
      if (!named.has(status.peerId) && !peers.some((peer) => reached.has(peer))) continue
      reached.add(status.peerId)
      for (const peer of peers) named.add(peer)
    }
  }
  return reached
}
