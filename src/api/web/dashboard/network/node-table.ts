import { formatClockOffset } from '../../../../lib/text.ts'
import type { Network } from '../../site/api-types.ts'
import { shortenPeerId } from '../../site/ui/format.ts'
import { type HtmlRow, createSignerCell, createHtmlTable } from '../../site/ui/html-table.ts'
import { formatAge, formatDuration, formatTableTime, formatTimeZone } from '../../site/ui/time-format.ts'
import { compareByName } from '../signers/signer-order.ts'
import { getSignerAvailability, isNotSigning } from '../signers/signer-status.ts'
import type { BootstrapNode, NodeSnapshot, PageState } from '../state/page-state.ts'
import {
  NOT_SIGNING_LABEL,
  type NodeCondition,
  OUTDATED_LABEL,
  describeCondition,
  getConditionLabel,
  getNodeCondition,
  getSignerNoun,
  isUpToDate,
  listConnectedPeers,
  toShownCondition,
} from './node-condition.ts'

/** The placeholder for a value that is unknown or doesn't apply. */
const NO_VALUE = '–'

/** Opens the dialog of a node, given its signer address or the peer id of a bootstrap node. */
type OpenNode = (key: string) => void

/** Draws the network page's table of all nodes, with the bootstrap nodes at the end. */
export function drawNodeTable(state: PageState, network: Network, openNode: OpenNode): HTMLElement {
  const { conditions } = getSignerAvailability(state)
  const addresses = [...new Set([...state.nodes.keys(), ...conditions.keys()])]
    .toSorted()
    .toSorted(compareByName(state.network?.names))
  const nodeRows = addresses.map((address) => {
    const snapshot = state.nodes.get(address)
    const signerCondition = conditions.get(address)
    if (snapshot === undefined) return toRowWithoutStatus(address, signerCondition ?? 'unknown', state)
    return toNodeRow(snapshot, signerCondition ?? getNodeCondition(snapshot.node), state, openNode)
  })
  const rows = [
    ...nodeRows,
    ...Array.from(state.bootstraps.values(), (bootstrap) => toBootstrapRow(bootstrap, network, openNode)),
  ]
  // Each header maps to its column's CSS classes. `from-tablet` and `from-laptop` hide a column on screens narrower than that device.
  const columns = {
    Node: 'who',
    Role: '',
    Status: 'state',
    Connection: 'from-tablet',
    'Last seen': 'from-tablet',
    Clock: 'number from-tablet',
    Peers: 'number',
    'Unwritten rows': 'number from-laptop',
    'Messages received': 'number from-laptop',
    [`Latest price (${formatTimeZone(state.nowMs)})`]: 'number from-laptop',
    Uptime: 'number from-tablet',
  }
  return createHtmlTable('nodes', columns, state.connection === 'lost' ? rows.map(toOutdatedRow) : rows)
}

/** Keeps only a node's name and role. */
function toOutdatedRow({ key, cells: [name, role] }: HtmlRow): HtmlRow {
  return { key, cells: [name, role, OUTDATED_LABEL, ''], state: 'unknown' }
}

/** The row of a signer from which no status message has arrived, so that there are no details to show. */
function toRowWithoutStatus(signer: string, condition: NodeCondition, state: PageState): HtmlRow {
  const cells = [createSignerCell(signer, state.network?.names), 'signer', getConditionLabel(condition, state), '']
  return { key: signer, cells, state: condition }
}

function toNodeRow(snapshot: NodeSnapshot, condition: NodeCondition, state: PageState, openNode: OpenNode): HtmlRow {
  const { node } = snapshot
  const name = createSignerCell(node.signer, state.network?.names)
  const isConnected = condition !== 'unconnected' && condition !== 'gone'

  // `listed` is true if the node's address is on the network's list of signers.
  let role = node.listed ? getSignerNoun(state) : 'observer'
  if (node.signer === state.network?.self) role = 'this node'

  let status = getConditionLabel(condition, state)
  let detailedStatus = describeCondition(node, state)
  let rowState = toShownCondition(condition, state)
  if (isUpToDate(condition) && isNotSigning(state, node.signer)) {
    status = NOT_SIGNING_LABEL
    detailedStatus = NOT_SIGNING_LABEL
    // This gives the row the same warning color as a lagging node.
    rowState = 'behind'
  }

  return {
    key: node.signer,
    cells: [name, role, status, isConnected && node.connection, ...formatNodeCells(snapshot, state)],
    button: { label: `${name.textContent}, ${detailedStatus}. Show details`, open: () => openNode(node.signer) },
    state: rowState,
  }
}

/** Formats a node's measurements, which fill the columns from "Last seen" to "Uptime". */
export function formatNodeCells(
  { node, receivedAtMs }: NodeSnapshot,
  { network, nowMs }: PageState,
): readonly string[] {
  const { clockOffsetMs, lastCommittedTime, uptimeMs, received, outbox: unwrittenRowCount } = node
  const elapsedMs = nowMs - receivedAtMs
  const messageCount = received?.reduce((sum, { statements, signatures }) => sum + statements + signatures, 0)
  return [
    node.signer === network?.self ? NO_VALUE : formatAge(node.heardAgoMs + elapsedMs),
    clockOffsetMs === null ? NO_VALUE : formatClockOffset(clockOffsetMs),
    String(node.peers?.length ?? NO_VALUE),
    String(unwrittenRowCount ?? NO_VALUE),
    messageCount?.toLocaleString('en') ?? NO_VALUE,
    lastCommittedTime === null ? NO_VALUE : formatTableTime(Date.parse(lastCommittedTime), nowMs),
    uptimeMs === null ? NO_VALUE : formatDuration(uptimeMs + elapsedMs),
  ]
}

function toBootstrapRow({ peer, isConnected }: BootstrapNode, { links }: Network, openNode: OpenNode): HtmlRow {
  const { peerId } = peer
  const name = shortenPeerId(peerId)
  const status = isConnected ? 'online' : 'offline'
  // Bootstrap nodes send no status messages, so the number of peers is the only known measurement.
  const peerCount = String(listConnectedPeers(peerId, links).length)
  const measurements = [NO_VALUE, NO_VALUE, peerCount, NO_VALUE, NO_VALUE, NO_VALUE, NO_VALUE]
  return {
    key: peerId,
    cells: [createSignerCell(peerId, {}, name), 'bootstrap', status, '', ...measurements],
    button: { label: `Bootstrap node ${name}, ${status}. Show details`, open: () => openNode(peerId) },
    state: isConnected ? 'here' : 'gone',
  }
}
