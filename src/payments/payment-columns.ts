import { isAsset, isCurrency, namesAsset, otherCurrencyIn, unitIn } from './assets.ts'
import {
  type Column,
  type Sheet,
  areMost,
  byName,
  columnQuestion,
  hasAmounts,
  listOf,
  withoutCopies,
} from './columns.ts'
import { hasClock, isDate, readClock, readTime } from './dates.ts'
import { type DecimalMark, anyDecimal, findDecimalMark } from './decimals.ts'
import * as words from './headings.ts'
import { type Cell, TableError, textOf } from './table.ts'
import { readZone } from './zones.ts'

export interface AmountColumn {
  readonly column: Column
  /** The column that says what its amounts are of. */
  readonly asset?: Column | undefined
  /** Whether it has what went out. */
  readonly isOut: boolean
}

/** A table with the columns that say what was paid, and when. */
export interface PaymentSheet extends Sheet {
  readonly time: Column
  /** The time of day, if it has a column of its own. */
  readonly clock: Column | undefined
  /** The time zone or offset of each line. */
  readonly zone: Column | undefined
  readonly amounts: readonly AmountColumn[]
  /** Of the columns for what came in and went out, the one that the user has not chosen. */
  readonly leftOut: AmountColumn | undefined
  /** Undefined if the amounts do not show it. */
  readonly decimalMark: DecimalMark | undefined
}

const isZone = (column: Column): boolean =>
  words.ZONE_HEADING.test(column.plain) ||
  areMost(column, (cell) => /^[A-Z]{3}|[:/]/.test(textOf(cell)) && readZone(textOf(cell)) !== undefined)

/**
 * Finds the columns of payments by the headings of a known export, then by those that people use, then by their content.
 *
 * @throws {TableError} when there is none
 */
export function findColumns(sheet: Sheet): PaymentSheet {
  const { columns, base, answers } = sheet
  const named = (name?: string): Column | undefined => (name === undefined ? undefined : byName(columns, name))
  const time = named(answers.time) ?? columns.find(({ role }) => role === 'time' || role === 'utc') ?? findTime(sheet)
  const others = columns.filter((column) => column !== time)
  const numbers = others.filter((column) => areMost(column, (cell) => anyDecimal(cell) !== undefined))
  const assets = columns.filter(({ role }) => role === 'asset')
  const ofExport = columns
    .filter(({ role }) => role === 'in' || role === 'out' || role === 'signed')
    .map((column, index) => ({ column, isOut: column.role === 'out', asset: assets[index] }))
  const [into, out] = [named(answers.amount), named(answers.out)]
  const pair = ofExport.length > 0 ? ofExport : findPair(others, numbers, base)
  const chosen = [into && { column: into, isOut: false }, out && { column: out, isOut: true }].filter((each) => !!each)
  const found = chosen.length > 0 ? chosen : pair.length > 0 ? pair : findAmounts(numbers, sheet)
  const withAsset = (amount: AmountColumn, asking: Sheet): AmountColumn => {
    const same = ofExport.find(({ column }) => column === amount.column)
    const isOneOfTwo = pair.length > 1 || chosen.length > 1
    return { ...amount, asset: named(answers.asset) ?? same?.asset ?? findAsset(amount, isOneOfTwo, asking) }
  }
  const amounts = found.map((amount) => withAsset(amount, sheet))
  const [rest, more] = pair.filter(({ column }) => column !== into && column !== out)
  const isLeftOut = chosen.length === 1 && pair.length === 2 && rest !== undefined && more === undefined
  const leftOut = isLeftOut ? withAsset(rest, { ...sheet, questions: [] }) : undefined
  const withNumbers = amounts.map(({ column }) => column)
  const decimalMark = findDecimalMark(withNumbers, sheet)
  return { ...sheet, time, clock: findClock(others, time), zone: others.find(isZone), amounts, leftOut, decimalMark }
}

/** Whether a column has fees or their currency, also as in `Amount, Currency, Fee, Currency`. */
export function isOfFee({ place, plain }: Column, all: readonly Column[]): boolean {
  const isRepeated = all.filter((other) => other.plain === plain).length > 1
  const before = isRepeated ? all.find((other) => other.place === place - 1) : undefined
  return words.FEE_HEADING.test(plain) || words.FEE_HEADING.test(before?.plain ?? '')
}

/** Asks if there are several. @throws {TableError} if there is none */
function onlyOne(found: readonly Column[], option: 'time' | 'amount' | 'asset', sheet: Sheet): Column {
  const [column, another] = found
  const lacking = `no column has the ${option}s: name it with --${option}`
  if (column === undefined) throw new TableError(`${lacking}. There are ${listOf(sheet.columns) || 'no columns'}`)
  if (another) sheet.questions.push(columnQuestion(option, `several columns can have the ${option}s`, found))
  return column
}

