/** The proof of the prices at the times of some payments, in format 1. FROZEN: see `markup.ts`. */
import type { ZoneOffset } from '../../../lib/time.ts'
import { type Price, formatPrice, computeMeanPrice } from '../../../protocol/price.ts'
import type { ListedPrice } from '../../../protocol/proofs/price-list.ts'
import type { MomentsProof } from '../../../protocol/proofs/verify-moments.ts'
import { DAY_MS, formatDateTime, formatLongTime, formatOffset, shortenId, splitPair } from './format-values.ts'
import { type ListContent, renderListPage, renderPriceCells } from './list-page.ts'
import { type Markup, joinLines, markFact, markup } from './markup.ts'
import type { TemplateContext } from './page.ts'

/** A time zone's UTC offsets in ascending order of `from`. Empty for UTC. */
type Offsets = readonly ZoneOffset[]

export function renderPayments(content: ListContent<MomentsProof>, context: TemplateContext): string {
  const { proof, list } = content
  const offsets = proof.timeZone === 'UTC' ? [] : (proof.offsets ?? [])
  const { base, quote } = splitPair(list.pair)
  const dates = list.prices.map((entry) => formatRequestedTime(entry, offsets).slice(0, 10)).toSorted()
  return renderListPage(content, {
    ...context,
    heading: 'Payment prices',
    subject: 'for payments',
    firstDate: dates[0] ?? '',
    lastDate: dates.at(-1) ?? '',
    legacyHeader: [proof.timeZone],
    tables: markup`<p class="soft">Time zone: ${markFact('time zone', proof.timeZone)}.</p>
<table class="times">
<thead><tr><th scope="col">Payment</th><th scope="col" data-fact="currency">${quote} per ${base}</th><th scope="col" class="observed">Price observed</th><th scope="col" class="price-id">Price ID</th></tr></thead>
<tbody>
${joinLines(list.prices.map((entry) => renderRow(entry, offsets)))}
</tbody>
</table>`,
    explanation: markup`<p>This file reveals no names or amounts. To check the table of payments that was created with it, drop both on the /check page.</p>`,
    unsignedRows: offsets.length > 0 && markup`<dt>UTC offsets</dt>\n<dd>${describeOffsets(offsets)}</dd>\n`,
  })
}

/**
 * Nobody signs the offsets, so each row states the offset that it uses. That way, a row identifies the signed time even if
 * the offset is wrong for the time zone.
 */
function renderRow(entry: ListedPrice, offsets: Offsets): Markup {
  const rowOffsets = typeof entry.at === 'number' ? [findOffset(entry.at, offsets)] : findDayOffsets(entry.at, offsets)
  const offsetLabel = rowOffsets.map(formatOffset).join(' / ')
  const requested = markup`<span data-fact="time" class="shown">${formatRequestedTime(entry, offsets)}</span>`
  const header = markup`<th scope="row">${requested}${offsets.length > 0 && renderOffset(offsetLabel)}</th>`
  const [first] = entry.prices
  if (entry.rule === 'mean' || first === undefined) {
    const mean = computeMeanPrice(entry.prices.map(({ statement }) => statement.price)) as Price
    return markup`<tr>${header}${renderPriceCells(entry, formatPrice(mean))}<td class="observed"><span data-fact="time" class="shown">mean</span></td>${renderIdCell('–')}</tr>`
  }
  const { price, observedAt } = first.statement
  const observedOffset = formatOffset(findOffset(observedAt, offsets))
  const observed = markup`<span data-fact="time" class="shown">${formatLocalTime(observedAt, offsets)}</span>`
  const observedCell = markup`<td class="observed">${observed}${observedOffset !== offsetLabel && renderOffset(observedOffset)}</td>`
  const idCell = renderIdCell(shortenId(first.id))
  return markup`<tr>${header}${renderPriceCells(entry, formatPrice(price))}${observedCell}${idCell}</tr>`
}

function renderIdCell(id: string): Markup {
  return markup`<td class="price-id"><span data-fact="id" class="shown">${id}</span></td>`
}

function renderOffset(label: string): Markup {
  return markup` <small data-fact="UTC offset">${label}</small>`
}

/** Returns the local time of a payment, or its date if the price of a whole day applies. */
function formatRequestedTime({ at }: ListedPrice, offsets: Offsets): string {
  return typeof at === 'number' ? formatLocalTime(at, offsets) : at
}

function formatLocalTime(ms: number, offsets: Offsets): string {
  return formatDateTime(ms + findOffset(ms, offsets))
}

/** The first offset also applies before its `from`. */
function findOffset(ms: number, offsets: Offsets): number {
  return (offsets.findLast(({ from }) => from <= ms) ?? offsets[0])?.offset ?? 0
}

/** Returns the offsets that apply during a local date. There are two on the day that the clocks change. */
function findDayOffsets(date: string, offsets: Offsets): readonly number[] {
  if (offsets.length === 0) return [0]
  const midnight = Date.parse(date)
  const applying = offsets.filter(({ from, offset }, index) => {
    const start = index === 0 ? -Infinity : from
    const end = offsets[index + 1]?.from ?? Infinity
    return start + offset < midnight + DAY_MS && end + offset > midnight
  })
  return applying.map(({ offset }) => offset)
}

function describeOffsets(offsets: Offsets): string {
  const periods = offsets.map(({ from, offset }, index) =>
    index === 0 ? formatOffset(offset) : `${formatOffset(offset)} from ${formatLongTime(from)}`,
  )
  return periods.join(', then ')
}
