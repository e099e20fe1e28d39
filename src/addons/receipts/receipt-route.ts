import type { NodeView } from '../../api/node-view.ts'
import { HttpProblem } from '../../api/problem.ts'
import { HTML_TYPE, type Routes, withDefaults } from '../../api/route.ts'
import {
  ERROR_STATUSES_WITH_CONFLICT,
  TABLE_ROUTE_DEFAULTS,
  readRequestedRow,
  requireTable,
} from '../../api/routes/table-queries.ts'
import type { PriceReader } from '../../db/read/price-reader.ts'
import { toSignedVersionJson } from '../../protocol/members/version-json.ts'
import { ProofFileError } from './proof-file-error.ts'
import { createReceipt, formatReceiptName } from './write-file.ts'

/** Creates the route that returns one price as a receipt. */
export function createReceiptRoute(prices: PriceReader | undefined, view: Pick<NodeView, 'getVersions'>): Routes {
  return withDefaults(TABLE_ROUTE_DEFAULTS, {
    '/v1/prices/{id}/receipt': {
      summary: 'A receipt: an HTML file that displays this price and contains its proof',
      description:
        'A disputed price also has a receipt, with a warning, and so does a proposal that did not become the price of its ' +
        'round. The status is 409 if the receipt would not pass verification. That happens if the database contains a ' +
        'corrupt price, signature or day record. Run `gossip-price verify` to check the database.',
      errorStatuses: ERROR_STATUSES_WITH_CONFLICT,
      content: { type: 'text/html' },
      async handle(request) {
        const { attestation, excluded } = await readRequestedRow(prices, request)
        const signedDay = await requireTable(prices).findDayProof(attestation)
        const versions = view.getVersions().map(toSignedVersionJson)
        const body = createReceiptOrThrowProblem(attestation, { disputed: excluded, signedDay, versions })
        const disposition = `attachment; filename="${formatReceiptName(attestation.statement)}"`
        // Without `no-transform`, a CDN may add a script to the file, which then fails verification.
        const headers = { 'content-disposition': disposition, 'cache-control': 'no-store, no-transform' }
        return { type: HTML_TYPE, body, headers }
      },
    },
  })
}

function createReceiptOrThrowProblem(...args: Parameters<typeof createReceipt>): string {
  try {
    return createReceipt(...args)
  } catch (error) {
    if (error instanceof ProofFileError) throw new HttpProblem(409, `There is no receipt, because ${error.message}.`)
    throw error
  }
}
