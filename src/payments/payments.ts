import { isAsset } from './assets.ts'
import { isDate } from './dates.ts'
import { type DecimalMark, findDecimalMark } from './decimals.ts'
import { ASSET_HEADING, BALANCE_HEADING, FEE_HEADING, PRICE_HEADING } from './headings.ts'
import { type LineTypes, readTypes } from './line-types.ts'
import { type PaymentColumns, complementsOf, isOfFee, withRole } from './payment-columns.ts'
import type { Reading } from './questions.ts'
import { type Line, type LineAmount, amountReader, readLines } from './read-lines.ts'
import { type PaymentTime, readTimes } from './read-times.ts'
import { findSums } from './sums.ts'
import { type Table, isFilled, rowsText, textOf } from './table.ts'

/** How the price of a payment follows from its time. */
export const RULES = ['moment', 'close', 'mean'] as const
export type Rule = (typeof RULES)[number]

export interface Payment extends PaymentTime {
  readonly row: number
  /** Exact decimal text; negative for what was spent. */
  readonly amount: string
}

/** A line that gets no price. */
export interface OtherLine {
  readonly row: number
  readonly reason: string
  /** Only a fault should have a price. */
  readonly kind: 'fault' | 'other-asset' | 'no-payment' | 'no-amount'
  readonly amount?: Pick<LineAmount, 'text' | 'unit'> | undefined
}

/** All lines of a table that are not empty. */
export interface PaymentList {
  readonly payments: readonly Payment[]
  readonly others: readonly OtherLine[]
  readonly rule: Rule
  /** In which days begin and times are shown. */
  readonly timeZone: string
  /** Undefined if the numbers do not show it. */
  readonly decimalMark: DecimalMark | undefined
  readonly types: Pick<LineTypes, 'columns' | 'names'>
  /** What was assumed. */
  readonly notes: readonly string[]
}

type Reason = Omit<OtherLine, 'row'>

const NO_AMOUNT: Reason = { kind: 'no-amount', reason: 'no amount' }
const fault = (reason: string): Reason => ({ kind: 'fault', reason })

/** Reads all lines of a table. What they leave open is asked for. */
export function readPayments(table: Table, columns: PaymentColumns, reading: Reading): PaymentList {
  const { base, nowMs, notes } = reading
  const { known, leftOut } = columns
  if (known !== undefined) notes.push(`an export of ${known.program}`)
  const decimalMark = findDecimalMark(
    columns.amounts.map(({ column }) => column),
    reading,
  )
  const options = { ...reading, mark: decimalMark ?? '.' }
  const lines = readLines(table, columns, options)
  const sums = findSums(lines, columns)
  const removalOf = ({ row, cells }: Line): string | undefined =>
    table.removalOf?.(row, columns.amounts.find(({ column }) => isFilled(cells[column.place]))?.column.place ?? 0)
  const own = lines.filter((line) => line.amounts[0]?.isOfAsset === true && !sums.has(line) && !removalOf(line))
  const types = readTypes(own, columns, reading)
  const { rule, timeZone, timeOf } = readTimes(own, columns, {
    ...reading,
    titles: table.rows.slice(0, Math.max(0, columns.headingRow)).flat(),
  })
  const [id] = withRole(columns, 'id')
  const readLeftOut = leftOut && amountReader(leftOut, options)
  const unreadOf = unreadAssets(own, columns, base)
  const lacksAmount = forgottenAmounts(own, columns, types)

  /** Why a line has no price, whatever its time is. */
  function otherOf(line: Line): Reason | undefined {
    const { row, cells, amounts } = line
    const [amount, second] = amounts
    const none = (reason: string): Reason => ({ kind: 'no-payment', reason, amount })
    if (row < columns.headingRow) return fault('it is above the headings')
    if (sums.get(line) === true) return none('a sum or balance')
    const removal = removalOf(line)
    if (removal !== undefined) return amount === undefined ? NO_AMOUNT : none(removal)
    if (sums.has(line))
      return fault('it has the sum of other lines: write "Total" in it, or "received" or "sent" if it is a payment')
    const unchosen = amount?.isOfAsset === true ? undefined : readLeftOut?.(cells)
    if (unchosen?.isOfAsset === true)
      return { ...none(`in "${leftOut?.column.name}", which was not chosen`), amount: unchosen }
    if (isCutAtComma(line, table, columns)) return fault('a comma divides its amount: write a decimal point')
    const unread = unreadOf(line)
    if (unread !== undefined) return fault(unread)
    if (amount === undefined) return lacksAmount(line) ? fault('its amount is empty: add it, or write 0') : NO_AMOUNT
    if (types.others.has(line)) return none(types.others.get(line) ?? '')
    const unclear = amounts.find((each) => each.fault !== undefined)?.fault
    if (unclear !== undefined) return fault(unclear)
    if (!amount.isOfAsset) return { kind: 'other-asset', reason: `${amount.unit}, not ${base}`, amount }
    if (id !== undefined && !isFilled(cells[id.place])) return none('preliminary')
    if (second?.isOfAsset !== true || types.directions.has(line)) return undefined
    const isTransfer =
      Number(amount.text) === Math.abs(Number(second.text)) || cells.some((cell) => /^transfer$/i.test(textOf(cell)))
    return isTransfer
      ? none('a transfer: it came in and went out')
      : fault(`${base} came in and went out: write a line for each`)
  }

  const outs = own.flatMap(({ amounts }) => amounts.filter(({ isOfAsset, isOut }) => isOfAsset && isOut))
  // Where what went out has no minus, an amount with one came back.
  const areOutsPlain =
    columns.amounts.length > 1 && 2 * outs.filter(({ text }) => text.startsWith('-')).length < outs.length
  function signedAmount(line: Line): string {
    const amounts = line.amounts.filter(({ isOfAsset }) => isOfAsset)
    const { text = '', isOut = false } = amounts.find((each) => !each.isOut) ?? amounts[0] ?? {}
    if (!isOut && !types.sent.has(line) && (amounts.length === 1 || types.directions.get(line) === 'in')) return text
    return !text.startsWith('-') ? `-${text}` : areOutsPlain ? text.slice(1) : text
  }

  const payments: Payment[] = []
  const others: OtherLine[] = []
  for (const line of lines) {
    const { row } = line
    const result = otherOf(line) ?? timeOf(line)
    if ('kind' in result) others.push({ row, ...result })
    else if ('fault' in result) others.push({ row, kind: 'fault', reason: result.fault })
    else if (result.timeMs > nowMs) others.push({ row, kind: 'fault', reason: 'in the future' })
    else payments.push({ row, amount: signedAmount(line), ...result })
  }
  if (types.sent.size > 0)
    notes.push(`went out, and got a minus: ${rowsText(Array.from(types.sent, ({ row }) => row))}`)
  const fees = columns.all.find(
    ({ plain, cells }) => FEE_HEADING.test(plain) && cells.some(({ cell }) => /[1-9]/.test(textOf(cell))),
  )
  if (fees !== undefined) notes.push(`"${fees.name}" is neither valued nor deducted`)
  return { payments, others, rule, timeZone, decimalMark, types: { columns: types.columns, names: types.names }, notes }
}

