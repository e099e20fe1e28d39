import type { PriceAtTime, PriceReader } from '../../db/read/price-reader.ts'
import { isErr } from '../../lib/result.ts'
import { createPastPriceProof, encodeSubmitCalldata } from '../../protocol/proofs/price-calldata.ts'
import { describeMissingPrice, formatApiTime, toPriceAtJson, toProvedPriceJson } from '../formats/price-json.ts'
import { HttpProblem } from '../problem.ts'
import { type Routes, createJsonResponse, createTextResponse, withDefaults } from '../route.ts'
import { ERROR_STATUSES_WITH_CONFLICT, TABLE_ROUTE_DEFAULTS, readRequestedRow, requireTable } from './table-queries.ts'

/** Creates the routes that return one price with its proof: as JSON, or encoded for a contract. */
export function createProofRoutes(prices: PriceReader | undefined): Routes {
  return withDefaults(TABLE_ROUTE_DEFAULTS, {
    '/v1/prices/at': {
      summary: 'The last price observed at or before a given time, with its proof',
      query: ['pair', 'time', 'maxAgeMs'],
      required: ['pair', 'time'],
      content: { schema: 'PriceAt' },
      async handle({ parameters: { pair = '', time = 0, maxAgeMs } }) {
        const table = requireTable(prices)
        const result = await table.getPriceAt({ pair, timeMs: time, maxAgeMs })
        const { price: roundPrice } = result
        if (roundPrice === undefined) throw createMissingPriceProblem(result)

        const { price: medianRow } = roundPrice
        const signedDay = await table.findDayProof(medianRow.attestation)
        return createJsonResponse(toPriceAtJson(result, signedDay))
      },
    },
    '/v1/prices/{id}': {
      summary: 'One signed price with its proof',
      content: { schema: 'ProvedPrice' },
      async handle(request) {
        const row = await readRequestedRow(prices, request)
        const signedDay = await requireTable(prices).findDayProof(row.attestation)
        return createJsonResponse(toProvedPriceJson(row, signedDay))
      },
    },
    '/v1/prices/{id}/calldata': {
      summary: 'The calldata that submits this price to a feed contract',
      content: { type: 'text/plain' },
      errorStatuses: ERROR_STATUSES_WITH_CONFLICT,
      async handle(request) {
        const { attestation, excluded } = await readRequestedRow(prices, request)
        if (excluded) {
          const detail = 'This price is disputed: its proposer signed another one for the same round. Submit neither.'
          throw new HttpProblem(409, detail)
        }
        return createTextResponse([encodeSubmitCalldata(attestation)])
      },
    },
    '/v1/prices/{id}/past': {
      summary:
        'Proof that this was the price of its round on a signed day, encoded for GossipPrice.pastPrice in a contract',
      content: { type: 'text/plain' },
      errorStatuses: ERROR_STATUSES_WITH_CONFLICT,
      async handle(request) {
        const { attestation } = await readRequestedRow(prices, request)
        const dayProof = await requireTable(prices).findDayProof(attestation)
        const proof = createPastPriceProof(attestation, dayProof)
        if (isErr(proof)) throw new HttpProblem(409, `There is no such proof: ${proof.error}.`)
        return createTextResponse([proof])
      },
    },
  })
}

/** The problem document includes the times of the nearest prices, so that a client can see how large the gap is. */
function createMissingPriceProblem(result: PriceAtTime): HttpProblem {
  const { beforeMs, afterMs } = result
  // A time is undefined if there is no price on that side, and is then reported as null. No real price has the time 0.
  const before = (beforeMs && formatApiTime(beforeMs)) ?? null
  const after = (afterMs && formatApiTime(afterMs)) ?? null
  return new HttpProblem(404, describeMissingPrice(result), { extraFields: { before, after } })
}
