import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { formatClockOffset, formatList, escapeUnprintable } from '../../../lib/text.ts'
import { parseReportedSigners } from '../../../protocol/signer-set.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import { type NetworkResponse, type WithOptionalFields, listWarnings } from '../../connect/node-api.ts'
import { toPendingStatementRow, formatStatementTable } from './statement-table.ts'
import {
  type Cell,
  type Layout,
  type TableColumn,
  formatRoughDuration,
  layOutTable,
  abbreviateAddress,
  abbreviateName,
  wrapToWidth,
} from '../../output/terminal.ts'

/** For this time after its start, a node may have found too few others, milliseconds. */
const STARTING_MS = 30_000
/** A clock that is off by this much gets a colour. */
const CLOCK_OFF_MS = 1_000
const SHOWN_STATEMENTS = 12
const LEGEND: Readonly<Record<string, string>> = {
  node: '▸ the node that responds',
  connection: 'connection: from that node',
  clock: 'clock: compared with other nodes',
  received: 'received: statements/signatures',
  seen: 'seen: age of its latest status',
  pending: 'pending: rows waiting for its database',
  root: 'root: history root',
}

type Node = ApiJson<'Node'>
/** Release 0.1 doesn't send `price` and `time`. */
export type LatestPrice = WithOptionalFields<ApiJson<'Latest'>['latest'][number], 'price' | 'time'>

export interface Overview {
  readonly network: NetworkResponse
  readonly statements: readonly ApiJson<'Statement'>[]
  /** A message when the node gives no prices. */
  readonly latest: readonly LatestPrice[] | string
  readonly url: string
  /** When the node answered, by the clock of this machine. */
  readonly fetchedAtMs: number
}

interface OverviewLayout extends Layout {
  readonly nowMs: number
  /** Which keys have an effect. */
  readonly keyHint?: string
  /** Why the answers are old. */
  readonly problem?: string | undefined
}

/** What `gossip-price status` shows, line by line. */
export function formatOverview(answers: Overview, layout: OverviewLayout): readonly string[] {
  const { network, statements, latest, url, fetchedAtMs: atMs } = answers
  const { paint, width, nowMs, keyHint: keys, problem } = layout
  const wrap = (text: string, by: (line: string) => string = String): readonly string[] =>
    wrapToWidth(escapeUnprintable(text), { width, indent: text.startsWith('  - ') ? '    ' : '  ' }).map(by)
  const role = network.role === 'bootstrap' ? 'bootstrap node' : network.role
  const who = network.self === null ? role : `${role} ${abbreviateAddress(network.self)}`
  const time = new Date(atMs).toISOString().slice(11, 19)
  const [title = '', ...titleRest] = wrap(`${network.network}, as the ${who} sees it at ${url}, ${time}Z`)
  // The last answer of a node that does not respond may be outdated.
  const healthColour = problem === undefined ? pickHealthColour(network, paint) : paint.dim
  const prices = typeof latest === 'string' ? [latest] : latest.map((price) => priceText(price, nowMs))
  const nodes = nodeTable(network, layout)
  return [
    ...(network.simulated ? wrap('PRICES ARE SIMULATED: use them only for tests.', paint.yellow) : []),
    title.startsWith(network.network) ? title.replace(network.network, paint.bold) : title,
    ...titleRest,
    ...(problem === undefined ? [] : wrap(problem, paint.red)),
    '',
    ...healthText(answers, nowMs).flatMap((line) => wrap(line, healthColour)),
    ...prices.flatMap((line) => wrap(`  ${line}`, paint.bold)),
    ...listWarnings(network).flatMap((text) => wrap(`  ${text}`, paint.yellow)),
    ...(network.sources ?? []).flatMap(({ name, pair, problem: fault }) =>
      fault === null ? [] : wrap(`  No usable price of ${pair} from ${name}: ${fault}`, paint.yellow),
    ),
    '',
    ...nodes.lines,
    '',
    ...pendingTable(statements, layout),
    '',
    ...[keys, nodes.legend].flatMap((line) => (line ? wrapToWidth(line, { width }).map(paint.dim) : [])),
  ]
}

function pickHealthColour({ health }: NetworkResponse, paint: Layout['paint']): (text: string) => string {
  if (!(health.healthy ?? health.ready)) return paint.red
  return (health.notSigning ?? []).length === 0 ? paint.green : paint.yellow
}

