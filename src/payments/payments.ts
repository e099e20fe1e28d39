import { isAsset } from './assets.ts'
import { hasAmounts } from './columns.ts'
import { isDate } from './dates.ts'
import { ASSET_HEADING, BALANCE_HEADING, FEE_HEADING, PRICE_HEADING } from './headings.ts'
import { type LineTypes, readTypes } from './line-types.ts'
import { type PaymentSheet, complementsOf, isOfFee } from './payment-columns.ts'
import { type Line, type LineAmount, amountReader, findSums, readLines } from './read-lines.ts'
import { readTimes } from './read-times.ts'
import { isFilled, rowsText, textOf } from './table.ts'

/** How the price of a payment follows from its time. */
export const RULES = ['moment', 'close', 'mean'] as const
export type Rule = (typeof RULES)[number]

export interface Payment {
  readonly row: number
  /** Exact decimal text; negative for what was spent. */
  readonly amount: string
  /** Milliseconds since the Unix epoch; the start of the day without a time. */
  readonly timeMs: number
  readonly hasTime: boolean
  /** In the time zone of the result. */
  readonly day: string
}

/** A line that gets no price. */
export interface OtherLine {
  readonly row: number
  readonly reason: string
  /** Only a fault should have a price. */
  readonly kind: 'fault' | 'other-asset' | 'no-payment' | 'no-amount'
  readonly amount?: Pick<LineAmount, 'text' | 'unit'> | undefined
}

/** A table with all its lines that are not empty. */
export interface PaymentTable extends PaymentSheet {
  readonly payments: readonly Payment[]
  readonly others: readonly OtherLine[]
  readonly rule: Rule
  /** In which days begin and times are shown. */
  readonly timeZone: string
  readonly types: LineTypes
}

type Reason = Omit<OtherLine, 'row'>

const NO_AMOUNT: Reason = { kind: 'no-amount', reason: 'no amount' }
const fault = (reason: string): Reason => ({ kind: 'fault', reason })

/** Reads all lines of a table. What they leave open is asked for. */
export function readPayments(sheet: PaymentSheet): PaymentTable {
  const { table, columns, known, leftOut, base, nowMs, notes } = sheet
  if (known !== undefined) notes.push(`an export of ${known.program}`)
  const lines = readLines(sheet)
  const sums = findSums(lines, sheet)
  const removalOf = ({ row, cells }: Line): string | undefined =>
    table.removalOf?.(row, sheet.amounts.find(({ column }) => isFilled(cells[column.place]))?.column.place ?? 0)
  const own = lines.filter((line) => line.amounts[0]?.isOfAsset === true && !sums.has(line) && !removalOf(line))
  const types = readTypes(own, sheet)
  const { rule, timeZone, timeOf } = readTimes(own, sheet)
  const id = columns.find(({ role }) => role === 'id')
  const readLeftOut = leftOut && amountReader(leftOut, sheet)
  const unreadOf = unreadAssets(own, sheet)
  const lacksAmount = forgottenAmounts(own, sheet, types)

  /** Why a line has no price, whatever its time is. */
  function otherOf(line: Line): Reason | undefined {
    const { row, cells, amounts } = line
    const [amount, second] = amounts
    const none = (reason: string): Reason => ({ kind: 'no-payment', reason, amount })
    if (row < sheet.headingRow) return fault('it is above the headings')
    if (sums.get(line) === true) return none('a sum or balance')
    const removal = removalOf(line)
    if (removal !== undefined) return amount === undefined ? NO_AMOUNT : none(removal)
    if (sums.has(line))
      return fault('it has the sum of other lines: write "Total" in it, or "received" or "sent" if it is a payment')
    const unchosen = amount?.isOfAsset === true ? undefined : readLeftOut?.(cells)
    if (unchosen?.isOfAsset === true)
      return { ...none(`in "${leftOut?.column.name}", which was not chosen`), amount: unchosen }
    if (isCutAtComma(line, sheet)) return fault('a comma divides its amount: write a decimal point')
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
    sheet.amounts.length > 1 && 2 * outs.filter(({ text }) => text.startsWith('-')).length < outs.length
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
  const fees = columns.find((column) => FEE_HEADING.test(column.plain) && hasAmounts(column))
  if (fees !== undefined) notes.push(`"${fees.name}" is neither valued nor deducted`)
  return { ...sheet, payments, others, rule, timeZone, types }
}

/** Whether a line has more cells than the headings, since its amount is written as `0,85` between commas. */
function isCutAtComma({ cells }: Line, { table, headingRow, amounts }: PaymentSheet): boolean {
  if (table.sheet !== undefined || cells.length <= (table.rows[headingRow]?.length ?? Infinity)) return false
  return amounts.some(({ column: { place } }) =>
    /^-?\d+,\d/.test(`${textOf(cells[place])},${textOf(cells[place + 1])}`),
  )
}

/** @returns whether a line has a date and no amount, and is like a payment otherwise: it has the same cells filled, asset and state */
function forgottenAmounts(own: readonly Line[], sheet: PaymentSheet, types: LineTypes): (line: Line) => boolean {
  const { columns, time, amounts } = sheet
  const others = columns.filter((each) => !amounts.some(({ column }) => column === each))
  const states = types.columns.filter(({ kind }) => kind === 'state')
  const compared = new Set([...states, ...amounts.flatMap(({ asset }) => asset ?? [])].map(({ place }) => place))
  const shapeOf = ({ cells }: Line): string =>
    others.map(({ place }) => (compared.has(place) ? textOf(cells[place]) : isFilled(cells[place]))).join()
  let shapes: ReadonlySet<string> | undefined
  return (line) => {
    if (amounts.some(({ column }) => isFilled(line.cells[column.place])) || !isDate(line.cells[time.place]))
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
function unreadAssets(own: readonly Line[], sheet: PaymentSheet): (line: Line) => string | undefined {
  const { columns, base, time, amounts: read, leftOut } = sheet
  const times = new Set(own.map(({ cells }) => textOf(cells[time.place])))
  const used = new Set([...read, leftOut].flatMap((each) => [each?.column, each?.asset]))
  const others = columns
    .filter((column) => !used.has(column) && !isOfFee(column, columns))
    .filter(({ plain }) => !PRICE_HEADING.test(plain) && !BALANCE_HEADING.test(plain))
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
