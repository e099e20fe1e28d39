/** The receipt for one price, in format 1. FROZEN: see `markup.ts`. */
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import { formatPrice } from '../../../protocol/price.ts'
import type { SignedPrice } from '../../../protocol/proofs/verify-price.ts'
import type { ListedSignature } from '../../../protocol/statement.ts'
import { formatAmount, formatLongTime, formatSource, shortenId, splitPair } from './format-values.ts'
import { type Markup, markFact, markup } from './markup.ts'
import { LIMITS, type TemplateContext, renderPage, renderSignatures, renderSigners } from './page.ts'

export interface ReceiptContent {
  readonly price: SignedPrice
  readonly signatures: readonly ListedSignature[]
  /** Nobody signs this flag. */
  readonly disputed: boolean
}

/** Release 0.5 requires an element of the class `mark` whose text contains " simulated". */
const SIMULATED_WARNING = markup`<p data-fact="warning" class="mark">This price is simulated. It is test data, not a market price.</p>`
const DISPUTED_WARNING = markup`<p class="mark">This price is disputed: its proposer also signed a different price for the same time. Don't rely on either.</p>`
const PROPOSAL_WARNING = markup`<p data-fact="warning" class="mark">This price was only a proposal. The network settled on another proposal for this time, so ask for that receipt instead.</p>`

export function renderReceipt({ price, signatures, disputed }: ReceiptContent, context: TemplateContext): string {
  const { id, statement, record } = price
  const { network, pair, observedAt } = statement
  const isSimulated = isSimulatedNetwork(network)
  const reference = `${network} ${shortenId(id)}`
  const recordSigners = [...(record?.signers ?? [])]
  const { members } = context
  return renderPage({
    ...context,
    title: `${pair} ${formatExactTime(observedAt)}, ${reference}`,
    heading: 'Price receipt',
    reference,
    isSimulated,
    headline: renderHeadline(price, isSimulated),
    warnings: [
      isSimulated && SIMULATED_WARNING,
      disputed && DISPUTED_WARNING,
      record?.role === 'proposal' && PROPOSAL_WARNING,
    ],
    signers: price.signers,
    content: false,
    detailsLabel: 'Details and signatures',
    details: [
      renderSignedData(price),
      markup`<h2>What this receipt proves</h2>
<p>Once verified, it proves that the signers signed exactly this price, source and time.</p>
<p>${describeRecord(price)}</p>`,
      LIMITS,
      markup`<h2>Signatures</h2>\n${renderSignatures(signatures, members)}`,
      record !== undefined && markup`<h2>Signers of the daily record</h2>\n${renderSigners(recordSigners, members)}`,
    ],
  })
}

function renderHeadline({ statement }: SignedPrice, isSimulated: boolean): Markup {
  const { base, quote } = splitPair(statement.pair)
  const amount = markup`<strong data-fact="price">${formatAmount(formatPrice(statement.price))} ${quote}</strong>`
  const price = markup`${markFact('quantity', '1')} ${markFact('asset', base)} was ${amount}`
  const time = markFact('time', formatLongTime(statement.observedAt))
  if (isSimulated) return markup`${markFact('warning', 'Simulated:')} ${price} on ${time}`
  return markup`${price} at ${markFact('source', formatSource(statement.source))} on ${time}`
}

/** Releases 0.2 to 0.5 read the price from these elements, and need `id` to be the last attribute. */
function renderSignedData({ id, statement }: SignedPrice): Markup {
  const { base, quote } = splitPair(statement.pair)
  return markup`<h2>Signed data</h2>
<dl>
<dt>Price</dt>
<dd><span data-fact="price" id="price">${formatPrice(statement.price)}</span> <span data-fact="currency" id="quote">${quote}</span> per <span data-fact="asset" id="base">${base}</span></dd>
<dt>Time</dt>
<dd data-fact="time" id="time">${formatExactTime(statement.observedAt)}</dd>
<dt>Source</dt>
<dd data-fact="source" id="source">${statement.source}</dd>
<dt>Network</dt>
<dd data-fact="network" id="network">${statement.network}</dd>
<dt>Round</dt>
<dd data-fact="round" id="round">${String(statement.round)}</dd>
<dt>Proposer</dt>
<dd data-fact="proposer" id="proposer">${statement.proposer}</dd>
<dt>ID</dt>
<dd data-fact="id" id="id">${id}</dd>
</dl>
<p class="soft">The ID is the EIP-712 hash of the other values. It is what the signers signed.</p>`
}

function describeRecord({ record }: SignedPrice): string {
  if (record === undefined) {
    return "Several proposals can be signed for the same time. This receipt doesn't include the daily record that shows which of them became the network's price. That record is signed after the day ends."
  }
  if (record.role === 'proposal') {
    return 'This receipt includes a signed daily record, which lists this price only as one of several proposals.'
  }
  return "This receipt includes a signed daily record, which lists this price as the network's price for this time."
}

function formatExactTime(ms: number): string {
  return new Date(ms).toISOString().replace('T', ' ').replace('Z', ' UTC')
}
