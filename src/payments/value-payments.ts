import type { PriceOptions } from '../client/client.d.ts'
import { shortId } from '../lib/text.ts'
import type { MomentRule, MomentsProof } from '../protocol/proofs/verify-moments.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { type BoundRow, type BoundTable, CODE_HEADING, MEAN_ID, PROVEN_COLUMNS, bindTables } from './bound-tables.ts'
import { type ChainPrices, DayPrices, type FoundPrice, momentRule } from './day-prices.ts'
import { decimalText, placesOf, sumOf, valueOf } from './money.ts'
import type { OfficialRate, OfficialRates } from './official-rates.ts'
import { compareOwnPrices } from './own-prices.ts'
import type { OtherLine, Payment } from './payments.ts'
import { proveMoments } from './prove-moments.ts'
import type { PaymentFile, PaymentTable } from './read-files.ts'
import { type AddedCell, type AddedCells, type Table, textOf } from './table.ts'
import { clockText } from './zones.ts'

/** A line without a value. */
export interface UnvaluedLine extends OtherLine {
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
  readonly others: readonly UnvaluedLine[]
  /** What the prices in the tables showed. */
  readonly notes: readonly string[]
  /** How many payments have a price that signed days prove. */
  readonly proven: number
  /** How many have a price that nobody has signed. */
  readonly computed: number
  /** The time of the oldest other one, milliseconds since the Unix epoch; undefined if all are proven. */
  readonly unprovenMs: number | undefined
  /** Undefined without a price that can be proven. */
  readonly proof: MomentsProof | undefined
}

interface ValueOptions {
  readonly pair: string
  readonly client: PriceOptions
  readonly chain?: ChainPrices | undefined
  /** Whether prices in the files may differ from ours. */
  readonly ownPrices?: 'ignore' | undefined
  /** Those of a currency that the network does not sign. */
  readonly rates?: OfficialRates | undefined
}

export interface ValuedPayment {
  readonly table: PaymentTable
  readonly payment: Payment
  readonly rule: MomentRule
  readonly found: FoundPrice
  /** In the smallest units of the currency. */
  readonly value: bigint
  /** That in the currency of official rates. */
  readonly converted: bigint
  readonly rate: OfficialRate | undefined
}

function keyOf(moment: MomentRule): string | number {
  return moment.rule === undefined ? moment.at : `${moment.day} ${moment.rule}`
}

/**
 * Finds the value of each payment.
 *
 * @throws {PriceError} when no node or archive has prices
 * @throws {QuestionError} when the files have other prices
 */
export async function valuePayments(
  files: readonly PaymentFile[],
  { pair, client, chain, ownPrices, rates }: ValueOptions,
): Promise<ValuedPayments> {
  const tables = files.flatMap((file) => file.tables)
  const timeZone = tables[0]?.list.timeZone ?? 'UTC'
  const [, currency = ''] = pair.split('-')
  const places = placesOf(currency)
  const needed = tables.flatMap((table) =>
    table.list.payments.map((payment) => ({ table, payment, rule: momentRule(payment, table.list.rule) })),
  )
  const prices = { ...client, timeZone }
  const history = await DayPrices.read(
    pair,
    needed.map(({ rule }) => rule),
    prices,
    chain,
  )
  const valued: ValuedPayment[] = []
  const others = tables.flatMap((table) => table.list.others.map((line): UnvaluedLine => ({ ...line, table })))
  const otherPlaces = placesOf(rates?.currency ?? currency)
  for (const { table, payment, rule } of needed) {
    const { row, amount, day } = payment
    const found = history.find(rule)
    const rate = rates?.on(day)
    if ('fault' in found) others.push({ table, row, kind: 'fault', reason: found.fault })
    else if (rate !== undefined && 'fault' in rate) others.push({ table, row, kind: 'fault', reason: rate.fault })
    else {
      const converted = rate === undefined ? 0n : valueOf(amount, rate.convert(found.value), otherPlaces)
      valued.push({ table, payment, rule, found, value: valueOf(amount, found.value, places), converted, rate })
    }
  }
  const notes =
    ownPrices === 'ignore' ? [] : await compareOwnPrices(valued, { pair, prices, converted: rates?.currency })
  const columns = addedColumns({ currency, timeZone, rates })
  const signed = valued.filter(({ found }) => found.computed === undefined)
  const { proof, ...proven } = proofOf(signed, { pair, timeZone, days: history.days })
  const cells = valued.map((each) => columns.map(({ cellOf }) => cellOf(each)))
  const moments = new Map(proof?.moments.map((moment, index) => [keyOf(moment), index]))
  const bound = new Map(tables.map((table) => [table, boundTable(table, columns)]))
  for (const [index, { table, payment, rule }] of valued.entries()) {
    const { read, rows } = bound.get(table) as BoundTable & { readonly rows: BoundRow[] }
    const moment = moments.get(keyOf(rule)) ?? -1
    const own = read.map(({ place }) => textOf(table.table.rows[payment.row]?.[place]))
    const added = cells[index]?.slice(moment === -1 ? 0 : PROVEN_COLUMNS) ?? []
    rows.push([moment, payment.amount, own, added.map((cell) => Object.values(cell ?? {}).join(''))])
  }
  const { sealed, codeOf } = bindTables([...bound.values()])
  const headings = [CODE_HEADING, ...columns.map(({ heading }) => heading)].map((text) => ({ text }))
  const added = new Map<Table, Map<number, readonly AddedCell[]>>(
    tables.map(({ table, columns: { headingRow } }) => [
      table,
      new Map(headingRow < 0 ? [] : [[headingRow, headings]]),
    ]),
  )
  for (const { table, row, reason } of others) {
    added.get(table.table)?.set(
      row,
      headings.map(({ text }) => (text === ID_HEADING ? { text: reason } : undefined)),
    )
  }
  for (const [index, { table, payment }] of valued.entries()) {
    added.get(table.table)?.set(payment.row, [{ text: codeOf(index) }, ...(cells[index] ?? [])])
  }
  const sum = (of: 'value' | 'converted'): bigint => valued.reduce((total, each) => total + each[of], 0n)
  return {
    added,
    count: valued.length,
    amount: sumOf(valued.map(({ payment }) => payment.amount)),
    total: decimalText(sum('value'), places),
    converted: rates && { total: decimalText(sum('converted'), otherPlaces), currency: rates.currency },
    others: others.toSorted((a, b) => tables.indexOf(a.table) - tables.indexOf(b.table) || a.row - b.row),
    notes,
    ...proven,
    computed: valued.length - signed.length,
    proof: proof && { ...proof, payments: sealed },
  }
}

