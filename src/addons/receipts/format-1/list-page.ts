/** What the files with several prices share in format 1. FROZEN: see `markup.ts`. */
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import type { ListedPrice, PriceList } from '../../../protocol/proofs/price-list.ts'
import { formatAmount, formatLongDate, formatLongTime, splitPair } from './format-values.ts'
import { type Markup, joinLines, markFact, markup } from './markup.ts'
import { LIMITS, type TemplateContext, renderPage, renderSigners } from './page.ts'

export interface ListContent<Proof> {
  readonly proof: Proof
  /** The result of verifying the proof, with one entry for each day or time in it. */
  readonly list: PriceList
  /** When the file was created, in milliseconds since the Unix epoch. Nobody signs it. */
  readonly createdAt: number
}

interface ListPage extends TemplateContext {
  readonly heading: string
  /** Completes "Prices of 1 ETH in USD …". */
  readonly subject: string
  /** Both are formatted like `2026-12-21`. */
  readonly firstDate: string
  readonly lastDate: string
  /** Releases 0.3 to 0.5 expect these strings after the pair and the network, in elements of the class `shown`. */
  readonly legacyHeader: readonly string[]
  readonly tables: Markup
  /** An addition to the section that explains what the file proves. */
  readonly explanation: Markup | false
  /** Rows for the list of inputs that nobody signs. */
  readonly unsignedRows: Markup | false
}

/** Release 0.5 requires an element of the class `mark` whose text contains " simulated". */
const SIMULATED_WARNING = markup`<p data-fact="warning" class="mark">These prices are simulated. They are test data, not market prices.</p>`

const RULES: Readonly<Record<ListedPrice['rule'], string>> = {
  moment: "The price for a time is the network's last price at or before that time.",
  close: "The price for a day is the network's last price of that day.",
  mean: "The mean for a day is the average of all of the network's prices of that day.",
}

export function renderListPage({ list, createdAt }: ListContent<unknown>, page: ListPage): string {
  const { network, pair, prices } = list
  const { firstDate, lastDate } = page
  const isSimulated = isSimulatedNetwork(network)
  const signed = prices.flatMap((entry) => [...entry.prices, ...entry.provenBy])
  const signers = [...new Set(signed.flatMap((item) => Array.from(item.signers)))]
  const rules = [...new Set(prices.map(({ rule }) => RULES[rule]))]
  const legacyHeader = [pair, network, ...page.legacyHeader].map(
    (value) => markup`<span data-fact="heading" class="shown">${value}</span>`,
  )
  const legend = markup`<p class="soft">* This price is signed, but the file has no daily record to show that the network settled on it.</p>`
  return renderPage({
    ...page,
    title: `${pair} ${firstDate} to ${lastDate}, ${network}`,
    reference: `${network} ${pair}`,
    isSimulated,
    headline: renderHeadline(pair, isSimulated, page),
    warnings: [isSimulated && SIMULATED_WARNING],
    signers,
    content: joinLines([
      markup`<div hidden>${joinLines(legacyHeader)}</div>`,
      page.tables,
      prices.some(isProvisional) && legend,
    ]),
    detailsLabel: 'Details and signers',
    details: [
      markup`<h2>What this file proves</h2>
<p>Once verified, it proves that these were the network's prices, except where a row says otherwise. ${rules.join(' ')}</p>`,
      page.explanation,
      LIMITS,
      markup`<h2>Not signed</h2>
<dl>
<dt>File created</dt>
<dd>${formatLongTime(createdAt)}</dd>
${page.unsignedRows}</dl>
<h2>Signers</h2>
${renderSigners(signers, page.members)}
<p class="soft">Their signatures are embedded in the .html file.</p>`,
    ],
  })
}

function renderHeadline(pair: string, isSimulated: boolean, { subject, firstDate, lastDate }: ListPage): Markup {
  const { base, quote } = splitPair(pair)
  const first = markFact('date range', formatLongDate(firstDate))
  const last = markFact('date range', formatLongDate(lastDate))
  const range = firstDate === lastDate ? markup`on ${first}` : markup`from ${first} to ${last}`
  const prices = isSimulated ? markFact('warning', 'Simulated prices') : 'Prices'
  return markup`${prices} of ${markFact('quantity', '1')} ${markFact('asset', base)} in ${markFact('currency', quote)} ${subject} ${range}`
}

/** Renders a price for people, after the plain decimal that releases 0.3 to 0.5 read. */
export function renderPriceCells(entry: ListedPrice, decimal: string): Markup {
  const amount = `${formatAmount(decimal)}${isProvisional(entry) ? '*' : ''}`
  return markup`<td hidden data-fact="price" class="shown">${decimal}</td><td data-fact="price" class="amount">${amount}</td>`
}

function isProvisional({ prices, shown }: ListedPrice): boolean {
  return prices.length > 0 && shown !== 'proven'
}
