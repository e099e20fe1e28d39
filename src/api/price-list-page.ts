import { isSimulatedNetwork } from '../protocol/network.ts'
import { type ListedPrice, type PriceList, signersIn } from '../protocol/proofs/price-list.ts'
import { readableMoments, readableNumber, readableTime } from '../protocol/proofs/readable-text.ts'
import { type ClosesProof, readCloses } from '../protocol/proofs/verify-daily-closes.ts'
import { type MomentsProof, readMoments } from '../protocol/proofs/verify-moments.ts'
import { type Html, html } from './html.ts'
import { type ReceiptPage, createReceiptPage } from './receipt-page.ts'

/** `nowMs`: when the file is made. */
type PageOptions = Pick<ReceiptPage, 'versions' | 'assets'> & { readonly nowMs: number }

/**
 * An HTML file with the last price of each day of a range, which verifies itself.
 *
 * @throws {RangeError} when a proof is not valid
 */
export function createClosesPage(proof: ClosesProof, options: PageOptions): string {
  const list = readCloses(proof)
  const [first = '', last = ''] = list.about
  const start = list.prices.findIndex(({ texts: [, price], shown }) => price !== 'no price' || shown === 'unproven')
  const [before, days] = [list.prices.slice(0, Math.max(0, start)), list.prices.slice(Math.max(0, start))]
  const months = Map.groupBy(days, ({ texts: [day] }) =>
    isSimulatedNetwork(list.network) ? 'Simulated days' : MONTH.format(Date.parse(day)),
  )
  const columns = ['Day', currencyOf(list), 'Time']
  const withoutPrice = html`<p class="before">
      There is no price before <b>${readableMoments(days[0]?.texts[0] ?? '')}</b>.
    </p>
    <div hidden>${table(columns, before)}</div>`
  const tables = Array.from(months, ([month, listed]) => table(columns, listed, month))
  return createListPage(list, {
    kind: 'Daily closing prices',
    what: 'at the end of each day',
    range: [first, last],
    about: html`All days and times are in UTC.
      <div hidden><span class="shown">${first}</span> <span class="shown">${last}</span></div>`,
    content: html`${before.length > 0 && withoutPrice}
      <div class="months">${tables}</div>`,
    data: { closes: proof },
    ...options,
  })
}

const MONTH = new Intl.DateTimeFormat('en', { month: 'long', year: 'numeric', timeZone: 'UTC' })

/**
 * An HTML file with the prices at some moments, which verifies itself.
 *
 * @throws {RangeError} when a proof is not valid
 */
export function createMomentsPage(proof: MomentsProof, options: PageOptions): string {
  const list = readMoments(proof)
  const [first = '', last = ''] = [list.prices[0], list.prices.at(-1)].map((each) => each?.texts[0].slice(0, 10))
  return createListPage(list, {
    kind: 'Prices at given times',
    range: [first, last],
    what: 'at given times',
    about: html`All days and times are those of <span class="shown">${proof.timeZone}</span>. To compare a table of
      payments with this file, drop both on the page /check of an organisation that you know.`,
    content: html`<section>${table(['Time', currencyOf(list), 'Time of the price', 'Id'], list.prices)}</section>`,
    data: { moments: proof },
    ...options,
  })
}

interface ListPage extends PageOptions, Pick<ReceiptPage, 'kind' | 'data'> {
  /** Which prices it has. */
  readonly what: string
  readonly content: Html
  readonly range: readonly [first: string, last: string]
  readonly about: Html
}

/** The script of the page compares all texts of the class `shown` with what was signed. */
function createListPage(list: PriceList, { what, range, about, nowMs, ...page }: ListPage): string {
  const { network, pair, prices, offsets } = list
  const rules = [...new Set(prices.map(({ rule }) => RULES[rule]))]
  const isSimulated = isSimulatedNetwork(network)
  const [first, last] = range.map(readableMoments)
  return createReceiptPage({
    ...page,
    title: `${pair} ${range.join(' to ')}, ${network}`,
    reference: `${network} ${pair}`,
    marks: [...Object.keys(page.data), ...(isSimulated ? ['simulated'] : [])],
    head: html`
      <h1>
        ${isSimulated ? 'Simulated prices' : 'Prices'} of 1 <span>${pair.split('-')[0]}</span> in
        <span>${currencyOf(list)}</span> ${what} from <span>${first}</span> to <span>${last}</span>
      </h1>
      <div class="about">
        <span class="shown">${pair}</span> in the network <span class="shown">${network}</span>. File made on
        ${readableTime(nowMs)}. ${about}
      </div>
    `,
    signers: [],
    recordSigners: signersIn(list),
    warnings: [isSimulated && 'These prices are simulated. They are worth nothing.'],
    proves: [
      ...rules,
      'No single signer can have added or changed a price later.',
      prices.some((each) => each.prices.length === 0) && 'Days without a price had none.',
    ],
    provesNot: [
      'That these were market prices.',
      prices.some(isOpen) &&
        'That the prices marked ○ are those that count: their day was not signed when this file was made.',
    ],
    details: offsets && html`<p>Offsets of the time zone, which nobody signs: ${readableMoments(offsets)}</p>`,
  })
}

const RULES: Readonly<Record<ListedPrice['rule'], string>> = {
  moment: 'The price at a time is the last one that this network had by then.',
  close: 'The price of a day is the last one that this network had on it.',
  mean: 'The mean of a day is that of all prices that this network had on it.',
}

/** Whether another price can count. */
function isOpen({ shown }: ListedPrice): boolean {
  return shown === 'signed' || shown === 'no-record'
}

function currencyOf({ pair }: PriceList): string {
  return pair.split('-')[1] ?? ''
}

function table(columns: readonly string[], prices: PriceList['prices'], month?: string): Html {
  const caption = html`<caption>
    ${month}
  </caption>`
  return html`<table>
    ${month && caption}
    <thead>
      <tr>
        ${columns.map((name) => html`<th scope="col">${name}</th>`)}
        <th scope="col"><span class="spoken">Proof</span></th>
      </tr>
    </thead>
    <tbody>
      ${prices.map((listed) => {
        const [at, price, ...others] = listed.texts
        return html`<tr>
          <th scope="row" class="shown">${at}</th>
          <td hidden class="shown">${price}</td>
          <td>${readableNumber(price)}</td>
          ${others.map((text) => html`<td class="shown">${text}</td>`)}
          <td class="result">${isOpen(listed) && '○'}</td>
        </tr>`
      })}
    </tbody>
  </table>`
}
