// Turns an unread column into a type column if `--types`, `--sent` or `--treat` names one of its values.

import { formatList } from '../../../lib/text.ts'
import { type Column, getColumnId, requireColumn } from '../files/columns.ts'
import { SpreadsheetError, formatCell } from '../files/grid.ts'
import { type Answers, type MappingDraft, quoteArgument } from '../mapping/questions.ts'
import type { Row } from '../mapping/read-rows.ts'
import { HEADINGS, formatHeading, listPossibleValues, normalizeType } from '../mapping/read-types.ts'
import { parseTreatments } from '../mapping/treatments.ts'
import type { TypeCandidate } from './type-columns.ts'
import { type TypeDraft, listOptionValues, parseValueList, qualifyValue } from './type-draft.ts'

interface NamedValue {
  /** Undefined for a heading. */
  readonly column: Column | undefined
  readonly value: string
  /** How the option spells it. */
  readonly name: string
}

/** Returns the normalized values that the options mention. */
export function listMentionedValues(answers: Answers): ReadonlySet<string> {
  return new Set([
    ...parseValueList(answers.types),
    ...parseValueList(answers.sent),
    ...parseTreatments(answers).keys(),
  ])
}

/**
 * Returns a candidate for each column with a mentioned value that no type column has.
 *
 * `--types` decides about all values of its column. `--sent` and `--treat` only decide about those that they name, so the column's other
 * values remain unread. A candidate for these two options includes the values that a saved mapping lists for the same column.
 *
 * @throws {SpreadsheetError} if several columns have a value that is mentioned without a column's name
 */
export function findNamedColumns(
  typeColumns: readonly TypeDraft[],
  draft: MappingDraft,
  rows: readonly Row[],
): readonly TypeCandidate[] {
  const paymentValues = parseValueList(draft.answers.types)
  const namedValues = findNamedValues(typeColumns, draft, rows)
  return Array.from(
    Map.groupBy(namedValues, ({ column }) => column),
    ([column, named]): TypeCandidate => {
      const id = column && getColumnId(column, draft.columns)
      if (named.some(({ name }) => paymentValues.has(name))) return { column: id, role: 'type', values: {} }

      const read = column === undefined ? 'heading' : 'listed'
      const saved = typeColumns.find((type) => type.column === id && type.read === read)
      const values = { ...Object.fromEntries(named.map(({ value }) => [value, null])), ...saved?.values }
      return { column: id, role: 'hint', read, values, isPreset: saved !== undefined }
    },
  )
}

function findNamedValues(
  typeColumns: readonly TypeDraft[],
  draft: MappingDraft,
  rows: readonly Row[],
): readonly NamedValue[] {
  const { answers, columns, unknownValues } = draft
  const knownNames = new Set(typeColumns.flatMap(listOptionValues))
  const names = [...listMentionedValues(answers)].filter((name) => !knownNames.has(name))
  if (names.length === 0) return []

  const readColumns = typeColumns.filter(({ read }) => read === undefined)
  const readColumnSet = new Set(readColumns.map(({ column = '' }) => requireColumn(columns, column)))
  const found: NamedValue[] = []
  const paymentValues = parseValueList(answers.types)
  for (const column of [...columns.filter((candidate) => !readColumnSet.has(candidate)), undefined]) {
    const prefix = qualifyValue('', { column: column === undefined ? HEADINGS : getColumnId(column, columns) })
    const applicable = names.filter((name) => name.startsWith(prefix) || unknownValues.has(name))
    if (applicable.length === 0) continue

    const readText = ({ cells, heading }: Row): string =>
      column === undefined ? formatHeading(heading) : formatCell(cells[column.index])
    const texts = new Set(rows.map(readText))
    // `--types` can't refer to headings.
    const wholeValues = new Set(column === undefined ? [] : Array.from(texts, normalizeType))
    const listableValues = new Set([...texts].flatMap(listPossibleValues))
    for (const name of applicable) {
      const value = name.startsWith(prefix) ? name.slice(prefix.length) : name
      const values = paymentValues.has(name) ? wholeValues : listableValues
      if (values.has(value)) found.push({ column, value, name })
    }
  }
  requireOneColumnEach(found)
  return found
}

function requireOneColumnEach(found: readonly NamedValue[]): void {
  for (const [name, matches] of Map.groupBy(found, (named) => named.name)) {
    const [first] = matches
    if (first === undefined || matches.length === 1) continue
    const headers = formatList(matches.map(({ column }) => `"${column?.name ?? HEADINGS}"`))
    const example = quoteArgument(qualifyValue(name, { column: first.column?.name ?? HEADINGS }))
    throw new SpreadsheetError(
      `the columns ${headers} have the value "${name}". Specify one of them, for example as ${example}`,
    )
  }
}