/** One line, followed by the reasons if the node is not ready or not healthy. */
function healthText({ network, latest }: Overview, nowMs: number): readonly string[] {
  const { health, nodes, self } = network
  const problems = (health.problems ?? []).map(({ sentence }) => sentence)
  const reasons = [...health.sentences, ...problems].map((sentence) => `  - ${sentence}`)
  if (!health.ready) {
    const { uptimeMs } = nodes.find(({ signer }) => signer === self) ?? {}
    const state = (uptimeMs ?? Infinity) < STARTING_MS ? 'Starting' : 'Not ready'
    return [`● ${state}:`, ...reasons]
  }
  const signers = formatSignerCount(network, nowMs)
  if (problems.length > 0) return [`● Unhealthy: ${signers}.`, ...reasons]
  if (typeof latest === 'string') return [`● Ready: ${signers}.`]
  const newestMs = Math.max(...latest.map(({ observedTime }) => Date.parse(observedTime)))
  const price = latest.length === 0 ? 'no price yet' : `newest price ${formatRoughDuration(nowMs - newestMs)} old`
  return [`● Ready: ${signers}; ${price}${nextText(network, nowMs)}.`]
}

/** A signer that is online but not signing is left out of the count, because it adds nothing to a quorum. */
function formatSignerCount(network: NetworkResponse, nowMs: number): string {
  const expected = roundSigners(network, nowMs)
  const signers = network.nodes.filter(({ listed, signer }) => listed && (expected?.has(signer) ?? true))
  const online = signers.filter((node) => node.state === 'here' && !isUnconnected(node))
  // Signers that never sent a status are missing in `nodes`.
  const total = expected?.size ?? signers.length
  if (total === 0) return 'no status of a signer received'
  const notSigning = online.filter((node) => isNotSigning(node, network)).length
  const unconnected = signers.filter(isUnconnected).length
  const count =
    notSigning === 0
      ? `${online.length} of ${total} signers online`
      : `${online.length - notSigning} of ${total} signers signing, ${notSigning} online but not signing`
  return unconnected === 0 ? count : `${count}, ${unconnected} not connected`
}

function isNotSigning(node: Node, { health }: NetworkResponse): boolean {
  return health.notSigning?.some(({ signer }) => signer === node.signer) === true
}

/** When the next price comes. */
function nextText({ nextPrice }: NetworkResponse, nowMs: number): string {
  if (!nextPrice) return ''
  const leftMs = Date.parse(nextPrice.time) - nowMs
  return leftMs > 0 ? `, the next one in ${formatRoughDuration(leftMs)}` : ', the next one is due'
}

/** The signers that may sign in the current round; undefined in an open network. */
function roundSigners({ signers, constants }: NetworkResponse, nowMs: number): ReadonlySet<string> | undefined {
  if (signers === null || constants === null) return undefined
  return new Set(parseReportedSigners(signers).getSignersAt(getRoundAt(nowMs, constants.intervalMs)))
}

function priceText(latest: LatestPrice, nowMs: number): string {
  const { pair, median, price = median, prices, round, observedTime, time = observedTime } = latest
  const of = prices.length === 1 ? '1 price' : `median of ${prices.length} prices`
  const signers = prices.find((each) => each.price === price)?.signerCount
  const signed = signers === undefined ? '' : ` signed by ${signers},`
  return `${pair} ${price},${signed} ${of} in round ${round}, observed ${formatRoughDuration(nowMs - Date.parse(time))} ago`
}

/** The newest pending statements. */
function pendingTable(statements: readonly ApiJson<'Statement'>[], layout: Layout): readonly string[] {
  if (statements.length === 0) return ['No statement is pending.']
  const lines = formatStatementTable(statements.slice(0, SHOWN_STATEMENTS).map(toPendingStatementRow), layout)
  const more = statements.length - SHOWN_STATEMENTS
  return [...lines, ...(more > 0 ? [layout.paint.dim(`and ${more} more`)] : [])]
}

/** A line for each node; `legend` explains the columns, and names those that were left out. */
function nodeTable(
  network: NetworkResponse,
  layout: OverviewLayout,
): { readonly lines: readonly string[]; readonly legend: string } {
  const { width, paint } = layout
  const { nodes } = network
  if (nodes.length === 0) return { lines: ['No status received.'], legend: '' }
  const { lines, droppedHeaders: leftOut } = layOutTable(nodeColumns(network, layout), { rows: nodes, width, paint })
  const texts = Object.entries(LEGEND).flatMap(([heading, text]) => (leftOut.includes(heading) ? [] : text))
  const hidden = leftOut.length === 0 ? '' : ` A wider terminal also shows ${leftOut.join(', ')}.`
  const notes = nodes.flatMap((node) =>
    typeof node.behindBecause === 'string' ? `${nameOf(node)}: ${node.behindBecause}` : [],
  )
  const unconnected = formatList(nodes.filter(isUnconnected).map(nameOf))
  if (unconnected !== '') {
    notes.unshift(`${unconnected}: known but not connected; their statuses are received, their signatures are not.`)
  }
  const noteLines = notes.flatMap((note) => wrapToWidth(escapeUnprintable(`  ${note}`), { width, indent: '    ' }))
  return { lines: [...lines, ...noteLines.map(paint.yellow)], legend: `${texts.join('; ')}.${hidden}` }
}

