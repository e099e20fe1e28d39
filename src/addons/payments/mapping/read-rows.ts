import { getOrInsert } from '../../../lib/memoize.ts'
import { type AssetMatch, findUnit, isCurrency, isQuotedIn, matchAsset } from '../cells/assets.ts'
import { isDate } from '../cells/dates.ts'
import { type DecimalMark, parseCellDecimal } from '../cells/decimals.ts'
import { shiftDecimal } from '../cells/money.ts'
import { findDirection } from '../cells/vocabulary.ts'
import { type Column, type Sheet, requireColumn } from '../files/columns.ts'
import { type Cell, formatCell, isFilled, joinCells } from '../files/grid.ts'
import { type AmountMapping, type Mapping, type RowOverride, getDecimalMark } from './mapping.ts'
import { normalizeType } from './read-types.ts'

/** An {@link AmountMapping} whose columns have been looked up in a sheet. */
export interface AmountColumn extends Omit<AmountMapping, 'column' | 'asset'> {
  readonly column: Column
  readonly asset?: Column | undefined
}

/** One amount in a row. A payment has one leg, and a trade has two. The base asset is the asset that is being valued. */
export interface Leg {
  /** The column that the amount was read from. */
  readonly source: AmountColumn
  /** An exact decimal, or empty if the cell is not a number. Amounts of the base asset are in whole units, never in wei. */
  readonly amount: string
  /** The base asset, or another asset as the file spells it. */
  readonly asset: string
  readonly isBase: boolean
  /** Whether the amount is only assumed to be in the base asset, because neither the file nor the mapping states an asset. */
  readonly isAssumed: boolean
  /** Whether the column, or a word next to the number, marks the amount as outgoing. */
  readonly isOutgoing: boolean
  readonly problem?: LegProblem | undefined
}

/** Why an amount can't be used. The text is written to the user's sheet and to the proof. */
interface LegProblem {
  readonly text: string
  /** How the user can fix it: by declaring what an asset's name means (`--alias`), or by setting the row's amount (`--row`). */
  readonly remedy: 'alias' | 'set-amount'
}

/** A non-empty row whose amounts have been read. */
export interface Row {
  readonly index: number
  readonly cells: readonly Cell[]
  /** The row's nonzero amounts. Amounts of the base asset come first. */
  readonly legs: readonly Leg[]
  /**
   * The text that describes the row's section of the sheet, such as `Withdrawals`. A title is a row with a single filled cell.
   * This is the nearest preceding title below the header row. If there is none, it is the file name, the sheet name and any titles
   * above the header row, joined with spaces.
   */
  readonly title: string
  /**
   * The lines of the heading above the row. A line is a row below the header with neither an amount nor a date. If a
   * heading has fewer lines than the one before, it is a subheading, and starts with the first lines of that one.
   */
  readonly heading: readonly string[]
  readonly override: RowOverride | undefined
}

/** If a row's only cell has more words than this, it is a remark. A currency in a remark is not the unit of the rows below. */
const MAX_TITLE_WORDS = 4

/** @throws {SpreadsheetError} if a column doesn't exist */
export function resolveAmountColumns({ columns }: Sheet, mapping: Mapping): readonly AmountColumn[] {
  return mapping.amounts.map(({ column, asset, ...settings }) => ({
    ...settings,
    column: requireColumn(columns, column),
    asset: asset === undefined ? undefined : requireColumn(columns, asset),
  }))
}

/** Whether a column is a main amount column, which means that it is neither skipped nor read as the other side of a trade. */
export function isMainAmount({ direction }: Pick<AmountMapping, 'direction'>): boolean {
  return direction !== 'skip' && direction !== 'opposite'
}

export function isOutgoingColumn({ direction }: Pick<AmountMapping, 'direction'>): boolean {
  return direction === 'out' || direction === 'reversed'
}

