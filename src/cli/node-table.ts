import type { ApiJson } from '../api/schemas.ts'
import { clockError, enumerated, printable } from '../lib/text.ts'
import type { NetworkAnswer } from './node-api.ts'
import {
  type Layout,
  type TextColumn,
  durationText,
  layOutTable,
  shortAddress,
  shortName,
  wrapToWidth,
} from './terminal.ts'

/** A clock that is off by this much gets a colour. */
const CLOCK_OFF_MS = 1_000
const LEGEND: Readonly<Record<string, string>> = {
  node: '▸ the node that responds',
  connection: 'connection: from that node',
  clock: 'clock: compared with other nodes',
  received: 'received: statements/signatures',
  seen: 'seen: age of its latest status',
  pending: 'pending: rows waiting for its database',
  root: 'root: history root',
}

/** A line for each node; `legend` explains the columns, and names those that were left out. */
export function nodeTable(
  network: Pick<NetworkAnswer, 'self' | 'nodes' | 'names'>,
  { width, paint, nowMs }: Layout & { readonly nowMs: number },
): { readonly lines: readonly string[]; readonly legend: string } {
  const { nodes } = network
  if (nodes.length === 0) return { lines: ['No status received.'], legend: '' }
  const columns = nodeColumns(network, paint, nowMs)
  const { lines, leftOut } = layOutTable(columns, { rows: nodes, width, paint })
  const texts = Object.entries(LEGEND).flatMap(([heading, text]) => (leftOut.includes(heading) ? [] : text))
  const hidden = leftOut.length === 0 ? '' : ` A wider terminal also shows ${leftOut.join(', ')}.`
  const unconnected = nodes.filter(isUnconnected)
  const names = enumerated(unconnected.map(nameOf))
  const notes = [
    ...(names === ''
      ? []
      : [`${names}: known but not connected; their statuses are received, their signatures are not.`]),
    ...nodes.flatMap((node) =>
      typeof node.behindBecause === 'string' ? `${nameOf(node)}: ${node.behindBecause}` : [],
    ),
  ].flatMap((note) => wrapToWidth(printable(`  ${note}`), { width, indent: '    ' }))
  return { lines: [...lines, ...notes.map(paint.yellow)], legend: `${texts.join('; ')}.${hidden}` }
}

/** Whether only the status of a node arrives, which then says little about its health. */
export function isUnconnected({ connection, state }: ApiJson<'Node'>): boolean {
  return connection === 'none' && state !== 'gone'
}

function nodeColumns(
  { self, names = {} }: Pick<NetworkAnswer, 'self' | 'names'>,
  paint: Layout['paint'],
  nowMs: number,
): readonly TextColumn<ApiJson<'Node'>>[] {
  const states = {
    here: { sign: '●', text: 'online', colour: paint.green },
    behind: { sign: '◐', text: 'behind', colour: paint.yellow },
    gone: { sign: '○', text: 'offline', colour: paint.red },
  }
  const isSelf = ({ signer }: ApiJson<'Node'>): boolean => signer !== null && signer === self
  return [
    {
      heading: 'node',
      spare: 0,
      cell: (node) => ({ text: `${isSelf(node) ? '▸' : ' '} ${nameOf(node)}`, paint: isSelf(node) && paint.bold }),
    },
    ...(Object.keys(names).length === 0
      ? []
      : [{ heading: 'name', spare: 1, cell: ({ signer }: ApiJson<'Node'>) => shortName(names[signer]) }]),
    {
      heading: 'state',
      spare: 0,
      cell(node) {
        const { sign, text, colour } = states[node.state]
        return isUnconnected(node)
          ? { text: `◌ ${text}`, paint: paint.yellow }
          : { text: `${sign} ${text}`, paint: colour }
      },
    },
    {
      heading: 'connection',
      spare: 1,
      cell(node) {
        if (isSelf(node)) return { text: 'self', paint: paint.dim }
        return isUnconnected(node) ? { text: 'none', paint: paint.yellow } : node.connection
      },
    },
    { heading: 'seen', align: 'right', spare: 0, cell: ({ heardAgoMs }) => durationText(heardAgoMs) },
    { heading: 'signs', spare: 5, cell: ({ listed }) => (listed ? 'yes' : { text: 'no', paint: paint.yellow }) },
    {
      heading: 'up',
      align: 'right',
      spare: 4,
      cell: ({ uptimeMs }) => (uptimeMs === null ? null : durationText(uptimeMs)),
    },
    { heading: 'peers', align: 'right', spare: 3, cell: ({ peers }) => peers?.length },
    {
      heading: 'clock',
      align: 'right',
      spare: 3,
      cell: ({ clockOffsetMs: offsetMs }) =>
        offsetMs === null
          ? null
          : { text: clockError(offsetMs), paint: Math.abs(offsetMs) >= CLOCK_OFF_MS && paint.yellow },
    },
    { heading: 'received', align: 'right', spare: 4, cell: ({ received }) => receivedText(received) },
    {
      heading: 'pending',
      align: 'right',
      spare: 2,
      cell: ({ outbox }) => (outbox ? { text: `${outbox}`, paint: paint.yellow } : outbox),
    },
    {
      heading: 'committed',
      align: 'right',
      spare: 2,
      cell: ({ lastCommittedTime: time }) => (time === null ? null : `${durationText(nowMs - Date.parse(time))} ago`),
    },
    { heading: 'root', spare: 6, cell: ({ historyRoot }) => historyRoot?.slice(2, 10) },
    { heading: 'version', spare: 7, cell: ({ agent }) => agent.replace(/^gossip-price\//, '') },
    { heading: 'peer', spare: 8, cell: ({ peerId }) => `…${peerId.slice(-8)}` },
  ]
}

function nameOf({ signer, peerId }: ApiJson<'Node'>): string {
  return signer === null ? `peer …${peerId.slice(-6)}` : shortAddress(signer)
}

function receivedText(received: ApiJson<'Node'>['received']): string | null {
  if (received === null) return null
  const sum = (what: 'statements' | 'signatures'): number => received.reduce((total, each) => total + each[what], 0)
  return `${sum('statements')}/${sum('signatures')}`
}
