import { getOrInsert } from '../../lib/memoize.ts'
import { type AssetMatch, findUnit, isCurrency, isQuotedIn, matchAsset } from '../cells/assets.ts'
import { type Column, type Sheet, requireColumn } from '../files/columns.ts'
import { isDate } from '../cells/dates.ts'
import { type DecimalMark, parseCellDecimal } from '../cells/decimals.ts'
import type { AmountMapping, Mapping, RowOverride } from './mapping.ts'
import { shiftDecimal } from '../cells/money.ts'
import { normalizeType } from './read-types.ts'
import { type Cell, formatCell, isFilled } from '../files/table.ts'
import { findDirection } from '../cells/vocabulary.ts'

/** An {@link AmountMapping} whose columns have been looked up. */
export interface AmountColumn extends Omit<AmountMapping, 'column' | 'asset'> {
  readonly column: Column
  readonly asset?: Column | undefined
}

/** One amount in a row. A trade has two. */
export interface Leg {
  readonly source: AmountColumn
  /** An exact decimal, or empty if the cell is not a number. Amounts of the base asset are in whole units. */
  readonly amount: string
  /** The base asset, or another asset as the file spells it. */
  readonly asset: string
  readonly isBase: boolean
  /** Whether nothing in the file or the mapping states the asset. */
  readonly isAssumed: boolean
  /** Whether its column, or a word next to the number, marks it as outgoing. */
  readonly isOutgoing: boolean
  /** Why the amount can't be used. */
  readonly problem?: { readonly text: string; readonly cause: 'asset' | 'amount' } | undefined
}

/** A non-empty row. */
export interface Row {
  readonly index: number
  readonly cells: readonly Cell[]
  /** The amounts that are not zero. Those of the base asset come first. */
  readonly legs: readonly Leg[]
  /** The closest title above the row, such as `Withdrawals`. Under the first header, it includes the file and sheet names. */
  readonly title: string
  readonly override: RowOverride | undefined
}

/** @throws {TableError} if a column doesn't exist */
export function resolveAmountColumns({ columns }: Sheet, mapping: Mapping): readonly AmountColumn[] {
  return mapping.amounts.map(({ column, asset, ...settings }) => ({
    ...settings,
    column: requireColumn(columns, column),
    asset: asset === undefined ? undefined : requireColumn(columns, asset),
  }))
}

/** Whether a column is valued in its own right, rather than skipped or read as the other side of a trade. */
export function isMainAmount({ direction }: Pick<AmountMapping, 'direction'>): boolean {
  return direction !== 'skip' && direction !== 'opposite'
}

export function getDecimalMark({ decimal }: Pick<Mapping, 'decimal'>): DecimalMark | undefined {
  return decimal && ({ point: '.', comma: ',' } as const)[decimal]
}

/** Reads the amounts of every row, without deciding yet whether the row is a payment. */
export function readRows(sheet: Sheet, mapping: Mapping): readonly Row[] {
  const { fileName, table, headerRow, base } = sheet
  const header = table.rows[headerRow] ?? []
  const time = requireColumn(sheet.columns, mapping.time)
  const readLegs = createLegReader(sheet, mapping)
  const overrides = new Map(mapping.rows.map((override) => [override.row - 1, override]))
  let title = `${fileName} ${table.sheet ?? ''}`
  let titleUnit = findUnit(table.sheet ?? '', base) ?? findUnit(fileName, base)
  const rows: Row[] = []
  for (const [index, cells] of table.rows.entries()) {
    const filled = cells.filter(isFilled)
    if (filled.length === 0) continue
    // Some reports repeat the header on every page.
    const isHeader = cells.length === header.length && cells.every((cell, column) => cell === header[column])
    const isData = index > headerRow ? !isHeader : isDate(cells[time.index])
    const override = overrides.get(index)
    const legs = isData ? readLegs(cells, titleUnit, override) : []
    if (legs.length === 0 && filled.length === 1) {
      const text = formatCell(filled[0])
      title = index < headerRow ? `${title} ${text}` : text
      // A longer text is a remark, which can mention any currency.
      if (text.split(' ').length < 5) titleUnit = findUnit(text, base) ?? titleUnit
    }
    if (index > headerRow || legs.some(({ amount }) => amount !== ''))
      rows.push({ index, cells, legs, title, override })
  }
  return rows
}

