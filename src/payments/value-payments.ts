import { shortId } from '../lib/text.ts'
import type { MomentRule, MomentsProof } from '../protocol/proofs/verify-moments.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { type BoundTable, CODE_HEADING, MEAN_ID, PROVEN_COLUMNS, createBinding } from './bound-tables.ts'
import { type FoundPrice, type PriceSource, momentRule, readDayPrices } from './day-prices.ts'
import { placesOf, sumOf, valueOf } from './money.ts'
import type { OfficialRate, OfficialRates } from './official-rates.ts'
import { compareOwnPrices } from './own-prices.ts'
import type { OtherLine, Payment, PaymentTable } from './payments.ts'
import { proveMoments } from './prove-moments.ts'
import type { PaymentFile } from './read-files.ts'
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

interface ValueOptions extends PriceSource {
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
  /** Rounded decimal text. */
  readonly value: string
  /** That in the currency of official rates. */
  readonly converted: string | undefined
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
export async function valuePayments(files: readonly PaymentFile[], options: ValueOptions): Promise<ValuedPayments> {
  const { pair, client, ownPrices, rates } = options
  const tables = files.flatMap((file) => file.tables)
  const timeZone = tables[0]?.timeZone ?? 'UTC'
  const [, currency = ''] = pair.split('-')
  const [places, otherPlaces] = [placesOf(currency), placesOf(rates?.currency ?? currency)]
  const needed = tables.flatMap((table) =>
    table.payments.map((payment) => ({ table, payment, rule: momentRule(payment, table.rule) })),
  )
  const rules = needed.map(({ rule }) => rule)
  const { days, find } = await readDayPrices(rules, timeZone, options)
  const valued: ValuedPayment[] = []
  const others = tables.flatMap((table) => table.others.map((line): UnvaluedLine => ({ ...line, table })))
  for (const { table, payment, rule } of needed) {
    const { row, amount, day } = payment
    const found = find(rule)
    const rate = rates?.on(day)
    if ('fault' in found) others.push({ table, row, kind: 'fault', reason: found.fault })
    else if (rate !== undefined && 'fault' in rate) others.push({ table, row, kind: 'fault', reason: rate.fault })
    else {
      const converted = rate && valueOf(amount, rate.convert(found.value), otherPlaces)
      valued.push({ table, payment, rule, found, value: valueOf(amount, found.value, places), converted, rate })
    }
  }
  const notes = ownPrices === 'ignore' ? [] : await compareOwnPrices(valued, { pair, client })

  const signed = valued.filter(({ found }) => found.computed === undefined)
  // Payments of the same moment need one price, and their order in the file is not told.
  const inOrder = signed.toSorted((a, b) => a.payment.timeMs - b.payment.timeMs)
  const distinct = new Map(inOrder.map((each) => [keyOf(each.rule), each]))
  const proof = proveMoments([...distinct.values()], days, { pair, timeZone })
  const moments = new Map(proof.moments.map((moment, index) => [keyOf(moment), index]))
  const ofDays = new Set(proof.moments.filter(({ signedPrice }) => signedPrice === undefined).map(keyOf))
  const unproven = inOrder.filter(({ rule }) => !ofDays.has(keyOf(rule)))

  const headings = addedHeadings(currency, timeZone, rates)
  const binding = createBinding()
  const added = new Map(tables.map((table) => [table.table, unvaluedCells(table, others, headings)]))
  const bound = new Map(tables.map((table) => [table, boundTable(table, headings)]))
  for (const [index, each] of valued.entries()) {
    const { table, payment, rule } = each
    const cells = valuedCells(each)
    added.get(table.table)?.set(payment.row, [{ text: binding.codeOf(index) }, ...cells])
    const { read, rows } = bound.get(table) as BoundTable
    const moment = moments.get(keyOf(rule)) ?? -1
    const own = read.map(({ place }) => textOf(table.table.rows[payment.row]?.[place]))
    const rest = cells.slice(moment === -1 ? 0 : PROVEN_COLUMNS)
    rows.push([moment, payment.amount, own, rest.map((cell) => Object.values(cell ?? {}).join(''))])
  }
  const all = (of: 'value' | 'converted'): readonly string[] => valued.flatMap((each) => each[of] ?? [])
  return {
    added,
    count: valued.length,
    amount: sumOf(valued.map(({ payment }) => payment.amount)),
    total: sumOf(all('value'), places),
    converted: rates && { total: sumOf(all('converted'), otherPlaces), currency: rates.currency },
    others: others.toSorted((a, b) => tables.indexOf(a.table) - tables.indexOf(b.table) || a.row - b.row),
    notes,
    proven: signed.length - unproven.length,
    unprovenMs: unproven[0]?.payment.timeMs,
    computed: valued.length - signed.length,
    proof: moments.size === 0 ? undefined : { ...proof, payments: binding.seal([...bound.values()]) },
  }
}

/** Of the column with the id of a price, or why there is none. */
const ID_HEADING = 'Price id'

/** Those of {@link valuedCells}. */
function addedHeadings(currency: string, timeZone: string, rates: OfficialRates | undefined): readonly string[] {
  const ofRate = rates && [`Value (${rates.currency})`, `${currency} per ${rates.currency}`, 'Rate date', 'Rate source']
  return [`Price (${currency})`, `Value (${currency})`, `Price time (${timeZone})`, ID_HEADING, ...(ofRate ?? [])]
}

function valuedCells({ table, payment, rule, found, value, converted, rate }: ValuedPayment): readonly AddedCell[] {
  const { price, single, computed } = found
  const timeMs = computed === undefined ? (single?.time.getTime() ?? 0) : computed.startMs + UNISWAP.delayMs
  const time = rule.rule === 'mean' ? payment.day : clockText(timeMs, table.timeZone)
  const id = computed ? `${UNISWAP.computed}: block ${computed.block}` : single ? shortId(single.id) : MEAN_ID
  const cells = [{ decimal: price }, { decimal: value }, { time }, { text: id }]
  if (converted === undefined || rate === undefined) return cells
  return [...cells, { decimal: converted }, { decimal: rate.rate }, { time: rate.day }, { text: rate.source }]
}

/** What is added to the headings of a table, and to its lines without a value. */
function unvaluedCells(
  table: PaymentTable,
  others: readonly UnvaluedLine[],
  added: readonly string[],
): Map<number, readonly AddedCell[]> {
  const headings = [CODE_HEADING, ...added].map((text) => ({ text }))
  const cells = new Map<number, readonly AddedCell[]>()
  if (table.headingRow >= 0) cells.set(table.headingRow, headings)
  for (const { row, reason } of others.filter((line) => line.table === table)) {
    const texts = headings.map(({ text }) => (text === ID_HEADING ? { text: reason } : undefined))
    cells.set(row, texts)
  }
  return cells
}

/** The columns of a table that its proof has, without rows. */
function boundTable({ time, clock, zone, amounts, types }: PaymentTable, added: readonly string[]): BoundTable {
  const read = [time, clock, zone, ...amounts.flatMap(({ column, asset }) => [column, asset]), ...types.columns]
  return { read: read.flatMap((each) => (each ? { name: each.name, place: each.place } : [])), added, rows: [] }
}
