import { findOtherCurrency, findUnit, isAsset, isCurrency, isQuotedIn, mentionsAsset } from '../cells/assets.ts'
import {
  type Column,
  mostCellsMatch,
  hasAmounts,
  getColumnId,
  isNonZero,
  formatColumnList,
  requireColumn,
} from '../files/columns.ts'
import { isDate } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import type { AmountMapping } from '../mapping/mapping.ts'
import { type MappingDraft, createColumnQuestion } from '../mapping/questions.ts'
import { isMainAmount } from '../mapping/read-rows.ts'
import { type Cell, type Table, TableError, formatCell, isFilled } from '../files/table.ts'
import { HEADERS, type Terms, isFeeHeader, normalizeText } from '../cells/vocabulary.ts'

/** The header is expected within this many non-empty rows. */
export const MAX_TITLE_ROWS = 100

/** Returns the index of the row that looks most like a header, or -1 if there is none. */
export function findHeaderRow({ rows }: Table): number {
  const filledRows = rows.flatMap((row, index) => (row.some(isFilled) ? index : []))
  let best = { index: -1, knownKinds: 0, width: 1 }
  let hasDataSinceBest = true
  for (const [position, index] of filledRows.slice(0, MAX_TITLE_ROWS).entries()) {
    const cells = (rows[index] ?? []).filter(isFilled)
    const isData = cells.some((cell) => isDate(cell) || /^-?[\d.,]+$/.test(formatCell(cell)))
    hasDataSinceBest ||= isData
    // The name of an account can come between the header and the first date.
    const precedesDate = filledRows.slice(position + 1, position + 4).some((next) => rows[next]?.some(isDate))
    if (isData || !precedesDate) continue

    const names = cells.map(normalizeText)
    const knownKinds = [HEADERS.time, HEADERS.amount, HEADERS.asset].filter((terms) =>
      names.some((name) => terms.test(name)),
    ).length
    const advantage = knownKinds - best.knownKinds || cells.length - best.width
    if (advantage > 0 || (advantage === 0 && !hasDataSinceBest)) {
      best = { index, knownKinds, width: cells.length }
      hasDataSinceBest = false
    }
  }
  return best.index
}

/**
 * Returns the first of some candidates, and adds a question if there are several.
 *
 * @throws {TableError} if there is none
 */
export function chooseColumn(
  candidates: readonly Column[],
  option: 'time' | 'amount' | 'asset',
  draft: MappingDraft,
): Column {
  const [column, another] = candidates
  if (column === undefined) {
    const columns = draft.columns.length === 0 ? '' : `. The columns are ${formatColumnList(draft.columns)}`
    throw new TableError(`cannot find the column with the ${option}s. Specify it with --${option}${columns}`)
  }
  if (another)
    draft.questions.push(createColumnQuestion(option, `several columns could contain the ${option}s`, candidates))
  return column
}

/** Several programs export the same column twice. */
export function removeDuplicateColumns(
  columns: readonly Column[],
  read: (cell: Cell) => string = formatCell,
): readonly Column[] {
  const isSame = (a: Column, b: Column): boolean =>
    a.cells.length === b.cells.length &&
    a.cells.every(({ row, cell }, index) => b.cells[index]?.row === row && read(cell) === read(b.cells[index].cell))
  return columns.filter((column, index) => !columns.slice(0, index).some((earlier) => isSame(column, earlier)))
}

/** Whether a column contains fees or their currency, including the second `Currency` in `Amount, Currency, Fee, Currency`. */
export function isFeeColumn({ index, normalizedName: plain }: Column, columns: readonly Column[]): boolean {
  const isRepeated = columns.filter((other) => other.normalizedName === plain).length > 1
  const previous = isRepeated ? columns.find((other) => other.index === index - 1) : undefined
  return isFeeHeader(plain) || isFeeHeader(previous?.normalizedName ?? '')
}

/**
 * Chooses the amount columns and their assets. `--amount`, `--out`, `--asset` and `--unit` edit the result.
 *
 * @param preset - the columns of a known export or a mapping file
 * @throws {TableError} if there is no such column
 */
