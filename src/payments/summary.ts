import { DAY_MS } from '../lib/moment.ts'
import { counted, enumerated } from '../lib/text.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { unitIn } from './assets.ts'
import { groupedText, sumOf } from './money.ts'
import type { OtherLine, PaymentTable } from './payments.ts'
import type { PaymentFile } from './read-files.ts'
import { hasContent, rowsText } from './table.ts'
import type { UnvaluedLine, ValuedPayments } from './value-payments.ts'

/** Reasons that are named; the table has all. */
const NAMED = 8

/** What the command and the page say of payments. */
export interface PaymentSummary {
  /** Which columns and rule were used, and what was assumed. */
  readonly source: readonly string[]
  readonly value: string
  readonly proof: string
  /** What became of all lines. */
  readonly lines: string
  /** Lines that need no price, and why. */
  readonly others: readonly string[]
  /** Lines without a price, and why. */
  readonly faults: readonly string[]
}

export function summarize(
  { count, amount, total, converted, proven, computed, unprovenMs, others, notes }: ValuedPayments,
  { files, pair, nowMs }: { readonly files: readonly PaymentFile[]; readonly pair: string; readonly nowMs: number },
): PaymentSummary {
  const [asset = '', currency = ''] = pair.split('-')
  const isOfToday = unprovenMs !== undefined && unprovenMs >= nowMs - (nowMs % DAY_MS)
  const later = `, ${count - proven - computed} can be proven ${isOfToday ? 'tomorrow' : 'once the day is signed'}`
  const unsigned = computed === 0 ? '' : `, ${computed} ${UNISWAP.computed}`
  const other = converted === undefined ? '' : `, ${groupedText(converted.total)} ${converted.currency}`
  const byKind = Object.groupBy(others, ({ kind }) => kind)
  const { 'other-asset': assets = [], 'no-payment': none = [], 'no-amount': empty = [], fault: faults = [] } = byKind
  const parts = [
    counted(count, 'payment'),
    assets.length > 0 && `${assets.length} of other assets (${sumsOf(assets)})`,
    none.length > 0 && `${none.length} ${none.length === 1 ? 'is not a payment' : 'are not payments'}`,
    empty.length > 0 && `${empty.length} without an amount`,
    faults.length > 0 && `${faults.length} without a price`,
  ]
  return {
    source: [...files.flatMap(describeFile), ...notes],
    value: `${counted(count, 'payment')}, ${groupedText(amount)} ${asset}: ${groupedText(total)} ${currency}${other}`,
    proof: `${counted(proven, 'price')} ${proven === 1 ? 'is' : 'are'} proven${unprovenMs === undefined ? '' : later}${unsigned}`,
    lines: `${counted(count + others.length, 'line')}: ${parts.filter((part) => part !== false).join(', ')}`,
    others: [...reasonsOf(none), ...reasonsOf(empty)],
    faults: reasonsOf(faults),
  }
}

/** The lines of each table that have the same reason. */
export function byReason(lines: readonly UnvaluedLine[]): readonly (readonly [UnvaluedLine, ...UnvaluedLine[]])[] {
  const groups = Map.groupBy(lines, ({ table, reason }) => `${table.name}\n${reason}`)
  return [...groups.values()] as [UnvaluedLine, ...UnvaluedLine[]][]
}

function reasonsOf(lines: readonly UnvaluedLine[]): readonly string[] {
  const texts = byReason(lines).map((same) => {
    const [{ table, reason, amount }] = same
    const sums = amount === undefined ? '' : ` (${sumsOf(same)})`
    return `${table.name && `${table.name}, `}${rowsText(same.map(({ row }) => row))}: ${reason}${sums}`
  })
  return texts.length > NAMED + 1
    ? [...texts.slice(0, NAMED), `and ${texts.length - NAMED} more reasons, in the column "Price id"`]
    : texts
}

/** Such as `1,250 USDC and 3 BTC`. */
function sumsOf(lines: readonly OtherLine[]): string {
  const amounts = lines.flatMap(({ amount }) => amount ?? [])
  const sums = Array.from(
    Map.groupBy(amounts, ({ unit }) => unit),
    ([unit, same]) => `${groupedText(sumOf(same.map(({ text }) => text)))} ${unit}`.trim(),
  )
  return enumerated(sums, NAMED)
}

/** Which sheets and columns of a file were read, what they mean, and what was assumed. */
export function describeFile({ name, file, tables }: PaymentFile): readonly string[] {
  const unread = file.tables.filter((each) => hasContent(each) && !tables.some(({ table }) => table === each))
  const sheets = unread.map(({ sheet }) => `"${sheet}"`)
  const note = `${name}: not read: ${unread.length === 1 ? 'sheet' : 'sheets'} ${enumerated(sheets, 20)}`
  const others = unread.length === 0 ? [] : [note]
  return [...tables.map((table) => `${table.name && `${table.name}: `}${describeTable(table)}`), ...others]
}

function describeTable({ base, time, clock, zone, amounts, rule, timeZone, notes }: PaymentTable): string {
  const assets = amounts.flatMap(({ asset }) => asset?.name ?? [])
  const found = [
    `time ${[time, clock, zone].flatMap((column) => (column === undefined ? [] : `"${column.name}"`)).join(' and ')}`,
    `amount ${amounts.map(({ column: { name }, isOut }) => `${isOut ? 'minus ' : ''}"${name}"`).join(' and ')}`,
    ...(assets.length === 0 ? [] : [`asset ${[...new Set(assets)].map((name) => `"${name}"`).join(' and ')}`]),
  ]
  const rules = { moment: 'times', close: 'last price of each day', mean: 'mean of each day' }
  const isNamed = assets.length > 0 || amounts.every(({ column }) => unitIn(column.name, base) !== undefined)
  const assumed = isNamed ? [] : [`plain numbers are taken as ${base}`]
  return [found.join(', '), `${rules[rule]} in ${timeZone}`, ...assumed, ...notes].join('; ')
}
