import { formatCount, escapeUnprintable, formatUtcTime } from '../../../lib/text.ts'
import { type DayNumber, formatDay } from '../../../protocol/days/day-record.ts'
import type { DatedRecord, UndatedRecord } from '../../../protocol/timestamps/verify-timestamps.ts'
import { isStatementId } from '../../../protocol/statement.ts'
import type { RowLocation, RowRange } from '../../../verify/row-sql.ts'
import type { DayProblem } from '../../../verify/signed-records.ts'
import type { InvalidRow } from '../../../verify/validate-row.ts'
import type { TrustSettings } from '../../../verify/trust-settings.ts'
import type { NetworkDaysSummary } from '../../../verify/verify-days.ts'
import type { VerifiedTables } from '../../../verify/verify-tables.ts'
import { formatJsonLine, wrapToWidth } from '../../output/terminal.ts'
import { type LocalComparison, describeLocalComparison } from './verify-local-signers.ts'
import { describeRecordTimestamps } from './verify-timestamps.ts'

/** The signed days that a node has; or why there are none. */
export interface NodeSignedDays {
  readonly network?: string
  readonly days?: readonly UndatedRecord[]
  readonly fault?: string
}

/** A verification of a database that has come to its end. */
export interface DatabaseReport extends VerifiedTables {
  readonly falseRows: number
  readonly dayFaults: number
  /** Of all findings, in their order. */
  readonly codes: ReadonlySet<string>
  /** Undefined if the records cannot be read. */
  readonly networks: readonly NetworkDaysSummary[] | undefined
  /** Since when the records are certain, by network. */
  readonly stamps: ReadonlyMap<string, readonly DatedRecord[]>
  /** With `--url`. */
  readonly node: NodeSignedDays | undefined
  /** With `--rpc`: how many rows were computed again, and why not all. */
  readonly chain: { readonly compared: number; readonly fault: string | undefined } | undefined
  /** Without trust flags: the result of comparing with the signers of a node on this machine, if there is one. */
  readonly local: LocalComparison | undefined
  readonly expected: TrustSettings
  readonly range: RowRange
  readonly seconds: number
}

const ID_WIDTH = 66
const TABLE_WIDTH = 'equivocations'.length
const LONGEST_ID = 80
/** Findings of days are listed up to this number; a deleted year has 50,000. */
const LISTED_FAULTS = 20
/** Unsigned days that are listed. */
const LISTED_DAYS = 5

/** Counts findings, and turns each into text as soon as it is found. So the widths of columns are fixed. */
export class FindingFormatter {
  readonly counts = { falseRows: 0, dayFaults: 0, codes: new Set<string>() }
  readonly #layout: { readonly json: boolean; readonly width: number }
  /** The first and the last one. */
  readonly #unlisted: DayProblem[] = []
  /** For each network whose oldest days have no rows: how many such days there are, and when the last one ends. */
  readonly #removed = new Map<string, { readonly days: number; readonly beforeMs: number }>()

  /** @param layout - `width`: cells of the terminal, or Infinity */
  constructor(layout: { readonly json: boolean; readonly width: number }) {
    this.#layout = layout
  }

  /** A line for everything that is false about a row; on a terminal, below the name of the row. */
  formatInvalidRow({ row, faults }: InvalidRow): string {
    const { json, width } = this.#layout
    const isFirst = ++this.counts.falseRows === 1
    for (const { code } of faults) this.counts.codes.add(code)
    if (json) return formatJsonLine({ kind: 'false-row', ...row, faults })
    const name = `${nameOfRow(row).padEnd(ID_WIDTH)}  ${row.table.padEnd(TABLE_WIDTH)}`
    if (width < Infinity) {
      const heading = isFirst ? 'False rows, with id, table and reasons:\n' : ''
      return `${heading}${name.trimEnd()}\n${faults.map(({ message }) => wrapped(`  ${message}`, width, '    ')).join('')}`
    }
    const heading = isFirst ? `${'row'.padEnd(ID_WIDTH)}  ${'table'.padEnd(TABLE_WIDTH)}  reason\n` : ''
    return heading + faults.map(({ message }) => `${name}  ${message}\n`).join('')
  }