export function proposeAmounts(
  draft: MappingDraft,
  time: Column,
  preset: readonly AmountMapping[],
): readonly AmountMapping[] {
  const { columns, answers, base } = draft
  const identify = (column: Column): string => getColumnId(column, columns)
  const resolve = (name: string): string => identify(requireColumn(columns, name))
  const others = columns.filter((column) => column !== time)
  const numeric = others.filter((column) => mostCellsMatch(column, (cell) => parseAnyDecimal(cell) !== undefined))
  const chosen: AmountMapping[] = []
  if (answers.amount !== undefined) chosen.push({ column: resolve(answers.amount) })
  if (answers.out !== undefined) chosen.push({ column: resolve(answers.out), direction: 'out' })

  let defaults: readonly AmountMapping[] = preset.map((amount) => ({ ...amount, column: resolve(amount.column) }))
  if (defaults.length === 0) {
    const pair = findInAndOutColumns(others, numeric, base)
    const proposed = pair.length > 0 || chosen.length > 0 ? pair : findAmountColumns(numeric, draft)
    defaults = proposed.map((column, index) => ({
      column: identify(column),
      direction: index === 1 ? 'out' : undefined,
    }))
  }
  const amounts = chosen.length === 0 ? defaults : mergeChosenAmounts(chosen, defaults, draft)
  const ownColumns = amounts
    .filter(({ direction }) => direction !== 'opposite')
    .map(({ column }) => requireColumn(columns, column))

  function completeAmount(amount: AmountMapping): AmountMapping {
    if (amount.direction === 'opposite') return amount
    const column = requireColumn(columns, amount.column)
    const isPreset = preset.some((each) => resolve(each.column) === amount.column)
    // A column that the user left out doesn't get to ask questions.
    const asking = amount.direction === 'skip' ? { ...draft, questions: [] } : draft
    let { asset, direction } = amount
    if (answers.asset !== undefined) asset = resolve(answers.asset)
    else if (!isPreset) {
      const assetColumn = findAssetColumn(
        column,
        { amountColumns: ownColumns, isOutgoing: isOutgoingDefault(amount, defaults) },
        asking,
      )
      asset = assetColumn && identify(assetColumn)
    }
    const hasSeveralMainColumns = amounts.filter(isMainAmount).length > 1
    if (direction === 'out' && hasSeveralMainColumns && hasFewNegatives(column)) direction = 'reversed'
    return { ...amount, asset, direction, unit: answers.unit ?? amount.unit }
  }
  return amounts.map(completeAmount)
}

function isOutgoingDefault({ column, direction }: AmountMapping, defaults: readonly AmountMapping[]): boolean {
  return direction === 'out' || defaults.some((amount) => amount.column === column && amount.direction === 'out')
}

/** In an outgoing column that mostly has no minus signs, a negative amount came back. */
function hasFewNegatives({ cells }: Column): boolean {
  const amounts = cells.flatMap(({ cell }) => (isNonZero(cell) ? (parseAnyDecimal(cell)?.text ?? []) : []))
  return 2 * amounts.filter((amount) => amount.startsWith('-')).length < amounts.length
}

/** Combines the columns that the user chose with the default ones. The other column of a pair is listed, but not valued. */
function mergeChosenAmounts(
  chosen: readonly AmountMapping[],
  defaults: readonly AmountMapping[],
  { origin, answers }: MappingDraft,
): readonly AmountMapping[] {
  const findDefault = ({ column }: AmountMapping): AmountMapping | undefined =>
    defaults.find((each) => each.column === column)
  if (chosen.some((amount) => findDefault(amount)?.direction === 'opposite')) return defaults
  // `--amount` on a column that is known to be outgoing doesn't turn it around, unless `--sent none` says so.
  const keepsDirection = origin !== 'proposal' && answers.sent !== 'none' && chosen.length === 1
  const merged = chosen.map((amount) => {
    const { direction, ...settings } = findDefault(amount) ?? amount
    return {
      ...settings,
      direction: amount.direction ?? (keepsDirection && direction !== 'skip' ? direction : undefined),
    }
  })
  if (!chosen.every(findDefault)) return merged
  const rest = defaults.filter(({ column }) => !chosen.some((amount) => amount.column === column))
  return [...merged, ...rest.map(leaveOut)]
}

function leaveOut(amount: AmountMapping): AmountMapping {
  return isMainAmount(amount) ? { ...amount, direction: 'skip' } : amount
}

/** Whether a header leaves open that its column contains amounts of the asset. */
function canBeAmount({ name, normalizedName: plain }: Column, base: string): boolean {
  const isOtherNumber =
    isFeeHeader(plain) || [HEADERS.price, HEADERS.balance, HEADERS.otherNumber].some((terms) => terms.test(plain))
  return !isOtherNumber && findOtherCurrency(name, base) === undefined
}

