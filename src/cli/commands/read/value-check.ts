import { groupIntoRanges } from '../../../lib/ranges.ts'
import { formatCount, escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import {
  type CheckedRow,
  type CheckedPrices,
  PRICE_TOLERANCE,
  checkPrices,
} from '../../../payments/valuation/check-prices.ts'
import type { ValuationRule } from '../../../payments/mapping/mapping.ts'
import { describeFile } from '../../../payments/summary.ts'
import { formatRowNumbers } from '../../../payments/files/table.ts'
import { type OpenedPayments, type ValueRequest, requirePayments } from '../../../payments/value-files.ts'
import { CommandError } from '../../errors.ts'
import { createGroupsJson, formatRowGroups } from './value-row-groups.ts'
import { type JsonFlag, type TableColumn, layOutTable, printResult } from '../../output/terminal.ts'
import { writeSiblingFiles } from '../../output/write-files.ts'

const NAMES: Readonly<Record<ValuationRule, string>> = {
  moment: 'last price before the payment',
  close: 'last price of the day',
  mean: 'mean of the day',
}

/** Compares the prices in a ledger with those of each rule, and writes these to a new file beside it. */
export async function checkLedger(
  opened: OpenedPayments,
  request: ValueRequest,
  { column, ...flags }: JsonFlag & { readonly column: string },
): Promise<void> {
  const { answers, client } = request
  const { files, pair } = opened
  requirePayments(opened)
  const [[file], [found, another]] = [files, files.flatMap(({ tables }) => tables)]
  if (file === undefined || found === undefined || another !== undefined) {
    throw new CommandError('--check compares one table: name one file, and its sheet with --sheet')
  }
  const checked = await checkPrices(found, column, { pair, client, decimal: answers.decimal })
  const content = await file.file.write(new Map([[found.table, checked.added]]), checked.decimalMark)
  const [name = ''] = await writeSiblingFiles(file.name, [{ suffix: '-checked', content }])
  const unexplained = checked.lines.filter(({ explainedBy }) => explainedBy.length === 0)
  if (unexplained.length > 0 || checked.lines.length === 0) process.exitCode = EXIT_CODES.failed
  const { rules, areValues } = checked
  const lines = checked.lines.map(({ row, ...line }) => Object.assign(line, { row: row + 1 }))
  const json = {
    pair,
    timeZone: found.timeZone,
    column,
    areValues,
    rules,
    lines,
    groups: createGroupsJson(files),
    file: name,
  }
  const kind = areValues ? 'values' : 'prices'
  const texts = [
    // All rules are compared.
    ...describeFile({ ...file, tables: [{ ...found, rule: 'moment' }] }),
    `${formatCount(checked.lines.length, 'line')} with ${kind} in "${column}"    ${name}`,
    ...tableOf(checked),
    ...describeOthers(checked, unexplained),
    ...formatRowGroups(files),
  ]
  printResult(flags, json, texts.map(escapeUnprintable))
}

function tableOf({ rules, lines }: CheckedPrices): readonly string[] {
  const matches = `matches within ${percent(PRICE_TOLERANCE)}`
  const columns: readonly TableColumn<CheckedPrices['rules'][number]>[] = [
    { header: '', cell: ({ rule }) => NAMES[rule] },
    { header: matches, align: 'right', cell: (each) => `${each.explained} of ${lines.length}` },
    {
      header: 'median difference',
      align: 'right',
      cell: (each) => (each.compared === 0 ? null : percent(each.median)),
    },
    {
      header: 'largest difference',
      align: 'right',
      cell: (each) => (each.compared === 0 ? null : percent(each.greatest)),
    },
  ]
  return layOutTable(columns, { rows: rules, width: Infinity }).lines
}

function percent(part: number): string {
  return `${(100 * part).toFixed(2)}%`
}

/** Lines that the best rule does not explain: those of another one, and those of none. */
function describeOthers({ rules, lines }: CheckedPrices, unexplained: readonly CheckedRow[]): readonly string[] {
  const others = lines.filter(({ explainedBy }) => !explainedBy.some((rule) => rule === rules[0]?.rule))
  const byRule = Map.groupBy(others, ({ explainedBy }) => explainedBy[0])
  const texts = [...byRule].flatMap(([rule, own]) =>
    rule ? `only the ${NAMES[rule]} explains ${rangesText(own)}` : [],
  )
  if (unexplained.length > 0) texts.push(`no rule explains ${rangesText(unexplained)}`)
  for (const { rule, compared } of rules.filter((each) => each.compared < lines.length)) {
    const left = formatCount(lines.length - compared, 'line')
    texts.push(`${left} could not be compared with the ${NAMES[rule]}: there is none, or it is not known yet`)
  }
  return texts
}

/** Rows in a row as ranges: a month that was valued by another rule. */
function rangesText(lines: readonly CheckedRow[]): string {
  const rows = lines.map(({ row }) => row)
  const ranges = groupIntoRanges(rows)
  if (ranges.every(({ first, last }) => first === last)) return formatRowNumbers(rows)
  const texts = ranges.map(({ first, last }) => (first === last ? `${first + 1}` : `${first + 1} to ${last + 1}`))
  return `rows ${texts.slice(0, MOST_RANGES).join(', ')}${texts.length > MOST_RANGES ? ` and ${texts.length - MOST_RANGES} more parts` : ''}`
}

const MOST_RANGES = 8