type LegReader = (cells: readonly Cell[], titleUnit: string | undefined, override?: RowOverride) => readonly Leg[]

function createLegReader(sheet: Sheet, mapping: Mapping): LegReader {
  const { base, columns } = sheet
  const amountColumns = resolveAmountColumns(sheet, mapping)
  const mainColumn = amountColumns.find(isMainAmount) as AmountColumn
  const typeName = mapping.types[0]?.column
  const typeColumn = typeName === undefined ? undefined : requireColumn(columns, typeName)
  const aliases = new Map(Object.entries(mapping.aliases).map(([name, asset]) => [name.toUpperCase(), asset]))
  const matches = new Map<string, AssetMatch>()
  const context: LegContext = {
    base,
    mark: getDecimalMark(mapping) ?? '.',
    match: (name) => getOrInsert(matches, name, () => matchAsset(aliases.get(name.toUpperCase()) ?? name, base)),
  }
  const readers = amountColumns.map((source) => {
    const read =
      source.direction === 'opposite' ? createOtherSideReader(source, context) : createCellReader(source, context)
    return { read, onlyTypes: source.onlyTypes }
  })
  return (cells, titleUnit, override) => {
    if (override?.amount !== undefined) {
      const amount = shiftDecimal(override.amount.replace('+', ''), 0)
      const source =
        amountColumns.find((each) => isMainAmount(each) && isFilled(cells[each.column.index])) ?? mainColumn
      return [{ source, amount, asset: base, isBase: true, isAssumed: false, isOutgoing: isOutgoingColumn(source) }]
    }
    const legs = readers.flatMap(({ read, onlyTypes }) => {
      const isExcluded =
        onlyTypes !== undefined && !onlyTypes.includes(normalizeType(typeColumn && cells[typeColumn.index]))
      return isExcluded ? [] : (read(cells, titleUnit) ?? [])
    })
    if (legs.length < 2) return legs
    // The other side of a trade, or a skipped column, matters only if the main columns don't have the base asset.
    const hasMainLeg = legs.some((leg) => leg.isBase && isMainAmount(leg.source))
    const relevant = legs.filter((leg) => isMainAmount(leg.source) || (leg.isBase && !hasMainLeg))
    return relevant.toSorted((a, b) => Number(b.isBase) - Number(a.isBase))
  }
}

interface LegContext {
  readonly base: string
  readonly mark: DecimalMark
  /** Matches a name against the base asset, after applying the aliases. */
  readonly match: (name: string) => AssetMatch
}

type CellReader = (cells: readonly Cell[], titleUnit: string | undefined) => Leg | undefined

function isOutgoingColumn({ direction }: AmountColumn): boolean {
  return direction === 'out' || direction === 'reversed'
}

/** Returns a row's asset, or its trading pair in the usual order. The result is undefined if there is no asset column. */
function readAssetCell({ asset, quoteFirst }: AmountColumn, cells: readonly Cell[]): string | undefined {
  if (asset === undefined) return undefined
  const text = formatCell(cells[asset.index])
  return quoteFirst === true ? text.split(/[/_-]/).toReversed().join('-') : text
}

