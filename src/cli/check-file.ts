import { rangesOf } from '../lib/ranges.ts'
import { counted, printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { type CheckedLine, type CheckedPrices, TOLERANCE, checkPrices } from '../payments/check-prices.ts'
import type { Rule } from '../payments/payments.ts'
import { describeFile } from '../payments/summary.ts'
import type { NamedBytes } from '../payments/table-file.ts'
import { rowsText } from '../payments/table.ts'
import { type ValueRequest, openPayments } from '../payments/value-files.ts'
import { CommandError } from './failure.ts'
import { type TextColumn, jsonLine, layOutTable } from './terminal.ts'
import { writeBeside } from './write-files.ts'

const NAMES: Readonly<Record<Rule, string>> = {
  moment: 'last price before the payment',
  close: 'last price of the day',
  mean: 'mean of the day',
}

/** Compares the prices in a ledger with those of each rule, and writes these to a new file beside it. */
export async function checkFile(
  named: readonly NamedBytes[],
  request: ValueRequest,
  { column, json }: { readonly column: string; readonly json?: boolean },
): Promise<void> {
  const { answers, client } = request
  // Dates without a time can be compared with the prices of their day.
  const { files, pair } = await openPayments(named, { ...request, answers: { ...answers, rule: 'close' } })
  const [[file], [found, another]] = [files, files.flatMap(({ tables }) => tables)]
  if (file === undefined || found === undefined || another !== undefined) {
    throw new CommandError('--check compares one table: name one file, and its sheet with --sheet')
  }
  const checked = await checkPrices(found, column, { pair, client })
  const content = await file.file.write(new Map([[found.table, checked.added]]), checked.decimalMark)
  const [name = ''] = await writeBeside(file.name, [{ end: '-checked', content }])
  const unexplained = checked.lines.filter(({ explainedBy }) => explainedBy.length === 0)
  if (unexplained.length > 0 || checked.lines.length === 0) process.exitCode = EXIT.failed
  if (json === true) {
    const { rules, areValues, lines } = checked
    const rows = lines.map(({ row, ...line }) => Object.assign(line, { row: row + 1 }))
    process.stdout.write(
      jsonLine({ pair, timeZone: found.timeZone, column, areValues, rules, lines: rows, file: name }),
    )
    return
  }
  const kind = checked.areValues ? 'values' : 'prices'
  const texts = [
    // All rules are compared.
    ...describeFile({ ...file, tables: [{ ...found, rule: 'moment' }] }),
    `${counted(checked.lines.length, 'line')} with ${kind} in "${column}"    ${name}`,
    ...tableOf(checked),
    ...describeOthers(checked, unexplained),
  ]
  for (const text of texts) process.stdout.write(`${printable(text)}\n`)
}

function tableOf({ rules, lines }: CheckedPrices): readonly string[] {
  const rows = rules.map(({ rule, explained, compared, median, greatest }) => [
    NAMES[rule],
    `${explained} of ${lines.length}`,
    ...(compared === 0 ? ['–', '–'] : [percent(median), percent(greatest)]),
  ])
  const headings = ['', `explains, within ${percent(TOLERANCE)}`, 'median difference', 'greatest']
  const columns = headings.map((heading, place): TextColumn<readonly string[]> => {
    const cell = (row: readonly string[]) => ({ text: row[place] ?? '' })
    return place === 0 ? { heading, spare: 0, cell } : { heading, spare: 0, cell, align: 'right' }
  })
  return layOutTable(columns, { rows, width: Infinity }).lines
}

function percent(part: number): string {
  return `${(100 * part).toFixed(2)} %`
}

/** Lines that the best rule does not explain: those of another one, and those of none. */
function describeOthers({ rules, lines }: CheckedPrices, unexplained: readonly CheckedLine[]): readonly string[] {
  const best = rules[0]?.rule
  const others = lines.filter(
    ({ explainedBy }) => explainedBy[0] !== undefined && !explainedBy.some((rule) => rule === best),
  )
  const byRule = Map.groupBy(others, ({ explainedBy }) => explainedBy[0] as Rule)
  return [
    ...Array.from(byRule, ([rule, own]) => `only the ${NAMES[rule]} explains ${rangesText(own)}`),
    ...(unexplained.length === 0 ? [] : [`no rule explains ${rangesText(unexplained)}`]),
    ...rules
      .filter(({ compared }) => compared < lines.length)
      .map(
        ({ rule, compared }) =>
          `${counted(lines.length - compared, 'line')} could not be compared with the ${NAMES[rule]}: there is none, or it is not known yet`,
      ),
  ]
}

/** Rows in a row as ranges: a month that was valued by another rule. */
function rangesText(lines: readonly CheckedLine[]): string {
  const rows = lines.map(({ row }) => row)
  const ranges = rangesOf(rows)
  if (ranges.every(({ first, last }) => first === last)) return rowsText(rows)
  const texts = ranges.map(({ first, last }) => (first === last ? `${first + 1}` : `${first + 1} to ${last + 1}`))
  return `rows ${texts.slice(0, MOST_RANGES).join(', ')}${texts.length > MOST_RANGES ? ` and ${texts.length - MOST_RANGES} more parts` : ''}`
}

const MOST_RANGES = 8
