/** Describes the condition and the connections of other nodes, as seen by the node that serves the page. */

import { formatCount, formatList } from '../../../../lib/text.ts'
import type { Network, SeenNode } from '../../site/api-types.ts'
import { formatSigner, shortenPeerId } from '../../site/ui/format.ts'
import type { PageState } from '../state/page-state.ts'

/**
 * The API reports a node as `here` (online and up to date), `behind` (online but lagging) or `gone` (offline). The page adds
 * two conditions: `unconnected` for a running node whose status messages arrive but whose prices can't, and `unknown` for a signer
 * that has not been seen yet.
 */
export type NodeCondition = SeenNode['state'] | 'unconnected' | 'unknown'

/** The state of this node's connection to a bootstrap node. `gone` means disconnected. */
export type BootstrapState = 'connected' | 'gone'

export const CONDITION_LABELS: Readonly<Record<NodeCondition, string>> = {
  here: 'online',
  behind: 'lagging',
  gone: 'offline',
  unconnected: 'not connected',
  unknown: 'not seen yet',
}

/** A bootstrap node may hear only from the nodes that are connected to it, so it can't tell whether the others are running. */
export function toShownCondition(condition: NodeCondition, { network }: PageState): NodeCondition {
  return network?.role === 'bootstrap' && !isOnline(condition) ? 'unconnected' : condition
}

/** Returns a condition's label for a table or a dialog, which have room for a longer one. */
export function getConditionLabel(condition: NodeCondition, state: PageState): string {
  const shown = toShownCondition(condition, state)
  return shown === 'unconnected' ? 'not connected to this node' : CONDITION_LABELS[shown]
}

/** This is shown instead of "online" for a signer that has not signed for several rounds. */
export const NOT_SIGNING_LABEL = 'not signing'

/** This is shown instead of any condition while the page has no connection, because what it has last heard may be outdated. */
export const OUTDATED_LABEL = 'unknown'

/** Returns what to call the nodes that may sign. A bootstrap node without a list can't tell signers from applicants or former members. */
export function getSignerNoun({ network }: PageState): 'signer' | 'node' {
  return network?.role === 'bootstrap' && network.signers === null ? 'node' : 'signer'
}

export function getNodeCondition({ state, connection }: Pick<SeenNode, 'state' | 'connection'>): NodeCondition {
  if (connection === 'none' && state !== 'gone') return 'unconnected'
  return state
}

/** Whether a node is online and not lagging. */
export function isUpToDate(condition: NodeCondition): boolean {
  return condition === 'here'
}

/** Whether a node is online, even if it is lagging. */
export function isOnline(condition: NodeCondition): boolean {
  return condition === 'here' || condition === 'behind'
}

/** Returns the label of a node's condition, followed by the reason if the node is lagging. */
export function describeCondition(node: SeenNode, state: PageState): string {
  const label = getConditionLabel(getNodeCondition(node), state)
  if (node.behindBecause === null) return label
  return `${label} (${node.behindBecause.replace(/\.$/, '')})`
}

/**
 * Summarizes every row of the table of nodes, for example as `3 of 4 signers online, 1 offline; 1 bootstrap node`.
 *
 * @param signerConditions - the same conditions that the site header uses, so that both show the same numbers
 */
export function summarizeNetwork(
  nodes: readonly SeenNode[],
  signerConditions: ReadonlyMap<string, NodeCondition>,
  bootstrapCount: number,
  signerNoun = 'signer',
): string {
  const observerCount = nodes.filter(({ signer }) => !signerConditions.has(signer)).length
  const groups: string[] = []
  if (signerConditions.size > 0) groups.push(summarizeSigners([...signerConditions.values()], signerNoun))
  if (observerCount > 0) groups.push(formatCount(observerCount, 'observer'))
  if (bootstrapCount > 0) groups.push(formatCount(bootstrapCount, 'bootstrap node'))
  return groups.length === 0 ? 'No nodes yet' : groups.join('; ')
}

/**
 * Counts the connections of a bootstrap node that knows no signers, and has received no status. Nodes only send one
 * once their network has started. Returns undefined in any other situation.
 */
export function describeSilentNodes(state: PageState): string | undefined {
  const { network, nodes, selfPeerId } = state
  if (getSignerNoun(state) !== 'node' || nodes.size > 0) return undefined
  const connectedCount = listConnectedPeers(selfPeerId ?? '', network?.links).length
  return connectedCount === 0 ? 'No nodes yet' : `${formatCount(connectedCount, 'node')} connected`
}

function summarizeSigners(conditions: readonly NodeCondition[], noun: string): string {
  const phrases = [`${conditions.filter(isOnline).length} of ${formatCount(conditions.length, noun)} online`]
  for (const problem of ['behind', 'unknown', 'unconnected', 'gone'] as const) {
    const count = conditions.filter((condition) => condition === problem).length
    if (count === 0) continue
    const label = CONDITION_LABELS[problem]
    // Lagging nodes are included in the number of online nodes, hence "of them".
    if (isOnline(problem)) phrases.push(`${count} of them ${label}`)
    else phrases.push(`${count} ${label}`)
  }
  return phrases.join(', ')
}

/** Returns the state of a bootstrap node, which can be this node itself. Returns undefined for any other peer. */
export function getBootstrapState(peerId: string, state: PageState): BootstrapState | undefined {
  if (state.network?.role === 'bootstrap' && peerId === state.selfPeerId) return 'connected'
  const bootstrap = state.bootstraps.get(peerId)
  if (bootstrap === undefined) return undefined
  return bootstrap.isConnected ? 'connected' : 'gone'
}

/** Lists the peers that a peer is connected to, whichever side has reported the connection. */
export function listConnectedPeers(peerId: string, links: Network['links'] = []): readonly string[] {
  const peers = new Set<string>()
  for (const { from, to } of links) {
    if (from === peerId) peers.add(to)
    if (to === peerId) peers.add(from)
  }
  peers.delete(peerId)
  return [...peers]
}

/** Returns the name or address of a peer's signer, or its shortened peer id if it sends no status messages. */
export function formatPeerName(peerId: string, state: PageState): string {
  const node = findNodeByPeerId(peerId, state)
  if (node !== undefined) return formatSigner(node.signer, state.network?.names)
  const kind = getBootstrapState(peerId, state) === undefined ? 'peer' : 'bootstrap node'
  return `${kind} ${shortenPeerId(peerId)}`
}

/** Describes a peer and its connections, for example as `Alice, online: connected to Bob and Carol.` */
export function summarizePeer(peerId: string, state: PageState): string {
  const node = findNodeByPeerId(peerId, state)
  let subject = formatPeerName(peerId, state)
  if (node !== undefined) subject += `, ${describeCondition(node, state)}`
  else if (getBootstrapState(peerId, state) === undefined) subject += ', no status'

  const peerNames = listConnectedPeers(peerId, state.network?.links).map((peer) => formatPeerName(peer, state))
  if (peerNames.length === 0) return `${subject}: no known connections.`
  return `${subject}: connected to ${formatList(peerNames)}.`
}

function findNodeByPeerId(peerId: string, { nodes }: PageState): SeenNode | undefined {
  return [...nodes.values()].find(({ node }) => node.peerId === peerId)?.node
}