function findTime(sheet: Sheet): Column {
  const dated = sheet.columns.filter(({ cells }) => {
    // Sums and names of accounts are between the dates.
    const numbers = cells.filter(({ cell }) => /\d/.test(textOf(cell)))
    return areMost({ cells: numbers }, isDate) && !numbers.every(({ cell }) => readClock(cell) !== undefined)
  })
  if (dated.length === 0 && sheet.columns.some(({ cells }) => cells.length > 1)) {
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
  return onlyOne(withoutCopies(found.length > 0 ? found : dated, momentText), 'time', sheet)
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

/** The columns of what came in and went out, of which one can be empty; none if there are not exactly these two. */
function findPair(all: readonly Column[], numbers: readonly Column[], base: string): readonly AmountColumn[] {
  const possible = all.filter(
    (column) => canBeAmount(column, base) && (numbers.includes(column) || column.cells.length === 0),
  )
  const likely = likeliest(possible.filter(hasAmounts), base)
  const onlyWith = (heading: RegExp): Column | undefined => {
    const titled = possible.filter(({ plain }) => heading.test(plain))
    const [filled = titled[0], another] = likeliest(titled.filter(hasAmounts), base)
    return another === undefined ? filled : undefined
  }
  const [into, out] = [onlyWith(words.IN_HEADING), onlyWith(words.OUT_HEADING)]
  if (!into || !out || into === out || !(likely.includes(into) || likely.includes(out))) return []
  return [into, out].map((column) => ({ column, isOut: column === out }))
}

/** Those whose headings say most clearly that they have amounts. */
function likeliest(columns: readonly Column[], base: string): readonly Column[] {
  const kinds: readonly ((column: Column) => boolean)[] = [
    ({ name }) => namesAsset(name, base),
    ({ plain }) => words.AMOUNT_HEADING.test(plain),
    ({ plain }) => words.VALUE_HEADING.test(plain),
  ]
  return kinds.map((is) => columns.filter(is)).find(({ length }) => length > 0) ?? columns
}

const rowsOf = ({ cells }: Column): readonly number[] =>
  cells.flatMap(({ row, cell }) => (/[1-9]/.test(textOf(cell)) ? row : []))

/** The other columns that can have amounts, and have one where a column has none. */
export function complementsOf(column: Column, all: readonly Column[], base: string): readonly Column[] {
  const rows = new Set(rowsOf(column))
  return all.filter((other) => {
    if (!canBeAmount(other, base) || (namesAsset(column.name, base) && !namesAsset(other.name, base))) return false
    const own = areMost(other, (cell) => anyDecimal(cell)?.unit === '') ? rowsOf(other) : []
    // Both are filled in lines of sums only.
    const shared = own.filter((row) => rows.has(row)).length
    return shared < own.length && shared < rows.size && shared <= Math.max(1, own.length / 4)
  })
}

const hasFractions = ({ cells }: Column): boolean => cells.some(({ cell }) => /[.,]\d*[1-9]/.test(textOf(cell)))

const isSmall = (cell: Cell): boolean => anyDecimal(cell)?.unit === '' && Number(anyDecimal(cell)?.text) < 100

function findAmounts(numbers: readonly Column[], sheet: Sheet): readonly AmountColumn[] {
  const { base, questions } = sheet
  const possible = numbers.filter((column) => canBeAmount(column, base) && hasAmounts(column))
  const likely = likeliest(possible, base)
  const [first = onlyOne(likely, 'amount', sheet)] = likely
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
  return [{ column: onlyOne(found, 'amount', sheet), isOut: false }]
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
function findAsset({ column: amount, isOut }: AmountColumn, isOneOfTwo: boolean, sheet: Sheet): Column | undefined {
  const { columns, base } = sheet
  const hasOwn = ({ cells }: Column): boolean => cells.some(({ cell }) => isAsset(textOf(cell), base))
  const possible = columns.filter(
    (column) => column !== amount && !isOfFee(column, columns) && !/fiat|address|native/.test(column.plain),
  )
  const titled = possible.filter(
    (column) => words.ASSET_HEADING.test(column.plain) && (hasNames(column) || hasOwn(column)),
  )
  const own = titled.filter(hasOwn)
  if (own.length === 0 && namesAsset(amount.name, base)) return undefined
  if (titled.length === 0) {
    const found = possible.filter(
      (column) =>
        areMost(column, (cell) => isCurrency(textOf(cell))) ||
        (!words.ACCOUNT_HEADING.test(column.plain) && hasNames(column) && hasOwn(column)),
    )
    return found.length === 0 ? undefined : onlyOne(withoutCopies(found, textOf), 'asset', sheet)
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
  return onlyOne(withoutCopies(found, textOf), 'asset', sheet)
}
