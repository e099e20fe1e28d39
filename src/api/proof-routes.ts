import type { CommittedRow, PriceReader } from '../db/read/price-reader.ts'
import { pastPriceData, priceCalldata } from '../protocol/proofs/price-calldata.ts'
import { InvalidProofError, createReceipt, formatReceiptName } from '../receipts/write-file.ts'
import { type ApiRequest, HTML_TYPE, type Routes, json, plainText, withDefaults } from './route.ts'
import { missingPriceText, priceAtJson, provedPriceJson, timeText } from './price-json.ts'
import { Problem } from './problem.ts'
import { TABLE_ROUTE, findId, requireTable } from './table-queries.ts'

/** One price with its proof. */
export function proofRoutes(prices: PriceReader | undefined): Routes {
  async function requestedPrice({ parameters }: ApiRequest): Promise<CommittedRow> {
    const id = await findId(prices, parameters)
    const price = await requireTable(prices).price(id)
    if (price === undefined) throw new Problem(404, 'The table has no price with this id.')
    return price
  }

  return withDefaults(TABLE_ROUTE, {
    '/v1/prices/at': {
      summary: 'The last price observed at or before a given time, with its proof',
      query: ['pair', 'time', 'maxAgeMs'],
      required: ['pair', 'time'],
      content: { schema: 'PriceAt' },
      async handle({ parameters: { pair = '', time = 0, maxAgeMs } }) {
        const found = await requireTable(prices).priceAt({ pair, timeMs: time, maxAgeMs })
        const attestation = found.price?.price.attestation
        const signedDay = attestation && (await requireTable(prices).dayProof(attestation))
        const price = priceAtJson(found, signedDay)
        if (price !== undefined) return json(price)
        const [before = null, after = null] = [found.beforeMs, found.afterMs].map((ms) => ms && timeText(ms))
        throw new Problem(404, missingPriceText(found), { members: { before, after } })
      },
    },
    '/v1/prices/{id}': {
      summary: 'One signed price with its proof',
      content: { schema: 'ProvedPrice' },
      async handle(request) {
        const price = await requestedPrice(request)
        const signedDay = await requireTable(prices).dayProof(price.attestation)
        return json(provedPriceJson(price, signedDay))
      },
    },
    '/v1/prices/{id}/calldata': {
      summary: 'The calldata that submits this price to a feed contract',
      content: { type: 'text/plain' },
      problems: [...TABLE_ROUTE.problems, 409],
      async handle(request) {
        const { attestation, excluded } = await requestedPrice(request)
        const detail = 'This price is disputed: its proposer signed another one for the same round. Submit neither.'
        if (excluded) throw new Problem(409, detail)
        return plainText([priceCalldata(attestation)])
      },
    },
    '/v1/prices/{id}/past': {
      summary:
        'Proof that this was the price of its round on a signed day, encoded for GossipPrice.pastPrice in a contract',
      content: { type: 'text/plain' },
      problems: [...TABLE_ROUTE.problems, 409],
      async handle(request) {
        const { attestation } = await requestedPrice(request)
        const day = await requireTable(prices).dayProof(attestation)
        const data = pastPriceData(attestation, day)
        if (typeof data === 'object') throw new Problem(409, `There is no such proof: ${data.error}.`)
        return plainText([data])
      },
    },
    '/v1/prices/{id}/receipt': {
      summary: 'A receipt: an HTML file that displays this price and contains its proof',
      description:
        'Disputed prices and mere proposals have receipts too, with a warning. The status is 409 if the receipt would not ' +
        'pass verification, because the price, its signatures, the record of its day or the network versions in the ' +
        'database are corrupt. Run `gossip-price verify` to check the database.',
      problems: [...TABLE_ROUTE.problems, 409],
      content: { type: 'text/html' },
      async handle(request) {
        const { attestation, excluded } = await requestedPrice(request)
        const signedDay = await requireTable(prices).dayProof(attestation)
        const versions = await requireTable(prices).versions()
        const body = createValidReceipt(attestation, { disputed: excluded, signedDay, versions })
        const disposition = `attachment; filename="${formatReceiptName(attestation.statement)}"`
        return { type: HTML_TYPE, body, headers: { 'content-disposition': disposition } }
      },
    },
  })
}

function createValidReceipt(...args: Parameters<typeof createReceipt>): string {
  try {
    return createReceipt(...args)
  } catch (error) {
    throw error instanceof InvalidProofError
      ? new Problem(409, `There is no receipt, because ${error.message}.`)
      : error
  }
}
