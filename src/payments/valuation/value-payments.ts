import { isErr } from '../../lib/result.ts'
import { shortenId } from '../../lib/text.ts'
import type { MomentRule, MomentsProof } from '../../protocol/proofs/verify-moments.ts'
import { UNISWAP } from '../../protocol/uniswap-v3.ts'
import {
  type BoundLedger,
  type BoundPayment,
  type BoundTable,
  CODE_HEADER,
  MEAN_PRICE_ID,
  PROVEN_COLUMN_COUNT,
  createSealer,
} from '../proof/binding.ts'
import { type Column, requireColumn } from '../files/columns.ts'
import { isDate } from '../cells/dates.ts'
import { type PaymentPrice, type PaymentPriceSource, toMomentRule, fetchDayPrices } from './day-prices.ts'
import { getDecimalPlaces, sumDecimals, computeValue } from '../cells/money.ts'
import type { OfficialRate, OfficialRates } from './official-rates.ts'
import { compareFilePrices } from './file-prices.ts'
import type { OtherRow, Payment, PaymentTable } from '../mapping/apply-mapping.ts'
import { createPaymentsProof } from '../proof/create-proof.ts'
import type { PaymentFile } from '../read-files.ts'
import { type AddedCell, type AddedCells, type Table, formatCell, isFilled } from '../files/table.ts'
import { formatLocalDateTime } from '../cells/time-zones.ts'

/** A line without a value. */
export interface UnvaluedRow extends OtherRow {
  readonly table: PaymentTable
}

export interface ValuedPayments {
  /** What is added to each table. */
  readonly added: ReadonlyMap<Table, AddedCells>
  /** How many payments have a price. */
  readonly count: number
  /** Of these. */
  readonly amount: string
  /** The sum of the rounded values. */
  readonly total: string
  /** That in the currency of {@link ValueOptions.rates}. */
  readonly converted: { readonly total: string; readonly currency: string } | undefined
  readonly others: readonly UnvaluedRow[]
  /** What the prices in the tables showed. */
  readonly notes: readonly string[]
  /** How many payments have a price that signed days prove. */
  readonly proven: number
  /** How many have a price that nobody has signed. */
  readonly computed: number
  /** The time of the oldest other one, milliseconds since the Unix epoch; undefined if all are proven. */
  readonly oldestUnprovenMs: number | undefined
  /** Undefined without a price that can be proven. */
  readonly proof: MomentsProof | undefined
}

interface ValueOptions extends PaymentPriceSource {
  /** Whether prices in the files may differ from ours. */
  readonly ownPrices?: 'ignore' | undefined
  /** Those of a currency that the network does not sign. */
  readonly rates?: OfficialRates | undefined
}

export interface ValuedPayment {
  readonly table: PaymentTable
  readonly payment: Payment
  readonly rule: MomentRule
  readonly price: PaymentPrice
  /** Rounded decimal text. */
  readonly value: string
  /** That in the currency of official rates. */
  readonly converted: string | undefined
  readonly rate: OfficialRate | undefined
}

function getMomentKey(moment: MomentRule): string | number {
  return moment.rule === undefined ? moment.at : `${moment.day} ${moment.rule}`
}

/**
 * Finds the value of each payment.
 *
 * @throws {PriceError} when no node or archive has prices
 * @throws {QuestionError} when the files have other prices
 */