/** The unit is the first of these that exists: a word next to the number, the asset column, the header, and the title. */
function createCellReader(source: AmountColumn, { base, mark, match }: LegContext): CellReader {
  const { column } = source
  const columnUnit = source.unit ?? findUnit(column.name, base)
  const isBaseUnit = (unit: string | undefined): boolean => unit !== undefined && typeof match(unit) === 'number'
  const isForeignColumn = columnUnit !== undefined && isCurrency(columnUnit) && !isBaseUnit(columnUnit)

  return (cells, titleUnit) => {
    const written = formatCell(cells[column.index])
    const number = parseCellDecimal(cells[column.index], mark)
    const isZero = Number(number?.text) === 0 && !written.startsWith('#')
    if (isZero || /^[-–—\s]*$/.test(written)) return undefined

    // A cell can be as wordy as `refund 0.1 ETH`.
    const words = number?.unit.split(' ').filter((word) => word !== '') ?? []
    const directions = words.map((word) => findDirection(word.toLowerCase()))
    const cellUnit = words.filter((_, index) => directions[index] === undefined).join(' ')
    const rowAsset = readAssetCell(source, cells)
    // The header can refine the asset column, for example from ETH to gwei.
    const usesColumnUnit = rowAsset === undefined || (match(rowAsset) === 0 && isBaseUnit(columnUnit))
    const rowUnit = usesColumnUnit ? columnUnit : rowAsset
    const unit = cellUnit || (rowUnit ?? titleUnit ?? base)
    const exponent = match(unit)
    const isBase = typeof exponent === 'number'

    const findProblem = (): Leg['problem'] => {
      if (unit === '') return { text: 'no asset', cause: 'amount' }
      if (exponent === 'unclear') return { text: `"${unit}" may or may not be ${base}`, cause: 'asset' }
      if (isBase && isForeignColumn && cellUnit === '') {
        return { text: `"${column.name}" contains ${columnUnit}, not ${base}`, cause: 'amount' }
      }
      if (isBase) return number === undefined ? { text: `"${written}" is not an amount`, cause: 'amount' } : undefined
      const isTicker = /\p{Sc}|^\p{L}*\p{Lu}{3}\p{L}*$/u.test(cellUnit) || isCurrency(cellUnit)
      const isContradictory = cellUnit !== '' && (isBaseUnit(rowUnit) || !isTicker)
      return isContradictory ? { text: `"${written}" is not an amount of ${base}`, cause: 'amount' } : undefined
    }
    const amount = number?.text ?? ''
    return {
      source,
      amount: isBase && exponent !== 0 && amount !== '' ? shiftDecimal(amount, exponent) : amount,
      asset: isBase ? base : unit,
      isBase,
      isAssumed: cellUnit === '' && (rowUnit ?? titleUnit) === undefined,
      isOutgoing: isOutgoingColumn(source) || directions.includes('out'),
      problem: findProblem(),
    }
  }
}

/** Reads the other side of a trade if it is in the base asset. It is in a text, or in a number whose asset or pair has its own column. */
function createOtherSideReader(source: AmountColumn, { base, mark, match }: LegContext): CellReader {
  return (cells) => {
    const cell = cells[source.column.index]
    const rowAsset = readAssetCell(source, cells) ?? source.unit ?? ''
    const isBase = isQuotedIn(rowAsset, base) || (rowAsset !== '' && match(rowAsset) === 0)
    const written = findAmountInText(formatCell(cell), (name) => match(name) === 0) ?? (isBase ? cell : null)
    if (!isFilled(written)) return undefined
    const amount = parseCellDecimal(written, mark)?.text
    if (amount === '0') return undefined
    const problem =
      amount === undefined
        ? ({ text: `"${formatCell(written)}" is not an amount`, cause: 'amount' } as const)
        : undefined
    return { source, amount: amount ?? '', asset: base, isBase: true, isAssumed: false, isOutgoing: false, problem }
  }
}

/** A number and the word after it. A slash after the word marks a rate, as in `0.005 ETH/LINK`. */
const AMOUNT_IN_TEXT = /(?<![\w.,])(?<number>-?[.,]?\d[\d.,]*(?:e-\d+)?) ?(?<name>[a-z][a-z\d]*)(?![\w/])/gi

/** Returns the first number in a text that is followed by a name of the asset, as in `Converted 900 USDC to 0.3 ETH`. */
export function findAmountInText(text: string, isAssetName: (name: string) => boolean): string | undefined {
  return [...text.matchAll(AMOUNT_IN_TEXT)].find(({ groups }) => isAssetName(groups?.['name'] ?? ''))?.groups?.[
    'number'
  ]
}
