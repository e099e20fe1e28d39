/** The file of daily closing prices, in format 1. FROZEN: see `markup.ts`. */
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import { formatPrice } from '../../../protocol/price.ts'
import type { ListedPrice, PriceList } from '../../../protocol/proofs/price-list.ts'
import type { ClosesProof } from '../../../protocol/proofs/verify-daily-closes.ts'
import { inferIntervalSeconds } from '../../../protocol/statement.ts'
import { DAY_MS, formatDateTime, formatLongDate, formatMonth, splitPair } from './format-values.ts'
import { type ListContent, renderListPage, renderPriceCells } from './list-page.ts'
import { type Markup, joinLines, markFact, markup } from './markup.ts'
import type { TemplateContext } from './page.ts'

const ROUNDS_PER_SIMULATED_DAY = 60

const NO_PRICE_LABELS: Partial<Record<ListedPrice['shown'], string>> = {
  'no-price': 'no price',
  'no-record': 'no record',
}

interface Row {
  readonly entry: ListedPrice
  /** When the day starts, formatted like `2026-12-21 00:00:00`. */
  readonly start: string
  /** How releases 0.3 to 0.5 identify the day. */
  readonly legacyDay: string
  /** What those releases expect instead of a missing price. */
  readonly legacyNoPrice: string
}

export function renderDailyCloses(content: ListContent<ClosesProof>, context: TemplateContext): string {
  const { list } = content
  const rows = buildRows(content)
  const isSimulated = isSimulatedNetwork(list.network)
  // A network's first year starts with months of empty days, which one sentence replaces.
  const firstListed = rows.findIndex(({ entry }) => entry.prices.length > 0 || entry.shown === 'unproven')
  const emptyRows = rows.slice(0, Math.max(0, firstListed))
  const listedRows = rows.slice(emptyRows.length)
  const months = Map.groupBy(listedRows, ({ start }) => (isSimulated ? 'Simulated days' : formatMonth(start)))
  const tables = Array.from(months, ([month, monthRows]) => renderTable(list, month, monthRows))
  const firstDay = listedRows[0]?.start ?? ''
  const firstDayLabel = isSimulated ? firstDay : formatLongDate(firstDay)
  const emptyDays = markup`<p class="soft">This file contains no prices before ${markFact('first day with a price', firstDayLabel)}.</p>
<div hidden>${renderTable(list, 'Days without a price', emptyRows)}</div>`
  return renderListPage(content, {
    ...context,
    heading: 'Daily closing prices',
    subject: 'at the end of each day',
    firstDate: rows[0]?.start.slice(0, 10) ?? '',
    lastDate: rows.at(-1)?.start.slice(0, 10) ?? '',
    legacyHeader: [rows[0]?.legacyDay ?? '', rows.at(-1)?.legacyDay ?? ''],
    tables: joinLines([
      markup`<p class="soft">All days and times are in UTC.</p>`,
      emptyRows.length > 0 && emptyDays,
      markup`<div class="months">\n${joinLines(tables)}\n</div>`,
    ]),
    explanation: false,
    unsignedRows: false,
  })
}

function buildRows({ proof, list }: ListContent<ClosesProof>): readonly Row[] {
  const isSimulated = isSimulatedNetwork(list.network)
  const dayMs = isSimulated ? ROUNDS_PER_SIMULATED_DAY * findRoundMs(list) : DAY_MS
  return proof.days.map(({ day, isUnproven }, index) => {
    const start = formatDateTime(day * dayMs)
    const firstRound = day * ROUNDS_PER_SIMULATED_DAY
    const rounds = `rounds ${firstRound} to ${firstRound + ROUNDS_PER_SIMULATED_DAY - 1}`
    return {
      entry: list.prices[index] as ListedPrice,
      start,
      legacyDay: isSimulated ? rounds : start.slice(0, 10),
      legacyNoPrice: isUnproven === true ? 'not signed' : 'no price',
    }
  })
}

/** Derives the length of a round from the round number and the time of any price. */
function findRoundMs({ prices }: PriceList): number {
  const statement = prices.flatMap((entry) => entry.prices)[0]?.statement
  if (statement === undefined) throw new RangeError('none of its simulated days has a price')
  const [seconds] = inferIntervalSeconds(statement.round, statement.observedAt)
  return 1_000 * seconds
}

function renderTable({ network, pair }: PriceList, caption: string, rows: readonly Row[]): Markup {
  const isSimulated = isSimulatedNetwork(network)
  return markup`<table>
<caption data-fact="month">${caption}</caption>
<thead><tr><th scope="col">Day</th><th scope="col" data-fact="currency">${splitPair(pair).quote}</th><th scope="col">Time</th></tr></thead>
<tbody>
${joinLines(rows.map((row) => markup`<tr>${renderDayCells(row, isSimulated)}${renderClose(row)}</tr>`))}
</tbody>
</table>`
}

function renderDayCells({ start, legacyDay }: Row, isSimulated: boolean): Markup {
  if (!isSimulated) return markup`<th scope="row" data-fact="day" class="shown">${legacyDay}</th>`
  return markup`<td hidden data-fact="day" class="shown">${legacyDay}</td><th scope="row" data-fact="day">${start}</th>`
}

function renderClose({ entry, legacyNoPrice }: Row): Markup {
  const statement = entry.prices[0]?.statement
  if (statement === undefined) {
    const label = NO_PRICE_LABELS[entry.shown] ?? 'not proven'
    return markup`<td hidden data-fact="price" class="shown">${legacyNoPrice}</td><td data-fact="price">${label}</td><td data-fact="time" class="shown">–</td>`
  }
  const time = formatDateTime(statement.observedAt).slice(11)
  return markup`${renderPriceCells(entry, formatPrice(statement.price))}<td data-fact="time" class="shown">${time}</td>`
}
