import type { PriceDayProof } from '../protocol/days/day-proof.ts'
import { namesInSource } from '../exchanges/exchanges.ts'
import { shortId } from '../lib/text.ts'
import { priceOfRound } from '../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../protocol/network.ts'
import { formatPrice } from '../protocol/price.ts'
import { readableNumber, readableSource, readableTime } from '../protocol/proofs/readable-text.ts'
import { type Attestation, type PriceStatement, listSignatures } from '../protocol/statement.ts'
import { html } from './html.ts'
import { readReceiptAssets } from './receipt-assets.ts'
import { createReceiptPage } from './receipt-page.ts'

export interface ReceiptContext {
  readonly disputed: boolean
  /** What the record of its day says of it, if the day is signed. */
  readonly signedDay?: PriceDayProof | undefined
  /** The signed versions of its network, as the HTTP API has them. @default none */
  readonly versions?: readonly unknown[] | undefined
}

/** The file name of a receipt, as `eth-usd-2026-12-20T10-10Z.html`. */
export function receiptName({ pair, observedAt }: PriceStatement): string {
  return `${pair.toLowerCase()}-${new Date(observedAt).toISOString().slice(0, 16).replace(':', '-')}Z.html`
}

/** An HTML file that shows a price with its signatures. Its script reads the data from the elements with an id. */
export async function createReceipt(attestation: Attestation, context: ReceiptContext): Promise<string> {
  const { id, statement, signatures } = attestation
  const { network, pair, price, round, observedAt, source, proposer } = statement
  const { disputed, signedDay, versions = [] } = context
  const [base = '', quote = ''] = pair.split('-')
  const [time, amount] = [readableTime(observedAt), readableNumber(formatPrice(price))]
  const exactTime = new Date(observedAt).toISOString().replace('T', ' ').replace('Z', ' UTC')
  const isSimulated = isSimulatedNetwork(network)
  const isProposal = signedDay !== undefined && priceOfRound(signedDay.ids) !== id
  const isOpen = signedDay === undefined && !disputed
  const reference = `${network} ${shortId(id)}`
  return createReceiptPage({
    assets: await readReceiptAssets(),
    title: `${pair} ${exactTime}, ${reference}`,
    reference,
    kind: 'Price receipt',
    marks: isSimulated ? ['simulated'] : [],
    head: html`
      <h1>
        ${isSimulated ? 'Simulated: ' : ''}1 <span>${base}</span> was
        <strong>${amount} ${quote}</strong>
        ${isSimulated ? '' : html`at <span>${readableSource(namesInSource(source))}</span>`} on <span>${time}</span>
      </h1>
      <p id="local" hidden>Your time: <span></span></p>
    `,
    signers: listSignatures(signatures),
    recordSigners: signedDay?.signed.signatures.map(({ signer }) => signer) ?? [],
    warnings: [
      isSimulated && 'This price is simulated. It is worth nothing.',
      disputed &&
        'This price is disputed: one signer has proposed another one for the same time. Do not rely on either.',
      isProposal && 'This price was only proposed. Another one counted: ask for the receipt of that.',
    ],
    proves: [
      signedDay === undefined || isProposal
        ? 'The signers have signed exactly this price, source and time.'
        : 'This was the price of the network at this time. No single signer can have changed it later.',
    ],
    provesNot: [
      'That this was the market price.',
      isOpen &&
        'That this price counts: signers can sign several for the same time. A receipt that is made after the end of the day proves which one.',
    ],
    details: html`
      <section>
        <h3>Signed data</h3>
        <dl>
          <dt>Price</dt>
          <dd>
            <span id="price">${formatPrice(price)}</span> <span id="quote">${quote}</span> per
            <span id="base">${base}</span>
          </dd>
          <dt>Time</dt>
          <dd id="time">${exactTime}</dd>
          <dt>Source</dt>
          <dd id="source">${source}</dd>
          <dt>Network</dt>
          <dd id="network">${network}</dd>
          <dt>Round</dt>
          <dd id="round">${String(round)}</dd>
          <dt>Proposed by</dt>
          <dd id="proposer">${proposer}</dd>
          <dt>Id</dt>
          <dd id="id">${id}</dd>
        </dl>
        <p>The id is the hash (EIP-712) of all this data.</p>
      </section>
    `,
    data: signedDay === undefined ? {} : { 'signed-day': signedDay },
    versions,
  })
}