export async function valuePayments(files: readonly PaymentFile[], options: ValueOptions): Promise<ValuedPayments> {
  const { pair, client, ownPrices, rates } = options
  const tables = files.flatMap((file) => file.tables)
  const timeZone = tables[0]?.timeZone ?? 'UTC'
  const [, currency = ''] = pair.split('-')
  const [places, otherPlaces] = [getDecimalPlaces(currency), getDecimalPlaces(rates?.currency ?? currency)]
  const needed = tables.flatMap((table) =>
    table.payments.map((payment) => ({ table, payment, rule: toMomentRule(payment, table.rule) })),
  )
  const rules = needed.map(({ rule }) => rule)
  const { days, find } = await fetchDayPrices(rules, timeZone, options)
  const valued: ValuedPayment[] = []
  const others = tables.flatMap((table) => table.others.map((line): UnvaluedRow => ({ ...line, table })))
  for (const { table, payment, rule } of needed) {
    const { row, typeValues, amount, day } = payment
    const unpriced = { table, row, typeValues, amount, asset: table.base, kind: 'refused' } as const
    const found = find(rule)
    const rate = rates?.findRate(day)
    if (isErr(found)) others.push({ ...unpriced, reason: found.error })
    else if (rate !== undefined && isErr(rate)) others.push({ ...unpriced, reason: rate.error })
    else {
      const converted = rate && computeValue(amount, rate.convert(found.value), otherPlaces)
      valued.push({
        table,
        payment,
        rule,
        price: found,
        value: computeValue(amount, found.value, places),
        converted,
        rate,
      })
    }
  }
  const notes = ownPrices === 'ignore' ? [] : await compareFilePrices(valued, { pair, client })

  const signed = valued.filter(({ price: found }) => found.computed === undefined)
  // Payments of the same moment need one price, and their order in the file is not told.
  const inOrder = signed.toSorted((a, b) => a.payment.timeMs - b.payment.timeMs)
  const distinct = new Map(inOrder.map((each) => [getMomentKey(each.rule), each]))
  const proof = createPaymentsProof([...distinct.values()], days, { pair, timeZone })
  const moments = new Map(proof.moments.map((moment, index) => [getMomentKey(moment), index]))
  const ofDays = new Set(proof.moments.filter(({ signedPrice }) => signedPrice === undefined).map(getMomentKey))
  const unproven = inOrder.filter(({ rule }) => !ofDays.has(getMomentKey(rule)))

  const headings = listAddedHeaders(currency, timeZone, rates)
  const sealer = createSealer()
  const added = new Map(tables.map((table) => [table.table, createUnvaluedCells(table, others, headings)]))
  const bound = new Map(
    tables.map((table) => [table, { columns: listBoundColumns(table), rows: [] as BoundPayment[] }]),
  )
  for (const [index, valuedPayment] of valued.entries()) {
    const { table, payment, rule } = valuedPayment
    const cells = createValuedCells(valuedPayment)
    added.get(table.table)?.set(payment.row, [{ text: sealer.createCode(index) }, ...cells])
    const { columns = [], rows } = bound.get(table) ?? {}
    const priceIndex = moments.get(getMomentKey(rule)) ?? -1
    const read = columns.map((column) => formatCell(table.table.rows[payment.row]?.[column.index]))
    const storedCells = cells.slice(priceIndex === -1 ? 0 : PROVEN_COLUMN_COUNT)
    rows?.push([priceIndex, payment.amount, read, storedCells.map((cell) => Object.values(cell ?? {}).join(''))])
  }
  const binding = {
    payments: Array.from(bound.values(), ({ columns, rows }): BoundTable => {
      const read = columns.map(({ name, index }) => ({ name, place: index }))
      return { read, added: headings, rows, hasLedger: true }
    }),
    ledger: Array.from(bound, ([table, { columns }]) => createLedger(table, columns, others)),
  }
  const all = (of: 'value' | 'converted'): readonly string[] => valued.flatMap((each) => each[of] ?? [])
  return {
    added,
    count: valued.length,
    amount: sumDecimals(valued.map(({ payment }) => payment.amount)),
    total: sumDecimals(all('value'), places),
    converted: rates && { total: sumDecimals(all('converted'), otherPlaces), currency: rates.currency },
    others: others.toSorted((a, b) => tables.indexOf(a.table) - tables.indexOf(b.table) || a.row - b.row),
    notes,
    proven: signed.length - unproven.length,
    oldestUnprovenMs: unproven[0]?.payment.timeMs,
    computed: valued.length - signed.length,
    proof: moments.size === 0 ? undefined : { ...proof, ...sealer.seal(binding) },
  }
}

