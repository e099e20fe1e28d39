/**
 * Generates a shop's ledgers for November and December, together with each row's true amount. Half of the shops change
 * a habit in between. The ledgers are model-labelled.
 */
import * as fc from '../../fast-check.ts'

const LANGUAGES = [
  {
    headers: { date: 'Date', clock: 'Time', status: 'Status', type: 'Type', zone: 'Time zone' },
    amounts: { billed: 'Amount (ETH)', paid: 'Paid (ETH)', in: 'Received (ETH)', out: 'Sent (ETH)' },
    statuses: { ok: 'paid', failed: 'failed', open: 'pending' },
    undone: ['refunded', 'cancelled', 'reversed'],
    income: ['deposit', 'sale'],
    costs: ['withdrawal', 'refund', 'fee'],
  },
  {
    headers: { date: 'Datum', clock: 'Uhrzeit', status: 'Status', type: 'Typ', zone: 'Zeitzone' },
    amounts: { billed: 'Betrag (ETH)', paid: 'Erhalten (ETH)', in: 'Eingang (ETH)', out: 'Ausgang (ETH)' },
    statuses: { ok: 'bezahlt', failed: 'fehlgeschlagen', open: 'offen' },
    undone: ['storniert', 'erstattet'],
    income: ['Einzahlung', 'Verkauf'],
    costs: ['Auszahlung', 'Miete'],
  },
  {
    headers: { date: 'Date', clock: 'Heure', status: 'Statut', type: 'Type', zone: 'Fuseau' },
    amounts: { billed: 'Montant (ETH)', paid: 'Reçu (ETH)', in: 'Entrée (ETH)', out: 'Sortie (ETH)' },
    statuses: { ok: 'payé', failed: 'échoué', open: 'en attente' },
    undone: ['remboursé', 'annulé'],
    income: ['dépôt', 'vente'],
    costs: ['retrait', 'loyer'],
  },
  // The program knows none of the Danish statuses and types.
  {
    headers: { date: 'Date', clock: 'Klokken', status: 'Status', type: 'Type', zone: 'Time zone' },
    amounts: { billed: 'Sum (ETH)', paid: 'Betalt (ETH)', in: 'Received (ETH)', out: 'Sent (ETH)' },
    statuses: { ok: 'betalt', failed: 'mislykket', open: 'afventer' },
    undone: ['tilbagefort', 'annulleret'],
    income: ['indbetaling', 'salg'],
    costs: ['udbetaling', 'husleje'],
  },
] as const

const arbitraryShop = fc.constantFrom(...LANGUAGES).chain((words) =>
  fc.record({
    words: fc.constant(words),
    layout: fc.constantFrom('one', 'one', 'one', 'in and out', 'billed and paid'),
    hasStatus: fc.constantFrom(true, true, false),
    hasType: fc.boolean(),
    undone: fc.constantFrom<string>(...words.undone),
    income: fc.constantFrom<string>(...words.income),
    cost: fc.constantFrom<string>(...words.costs),
  }),
)

const HABITS = {
  /** A canceled order is only marked, or has a second, negative row. */
  undone: fc.constantFrom('none', 'marked', 'reversed'),
  costs: fc.constantFrom('none', 'minus', 'unsigned'),
  dates: fc.constantFrom('iso', 'day-first', 'month-first'),
  decimal: fc.constantFrom('point', 'comma'),
  times: fc.constantFrom('time', 'clock', 'day', 'grouped'),
  zone: fc.constantFrom('none', 'none', 'UTC+1', 'UTC+2', 'column'),
  hasUndatedInvoice: fc.constantFrom(false, false, true),
  hasFailures: fc.boolean(),
  hasOpenInvoices: fc.constantFrom(false, false, true),
}
const arbitraryHabits = fc.record(HABITS)

type Generated<Arbitrary> = Arbitrary extends fc.Arbitrary<infer Value> ? Value : never
type Shop = Generated<typeof arbitraryShop>
type Habits = Generated<typeof arbitraryHabits>

export interface Entry {
  readonly type: string
  readonly status: string
  /** The amount as the table shows it. */
  readonly written: number
  /** The amount with which the row counts, or 0. */
  readonly truth: number
}

export interface Month {
  /** The name of its sheet in a workbook. */
  readonly name: string
  readonly cells: readonly (readonly string[])[]
  readonly entries: readonly Entry[]
  /** The time and the amount of each payment. */
  readonly payments: readonly string[]
  /** The true answers to the questions that aren't about types. */
  readonly settings: Readonly<Record<string, string>>
}

export interface MonthPair {
  readonly november: Month
  readonly december: Month
}

/** How many rows a month has of each kind, if the shop's habits allow that kind. */
const arbitraryCounts = fc.record({ paid: fc.integer({ min: 3, max: 5 }), undone: fc.nat(2), others: fc.nat(2) })

export const arbitraryMonthPair: fc.Arbitrary<MonthPair> = fc
  .record({
    shop: arbitraryShop,
    habits: arbitraryHabits,
    otherHabits: arbitraryHabits,
    changed: fc.option(fc.constantFrom(...(Object.keys(HABITS) as (keyof Habits)[])), { freq: 2 }),
    counts: fc.tuple(arbitraryCounts, arbitraryCounts),
    firstDay: fc.constantFrom(1, 9),
  })
  .map(({ shop, habits, otherHabits, changed, counts, firstDay }) => {
    const next = changed === null ? habits : { ...habits, [changed]: otherHabits[changed] }
    return {
      november: createMonth(11, firstDay, shop, habits, listEntries(shop, habits, counts[0])),
      december: createMonth(12, firstDay, shop, next, listEntries(shop, next, counts[1])),
    }
  })
  // A mapping is rejected for a table that has lost a column.
  .filter(({ november, december }) => getHeader(november).every((name) => getHeader(december).includes(name)))