/** Reads the amounts of every row, without deciding yet whether the row is a payment. */
export function readRows(sheet: Sheet, mapping: Mapping): readonly Row[] {
  const { fileName, grid, headerRow, base } = sheet
  const header = grid.rows[headerRow] ?? []
  const timeColumn = requireColumn(sheet.columns, mapping.time)
  const readLegs = createLegReader(sheet, mapping)
  const overrides = new Map(mapping.rows.map((override) => [override.row - 1, override]))
  let title = `${fileName} ${grid.sheet ?? ''}`
  let titleUnit = findUnit(grid.sheet ?? '', base) ?? findUnit(fileName, base)

  let heading: readonly string[] = []
  let newLines: string[] = []

  const rows: Row[] = []
  for (const [index, cells] of grid.rows.entries()) {
    const filledCells = cells.filter(isFilled)
    if (filledCells.length === 0) continue

    // Some reports repeat the header on every page. Above the header, only a row with a date can be a payment.
    const isBelowHeader = index > headerRow
    const isData = isBelowHeader ? !areSameCells(cells, header) : isDate(cells[timeColumn.index])
    const override = overrides.get(index)
    const legs = isData ? readLegs(cells, titleUnit, override) : []

    const isTitle = legs.length === 0 && filledCells.length === 1
    if (isTitle) {
      const text = formatCell(filledCells[0])
      title = index < headerRow ? `${title} ${text}` : text
      if (text.split(' ').length <= MAX_TITLE_WORDS) titleUnit = findUnit(text, base) ?? titleUnit
    }
    if (isData && legs.length === 0 && !isDate(cells[timeColumn.index])) {
      newLines.push(joinCells(cells))
    } else if (isData && newLines.length > 0) {
      heading = [...heading.slice(0, -newLines.length), ...newLines]
      newLines = []
    }

    const hasNumericAmount = legs.some(({ amount }) => amount !== '')
    if (isBelowHeader || hasNumericAmount) rows.push({ index, cells, legs, title, heading, override })
  }
  return rows
}

function areSameCells(a: readonly Cell[], b: readonly Cell[]): boolean {
  return a.length === b.length && a.every((cell, index) => cell === b[index])
}

/** Reads all amounts of a row. `titleUnit` is the unit that the nearest title mentions. */
type LegReader = (cells: readonly Cell[], titleUnit: string | undefined, override?: RowOverride) => readonly Leg[]

/** Reads a row's amount in one column. It returns undefined if the cell is empty or zero. */
type ColumnReader = (cells: readonly Cell[], titleUnit: string | undefined) => Leg | undefined

interface LegContext {
  readonly base: string
  readonly mark: DecimalMark
  /**
   * Matches a name against the base asset, after applying the mapping's aliases. For the base asset or one of its units, the
   * result is the unit's power of ten, such as 0 for ETH and -9 for gwei.
   */
  readonly matchBase: (name: string) => AssetMatch
}

function createLegReader(sheet: Sheet, mapping: Mapping): LegReader {
  const { base, columns } = sheet
  const amountColumns = resolveAmountColumns(sheet, mapping)
  const typeColumnName = mapping.types[0]?.column
  const typeColumn = typeColumnName === undefined ? undefined : requireColumn(columns, typeColumnName)
  const context: LegContext = {
    base,
    mark: getDecimalMark(mapping) ?? '.',
    matchBase: createBaseMatcher(base, mapping),
  }
  const readers = amountColumns.map((source) => {
    const createReader = source.direction === 'opposite' ? createOtherSideReader : createColumnReader
    return { read: createReader(source, context), onlyTypes: source.onlyTypes }
  })

  /** The user's amount replaces all of a row's legs. It is attributed to the first main column that is filled in this row. */
  function createOverrideLeg(amountText: string, cells: readonly Cell[]): Leg {
    const mainColumns = amountColumns.filter(isMainAmount)
    const source = (mainColumns.find(({ column }) => isFilled(cells[column.index])) ?? mainColumns[0]) as AmountColumn
    const amount = shiftDecimal(amountText.replace('+', ''), 0)
    return { source, amount, asset: base, isBase: true, isAssumed: false, isOutgoing: isOutgoingColumn(source) }
  }

  return (cells, titleUnit, override) => {
    if (override?.amount !== undefined) return [createOverrideLeg(override.amount, cells)]

    const legs: Leg[] = []
    for (const { read, onlyTypes } of readers) {
      const isApplicable =
        onlyTypes === undefined || onlyTypes.includes(normalizeType(typeColumn && cells[typeColumn.index]))
      const leg = isApplicable ? read(cells, titleUnit) : undefined
      if (leg !== undefined) legs.push(leg)
    }
    return legs.length < 2 ? legs : selectRelevantLegs(legs)
  }
}

