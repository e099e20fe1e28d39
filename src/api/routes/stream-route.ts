import type { PriceFollower } from '../../db/read/price-follower.ts'
import type { EventPublisher, StreamEvent } from '../event-stream.ts'
import type { Route } from '../route.ts'
import { EVENT_SCHEMAS } from '../schemas/api-schemas.ts'
import { CORS_HEADERS, getClientKey } from '../server/access-control.ts'

/** Pages on other origins may read the events about prices, but nothing about the node itself. */
const CROSS_ORIGIN_EVENTS: ReadonlySet<string> = new Set(['round', 'price', 'signature', 'reset'])

/** Stops nginx from buffering the stream. */
const STREAM_HEADERS = { 'x-accel-buffering': 'no' }

const EVENT_DESCRIPTIONS: Readonly<Record<keyof typeof EVENT_SCHEMAS, string>> = {
  round: 'A round has a new or changed price. The event includes its proof. An older round can follow a newer one.',
  price: 'A statement was committed.',
  statement: 'A statement is new or has changed phase.',
  signature: 'A signature arrived. The event includes the proof if the signature completed a quorum.',
  refusal: 'A signer declined to co-sign a statement.',
  node: 'A status message arrived, or the state of a node changed.',
  peer: 'A peer connected or disconnected.',
  health: "This node's health changed.",
  reset: 'Some events were lost, so you should reload your data.',
}

/** The route's description in the OpenAPI document, in Markdown. */
const STREAM_DESCRIPTION = [
  'The response never ends, so read it with `curl -N` or `EventSource`. A keep-alive comment is sent every 15 s.',
  '',
  '| Event | Schema of its data | Meaning |',
  '| --- | --- | --- |',
  ...Object.entries(EVENT_SCHEMAS).map(
    ([event, schema]) => `| \`${event}\` | ${schema} | ${EVENT_DESCRIPTIONS[event as keyof typeof EVENT_SCHEMAS]} |`,
  ),
  '',
  'The `pair` parameter filters `round`, `price`, `statement` and `signature` events. Pages on other origins receive only ' +
    '`round`, `price`, `signature` and `reset`. To resume after an event, send its id as `Last-Event-ID`. If events have ' +
    'been lost since then, the first event is `reset`.',
].join('\n')

/**
 * Creates the route `/v1/stream`, which sends live updates as server-sent events.
 *
 * @param follower - polls the database for new prices. Undefined on a bootstrap node.
 * @param onOpen - called whenever a client has opened the stream
 */
export function createStreamRoute(
  events: EventPublisher,
  follower: PriceFollower | undefined,
  onOpen: () => void,
): Route {
  return {
    summary: 'Live events (server-sent events)',
    description: STREAM_DESCRIPTION,
    query: ['pair', 'lastEventId'],
    content: { type: 'text/event-stream' },
    errorStatuses: [404, 503],
    handle({ parameters: { pair, lastEventId }, headers, ip }) {
      // Browsers send the Origin header with a GET request only if it comes from a page on another origin.
      const isCrossOrigin = headers.origin !== undefined

      function accepts(event: StreamEvent): boolean {
        if (isCrossOrigin && !CROSS_ORIGIN_EVENTS.has(event.name)) return false
        return pair === undefined || event.pair === undefined || event.pair === pair
      }

      return {
        type: 'text/event-stream; charset=utf-8',
        headers: isCrossOrigin ? { ...CORS_HEADERS, ...STREAM_HEADERS } : STREAM_HEADERS,
        async body(reply) {
          // The follower starts before the stream opens, so that the client misses no row. A row is either already in the data
          // that the client loads next, or it causes an event. If the database is down, the client gets a `reset` event once
          // the database is back.
          await follower?.start().catch(() => undefined)
          const resumeAfterId = headers['last-event-id']?.toString() ?? lastEventId
          events.open(reply, resumeAfterId, { clientKey: getClientKey(ip), accepts })
          onOpen()
        },
      }
    },
  }
}