/** Whether a line has more cells than the headings, since its amount is written as `0,85` between commas. */
function isCutAtComma({ cells }: Line, { rows, sheet }: Table, { headingRow, amounts }: PaymentColumns): boolean {
  if (sheet !== undefined || cells.length <= (rows[headingRow]?.length ?? Infinity)) return false
  return amounts.some(({ column: { place } }) =>
    /^-?\d+,\d/.test(`${textOf(cells[place])},${textOf(cells[place + 1])}`),
  )
}

/** @returns whether a line has a date and no amount, and is like a payment otherwise: it has the same cells filled, asset and state */
function forgottenAmounts(
  own: readonly Line[],
  { all, time, amounts }: PaymentColumns,
  types: LineTypes,
): (line: Line) => boolean {
  const others = all.filter((each) => !amounts.some(({ column }) => column === each))
  const states = types.columns.filter(({ kind }) => kind === 'state')
  const compared = new Set([...states, ...amounts.flatMap(({ asset }) => asset ?? [])].map(({ place }) => place))
  const shapeOf = ({ cells }: Line): string =>
    others.map(({ place }) => (compared.has(place) ? textOf(cells[place]) : isFilled(cells[place]))).join()
  let shapes: ReadonlySet<string> | undefined
  return (line) => {
    if (amounts.some(({ column }) => isFilled(line.cells[column.place])) || !isDate(line.cells[time.place] ?? null))
      return false
    shapes ??= new Set(own.filter((each) => !types.others.has(each)).map(shapeOf))
    return others.length > 1 && shapes.has(shapeOf(line))
  }
}

/**
 * Finds the asset in other columns of lines whose amount is not of it, as in `Converted 900 USDC to 0.3 ETH`.
 *
 * @param own - the lines with amounts of the asset, of which one can be the other side of such a trade
 * @returns what gives that fault of a line
 */
function unreadAssets(own: readonly Line[], columns: PaymentColumns, base: string): (line: Line) => string | undefined {
  const { all, time, amounts: read, leftOut } = columns
  const times = new Set(own.map(({ cells }) => textOf(cells[time.place])))
  const used = new Set([...read, leftOut].flatMap((each) => [each?.column, each?.asset]))
  const others = all.filter(
    (column) =>
      !used.has(column) &&
      !isOfFee(column, all) &&
      ![PRICE_HEADING, BALANCE_HEADING].some((heading) => heading.test(column.plain)),
  )
  const complements = read.flatMap(({ column }) => complementsOf(column, others, base))
  const amountInText = new RegExp(`\\d ?${base}\\b`, 'i')
  return ({ cells, amounts: [amount] }) => {
    if (amount?.isOfAsset === true || amount?.fault !== undefined) return undefined
    const when = textOf(cells[time.place])
    if (!/\d/.test(when)) return undefined
    const other = amount === undefined && complements.find(({ place }) => /[1-9]/.test(textOf(cells[place])))
    if (other) return `its amount is in "${other.name}": name that column with --amount or --out`
    if (times.has(when)) return undefined
    const column = others.find(({ place, plain }) => {
      const text = textOf(cells[place])
      return amountInText.test(text) || (ASSET_HEADING.test(plain) && text !== '' && isAsset(text, base))
    })
    return column && `"${column.name}" has ${base}, but its amount is not in "${read[0]?.column.name}"`
  }
}
