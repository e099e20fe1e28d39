import { printable } from '../lib/text.ts'
import { reportedSignerSet } from '../protocol/signer-set.ts'
import { roundAt } from '../protocol/statement.ts'
import { isUnconnected, nodeTable } from './node-table.ts'
import { pendingLine, statementTable } from './statement-table.ts'
import type { NetworkAnswer, Since9c81302 } from './node-api.ts'
import { type Layout, durationText, shortAddress, wrapToWidth } from './terminal.ts'
import type { ApiJson } from '../api/schemas.ts'

/** For this time after its start, a node may have found too few others, milliseconds. */
const STARTING_MS = 30_000

export type LatestPrice = Since9c81302<ApiJson<'Latest'>['latest'][number], 'price' | 'time'>

export interface Overview {
  readonly network: NetworkAnswer
  readonly statements: readonly ApiJson<'Statement'>[]
  /** A message when the node gives no prices. */
  readonly latest: readonly LatestPrice[] | string
  readonly url: string
  /** When the node answered, by the clock of this machine. */
  readonly atMs: number
}

interface OverviewLayout extends Layout {
  readonly nowMs: number
  /** Which keys have an effect. */
  readonly keys?: string
  /** Why the answers are old. */
  readonly problem?: string | undefined
}

/** What `gossip-price status` shows, line by line. */
export function overviewLines(answers: Overview, layout: OverviewLayout): readonly string[] {
  const { network, statements, latest, url, atMs } = answers
  const { paint, width, nowMs, keys, problem } = layout
  const wrap = (text: string, by: (line: string) => string = String): readonly string[] =>
    wrapToWidth(printable(text), { width, indent: text.startsWith('  - ') ? '    ' : '  ' }).map(by)
  const role = network.role === 'bootstrap' ? 'bootstrap node' : network.role
  const who = network.self === null ? role : `${role} ${shortAddress(network.self)}`
  const time = new Date(atMs).toISOString().slice(11, 19)
  const [title = '', ...titleRest] = wrap(`${network.network}, as the ${who} sees it at ${url}, ${time}Z`)
  // The last answer of a node that does not respond may be outdated.
  const healthColour = problem !== undefined ? paint.dim : network.health.ready ? paint.green : paint.red
  const nodes = nodeTable(network, layout)
  return [
    ...(network.simulated ? wrap('PRICES ARE SIMULATED: use them only for tests.', paint.yellow) : []),
    title.startsWith(network.network) ? title.replace(network.network, paint.bold) : title,
    ...titleRest,
    ...(problem === undefined ? [] : wrap(problem, paint.red)),
    '',
    ...healthText(answers, nowMs).flatMap((line) => wrap(line, healthColour)),
    ...(typeof latest === 'string' ? [latest] : latest.map((price) => priceText(price, nowMs))).flatMap((line) =>
      wrap(`  ${line}`, paint.bold),
    ),
    ...(network.requests ?? []).flatMap((text) => wrap(`  ${text}`, paint.yellow)),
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

/** One line, and the reasons when the node is not ready. */
function healthText({ network, latest }: Overview, nowMs: number): readonly string[] {
  const { health, nodes, self } = network
  if (!health.ready) {
    const { uptimeMs } = nodes.find(({ signer }) => signer === self) ?? {}
    const state = (uptimeMs ?? Infinity) < STARTING_MS ? 'Starting' : 'Not ready'
    return [`● ${state}:`, ...health.sentences.map((sentence) => `  - ${sentence}`)]
  }
  const expected = roundSigners(network, nowMs)
  const signers = nodes.filter(({ listed, signer }) => listed && (expected?.has(signer) ?? true))
  const online = signers.filter((node) => node.state === 'here' && !isUnconnected(node)).length
  // Signers that never sent a status are missing in `nodes`.
  const total = expected?.size ?? signers.length
  const unconnected = signers.filter(isUnconnected).length
  const text =
    total === 0
      ? 'no status of a signer received'
      : `${online} of ${total} signers online${unconnected === 0 ? '' : `, ${unconnected} not connected`}`
  if (typeof latest === 'string') return [`● Ready: ${text}.`]
  const newestMs = Math.max(...latest.map(({ observedTime }) => Date.parse(observedTime)))
  const price = latest.length === 0 ? 'no price yet' : `newest price ${durationText(nowMs - newestMs)} old`
  return [`● Ready: ${text}; ${price}${nextText(network, nowMs)}.`]
}

/** When the next price comes. */
function nextText({ nextPrice }: NetworkAnswer, nowMs: number): string {
  if (!nextPrice) return ''
  const leftMs = Date.parse(nextPrice.time) - nowMs
  return leftMs > 0 ? `, the next one in ${durationText(leftMs)}` : ', the next one is due'
}

/** The signers that may sign in the current round; undefined in an open network. */
function roundSigners({ signers, constants }: NetworkAnswer, nowMs: number): ReadonlySet<string> | undefined {
  if (signers === null || constants === null) return undefined
  return new Set(reportedSignerSet(signers).signersAt(roundAt(nowMs, constants.intervalMs)))
}

function priceText(latest: LatestPrice, nowMs: number): string {
  const { pair, median, price = median, prices, round, observedTime, time = observedTime } = latest
  const of = prices.length === 1 ? '1 price' : `median of ${prices.length} prices`
  const signers = prices.find((each) => each.price === price)?.signerCount
  const signed = signers === undefined ? '' : ` signed by ${signers},`
  return `${pair} ${price},${signed} ${of} in round ${round}, observed ${durationText(nowMs - Date.parse(time))} ago`
}

const SHOWN_STATEMENTS = 12

/** The newest pending statements. */
function pendingTable(statements: readonly ApiJson<'Statement'>[], layout: Layout): readonly string[] {
  if (statements.length === 0) return ['No statement is pending.']
  const lines = statementTable(statements.slice(0, SHOWN_STATEMENTS).map(pendingLine), layout)
  const more = statements.length - SHOWN_STATEMENTS
  return [...lines, ...(more > 0 ? [layout.paint.dim(`and ${more} more`)] : [])]
}
