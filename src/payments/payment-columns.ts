import { isAsset, isCurrency, otherCurrencyIn, unitIn } from './assets.ts'
import { type Column, areMost, byName, columnQuestion, listOf, withoutCopies } from './columns.ts'
import { hasClock, isDate, readClock, readTime } from './dates.ts'
import { anyDecimal } from './decimals.ts'
import * as words from './headings.ts'
import type { ColumnRole, FoundExport } from './known-exports.ts'
import type { Reading } from './questions.ts'
import { type Cell, TableError, textOf } from './table.ts'
import { readZone } from './zones.ts'

export interface AmountColumn {
  readonly column: Column
  /** The column that says what its amounts are of. */
  readonly asset: Column | undefined
  /** Whether it has what went out. */
  readonly isOut: boolean
}

/** All columns of a table. */
export interface Layout {
  /** The row with the headings; -1 without one. */
  readonly headingRow: number
  readonly all: readonly Column[]
  /** The export that this is, if it is known. */
  readonly known: FoundExport | undefined
}

/** The columns of a table that say what was paid, and when. */
export interface PaymentColumns extends Layout {
  readonly time: Column
  /** The time of day, if it has a column of its own. */
  readonly clock: Column | undefined
  /** The time zone or offset of each line. */
  readonly zone: Column | undefined
  readonly amounts: readonly AmountColumn[]
  /** Of the columns for what came in and went out, the one that the user has not chosen. */
  readonly leftOut: AmountColumn | undefined
}

type Context = Reading & Pick<Layout, 'all'>

const isZone = (column: Column): boolean =>
  words.ZONE_HEADING.test(column.plain) ||
  areMost(column, (cell) => /^[A-Z]{3}|[:/]/.test(textOf(cell)) && readZone(textOf(cell)) !== undefined)

/**
 * Finds the columns of payments by the headings of a known export, then by those that people use, then by their content.
 *
 * @throws {TableError} when there is none
 */
export function findColumns(layout: Layout, reading: Reading): PaymentColumns {
  const { all } = layout
  const { answers } = reading
  const context = { ...reading, all }
  const named = (name: string | undefined): Column | undefined => (name === undefined ? undefined : byName(all, name))
  const time = named(answers.time) ?? withRole(layout, 'time', 'utc')[0] ?? findTime(context)
  const others = all.filter((column) => column !== time)
  const numbers = others.filter((column) => areMost(column, (cell) => anyDecimal(cell) !== undefined))
  const ofExport = withRole(layout, 'in', 'out', 'signed').map((column, index) => {
    return { column, isOut: withRole(layout, 'out').includes(column), asset: withRole(layout, 'asset')[index] }
  })
  const [into, out] = [named(answers.amount), named(answers.out)]
  const pair = ofExport.length > 0 ? ofExport : findPair(others, numbers, reading.base)
  const chosen = [into && { column: into, isOut: false }, out && { column: out, isOut: true }].filter((each) => !!each)
  const found = chosen.length > 0 ? chosen : pair.length > 0 ? pair : findAmounts(numbers, context)
  const withAsset = ({ column, isOut }: Omit<AmountColumn, 'asset'>, own: Context): AmountColumn => {
    const same = ofExport.find((each) => each.column === column)
    const isOneOfTwo = pair.length > 1 || chosen.length > 1
    const asset = named(answers.asset) ?? same?.asset ?? findAsset({ column, isOut }, isOneOfTwo, own)
    return { column, isOut, asset }
  }
  const rest = pair.filter(({ column }) => column !== into && column !== out)
  const leftOut = chosen.length === 1 && pair.length === 2 && rest.length === 1 ? rest[0] : undefined
  return {
    ...layout,
    time,
    clock: findClock(others, time),
    zone: others.find(isZone),
    amounts: found.map((amount) => withAsset(amount, context)),
    leftOut: leftOut && withAsset(leftOut, { ...context, questions: [] }),
  }
}

/** Whether a column has fees or their currency, also as in `Amount, Currency, Fee, Currency`. */
export function isOfFee({ place, plain }: Column, all: readonly Column[]): boolean {
  const isRepeated = all.filter((other) => other.plain === plain).length > 1
  const before = isRepeated ? all.find((other) => other.place === place - 1) : undefined
  return words.FEE_HEADING.test(plain) || words.FEE_HEADING.test(before?.plain ?? '')
}

/** The columns of a known export that have one of some roles. */
export function withRole({ all, known }: Layout, ...roles: readonly ColumnRole[]): readonly Column[] {
  return all.filter(({ place }) => roles.some((role) => known?.roles[place] === role))
}

/**
 * Asks if there are several.
 *
 * @throws {TableError} if there is none
 */