/** Whether only the status of a node arrives, which then says little about its health. */
function isUnconnected({ connection, state }: Node): boolean {
  return connection === 'none' && state !== 'gone'
}

function nodeColumns(network: NetworkResponse, { paint, nowMs }: OverviewLayout): readonly TableColumn<Node>[] {
  const { self, names = {} } = network
  const states = {
    here: { sign: '●', text: 'online', colour: paint.green },
    behind: { sign: '◐', text: 'behind', colour: paint.yellow },
    gone: { sign: '○', text: 'offline', colour: paint.red },
  }
  const yellow = (text: string): Cell => ({ text, paint: paint.yellow })
  const isSelf = ({ signer }: Node): boolean => signer !== null && signer === self
  return [
    {
      header: 'node',
      cell: (node) => ({ text: `${isSelf(node) ? '▸' : ' '} ${nameOf(node)}`, paint: isSelf(node) && paint.bold }),
    },
    ...(Object.keys(names).length === 0
      ? []
      : [{ header: 'name', dropPriority: 1, cell: ({ signer }: Node) => abbreviateName(names[signer]) }]),
    {
      header: 'state',
      cell(node) {
        if (node.state === 'here' && isNotSigning(node, network)) return yellow('◐ not signing')
        const { sign, text, colour } = states[node.state]
        return isUnconnected(node) ? yellow(`◌ ${text}`) : { text: `${sign} ${text}`, paint: colour }
      },
    },
    {
      header: 'connection',
      dropPriority: 1,
      cell(node) {
        if (isSelf(node)) return { text: 'self', paint: paint.dim }
        return isUnconnected(node) ? yellow('none') : node.connection
      },
    },
    { header: 'seen', align: 'right', cell: ({ heardAgoMs }) => formatRoughDuration(heardAgoMs) },
    {
      header: 'signs',
      dropPriority: 5,
      cell: (node) => (node.listed && !isNotSigning(node, network) ? 'yes' : yellow('no')),
    },
    {
      header: 'up',
      align: 'right',
      dropPriority: 4,
      cell: ({ uptimeMs }) => (uptimeMs === null ? null : formatRoughDuration(uptimeMs)),
    },
    { header: 'peers', align: 'right', dropPriority: 3, cell: ({ peers }) => peers?.length },
    {
      header: 'clock',
      align: 'right',
      dropPriority: 3,
      cell: ({ clockOffsetMs: offsetMs }) =>
        offsetMs === null
          ? null
          : { text: formatClockOffset(offsetMs), paint: Math.abs(offsetMs) >= CLOCK_OFF_MS && paint.yellow },
    },
    { header: 'received', align: 'right', dropPriority: 4, cell: ({ received }) => receivedText(received) },
    {
      header: 'pending',
      align: 'right',
      dropPriority: 2,
      cell: ({ outbox }) => (outbox ? yellow(`${outbox}`) : outbox),
    },
    {
      header: 'committed',
      align: 'right',
      dropPriority: 2,
      cell: ({ lastCommittedTime: time }) =>
        time === null ? null : `${formatRoughDuration(nowMs - Date.parse(time))} ago`,
    },
    { header: 'root', dropPriority: 6, cell: ({ historyRoot }) => historyRoot?.slice(2, 10) },
    { header: 'version', dropPriority: 7, cell: ({ agent }) => agent.replace(/^gossip-price\//, '') },
    { header: 'peer', dropPriority: 8, cell: ({ peerId }) => `…${peerId.slice(-8)}` },
  ]
}

function nameOf({ signer, peerId }: Node): string {
  return signer === null ? `peer …${peerId.slice(-6)}` : abbreviateAddress(signer)
}

function receivedText(received: Node['received']): string | null {
  if (received === null) return null
  const sum = (what: 'statements' | 'signatures'): number => received.reduce((total, each) => total + each[what], 0)
  return `${sum('statements')}/${sum('signatures')}`
}
