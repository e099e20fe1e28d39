import { DAY_MS } from '../lib/time.ts'
import { formatCount, formatList } from '../lib/text.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { findUnit } from './cells/assets.ts'
import { formatGrouped, sumDecimals } from './cells/money.ts'
import type { OtherRow, PaymentTable } from './mapping/apply-mapping.ts'
import { quoteArgument } from './mapping/questions.ts'
import type { PaymentFile } from './read-files.ts'
import { type AmountColumn, isMainAmount } from './mapping/read-rows.ts'
import { formatRowNumbers, hasContent } from './files/table.ts'
import type { UnvaluedRow, ValuedPayments } from './valuation/value-payments.ts'

/** Longer lists are cut off. The valued table has every row's reason. */
const MAX_LISTED = 8

/** The messages that the command and the page show after valuing payments. */
export interface PaymentSummary {
  /** Which columns and rule were used, and what was assumed. */
  readonly source: readonly string[]
  readonly value: string
  readonly proof: string
  /** How many rows there are of each kind. */
  readonly counts: string
  /** The rows that have no amount. */
  readonly withoutAmount: readonly string[]
  /** The rows that should have a price and don't, with the reason and the remedy. */
  readonly refused: readonly string[]
}

export function summarizePayments(
  { count, amount, total, converted, proven, computed, oldestUnprovenMs: unprovenMs, others, notes }: ValuedPayments,
  { files, pair, nowMs }: { readonly files: readonly PaymentFile[]; readonly pair: string; readonly nowMs: number },
): PaymentSummary {
  const [asset = '', currency = ''] = pair.split('-')
  const isFromToday = unprovenMs !== undefined && unprovenMs >= nowMs - (nowMs % DAY_MS)
  const provenLater = `, ${count - proven - computed} can be proven ${isFromToday ? 'tomorrow' : 'once the day is signed'}`
  const unsigned = computed === 0 ? '' : `, ${computed} ${UNISWAP.computedLabel}`
  const convertedTotal = converted === undefined ? '' : `, ${formatGrouped(converted.total)} ${converted.currency}`
  const byKind = Object.groupBy(others, ({ kind }) => kind)
  const { 'other-asset': otherAssets = [], 'no-payment': skipped = [], 'no-amount': empty = [], refused = [] } = byKind
  const counts = [
    formatCount(count, 'payment'),
    otherAssets.length > 0 && `${otherAssets.length.toLocaleString('en')} in other assets (${formatSums(otherAssets)})`,
    skipped.length > 0 && `${skipped.length.toLocaleString('en')} skipped`,
    empty.length > 0 && `${empty.length.toLocaleString('en')} without an amount`,
    refused.length > 0 && `${refused.length.toLocaleString('en')} without a price`,
  ]
  return {
    source: [...files.flatMap(describeFile), ...notes],
    value: `${formatCount(count, 'payment')}, ${formatGrouped(amount)} ${asset}: ${formatGrouped(total)} ${currency}${convertedTotal}`,
    proof: `${formatCount(proven, 'price')} ${proven === 1 ? 'is' : 'are'} proven${unprovenMs === undefined ? '' : provenLater}${unsigned}`,
    counts: `${formatCount(count + others.length, 'row')}: ${counts.filter((text) => text !== false).join(', ')}`,
    withoutAmount: listReasons(empty),
    refused: listReasons(refused),
  }
}

/** Groups the rows of each table that have the same reason. */
export function groupByReason(rows: readonly UnvaluedRow[]): readonly (readonly [UnvaluedRow, ...UnvaluedRow[]])[] {
  const groups = Map.groupBy(rows, ({ table, reason }) => `${table.name}\n${reason}`)
  return [...groups.values()] as [UnvaluedRow, ...UnvaluedRow[]][]
}

function listReasons(rows: readonly UnvaluedRow[]): readonly string[] {
  const messages = groupByReason(rows).map((group) => {
    const [{ table, reason, remedy, row: firstRow }] = group
    const rowArgument = table.name === '' ? String(firstRow + 1) : `${quoteArgument(table.name)}:${firstRow + 1}`
    const advice = remedy === undefined ? '' : `. Use ${remedy.replaceAll('--row ROW', () => `--row ${rowArgument}`)}`
    return `${table.name && `${table.name}, `}${formatRowNumbers(group.map(({ row }) => row))}: ${reason}${advice}`
  })
  if (messages.length <= MAX_LISTED + 1) return messages
  return [
    ...messages.slice(0, MAX_LISTED),
    `and ${messages.length - MAX_LISTED} more reasons, in the column "Price id"`,
  ]
}

/** Returns a text such as `1,250 USDC and 3 BTC`. */
function formatSums(rows: readonly OtherRow[]): string {
  const byAsset = Map.groupBy(rows, ({ asset }) => asset)
  const sums = Array.from(
    byAsset,
    ([asset, group]) => `${formatGrouped(sumDecimals(group.flatMap(({ amount }) => amount ?? [])))} ${asset}`,
  )
  return formatList(sums, MAX_LISTED)
}

/** Describes which sheets and columns of a file were read, and what was assumed. */
export function describeFile(file: PaymentFile): readonly string[] {
  const descriptions = file.tables.map(
    (table) => `${table.name && `${table.name}: `}${describeTable(table).join('; ')}`,
  )
  return [...descriptions, ...describeUnreadSheets(file)]
}

export function describeUnreadSheets({ name, file, tables }: PaymentFile): readonly string[] {
  const unread = file.tables.filter((sheet) => hasContent(sheet) && !tables.some(({ table }) => table === sheet))
  if (unread.length === 0) return []
  const sheetNames = unread.map(({ sheet }) => `"${sheet}"`)
  return [`${name}: not read: ${unread.length === 1 ? 'sheet' : 'sheets'} ${formatList(sheetNames, 20)}`]
}

const RULE_DESCRIPTIONS = { moment: 'times', close: 'last price of each day', mean: 'mean of each day' } as const

/** Describes which columns of a table were read, and what was assumed. */
export function describeTable({
  base,
  time,
  clock,
  zone,
  amounts,
  rule,
  timeZone,
  notes,
}: PaymentTable): readonly string[] {
  const mainAmounts = amounts.filter(isMainAmount)
  const assets = new Set(mainAmounts.flatMap(({ asset }) => (asset === undefined ? [] : `"${asset.name}"`)))
  const columns = [
    `time ${[time, clock, zone].flatMap((column) => (column === undefined ? [] : `"${column.name}"`)).join(' and ')}`,
    `amount ${mainAmounts.map(describeAmount).join(' and ')}`,
    ...(assets.size === 0 ? [] : [`asset ${[...assets].join(' and ')}`]),
    ...amounts.flatMap(({ column, direction }) => (direction === 'opposite' ? `other side "${column.name}"` : [])),
  ]
  const hasUnit =
    assets.size > 0 || mainAmounts.every(({ column, unit }) => (unit ?? findUnit(column.name, base)) !== undefined)
  const assumptions = hasUnit ? notes : [`plain numbers are taken as ${base}`, ...notes]
  return [columns.join(', '), `${RULE_DESCRIPTIONS[rule]} in ${timeZone}`, ...assumptions]
}

function describeAmount({ column, direction }: AmountColumn): string {
  return `${direction === 'out' || direction === 'reversed' ? 'minus ' : ''}"${column.name}"`
}