function onlyOne(found: readonly Column[], option: 'time' | 'amount' | 'asset', { all, questions }: Context): Column {
  const [column, another] = found
  const lacking = `no column has the ${option}s: name it with --${option}`
  if (column === undefined) throw new TableError(`${lacking}. There are ${listOf(all) || 'no columns'}`)
  if (another !== undefined) questions.push(columnQuestion(option, `several columns can have the ${option}s`, found))
  return column
}

function findTime(context: Context): Column {
  const dated = context.all.filter(({ cells }) => {
    // Sums and names of accounts are between the dates.
    const numbers = cells.filter(({ cell }) => /\d/.test(textOf(cell)))
    return areMost({ cells: numbers }, isDate) && !numbers.every(({ cell }) => readClock(cell) !== undefined)
  })
  if (dated.length === 0 && context.all.some(({ cells }) => cells.length > 1)) {
    throw new TableError('no column has dates with day, month and year, as 2026-11-05 14:05 or 5 Nov 2026')
  }
  // Numbers of invoices can look like dates.
  const likely = dated.filter(
    (column) =>
      !words.DUE_HEADING.test(column.plain) &&
      (words.TIME_HEADING.test(column.plain) || !areMost(column, (cell) => /^\d+$/.test(textOf(cell)))),
  )
  const hasUtc = likely.some(({ plain }) => plain.includes('utc'))
  const found = likely.filter(({ plain }) => !(hasUtc && plain.includes('local')))
  return onlyOne(withoutCopies(found.length > 0 ? found : dated, momentText), 'time', context)
}

function momentText(cell: Cell): string {
  const { day, time = '' } = readTime(cell, 'day-first') ?? {}
  return day === undefined ? textOf(cell) : `${day} ${time.slice(0, 8)}`
}

/** A column with times of day, if that with the dates has none. */
function findClock(columns: readonly Column[], time: Column): Column | undefined {
  if (time.cells.some(({ cell }) => hasClock(cell))) return undefined
  const clocks = columns.filter((column) => areMost(column, (cell) => readClock(cell) !== undefined))
  return clocks.find(({ place }) => place === time.place + 1) ?? clocks[0]
}

/** Whether a heading allows that its column has the amounts of an asset. */
function canBeAmount({ name, plain }: Column, base: string): boolean {
  const others = [words.FEE_HEADING, words.PRICE_HEADING, words.BALANCE_HEADING, words.OTHER_HEADING]
  return otherCurrencyIn(name, base) === undefined && !others.some((heading) => heading.test(plain))
}

function hasAmounts({ cells }: Column): boolean {
  return cells.some(({ cell }) => /[1-9]/.test(textOf(cell)))
}

/** The columns of what came in and went out, of which one can be empty; none if there are not exactly these two. */
function findPair(all: readonly Column[], numbers: readonly Column[], base: string): readonly AmountColumn[] {
  const possible = all.filter(
    (column) => canBeAmount(column, base) && (numbers.includes(column) || column.cells.length === 0),
  )
  const likely = likeliest(possible.filter(hasAmounts), base)
  const [into, out] = [words.IN_HEADING, words.OUT_HEADING].map((heading) => {
    const titled = possible.filter(({ plain }) => heading.test(plain))
    const filled = titled.filter(hasAmounts)
    return filled.length > 0 ? likeliest(filled, base) : titled.slice(0, 1)
  })
  const pair = [...new Set([...(into ?? []), ...(out ?? [])])]
  const isOnly = into?.length === 1 && out?.length === 1 && pair.length === 2
  if (!isOnly || !likely.some((column) => pair.includes(column))) return []
  return pair.map((column, index) => ({ column, isOut: index === 1, asset: undefined }))
}

/** Those whose headings say most clearly that they have amounts. */
function likeliest(columns: readonly Column[], base: string): readonly Column[] {
  const kinds: readonly ((column: Column) => boolean)[] = [
    ({ name }) => isAsset(unitIn(name, base), base),
    ({ plain }) => words.AMOUNT_HEADING.test(plain),
    ({ plain }) => words.VALUE_HEADING.test(plain),
  ]
  return kinds.map((is) => columns.filter(is)).find(({ length }) => length > 0) ?? columns
}

const rowsOf = ({ cells }: Column): readonly number[] =>
  cells.flatMap(({ row, cell }) => (/[1-9]/.test(textOf(cell)) ? row : []))

/** The other columns that can have amounts, and have one where a column has none. */
export function complementsOf(column: Column, all: readonly Column[], base: string): readonly Column[] {
  const isNamed = ({ name }: Column): boolean => isAsset(unitIn(name, base), base)
  const rows = new Set(rowsOf(column))
  return all.filter((other) => {
    if (!canBeAmount(other, base) || (isNamed(column) && !isNamed(other))) return false
    const own = areMost(other, (cell) => anyDecimal(cell)?.unit === '') ? rowsOf(other) : []
    // Both are filled in lines of sums only.
    const shared = own.filter((row) => rows.has(row)).length
    return shared < own.length && shared < rows.size && shared <= Math.max(1, own.length / 4)
  })
}

