import type { DayProblem } from '../../../db/verify/signed-records.ts'
import type { InvalidRow } from '../../../db/verify/validate-row.ts'
import type { RowLocation } from '../../../db/write/raw-row.ts'
import { escapeUnprintable, formatCount, formatUtcTime } from '../../../lib/text.ts'
import { formatDay } from '../../../protocol/days/day-record.ts'
import { isStatementId } from '../../../protocol/statement.ts'
import { formatJsonLine } from '../../output/terminal.ts'
import { wrapToWidth } from '../../output/text-width.ts'

/** The length of a statement id: `0x` and 64 hexadecimal digits. */
const ID_COLUMN_WIDTH = 66
const TABLE_COLUMN_WIDTH = 'equivocations'.length
/** A malformed id can have any length, so it is truncated. */
const MAX_ID_LENGTH = 80
/** Only this many problems with signed days are listed, because deleting a year of rows would cause 50,000 of them. */
const MAX_LISTED_DAY_PROBLEMS = 20

interface FindingLayout {
  readonly json: boolean
  /** The number of terminal columns, or Infinity. */
  readonly width: number
}

/**
 * The oldest signed days of a network, if all their rows have been deleted. The operator may have pruned them on purpose, so they
 * are reported in a single line.
 */
interface RemovedDays {
  readonly count: number
  /** When the last of these days ends. */
  readonly beforeMs: number
}

/**
 * Counts and formats what `verify` finds in a database: invalid rows, and problems with signed days, such as missing rows. Each
 * finding is printed as soon as it is found, so the columns have fixed widths. The methods return text that ends with a newline, or
 * an empty string.
 */
export class FindingFormatter {
  /** The findings so far. `codes` holds their error codes, in the order in which each code first occurred. */
  readonly counts = { invalidRows: 0, dayProblems: 0, codes: new Set<string>() }
  readonly #layout: FindingLayout
  readonly #removedDaysByNetwork = new Map<string, RemovedDays>()
  /** The first and last of the day problems that were not printed, because {@link MAX_LISTED_DAY_PROBLEMS} was reached. */
  #firstUnlisted: DayProblem | undefined
  #lastUnlisted: DayProblem | undefined

  constructor(layout: FindingLayout) {
    this.#layout = layout
  }

  /** Formats one line per problem of the row. On a terminal, those lines go below the row's id. */
  formatInvalidRow({ row, faults: problems }: InvalidRow, { isPriceValid = false } = {}): string {
    const { json, width } = this.#layout
    this.counts.invalidRows++
    for (const { code } of problems) this.counts.codes.add(code)
    if (json) return formatJsonLine({ kind: 'false-row', ...row, faults: problems })

    const messages = problems.map(({ message }) => (isPriceValid ? `${message}, but the price is valid` : message))
    const isFirstRow = this.counts.invalidRows === 1
    const label = formatColumns(identifyRow(row), row.table)
    const isTerminal = width < Infinity
    if (isTerminal) {
      const header = isFirstRow ? 'Invalid rows, with id, table and reasons:\n' : ''
      const reasons = messages.map((message) => wrapLine(`  ${message}`, width, '    '))
      return `${header}${label.trimEnd()}\n${reasons.join('')}`
    }

    const header = isFirstRow ? `${formatColumns('row', 'table')}  reason\n` : ''
    return header + messages.map((message) => `${label}  ${message}\n`).join('')
  }

  /** Formats a problem with a signed day. Except in JSON, some problems are held back and summarized by {@link finish}. */
  formatDayProblem(problem: DayProblem): string {
    const { json, width } = this.#layout
    if (!json && problem.removedBeforeMs !== undefined) {
      this.#recordRemovedDay(problem.network, problem.removedBeforeMs)
      return ''
    }

    this.counts.dayProblems++
    this.counts.codes.add(problem.code)
    if (json) return formatJsonLine(toDayProblemJson(problem))
    if (this.counts.dayProblems <= MAX_LISTED_DAY_PROBLEMS) return wrapLine(describeDayProblem(problem), width)

    this.#firstUnlisted ??= problem
    this.#lastUnlisted = problem
    return ''
  }

  /** Summarizes the day problems that were held back. Call it once, after the last finding. */
  finish(): string {
    let text = this.#formatUnlisted()
    for (const [network, { count, beforeMs }] of this.#removedDaysByNetwork) {
      // All removed days of a network count as one finding.
      this.counts.dayProblems++
      this.counts.codes.add('removed-days')

      const date = formatUtcTime(beforeMs).replace('T00:00:00Z', '')
      const line = `${escapeUnprintable(network)}: days before ${date} are not in this table (${formatCount(count, 'signed day')})`
      text += wrapLine(line, this.#layout.width)
    }
    return text
  }

  #recordRemovedDay(network: string, beforeMs: number): void {
    const removed = this.#removedDaysByNetwork.get(network)
    // Each missing round of a day is reported separately, but the day must only be counted once.
    if (removed?.beforeMs === beforeMs) return
    this.#removedDaysByNetwork.set(network, { count: (removed?.count ?? 0) + 1, beforeMs })
  }

  #formatUnlisted(): string {
    if (this.#firstUnlisted === undefined || this.#lastUnlisted === undefined) return ''
    const count = formatCount(this.counts.dayProblems - MAX_LISTED_DAY_PROBLEMS, 'more finding')
    const range = `between ${formatProblemTime(this.#firstUnlisted)} and ${formatProblemTime(this.#lastUnlisted)}`
    return wrapLine(`${count}, ${range}: --json lists all`, this.#layout.width)
  }
}

/** Wraps one line of the report with a hanging indent, and adds the final newline. */
export function wrapLine(text: string, width: number, indent = '  '): string {
  return `${wrapToWidth(text, { width, indent }).join('\n')}\n`
}

function formatColumns(id: string, table: string): string {
  return `${id.padEnd(ID_COLUMN_WIDTH)}  ${table.padEnd(TABLE_COLUMN_WIDTH)}`
}

/** Returns the row's id. If the id is missing or malformed, the row's physical location in the table is added. */
function identifyRow({ id, place: location }: RowLocation): string {
  if (id === null) return `without an id, at ${location}`
  if (isStatementId(id)) return id
  return `${escapeUnprintable(id.slice(0, MAX_ID_LENGTH))} at ${location}`
}

/** A problem that has a `content` field concerns the rows of one round. Any other problem concerns the day's signed record. */
function describeDayProblem({ network, day, message, content: affectedRound }: DayProblem): string {
  const networkName = escapeUnprintable(network)
  if (affectedRound === undefined) {
    return `${networkName}, record of ${formatDay(day, network)}: ${escapeUnprintable(message)}`
  }

  const { pair, round, startMs } = affectedRound
  return `${networkName}, ${escapeUnprintable(pair)}, round ${round} at ${formatUtcTime(startMs)}: ${message}`
}

function formatProblemTime({ network, day, content: affectedRound }: DayProblem): string {
  return affectedRound === undefined ? formatDay(day, network) : formatUtcTime(affectedRound.startMs)
}

function toDayProblemJson({ code, network, day, message, content: affectedRound }: DayProblem): object {
  const json = { kind: 'signed-day', code, network, day: formatDay(day, network), message }
  if (affectedRound === undefined) return json

  const { startMs, ...roundFields } = affectedRound
  return { ...json, ...roundFields, time: formatUtcTime(startMs) }
}
