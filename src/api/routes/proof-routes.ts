import type { CommittedRow, PriceReader } from '../../db/read/price-reader.ts'
import { createPastPriceProof, encodeSubmitCalldata } from '../../protocol/proofs/price-calldata.ts'
import { InvalidProofError, createReceipt, formatReceiptName } from '../../receipts/write-file.ts'
import {
  type ApiRequest,
  HTML_TYPE,
  type Routes,
  createJsonResponse,
  createTextResponse,
  withDefaults,
} from '../route.ts'
import { describeMissingPrice, toPriceAtJson, toProvedPriceJson, formatApiTime } from '../formats/price-json.ts'
import { HttpProblem } from '../problem.ts'
import { TABLE_ROUTE_DEFAULTS, resolveStatementId, requireTable } from './table-queries.ts'

/** One price with its proof. */
export function createProofRoutes(prices: PriceReader | undefined): Routes {
  async function requestedPrice({ parameters }: ApiRequest): Promise<CommittedRow> {
    const id = await resolveStatementId(prices, parameters)
    const price = await requireTable(prices).findPrice(id)
    if (price === undefined) throw new HttpProblem(404, 'The table has no price with this id.')
    return price
  }

  return withDefaults(TABLE_ROUTE_DEFAULTS, {
    '/v1/prices/at': {
      summary: 'The last price observed at or before a given time, with its proof',
      query: ['pair', 'time', 'maxAgeMs'],
      required: ['pair', 'time'],
      content: { schema: 'PriceAt' },
      async handle({ parameters: { pair = '', time = 0, maxAgeMs } }) {
        const found = await requireTable(prices).getPriceAt({ pair, timeMs: time, maxAgeMs })
        const attestation = found.price?.price.attestation
        const signedDay = attestation && (await requireTable(prices).findDayProof(attestation))
        const price = toPriceAtJson(found, signedDay)
        if (price !== undefined) return createJsonResponse(price)
        const [before = null, after = null] = [found.beforeMs, found.afterMs].map((ms) => ms && formatApiTime(ms))
        throw new HttpProblem(404, describeMissingPrice(found), { members: { before, after } })
      },
    },
    '/v1/prices/{id}': {
      summary: 'One signed price with its proof',
      content: { schema: 'ProvedPrice' },
      async handle(request) {
        const price = await requestedPrice(request)
        const signedDay = await requireTable(prices).findDayProof(price.attestation)
        return createJsonResponse(toProvedPriceJson(price, signedDay))
      },
    },
    '/v1/prices/{id}/calldata': {
      summary: 'The calldata that submits this price to a feed contract',
      content: { type: 'text/plain' },
      problems: [...TABLE_ROUTE_DEFAULTS.problems, 409],
      async handle(request) {
        const { attestation, excluded } = await requestedPrice(request)
        const detail = 'This price is disputed: its proposer signed another one for the same round. Submit neither.'
        if (excluded) throw new HttpProblem(409, detail)
        return createTextResponse([encodeSubmitCalldata(attestation)])
      },
    },
    '/v1/prices/{id}/past': {
      summary:
        'Proof that this was the price of its round on a signed day, encoded for GossipPrice.pastPrice in a contract',
      content: { type: 'text/plain' },
      problems: [...TABLE_ROUTE_DEFAULTS.problems, 409],
      async handle(request) {
        const { attestation } = await requestedPrice(request)
        const day = await requireTable(prices).findDayProof(attestation)
        const data = createPastPriceProof(attestation, day)
        if (typeof data === 'object') throw new HttpProblem(409, `There is no such proof: ${data.error}.`)
        return createTextResponse([data])
      },
    },
    '/v1/prices/{id}/receipt': {
      summary: 'A receipt: an HTML file that displays this price and contains its proof',
      description:
        'Disputed prices and mere proposals have receipts too, with a warning. The status is 409 if the receipt would not ' +
        'pass verification, because the price, its signatures, the record of its day or the network versions in the ' +
        'database are corrupt. Run `gossip-price verify` to check the database.',
      problems: [...TABLE_ROUTE_DEFAULTS.problems, 409],
      content: { type: 'text/html' },
      async handle(request) {
        const { attestation, excluded } = await requestedPrice(request)
        const signedDay = await requireTable(prices).findDayProof(attestation)
        const versions = await requireTable(prices).listVersions()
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
      ? new HttpProblem(409, `There is no receipt, because ${error.message}.`)
      : error
  }
}