const hasFractions = ({ cells }: Column): boolean => cells.some(({ cell }) => /[.,]\d*[1-9]/.test(textOf(cell)))

const isSmall = (cell: Cell): boolean => anyDecimal(cell)?.unit === '' && Number(anyDecimal(cell)?.text) < 100

function findAmounts(numbers: readonly Column[], context: Context): readonly Omit<AmountColumn, 'asset'>[] {
  const { base, questions } = context
  const possible = numbers.filter((column) => canBeAmount(column, base) && hasAmounts(column))
  const likely = likeliest(possible, base)
  const [first = onlyOne(likely, 'amount', context)] = likely
  const both = [first, ...complementsOf(first, possible, base)]
  // Whether debit is what came in depends on whose books they are.
  if (both.length === 2 && likely.every((column) => both.includes(column))) {
    questions.push(columnQuestion('amount', 'two columns have amounts. Which has what came in', both))
    questions.push(columnQuestion('out', 'two columns have amounts. Which has what went out', both))
    return both.map((column) => ({ column, isOut: column !== first }))
  }
  const isNamed = unitIn(first.name, base) !== undefined
  const isCount = !isNamed && !hasFractions(first) && !/amount|betrag|montant/.test(first.plain)
  const isRival = (column: Column): boolean =>
    // Its numbers have the name of the asset, as `0.85ETH`.
    areMost(column, (cell) => /^\P{L}/u.test(textOf(cell)) && isAsset(anyDecimal(cell)?.unit, base)) ||
    // The likely one may have a running total, what was asked for, or the number of articles that were sold.
    isRunningTotal(first, column) ||
    (!isNamed && /paid|received|actual/.test(column.plain)) ||
    (isCount && hasFractions(column) && areMost(column, isSmall))
  const priced = numbers.filter(({ name, plain }) => /price|preis|prix/.test(plain) && !otherCurrencyIn(name, base))
  const rivals = [...possible, ...(isCount ? priced : [])].filter(isRival)
  const found = withoutCopies([...new Set([...likely, ...rivals])], textOf)
  return [{ column: onlyOne(found, 'amount', context), isOut: false }]
}

/** Whether the first two numbers of a column differ by one of another column. */
function isRunningTotal(totals: Column, amounts: Column): boolean {
  const [[first = NaN, second = NaN] = [], changes = []] = [totals, amounts].map(({ cells }) =>
    cells.slice(0, 2).map(({ cell }) => Math.abs(Number(anyDecimal(cell)?.text))),
  )
  return changes.some((change) => Math.abs(Math.abs(second - first) - change) < 1e-9)
}

const hasNames = (column: Column): boolean =>
  areMost(column, (cell) => /^\p{L}+(?: \p{L}+)?$|^(?=.*\p{L})[\w./-]{2,20}$|\(\w+\)$/u.test(textOf(cell)))

/** @param isOneOfTwo - then each amount has an asset of its direction, with the same words, or beside it */
function findAsset(
  { column: amount, isOut }: Omit<AmountColumn, 'asset'>,
  isOneOfTwo: boolean,
  context: Context,
): Column | undefined {
  const { all, base } = context
  const hasOwn = ({ cells }: Column): boolean => cells.some(({ cell }) => isAsset(textOf(cell), base))
  const possible = all.filter(
    (column) => column !== amount && !isOfFee(column, all) && !/fiat|address|native/.test(column.plain),
  )
  const titled = possible.filter(
    (column) => words.ASSET_HEADING.test(column.plain) && (hasNames(column) || hasOwn(column)),
  )
  const own = titled.filter(hasOwn)
  if (own.length === 0 && isAsset(unitIn(amount.name, base), base)) return undefined
  if (titled.length === 0) {
    const found = possible.filter(
      (column) =>
        areMost(column, (cell) => isCurrency(textOf(cell))) ||
        (!words.ACCOUNT_HEADING.test(column.plain) && hasNames(column) && hasOwn(column)),
    )
    return found.length === 0 ? undefined : onlyOne(withoutCopies(found, textOf), 'asset', context)
  }
  const direction = isOut ? words.OUT_HEADING : words.IN_HEADING
  const common = new Set(amount.plain.match(/\p{L}+/gu))
  const choices = [
    titled.filter(({ plain }) => isOneOfTwo && direction.test(plain)),
    titled.filter(({ plain }) => plain.match(/\p{L}+/gu)?.some((word) => word !== 'amount' && common.has(word))),
    isOneOfTwo ? [] : own,
    (own.length > 0 && !isOneOfTwo ? own : titled).filter(({ place }) => Math.abs(place - amount.place) === 1),
  ]
  const found = choices.find(({ length }) => length === 1) ?? (own.length > 0 && !isOneOfTwo ? own : titled)
  return onlyOne(withoutCopies(found, textOf), 'asset', context)
}