/** Returns the columns whose headers most clearly announce amounts. */
function findLikeliest(columns: readonly Column[], base: string): readonly Column[] {
  const tiers = [
    columns.filter(({ name }) => mentionsAsset(name, base)),
    columns.filter(({ normalizedName: plain }) => HEADERS.amount.test(plain)),
    columns.filter(({ normalizedName: plain }) => HEADERS.value.test(plain)),
  ]
  return tiers.find(({ length }) => length > 0) ?? columns
}

/** Returns the incoming and the outgoing column if there is exactly one of each. One of them may be empty. */
function findInAndOutColumns(columns: readonly Column[], numeric: readonly Column[], base: string): readonly Column[] {
  const possible = columns.filter(
    (column) => canBeAmount(column, base) && (numeric.includes(column) || column.cells.length === 0),
  )
  const findOnly = (terms: Terms): Column | undefined => {
    // In `Amount in ETH`, "in" is not a direction.
    const matching = possible.filter(({ normalizedName: plain }) =>
      terms.test(plain.replace(` in ${base.toLowerCase()}`, '')),
    )
    const [column = matching[0], another] = findLikeliest(matching.filter(hasAmounts), base)
    return another === undefined ? column : undefined
  }
  const incoming = findOnly(HEADERS.incoming)
  const outgoing = findOnly(HEADERS.outgoing)
  if (incoming === undefined || outgoing === undefined || incoming === outgoing) return []
  const likeliest = findLikeliest(possible.filter(hasAmounts), base)
  return likeliest.includes(incoming) || likeliest.includes(outgoing) ? [incoming, outgoing] : []
}

/** Returns the other columns that have amounts mostly in rows where this column has none. */
export function findComplementaryColumns(
  column: Column,
  candidates: readonly Column[],
  base: string,
): readonly Column[] {
  const rows = new Set(listRows(column))
  return candidates.filter((other) => {
    if (!canBeAmount(other, base) || (mentionsAsset(column.name, base) && !mentionsAsset(other.name, base)))
      return false
    const otherRows = mostCellsMatch(other, (cell) => parseAnyDecimal(cell)?.unit === '') ? listRows(other) : []
    // Both columns are filled in rows with totals.
    const shared = otherRows.filter((row) => rows.has(row)).length
    return shared < otherRows.length && shared < rows.size && shared <= Math.max(1, otherRows.length / 4)
  })
}

function listRows({ cells }: Column): readonly number[] {
  return cells.flatMap(({ row, cell }) => (isNonZero(cell) ? row : []))
}

/** Returns the amount column, or two columns such as debit and credit, of which the second is taken as outgoing. */
function findAmountColumns(numeric: readonly Column[], draft: MappingDraft): readonly Column[] {
  const { base, questions } = draft
  const possible = numeric.filter((column) => canBeAmount(column, base) && hasAmounts(column))
  const likeliest = findLikeliest(possible, base)
  const [first = chooseColumn(likeliest, 'amount', draft)] = likeliest
  const pair = [first, ...findComplementaryColumns(first, possible, base)]
  if (pair.length === 2 && likeliest.every((column) => pair.includes(column))) {
    // Whether debit is incoming depends on whose books they are.
    questions.push(createColumnQuestion('amount', 'two columns contain amounts. Choose the incoming one', pair))
    questions.push(createColumnQuestion('out', 'two columns contain amounts. Choose the outgoing one', pair))
    return pair
  }

  const hasUnit = findUnit(first.name, base) !== undefined
  const mayCountItems = !hasUnit && !hasFractions(first) && !/amount|betrag|montant/.test(first.normalizedName)
  const hasUnitInCells = (cell: Cell): boolean =>
    /^\P{L}/u.test(formatCell(cell)) && isAsset(parseAnyDecimal(cell)?.unit, base)
  // The likeliest column may turn out to be a running total, the amount requested, or the number of items sold.
  const isRival = (column: Column): boolean =>
    mostCellsMatch(column, hasUnitInCells) ||
    isRunningTotal(first, column) ||
    (!hasUnit && /paid|received|actual|^filled$|^executed$/.test(column.normalizedName)) ||
    (mayCountItems && hasFractions(column) && mostCellsMatch(column, isSmall))
  const prices = numeric.filter(
    ({ name, normalizedName: plain }) => HEADERS.price.test(plain) && !findOtherCurrency(name, base),
  )
  const rivals = [...possible, ...(mayCountItems ? prices : [])].filter(isRival)
  return [chooseColumn(removeDuplicateColumns([...new Set([...likeliest, ...rivals])]), 'amount', draft)]
}

function isSmall(cell: Cell): boolean {
  return parseAnyDecimal(cell)?.unit === '' && Number(parseAnyDecimal(cell)?.text) < 100
}