/** The results are cached, because a sheet repeats the same few names in every row. */
function createBaseMatcher(base: string, { aliases }: Mapping): LegContext['matchBase'] {
  const assetsByAlias = new Map(Object.entries(aliases).map(([alias, asset]) => [alias.toUpperCase(), asset]))
  const cache = new Map<string, AssetMatch>()
  return (name) => getOrInsert(cache, name, () => matchAsset(assetsByAlias.get(name.toUpperCase()) ?? name, base))
}

/**
 * Keeps the legs from the main amount columns. The other side of a trade, or a skipped column, is only kept if it is the first with
 * the base asset and no main column has it. Legs in the base asset are moved to the front.
 */
function selectRelevantLegs(legs: readonly Leg[]): readonly Leg[] {
  const baseLeg = legs.find((leg) => leg.isBase && isMainAmount(leg.source)) ?? legs.find((leg) => leg.isBase)
  const relevant = legs.filter((leg) => isMainAmount(leg.source) || leg === baseLeg)
  return relevant.toSorted((a, b) => Number(b.isBase) - Number(a.isBase))
}

/** Returns a row's asset, or its trading pair with the quote currency last. The result is undefined without an asset column. */
function readAssetCell({ asset, quoteFirst }: AmountColumn, cells: readonly Cell[]): string | undefined {
  if (asset === undefined) return undefined
  const text = formatCell(cells[asset.index])
  return quoteFirst === true ? text.split(/[/_-]/).toReversed().join('-') : text
}

/** Matches a cell that is empty, or that has a dash instead of an amount. */
const NO_AMOUNT = /^[-–—\s]*$/
/** Matches a currency symbol, or a word with three consecutive capital letters. */
const TICKER_OR_SYMBOL = /\p{Sc}|^\p{L}*\p{Lu}{3}\p{L}*$/u

/**
 * Creates the reader for an ordinary amount column. An amount's unit comes from the first of these that states one: the words next
 * to the number, the asset column, the column's header, and the nearest title. Otherwise it is assumed to be the base asset.
 */
function createColumnReader(source: AmountColumn, { base, mark, matchBase }: LegContext): ColumnReader {
  const { column } = source
  const headerUnit = source.unit ?? findUnit(column.name, base)
  const isBaseUnit = (unit: string | undefined): boolean => unit !== undefined && typeof matchBase(unit) === 'number'
  const isHeaderOtherCurrency = headerUnit !== undefined && isCurrency(headerUnit) && !isBaseUnit(headerUnit)

  function readRowUnit(cells: readonly Cell[]): string | undefined {
    const rowAsset = readAssetCell(source, cells)
    if (rowAsset === undefined) return headerUnit
    // If the asset column contains the plain asset (ETH) and the header specifies one of its units (gwei), the header wins.
    const isPlainBaseAsset = matchBase(rowAsset) === 0
    return isPlainBaseAsset && isBaseUnit(headerUnit) ? headerUnit : rowAsset
  }

  function findProblem({ written, amount, unit, cellUnit, rowUnit }: CellReading): LegProblem | undefined {
    if (unit === '') return { text: 'no asset', remedy: 'set-amount' }
    if (matchBase(unit) === 'unclear') return { text: `"${unit}" may or may not be ${base}`, remedy: 'alias' }

    if (isBaseUnit(unit)) {
      if (isHeaderOtherCurrency && cellUnit === '') {
        return { text: `"${column.name}" contains ${headerUnit}, not ${base}`, remedy: 'set-amount' }
      }
      return amount === '' ? { text: `"${written}" is not an amount`, remedy: 'set-amount' } : undefined
    }

    // The unit is not the base asset. If the unit comes from words next to the number, they are only accepted as another asset
    // if they look like a ticker or currency, and if neither the asset column nor the header specifies the base asset.
    if (cellUnit === '') return undefined
    const looksLikeAsset = TICKER_OR_SYMBOL.test(cellUnit) || isCurrency(cellUnit)
    if (looksLikeAsset && !isBaseUnit(rowUnit)) return undefined
    return { text: `"${written}" is not an amount of ${base}`, remedy: 'set-amount' }
  }

  return (cells, titleUnit) => {
    const written = formatCell(cells[column.index])
    const number = parseCellDecimal(cells[column.index], mark)
    // A spreadsheet error such as `#DIV/0!` must not be mistaken for zero.
    const isZero = Number(number?.text) === 0 && !written.startsWith('#')
    if (isZero || NO_AMOUNT.test(written)) return undefined

    const { cellUnit, hasOutgoingWord } = parseCellWords(number?.unit ?? '')
    const rowUnit = readRowUnit(cells)
    const statedUnit = cellUnit === '' ? (rowUnit ?? titleUnit) : cellUnit
    const unit = statedUnit ?? base
    const exponent = matchBase(unit)
    const isBase = typeof exponent === 'number'

    const amount = number?.text ?? ''
    const needsConversion = isBase && exponent !== 0 && amount !== ''
    return {
      source,
      amount: needsConversion ? shiftDecimal(amount, exponent) : amount,
      asset: isBase ? base : unit,
      isBase,
      isAssumed: statedUnit === undefined,
      isOutgoing: isOutgoingColumn(source) || hasOutgoingWord,
      problem: findProblem({ written, amount, unit, cellUnit, rowUnit }),
    }
  }
}

