import { formatClockOffset } from '../../../../lib/text.ts'
import type { SeenNode } from '../../site/api-types.ts'
import { type Content, el } from '../../site/ui/dom.ts'
import { type Facts, createFactList } from '../../site/ui/elements.ts'
import { type SignerNames, formatSigner, shortenPeerId } from '../../site/ui/format.ts'
import { createSignerCell, createHtmlTable } from '../../site/ui/html-table.ts'
import { formatAge, formatDuration, formatTime } from '../../site/ui/time-format.ts'
import { compareByName } from '../signers/signer-order.ts'
import type { BootstrapNode, NodeSnapshot, PageState } from '../state/page-state.ts'
import type { DialogContent } from '../ui/dialog.ts'
import {
  OUTDATED_LABEL,
  describeCondition,
  formatPeerName,
  getSignerNoun,
  listConnectedPeers,
} from './node-condition.ts'

const CONNECTION_LABELS = {
  direct: 'direct',
  relayed: 'through a relay',
  indirect: 'indirect: other nodes forward its messages',
  none: 'none: only its status messages arrive, through other nodes',
} as const

/**
 * Returns the content of the dialog that shows everything that is known about a node.
 *
 * @param key - the node's signer address, or the peer id of a bootstrap node
 */
export function getNodeDialog(state: PageState, key: string): DialogContent | undefined {
  const snapshot = state.nodes.get(key)
  if (snapshot !== undefined) {
    const names = state.network?.names
    return {
      title: `Node ${formatSigner(key, names)}`,
      body: [createFactList(getNodeFacts(snapshot, state)), drawReceivedMessages(snapshot.node, names)],
    }
  }

  const bootstrap = state.bootstraps.get(key)
  if (bootstrap === undefined) return undefined
  return { title: `Bootstrap node ${shortenPeerId(key)}`, body: createFactList(getBootstrapFacts(bootstrap, state)) }
}

/** Lists the facts from a node's latest status message. The time since the page received the message is added to its durations. */
export function getNodeFacts({ node, receivedAtMs }: NodeSnapshot, state: PageState): Facts {
  const { network, nowMs } = state
  const { signer, connection, uptimeMs, clockOffsetMs, outbox: unwrittenRowCount, lastCommittedTime, peers } = node
  const isSelf = signer === network?.self
  const elapsedMs = nowMs - receivedAtMs
  const condition = state.connection === 'lost' ? OUTDATED_LABEL : describeCondition(node, state)
  // `listed` is true if the node's address is on the network's list of signers.
  const signerLabel = node.listed ? signer : `${signer} (an observer, not one of the signers)`
  // The last status of a node that may have stopped says nothing about its connections or uptime now.
  const mayHaveStopped = node.state === 'gone' || (network?.role === 'bootstrap' && connection === 'none')
  return {
    Status: isSelf ? `${condition}, this node` : condition,
    Connection: connection && !mayHaveStopped ? CONNECTION_LABELS[connection] : null,
    Name: network?.names[signer] ?? null,
    [getSignerNoun(state) === 'signer' ? 'Signer' : 'Address']: signerLabel,
    'Peer id': node.peerId,
    Software: node.agent,
    'Last seen': isSelf ? null : formatAge(node.heardAgoMs + elapsedMs),
    Uptime: uptimeMs === null || mayHaveStopped ? null : formatDuration(uptimeMs + elapsedMs),
    Clock: clockOffsetMs === null ? null : `${formatClockOffset(clockOffsetMs)}, compared with other nodes`,
    'Unwritten rows': unwrittenRowCount?.toLocaleString('en') ?? null,
    'Latest price': lastCommittedTime && `observed ${formatTime(Date.parse(lastCommittedTime), nowMs)}`,
    'History root': node.historyRoot,
    Peers: peers === null || mayHaveStopped ? null : formatPeerNames(peers, state),
  }
}

/** Bootstrap nodes send no status messages, so these facts come from this node's connection to them. */
export function getBootstrapFacts({ peer, isConnected }: BootstrapNode, state: PageState): Facts {
  const connectedSince = formatTime(Date.parse(peer.connectedSince), state.nowMs)
  return {
    Status: isConnected ? `connected since ${connectedSince}` : 'disconnected',
    'Peer id': peer.peerId,
    Software: peer.agent ?? 'unknown',
    Addresses: peer.addresses.join(', ') || 'unknown',
    Peers: formatPeerNames(listConnectedPeers(peer.peerId, state.network?.links), state),
  }
}

function formatPeerNames(peerIds: readonly string[], state: PageState): string {
  return peerIds.map((peerId) => formatPeerName(peerId, state)).join(', ') || 'none'
}

/** Draws a table of how many statements and signatures a node has received from each signer. */
function drawReceivedMessages({ received }: SeenNode, names: SignerNames | undefined): Content {
  if (!received?.length) return null
  const compare = compareByName(names)
  const sorted = received.toSorted((a, b) => compare(a.signer, b.signer) || (a.signer < b.signer ? -1 : 1))
  const rows = sorted.map(({ signer, statements, signatures }) => ({
    key: signer,
    cells: [createSignerCell(signer, names), statements.toLocaleString('en'), signatures.toLocaleString('en')],
  }))
  return [
    el('h3', { id: 'received-title' }, 'Messages received'),
    createHtmlTable('received', { Signer: '', Statements: 'number', Signatures: 'number' }, rows),
  ]
}