interface AddedColumn {
  readonly heading: string
  readonly cellOf: (valued: ValuedPayment) => AddedCell
}

/** Of the column with the id of a price, or why there is none. */
const ID_HEADING = 'Price id'

function addedColumns(
  options: Pick<ValueOptions, 'rates'> & { readonly currency: string; readonly timeZone: string },
): readonly AddedColumn[] {
  const { currency, timeZone, rates } = options
  const [places, otherPlaces] = [placesOf(currency), placesOf(rates?.currency ?? currency)]
  const columns: readonly AddedColumn[] = [
    { heading: `Price (${currency})`, cellOf: ({ found }) => ({ decimal: found.price }) },
    { heading: `Value (${currency})`, cellOf: ({ value }) => ({ decimal: decimalText(value, places) }) },
    {
      heading: `Price time (${timeZone})`,
      cellOf({ payment, rule, found: { single, computed } }) {
        const timeMs = single?.time.getTime() ?? computed?.startMs ?? 0
        return { time: rule.rule === 'mean' ? payment.day : clockText(timeMs, timeZone) }
      },
    },
    {
      heading: ID_HEADING,
      cellOf({ found: { single, computed } }) {
        if (computed !== undefined) return { text: `${UNISWAP.computed}: block ${computed.block}` }
        return { text: single === undefined ? MEAN_ID : shortId(single.id) }
      },
    },
  ]
  if (rates === undefined) return columns
  return [
    ...columns,
    {
      heading: `Value (${rates.currency})`,
      cellOf: ({ converted }) => ({ decimal: decimalText(converted, otherPlaces) }),
    },
    { heading: `${currency} per ${rates.currency}`, cellOf: ({ rate }) => rate && { decimal: rate.rate } },
    { heading: 'Rate date', cellOf: ({ rate }) => rate && { time: rate.day } },
    { heading: 'Rate source', cellOf: () => ({ text: rates.source }) },
  ]
}

/** The columns of a table that its proof has, without rows. */
function boundTable({ columns, list }: PaymentTable, added: readonly AddedColumn[]): BoundTable {
  const { time, clock, zone, amounts } = columns
  const read = [time, clock, zone, ...amounts.flatMap(({ column, asset }) => [column, asset]), ...list.types.columns]
  return {
    read: read.flatMap((column) => (column === undefined ? [] : { name: column.name, place: column.place })),
    added: added.map(({ heading }) => heading),
    rows: [],
  }
}

function proofOf(
  valued: readonly ValuedPayment[],
  source: Parameters<typeof proveMoments>[1],
): Pick<ValuedPayments, 'proven' | 'unprovenMs' | 'proof'> {
  // Payments of the same moment need one price, and their order in the file is not told.
  const moments = new Map(
    valued.toSorted((a, b) => a.payment.timeMs - b.payment.timeMs).map((each) => [keyOf(each.rule), each]),
  )
  const proof = proveMoments([...moments.values()], source)
  const proven = new Set(proof.moments.flatMap((moment) => (moment.signedPrice === undefined ? keyOf(moment) : [])))
  const unproven = valued.filter(({ rule }) => !proven.has(keyOf(rule)))
  return {
    proven: valued.length - unproven.length,
    unprovenMs: unproven.length === 0 ? undefined : Math.min(...unproven.map(({ payment }) => payment.timeMs)),
    proof: proof.moments.length === 0 ? undefined : proof,
  }
}
