import { formatCount } from '../../lib/text.ts'
import type { NodeDirectory } from '../../p2p/notices/node-directory.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { describeSigners, findReachablePeers } from './reachability.ts'

interface IndirectSignersOptions {
  readonly directory: Pick<NodeDirectory, 'getNodes'>
  /** The ids of all connected peers, including those behind a relay. */
  readonly connectedPeers: readonly string[]
  readonly settings: SettingsByRound
  readonly localSigner: Address
  /** With how many other signers this node must compare its prices before a round is final. */
  readonly requiredComparisons: number
}

/**
 * Explains that this node has too few connections to signers for a round to become final, although other nodes forward the messages of
 * enough signers. Returns undefined otherwise.
 *
 * A forwarding node's own cursor can't replace a comparison, because one dishonest node could then hide rounds.
 */
export function describeIndirectSigners(options: IndirectSignersOptions): string | undefined {
  const { settings, localSigner, requiredComparisons } = options
  const connectedPeers = new Set(options.connectedPeers)
  const nodes = options.directory.getNodes()
  const reachablePeers = findReachablePeers(connectedPeers, nodes)

  function listSigners(peers: ReadonlySet<string>): ReadonlySet<Address> {
    const others = nodes.filter(({ signer, listed }) => listed && signer !== localSigner)
    return new Set(others.filter(({ status }) => peers.has(status.peerId)).map(({ signer }) => signer))
  }
  const connected = listSigners(connectedPeers)
  const reachable = listSigners(reachablePeers)
  if (connected.size >= requiredComparisons || reachable.size < requiredComparisons) return undefined

  const indirect = describeSigners(settings, [...reachable.difference(connected)], 'reached only through other nodes')
  return (
    `this node needs a connection to ${formatCount(requiredComparisons, 'other signer')} and has ${connected.size}: ${indirect}. ` +
    'Let the signers connect to each other, directly or through a relay, and list all of them wherever GP_ALLOWPEERS is set'
  )
}