  /** A line for each of the first findings of days. */
  formatDayProblem(fault: DayProblem): string {
    const { json, width } = this.#layout
    if (!json && fault.removedBeforeMs !== undefined) {
      this.#noteRemovedDay(fault.network, fault.removedBeforeMs)
      return ''
    }
    const isListed = ++this.counts.dayFaults <= LISTED_FAULTS
    this.counts.codes.add(fault.code)
    if (json) return faultJson(fault)
    if (isListed) return wrapped(faultText(fault), width)
    this.#unlisted.splice(1, 1, fault)
    return ''
  }

  #noteRemovedDay(network: string, beforeMs: number): void {
    const known = this.#removed.get(network)
    if (known?.beforeMs !== beforeMs) this.#removed.set(network, { days: (known?.days ?? 0) + 1, beforeMs })
  }

  /** Returns the lines that summarize findings of days. Call it once, after the last finding. */
  finish(): string {
    const unlisted = this.#formatUnlisted()
    // All removed days of a network count as one finding.
    this.counts.dayFaults += this.#removed.size
    if (this.#removed.size > 0) this.counts.codes.add('removed-days')
    const removed = Array.from(this.#removed, ([network, { days, beforeMs }]) => {
      const before = formatUtcTime(beforeMs).replace('T00:00:00Z', '')
      const line = `${escapeUnprintable(network)}: days before ${before} are not in this table (${formatCount(days, 'signed day')})`
      return wrapped(line, this.#layout.width)
    })
    return unlisted + removed.join('')
  }

  #formatUnlisted(): string {
    const [first, last = first] = this.#unlisted.map(placeOf)
    if (first === undefined) return ''
    const more = formatCount(this.counts.dayFaults - LISTED_FAULTS, 'more finding')
    return wrapped(`${more}, from ${first} to ${last}: --json lists all`, this.#layout.width)
  }
}

function wrapped(text: string, width: number, indent = '  '): string {
  return `${wrapToWidth(text, { width, indent }).join('\n')}\n`
}

/** Its id, cut where it is longer than any can be, and with its place where that is not enough. */
function nameOfRow({ id, place }: RowLocation): string {
  if (id !== null && isStatementId(id)) return id
  return id === null ? `without an id, at ${place}` : `${escapeUnprintable(id.slice(0, LONGEST_ID))} at ${place}`
}

function placeOf({ network, day, content }: DayProblem): string {
  return content === undefined ? formatDay(day, network) : formatUtcTime(content.startMs)
}

function faultText({ network, day, message, content }: DayProblem): string {
  if (content === undefined)
    return `${escapeUnprintable(network)}, record of ${formatDay(day, network)}: ${escapeUnprintable(message)}`
  const { pair, round, startMs } = content
  return `${escapeUnprintable(network)}, ${escapeUnprintable(pair)}, round ${round} at ${formatUtcTime(startMs)}: ${message}`
}

function faultJson({ code, network, day, message, content }: DayProblem): string {
  const { startMs, ...rows } = content ?? { startMs: undefined }
  const time = startMs === undefined ? {} : { time: formatUtcTime(startMs) }
  return formatJsonLine({ kind: 'signed-day', code, network, day: formatDay(day, network), message, ...rows, ...time })
}

export function formatSummaryJson(verified: DatabaseReport): string {
  const { rows, falseRows, dayFaults, networks = [], stamps, chain, range, seconds } = verified
  const { signers, minimumSigners, versions } = verified.expected
  const [from, to] = [range.fromMs, range.toMs].map((ms) => (ms === undefined ? ms : new Date(ms).toISOString()))
  const signedDays = networks.map(({ network, signed, unsigned, lateRows }) => {
    const [first, newest] = [signed[0], signed.at(-1)].map((day) =>
      day === undefined ? null : formatDay(day, network),
    )
    const stamped = stamps.get(network)?.filter(({ stamp, isLate }) => stamp !== undefined && !isLate).length ?? 0
    return { network, signed: signed.length, first, newest, unsigned: unsigned.length, lateRows, stamped }
  })
  return formatJsonLine({
    kind: 'summary',
    true: falseRows + dayFaults === 0,
    rows,
    falseRows,
    dayFaults,
    signedDays,
    computedRows: chain?.compared,
    computeFault: chain?.fault,
    from,
    to,
    network: range.network,
    signersChecked: (signers ?? versions) !== undefined,
    thresholdChecked: (minimumSigners ?? versions) !== undefined,
    version: versions?.at(-1)?.id,
    localSigners: verified.local,
    seconds: Math.round(seconds * 1_000) / 1_000,
  })
}

