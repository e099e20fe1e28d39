import type { PriceReader } from '../db/read/price-reader.ts'
import { DATE_LIMIT_MS } from '../lib/text.ts'
import { PAIRS_LIMIT, SIGNATURES_LIMIT } from '../protocol/network.ts'
import type { Round } from '../protocol/statement.ts'
import { EXPENSIVE } from './access-control.ts'
import type { NodeView } from './node-view.ts'
import { type Routes, json, plainText, withDefaults } from './route.ts'
import { Problem } from './problem.ts'
import { asUnavailable, findId, requireTable } from './table-queries.ts'

/** All metrics, in the text format of Prometheus. */
export interface MetricsText {
  text(): Promise<string>
  readonly contentType: string
}

/** Health and metrics, for monitoring. */
export function serviceRoutes(
  view: Pick<NodeView, 'readiness' | 'checkHealth'>,
  metrics: MetricsText | undefined,
): Routes {
  return {
    '/livez': {
      summary: 'Liveness check: whether the process is running',
      content: { type: 'text/plain' },
      handle: () => plainText(['live']),
    },
    '/readyz': {
      summary: 'Readiness check: whether the node can receive traffic',
      description: 'Returns `ready`, or status 503 with one reason per line.',
      content: { type: 'text/plain' },
      handle() {
        const reasons = view.readiness()
        return reasons.length === 0 ? plainText(['ready']) : plainText(reasons, 503)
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
      cost: EXPENSIVE,
      async handle() {
        const reasons = await view.checkHealth()
        return reasons.length === 0 ? plainText(['healthy']) : plainText(reasons, 503)
      },
    },
    '/metrics': {
      summary: 'Metrics in the Prometheus text format',
      content: { type: 'text/plain' },
      problems: [404],
      cost: EXPENSIVE,
      async handle() {
        if (metrics === undefined) throw new Problem(404, 'This node has no metrics.')
        return { type: metrics.contentType, body: await metrics.text() }
      },
    },
  }
}

/** One of each signer with each pair is the most that a network usually has; there can be more signers. */
const ROWS_PER_ROUND = PAIRS_LIMIT * SIGNATURES_LIMIT
const NODE_ROUTE = { problems: [404] }

/** What the node knows itself: pending statements, explanations, peers and nodes. */
export function nodeRoutes(view: NodeView, prices: PriceReader | undefined): Routes {
  return withDefaults(NODE_ROUTE, {
    '/v1/statements': {
      summary: 'The statements that have not been committed yet, and who has signed them',
      content: { schema: 'Statements' },
      handle: () => json({ statements: view.statements() }),
    },
    '/v1/statements/{id}/why': {
      summary: 'An explanation of why a statement was or was not committed',
      content: { schema: 'Story' },
      problems: [404, 503],
      cost: EXPENSIVE,
      async handle({ parameters }) {
        const pending = view.statements().map(({ id: each }) => each)
        const id = await findId(prices, parameters, pending)
        if (prices === undefined) return json(view.why(id, 'no table'))
        const row = await prices.price(id).catch(asUnavailable)
        const story = view.why(id, row instanceof Error ? 'unavailable' : (row ?? 'no row'))
        // What this node knows is sent even without the table.
        if (row instanceof Error && story.phase === 'unknown') throw row
        return json(story)
      },
    },
    '/v1/rounds/{round}/why': {
      summary: "An explanation of a round's prices, or of why it has none",
      content: { schema: 'RoundStory' },
      cost: EXPENSIVE,
      async handle({ parameters }) {
        const round = (parameters.round ?? 0) as Round
        const [fromMs, toMs] = [round, round + 1].map((each) => Math.min(each * view.intervalMs, DATE_LIMIT_MS))
        const page = await requireTable(prices).prices({ fromMs, toMs, limit: ROWS_PER_ROUND }).catch(asUnavailable)
        return json(view.whyRound(round, page instanceof Error ? undefined : page))
      },
    },
    '/v1/peers': {
      summary: 'The peers that this node is connected to',
      content: { schema: 'Peers' },
      handle: () => json(view.peers()),
    },
    '/v1/network': {
      summary: "The network's settings, nodes and health, as this node sees them",
      content: { schema: 'Network' },
      handle: () => json(view.describe()),
    },
  })
}