/** Of the column with the id of a price, or why there is none. */
const PRICE_ID_HEADER = 'Price id'

/** Those of {@link createValuedCells}. */
function listAddedHeaders(currency: string, timeZone: string, rates: OfficialRates | undefined): readonly string[] {
  const ofRate = rates && [`Value (${rates.currency})`, `${currency} per ${rates.currency}`, 'Rate date', 'Rate source']
  return [`Price (${currency})`, `Value (${currency})`, `Price time (${timeZone})`, PRICE_ID_HEADER, ...(ofRate ?? [])]
}

function createValuedCells({
  table,
  payment,
  rule,
  price: found,
  value,
  converted,
  rate,
}: ValuedPayment): readonly AddedCell[] {
  const { price, verifiedPrice: single, computed } = found
  const timeMs = computed === undefined ? (single?.time.getTime() ?? 0) : computed.startMs + UNISWAP.delayMs
  const time = rule.rule === 'mean' ? payment.day : formatLocalDateTime(timeMs, table.timeZone)
  const id = computed
    ? `${UNISWAP.computedLabel}: block ${computed.block}`
    : single
      ? shortenId(single.id)
      : MEAN_PRICE_ID
  const cells = [{ decimal: price }, { decimal: value }, { time }, { text: id }]
  if (converted === undefined || rate === undefined) return cells
  return [...cells, { decimal: converted }, { decimal: rate.rate }, { time: rate.day }, { text: rate.source }]
}

/** What is added to the headings of a table, and to its lines without a value. */
function createUnvaluedCells(
  table: PaymentTable,
  others: readonly UnvaluedRow[],
  added: readonly string[],
): Map<number, readonly AddedCell[]> {
  const headings = [CODE_HEADER, ...added].map((text) => ({ text }))
  const cells = new Map<number, readonly AddedCell[]>()
  if (table.headerRow >= 0) cells.set(table.headerRow, headings)
  for (const { row, reason } of others.filter((line) => line.table === table)) {
    const texts = headings.map(({ text }) => (text === PRICE_ID_HEADER ? { text: reason } : undefined))
    cells.set(row, texts)
  }
  return cells
}

/** Returns every column that the mapping reads, starting with the time column. */
function listBoundColumns({ time, clock, zone, amounts, mapping, columns }: PaymentTable): readonly Column[] {
  const types = mapping.types.map(({ column }) => (column === undefined ? undefined : requireColumn(columns, column)))
  const read = new Set([time, clock, zone, ...amounts.flatMap(({ column, asset }) => [column, asset]), ...types])
  return [...read].filter((column) => column !== undefined)
}

/** Lists the rows that have an amount but no value. It selects them by the same test as `compareTables`. */
function createLedger(table: PaymentTable, columns: readonly Column[], others: readonly UnvaluedRow[]): BoundLedger {
  const { mapping, amounts, time, headerRow } = table
  const reasons = new Map(others.filter((other) => other.table === table).map(({ row, reason }) => [row, reason]))
  const valuedRows = new Set(table.payments.map(({ row }) => row).filter((row) => !reasons.has(row)))
  const rows = table.table.rows.flatMap((cells, row) => {
    const isData = row > headerRow || isDate(cells[time.index])
    if (!isData || valuedRows.has(row) || !amounts.some(({ column }) => isFilled(cells[column.index]))) return []
    return [[columns.map(({ index }) => formatCell(cells[index])), reasons.get(row) ?? 'no amount'] as const]
  })
  // The contents of overridden rows include names, which the user may want to remove from the table before passing it on.
  const overrides = mapping.rows.map((override) => ({ ...override, content: undefined }))
  return {
    mapping: { ...mapping, rows: overrides },
    amountColumns: amounts.map(({ column }) => columns.indexOf(column)),
    rows,
  }
}