/** What was read from one amount cell and its row. */
interface CellReading {
  /** The cell's original text. */
  readonly written: string
  /** Empty if the cell is not a number. */
  readonly amount: string
  /** The unit that applies to the amount. */
  readonly unit: string
  /** The unit in the cell itself. It is empty if there is none. */
  readonly cellUnit: string
  /** The unit according to the asset column or the header. */
  readonly rowUnit: string | undefined
}

/** Splits the words around a number into a unit and a direction. A cell can be as wordy as `refund 0.1 ETH`. */
function parseCellWords(text: string): { readonly cellUnit: string; readonly hasOutgoingWord: boolean } {
  if (text === '') return { cellUnit: '', hasOutgoingWord: false }

  const unitWords: string[] = []
  let hasOutgoingWord = false
  for (const word of text.split(' ')) {
    if (word === '') continue
    const direction = findDirection(word.toLowerCase())
    if (direction === undefined) unitWords.push(word)
    if (direction === 'out') hasOutgoingWord = true
  }
  return { cellUnit: unitWords.join(' '), hasOutgoingWord }
}

/**
 * Creates the reader for the other side of a trade, which only returns amounts of the base asset. The cell is either a note that
 * mentions the amount, or a plain number whose asset or trading pair is in another column.
 */
function createOtherSideReader(source: AmountColumn, { base, mark, matchBase }: LegContext): ColumnReader {
  const isBaseName = (name: string): boolean => matchBase(name) === 0
  return (cells) => {
    const cell = cells[source.column.index]
    const rowAsset = readAssetCell(source, cells) ?? source.unit ?? ''
    const isCellInBase = isQuotedIn(rowAsset, base) || (rowAsset !== '' && isBaseName(rowAsset))
    const written = findAmountInText(formatCell(cell), isBaseName) ?? (isCellInBase ? cell : null)
    if (!isFilled(written)) return undefined

    const amount = parseCellDecimal(written, mark)?.text ?? ''
    if (amount === '0') return undefined
    const leg = { source, amount, asset: base, isBase: true, isAssumed: false, isOutgoing: false }
    if (amount !== '') return leg
    return { ...leg, problem: { text: `"${formatCell(written)}" is not an amount`, remedy: 'set-amount' } }
  }
}

/** Matches a number and the word after it. It excludes rates, which have a slash after the word, as in `0.005 ETH/LINK`. */
const AMOUNT_IN_TEXT = /(?<![\w.,])(?<number>-?[.,]?\d[\d.,]*(?:e-\d+)?) ?(?<name>[a-z][a-z\d]*)(?![\w/])/gi

/** Returns the first number in a text that is followed by a name of the asset, such as 0.3 in `Converted 900 USDC to 0.3 ETH`. */
export function findAmountInText(text: string, isAssetName: (name: string) => boolean): string | undefined {
  for (const match of text.matchAll(AMOUNT_IN_TEXT)) {
    const { number, name = '' } = match.groups ?? {}
    if (isAssetName(name)) return number
  }
  return undefined
}