function hasFractions({ cells }: Column): boolean {
  return cells.some(({ cell }) => /[.,]\d*[1-9]/.test(formatCell(cell)))
}

/** Whether the first two numbers of a column differ by one of the first two amounts. */
function isRunningTotal(totals: Column, amounts: Column): boolean {
  const [first = NaN, second = NaN] = readFirstTwo(totals)
  return readFirstTwo(amounts).some((amount) => Math.abs(Math.abs(second - first) - amount) < 1e-9)
}

function readFirstTwo({ cells }: Column): readonly number[] {
  return cells.slice(0, 2).map(({ cell }) => Math.abs(Number(parseAnyDecimal(cell)?.text)))
}

/** Finds the column with the asset of an amount, by its header or else by its content. */
function findAssetColumn(
  amount: Column,
  { amountColumns, isOutgoing }: { readonly amountColumns: readonly Column[]; readonly isOutgoing: boolean },
  draft: MappingDraft,
): Column | undefined {
  const { columns, base } = draft
  const isOneOfTwo = amountColumns.length > 1
  const hasBase = ({ cells }: Column): boolean =>
    [...new Set(cells.map(({ cell }) => formatCell(cell)))].some((text) => isAsset(text, base))
  const possible = columns.filter(
    (column) =>
      column !== amount && !isFeeColumn(column, columns) && !/fiat|address|native/.test(column.normalizedName),
  )
  const titled = possible.filter(
    (column) =>
      HEADERS.asset.test(column.normalizedName) && (hasNames(column) || hasBase(column) || hasTokenIds(column)),
  )
  const titledWithBase = titled.filter(hasBase)
  if (titledWithBase.length === 0 && mentionsAsset(amount.name, base)) return undefined
  if (titled.length === 0) {
    const byContent = possible.filter(
      (column) =>
        mostCellsMatch(column, (cell) => isCurrency(formatCell(cell)) || isQuotedIn(formatCell(cell), base)) ||
        (!HEADERS.account.test(column.normalizedName) && hasNames(column) && hasBase(column)),
    )
    return byContent.length === 0 ? undefined : chooseColumn(removeDuplicateColumns(byContent), 'asset', draft)
  }

  const candidates = titledWithBase.length > 0 && !isOneOfTwo ? titledWithBase : titled
  const direction = isOutgoing ? HEADERS.outgoing : HEADERS.incoming
  const amountWords = new Set(listWords(amount).filter((word) => word !== 'amount'))
  // The first criterion that singles out one column decides.
  const selections = [
    isOneOfTwo ? titled.filter(({ normalizedName: plain }) => direction.test(plain)) : [],
    titled.filter((column) => listWords(column).some((word) => amountWords.has(word))),
    isOneOfTwo ? [] : titledWithBase,
    candidates.filter(({ index }) => Math.abs(index - amount.index) === 1),
    isOneOfTwo
      ? candidates.filter(({ normalizedName: plain }) => amount.normalizedName.includes(plain.split(' ')[0] ?? plain))
      : [],
    isOneOfTwo ? findOnCommonSide(amount, amountColumns, titled) : [],
  ]
  return chooseColumn(
    removeDuplicateColumns(selections.find(({ length }) => length === 1) ?? candidates),
    'asset',
    draft,
  )
}

/** In `Buy, Cur., Sell, Cur.`, both neighbors of `Sell` could be its asset. Only the right side has one for every amount column. */
function findOnCommonSide(
  amount: Column,
  amountColumns: readonly Column[],
  assetColumns: readonly Column[],
): readonly Column[] {
  const findNeighbor = (column: Column, offset: number): Column | undefined =>
    assetColumns.find(({ index }) => index === column.index + offset)
  const commonOffsets = [-1, 1].filter((offset) =>
    amountColumns.every((column) => findNeighbor(column, offset) !== undefined),
  )
  return commonOffsets.flatMap((offset) => findNeighbor(amount, offset) ?? [])
}

/** Some programs identify a token by its chain and contract address. */
function hasTokenIds({ cells }: Column): boolean {
  return cells.some(({ cell }) => /^\S+:0x\w{40}$/.test(formatCell(cell)))
}

function listWords({ normalizedName: plain }: Column): readonly string[] {
  return plain.match(/\p{L}+/gu) ?? []
}

function hasNames(column: Column): boolean {
  return mostCellsMatch(column, (cell) =>
    /^\p{L}+(?: \p{L}+)?$|^(?=.*\p{L})[\w./-]{2,20}$|\(\w+\)$/u.test(formatCell(cell)),
  )
}