/** What to do about findings, by their codes. */
const ADVICE: Readonly<Record<string, string>> = {
  'below-threshold':
    'if signers have left or joined, name the present ones, and former ones as ADDRESS@-ROUND, with their last round',
  'missing-rows':
    'running nodes write missing rows of the last 14 days again within two minutes; gossip-price resync copies earlier ones from nodes with another database',
  'removed-days':
    'if you deleted those days on purpose, pass that date with --from; otherwise restore a backup, or run gossip-price resync',
  'missing-record': 'running nodes write missing records of days again, or copy them from others',
}

export function formatSummary(verified: DatabaseReport, width: number): string {
  const {
    rows,
    falseRows,
    dayFaults,
    codes,
    areConflictsTruncated: clashesCut,
    chain,
    local,
    expected,
    seconds,
  } = verified
  const findings = falseRows + dayFaults
  if (rows.prices + rows.equivocations + findings === 0) return 'no rows: nothing was verified\n'
  const disputes = rows.equivocations === 0 ? '' : ` and ${rows.equivocations.toLocaleString('en')} of equivocations`
  const verdict = findings === 0 ? 'all are valid' : `${formatCount(findings, 'finding')} above`
  const lines = [
    `${formatCount(rows.prices, 'row')} of prices${disputes} verified in ${seconds.toFixed(1)} s: ${verdict}`,
  ]
  if (chain !== undefined)
    lines.push(chain.fault ?? `${formatCount(chain.compared, 'row')} computed again from the chain`)
  if (clashesCut) lines.push('more rows contradict each other than are listed')
  const advised = [...codes].filter((code) => code !== 'below-threshold' || expected.signers !== undefined)
  const trustNotes = local === undefined ? unchecked(expected) : describeLocalComparison(local)
  lines.push(...advised.flatMap((code) => ADVICE[code] ?? []), ...trustNotes, ...daysNotes(verified))
  return lines.map((line) => wrapped(line, width)).join('')
}

/** What a reader might take for checked, and was not. */
function unchecked({ signers, minimumSigners, versions }: TrustSettings): readonly string[] {
  const newest = versions?.at(-1)
  if (newest !== undefined) {
    return [`checked by the signed versions of ${newest.version.network}, of which this is the newest: ${newest.id}`]
  }
  const set =
    'the signer set was not checked: name the trusted signers with --signers, or the fingerprint, if gossip-price members prints one, with --pin'
  const quorum = 'the number of signers was not checked: set the quorum with --threshold'
  return [...(signers === undefined ? [set] : []), ...(minimumSigners === undefined ? [quorum] : [])]
}

/** What signed days show, and what they do not, a sentence each. */
function* daysNotes({ networks, node, stamps }: DatabaseReport): Generator<string> {
  if (networks === undefined) {
    yield 'missing rows are not noticed: this role cannot read the table signed_days, or gossip-price migrate has not run'
    return
  }
  for (const { network, signed, unsigned, lateRows } of networks) {
    const [first, newest, dated = []] = [signed[0], signed.at(-1), stamps.get(network)]
    if (first === undefined || newest === undefined) {
      yield `${network} has no signed day yet, so missing rows cannot be detected`
      continue
    }
    const text = (day: DayNumber): string => formatDay(day, network)
    yield `newest signed day of ${network}: ${text(newest)}; first of ${signed.length}: ${text(first)}`
    yield 'rows that are missing from other days, such as today, are not noticed'
    if (unsigned.length > 0) {
      const days = unsigned.slice(0, LISTED_DAYS).map(text).join(', ')
      yield `${formatCount(unsigned.length, 'day')} between them not signed: ${days}${unsigned.length > LISTED_DAYS ? ', …' : ''}`
    }
    if (lateRows > 0)
      yield `${formatCount(lateRows, 'row')} of signed days count for no price: disputed, or written later`
    if (node === undefined) {
      yield 'whoever deletes rows can also delete the newest records: compare them with those of a node by --url'
    } else if (node.network === network && !node.days?.some(({ day }) => day === newest)) {
      yield 'the node does not have the newest one yet'
    }
    if (dated.length > 0) yield* describeRecordTimestamps(dated).map(escapeUnprintable)
  }
  if (node?.fault !== undefined) yield `signed days were not compared: ${node.fault}`
}
