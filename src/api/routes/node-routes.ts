import type { PriceReader } from '../../db/read/price-reader.ts'
import { MAX_DATE_MS } from '../../lib/text.ts'
import { MAX_PAIRS, MAX_SIGNATURES } from '../../protocol/network.ts'
import type { Round } from '../../protocol/statement.ts'
import { EXPENSIVE_REQUEST_COST } from '../server/access-control.ts'
import type { NodeView } from '../node-view.ts'
import { type Routes, createJsonResponse, createTextResponse, withDefaults } from '../route.ts'
import { HttpProblem } from '../problem.ts'
import { catchUnavailable, resolveStatementId, requireTable } from './table-queries.ts'

/** All metrics, in the text format of Prometheus. */
export interface MetricsExporter {
  text(): Promise<string>
  readonly contentType: string
}

/** Health and metrics, for monitoring. */
export function createServiceRoutes(
  view: Pick<NodeView, 'getReadinessFailures' | 'checkHealth'>,
  metrics: MetricsExporter | undefined,
): Routes {
  return {
    '/livez': {
      summary: 'Liveness check: whether the process is running',
      content: { type: 'text/plain' },
      handle: () => createTextResponse(['live']),
    },
    '/readyz': {
      summary: 'Readiness check: whether the node can receive traffic',
      description: 'Returns `ready`, or status 503 with one reason per line.',
      content: { type: 'text/plain' },
      handle() {
        const reasons = view.getReadinessFailures()
        return reasons.length === 0 ? createTextResponse(['ready']) : createTextResponse(reasons, 503)
      },
    },
    '/healthz': {
      summary: 'Health check: whether prices are being written',
      description:
        'Returns `healthy`, or status 503 with one reason per line. Use it for uptime monitors. ' +
        'It fails if the node is not ready, if the newest price of any pair is overdue, or if the ' +
        'signatures of this node have not counted for several rounds. A missing quorum makes it fail on every node, so ' +
        'use /readyz for load balancers and /livez for restarts.',
      content: { type: 'text/plain' },
      cost: EXPENSIVE_REQUEST_COST,
      async handle() {
        const reasons = await view.checkHealth()
        return reasons.length === 0 ? createTextResponse(['healthy']) : createTextResponse(reasons, 503)
      },
    },
    '/metrics': {
      summary: 'Metrics in the Prometheus text format',
      content: { type: 'text/plain' },
      problems: [404],
      cost: EXPENSIVE_REQUEST_COST,
      async handle() {
        if (metrics === undefined) throw new HttpProblem(404, 'This node has no metrics.')
        return { type: metrics.contentType, body: await metrics.text() }
      },
    },
  }
}

/** One of each signer with each pair is the most that a network usually has; there can be more signers. */
const MAX_ROWS_PER_ROUND = MAX_PAIRS * MAX_SIGNATURES
const NODE_ROUTE = { problems: [404] }

/** What the node knows itself: pending statements, explanations, peers and nodes. */
export function createNodeRoutes(view: NodeView, prices: PriceReader | undefined): Routes {
  return withDefaults(NODE_ROUTE, {
    '/v1/statements': {
      summary: 'The statements that have not been committed yet, and who has signed them',
      content: { schema: 'Statements' },
      handle: () => createJsonResponse({ statements: view.getPendingStatements() }),
    },
    '/v1/statements/{id}/why': {
      summary: 'An explanation of why a statement was or was not committed',
      content: { schema: 'Story' },
      problems: [404, 503],
      cost: EXPENSIVE_REQUEST_COST,
      async handle({ parameters }) {
        const pending = view.getPendingStatements().map(({ id: each }) => each)
        const id = await resolveStatementId(prices, parameters, pending)
        if (prices === undefined) return createJsonResponse(view.explainStatement(id, 'no table'))
        const row = await prices.findPrice(id).catch(catchUnavailable)
        const story = view.explainStatement(id, row instanceof Error ? 'unavailable' : (row ?? 'no row'))
        // What this node knows is sent even without the table.
        if (row instanceof Error && story.phase === 'unknown') throw row
        return createJsonResponse(story)
      },
    },
    '/v1/rounds/{round}/why': {
      summary: "An explanation of a round's prices, or of why it has none",
      content: { schema: 'RoundStory' },
      cost: EXPENSIVE_REQUEST_COST,
      async handle({ parameters }) {
        const round = (parameters.round ?? 0) as Round
        const [fromMs, toMs] = [round, round + 1].map((each) => Math.min(each * view.intervalMs, MAX_DATE_MS))
        const page = await requireTable(prices)
          .listPrices({ fromMs, toMs, limit: MAX_ROWS_PER_ROUND })
          .catch(catchUnavailable)
        return createJsonResponse(view.explainRound(round, page instanceof Error ? undefined : page))
      },
    },
    '/v1/peers': {
      summary: 'The peers that this node is connected to',
      content: { schema: 'Peers' },
      handle: () => createJsonResponse(view.getPeers()),
    },
    '/v1/network': {
      summary: "The network's settings, nodes and health, as this node sees them",
      content: { schema: 'Network' },
      handle: () => createJsonResponse(view.describe()),
    },
  })
}
