import { formatCount } from '../lib/text.ts'
import {
  type DayNumber,
  type RoundContent,
  findMissingDays,
  getFirstRoundOfDay,
  getDayStartMs,
} from '../protocol/days/day-record.ts'
import type { UndatedRecord } from '../protocol/timestamps/verify-timestamps.ts'
import type { Round } from '../protocol/statement.ts'
import type { DayRow, RowReader } from './row-reader.ts'
import type { RowRange } from './row-sql.ts'
import type { DayProblem, SignedRecords } from './signed-records.ts'

/** The signed days of a network. */
export interface NetworkDaysSummary {
  readonly network: string
  /** In ascending order. */
  readonly signed: readonly DayNumber[]
  /** The days between them. */
  readonly unsigned: readonly DayNumber[]
  /** Rows of signed days that are not signed, and count for no price. */
  readonly lateRows: number
}

export interface DayVerificationOptions {
  readonly source: RowReader['days']
  readonly range: RowRange
  /** Ids of rows whose content is not the one that was signed. */
  readonly changedRows: ReadonlySet<string>
  /** The signed days that a node of the network has. */
  readonly nodeRecords?: readonly UndatedRecord[] | undefined
  readonly onProblem: (fault: DayProblem) => void
}

/**
 * Compares the table with the signed records of its days. It trusts nothing but their signatures: whoever changes rows can
 * also change the records, and the list of excluded rows. Only the rounds of one day are in memory at a time.
 *
 * @throws {TableUnavailableError}
 */
export async function verifyDays(records: SignedRecords, options: DayVerificationOptions): Promise<NetworkDaysSummary> {
  const { network, rules, days } = records
  const faulty = new Set<DayNumber>()
  const note = (fault: Omit<DayProblem, 'network'>): void => {
    faulty.add(fault.day)
    options.onProblem({ ...fault, network })
  }
  records.problems.forEach(note)
  for (const { day, id } of options.nodeRecords?.toSorted((a, b) => a.day - b.day) ?? []) {
    const known = records.getRecordId(day)
    if (known === id || faulty.has(day)) continue
    if (known === undefined) note({ code: 'missing-record', day, message: 'the node has it, and the table does not' })
    else note({ code: 'false-record', day, message: `the node has another one: ${id}` })
  }
  let lateRows = 0
  let hasEarlierRows = false
  for (const day of days) {
    const compared = await compareRows(records, day, { ...options, hasEarlierRows })
    lateRows += compared.lateRows
    hasEarlierRows ||= compared.hasRows
  }
  // Rounds can be longer than days.
  const hasRounds = (day: DayNumber): boolean => getFirstRoundOfDay(day, rules) < getFirstRoundOfDay(day + 1, rules)
  const unsigned = findMissingDays(days).filter((day) => !faulty.has(day) && hasRounds(day))
  return { network, signed: days, unsigned, lateRows }
}

interface ComparedDay {
  /** Whether the table has any row of the day. False for a day that was not compared. */
  readonly hasRows: boolean
  /** The number of rows that are not in the record and count for no price. */
  readonly lateRows: number
}

const NOT_COMPARED: ComparedDay = { hasRows: false, lateRows: 0 }

/** Compares the rows of a day with its record. */
async function compareRows(
  records: SignedRecords,
  day: DayNumber,
  options: DayVerificationOptions & { readonly hasEarlierRows: boolean },
): Promise<ComparedDay> {
  const { source, range, changedRows, hasEarlierRows, onProblem: onFault } = options
  const { fromMs = -Infinity, toMs = Infinity } = range
  const { network, rules } = records
  const isInRange = (round: Round): boolean => round * rules.intervalMs >= fromMs && round * rules.intervalMs < toMs
  const [from, before] = [getFirstRoundOfDay(day, rules), getFirstRoundOfDay(day + 1, rules)]
  if (before * rules.intervalMs <= fromMs || from * rules.intervalMs >= toMs) return NOT_COMPARED
  const rounds = await records.readRounds(day)
  if (typeof rounds === 'string') {
    onFault({ code: 'false-record', network, day, message: rounds })
    return NOT_COMPARED
  }
  const rows = new Map((await source.rows(network, { from, before })).map((row) => [row.id, row]))
  const hasRows = rows.size > 0
  const removal = hasRows || hasEarlierRows ? {} : { removedBeforeMs: getDayStartMs(day + 1, rules) }
  const noteRows = (code: keyof typeof ROWS, content: RoundContent): void => {
    const message = `${formatCount(content.ids.length, 'row')} ${ROWS[code]}`
    const startMs = content.round * rules.intervalMs
    onFault({ code, network, day, message, content: { ...content, startMs }, ...(code === 'missing-rows' && removal) })
  }
  for (const content of rounds.filter(({ round }) => isInRange(round))) {
    const codes = Map.groupBy(content.ids, (id) => {
      if (changedRows.has(id)) return 'changed-rows'
      const row = rows.get(id)
      if (row === undefined) return 'missing-rows'
      return row.excluded ? 'excluded-rows' : undefined
    })
    for (const [code, ids] of codes) if (code !== undefined) noteRows(code, { ...content, ids })
  }
  for (const { ids } of rounds) for (const id of ids) rows.delete(id)
  const others = [...rows.values()].filter(({ round }) => isInRange(round))
  const added = others.filter(({ excluded }) => !excluded)
  for (const inRound of Map.groupBy(added, ({ pair, round }) => `${round} ${pair}`).values()) {
    const [{ pair, round }] = inRound as [DayRow]
    noteRows('added-rows', { pair, round, ids: inRound.map(({ id }) => id as RoundContent['ids'][number]) })
  }
  return { hasRows, lateRows: others.length - added.length }
}

const ROWS = {
  'missing-rows': 'missing',
  'added-rows': 'added after the day was signed',
  'changed-rows': 'changed',
  'excluded-rows': 'hidden by excluded_statements',
} as const