function getHeader({ cells }: Month): readonly string[] {
  return cells.find((row) => row.length > 1) ?? []
}

function listEntries(shop: Shop, habits: Habits, counts: Generated<typeof arbitraryCounts>): readonly Entry[] {
  const { words, hasStatus, hasType, layout } = shop
  const entries: Entry[] = []
  function add(
    count: number,
    { type = shop.income, status = words.statuses.ok as string, sign = 1, weight = 1 },
  ): void {
    for (let index = 0; index < count; index++) {
      // No amount is the sum of others, which would look like a total.
      const size = (1_013 + 37 * entries.length) / 1_000
      entries.push({ type, status, written: sign * size, truth: weight * size })
    }
  }

  add(counts.paid, {})
  const hasReversals = hasStatus && habits.undone === 'reversed'
  if (hasReversals) add(counts.undone, { status: shop.undone, sign: -1, weight: -1 })
  if (hasStatus && habits.undone === 'marked') add(counts.undone, { status: shop.undone, weight: 0 })
  if (hasStatus && habits.hasFailures) add(counts.others, { status: words.statuses.failed, weight: 0 })
  if (hasStatus && habits.hasOpenInvoices) add(counts.others, { status: words.statuses.open, weight: 0 })
  // In a table that has minus signs, nothing would tell an unknown kind of cost without one from income.
  const isUnsigned = habits.costs === 'unsigned' && (layout === 'in and out' || (hasType && !hasReversals))
  if (habits.costs !== 'none') add(counts.others, { type: shop.cost, sign: isUnsigned ? 1 : -1, weight: -1 })
  return entries
}

const ZONE_OFFSETS = { none: 0, 'UTC+1': 1, 'UTC+2': 2, column: -8 }

function createMonth(month: number, firstDay: number, shop: Shop, habits: Habits, entries: readonly Entry[]): Month {
  const { words, layout, hasStatus, hasType } = shop
  const hasTimes = habits.times === 'time' || habits.times === 'clock'
  const zone = hasTimes ? habits.zone : 'none'
  const amountHeaders = {
    one: [words.amounts.billed],
    'in and out': [words.amounts.in, words.amounts.out],
    'billed and paid': [words.amounts.billed, words.amounts.paid],
  }[layout]

  function joinRow(row: Readonly<Record<keyof typeof words.headers, string>>, id: string, amounts: readonly string[]) {
    return [
      row.date,
      ...(habits.times === 'clock' ? [row.clock] : []),
      id,
      ...amounts,
      ...(hasType ? [row.type] : []),
      ...(hasStatus ? [row.status] : []),
      ...(zone === 'column' ? [row.zone] : []),
    ]
  }

  const format = (amount: number): string => String(amount).replace('.', habits.decimal === 'comma' ? ',' : '.')

  function formatAmounts({ written, type }: Entry, isPartlyPaid: boolean): readonly string[] {
    if (layout === 'one') return [format(written)]
    if (layout === 'billed and paid') return [format(isPartlyPaid ? 2 * written : written), format(written)]
    return type === shop.cost ? ['', format(written)] : [format(written), '']
  }

  const cells = [joinRow(words.headers, 'Nr', amountHeaders)]
  if (zone.startsWith('UTC')) cells.unshift([`All times are in ${zone}`])
  const payments: string[] = []
  const hasUndatedInvoice = habits.hasUndatedInvoice && habits.times !== 'grouped'
  const undated = { type: shop.income, status: words.statuses.ok, written: 0.77, truth: 0 }
  for (const [index, entry] of [...entries, ...(hasUndatedInvoice ? [undated] : [])].entries()) {
    const isGrouped = habits.times === 'grouped'
    const day = String(firstDay + (isGrouped ? index - (index % 2) : index)).padStart(2, '0')
    const isoDate = `2026-${month}-${day}`
    const date = { iso: isoDate, 'day-first': `${day}/${month}/2026`, 'month-first': `${month}/${day}/2026` }[
      habits.dates
    ]
    const clock = `10:${10 + index}`
    const time = { date: habits.times === 'time' ? `${date} ${clock}` : date, clock }
    const hasNoDate = entry === undated || (isGrouped && index % 2 === 1)
    const row = { ...entry, ...(hasNoDate ? { date: '', clock: '' } : time), zone: 'America/Los_Angeles' }
    cells.push(joinRow(row, String(100 * month + index), formatAmounts(entry, index === 1)))

    const utcTime = new Date(Date.parse(`${isoDate}T${clock}Z`) - ZONE_OFFSETS[zone] * 3_600_000)
    if (entry.truth !== 0) payments.push(`${hasTimes ? utcTime.toISOString() : isoDate} ${entry.truth}`)
  }

  const settings = {
    timezone: 'UTC',
    rule: 'close',
    dates: habits.dates,
    decimal: habits.decimal,
    amount: layout === 'billed and paid' ? words.amounts.paid : (amountHeaders[0] ?? ''),
    out: layout === 'in and out' ? words.amounts.out : 'none',
    unit: 'ETH',
  }
  return { name: month === 11 ? 'November' : 'December', cells, entries, payments, settings }
}
