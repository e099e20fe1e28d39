import { type ServerResponse, createServer } from 'node:http'
import { Counter, Gauge, Registry } from 'prom-client'
import { type HttpServer, startListening } from '../lib/http-server.ts'
import type { FeedPusher } from './feed-pusher.ts'

/**
 * Serves `/livez`, `/readyz` and `/metrics`, as nodes do.
 *
 * @throws when the address is not free
 */
export async function startHealthServer(
  pushers: readonly FeedPusher[],
  address: { readonly host: string; readonly port: number },
): Promise<HttpServer> {
  const registry = createPushRegistry(pushers)
  const server = createServer((request, response) => {
    const path = request.url?.split('?')[0]
    if (request.method !== 'GET') respond(response, 405, 'only GET is supported')
    else if (path === '/livez') respond(response, 200, 'live')
    else if (path === '/readyz') {
      const problems = formatLines(pushers, 'problems')
      const notes = formatLines(pushers, 'notes')
      const lines = (problems.length === 0 ? ['ready'] : problems).concat(notes)
      respond(response, problems.length === 0 ? 200 : 503, lines.join('\n'))
    } else if (path === '/metrics') {
      void registry.metrics().then((text) => respond(response, 200, text, registry.contentType))
    } else respond(response, 404, 'there are /livez, /readyz and /metrics')
  })
  return startListening(server, 'health and metrics (--listen)', address)
}

function formatLines(pushers: readonly FeedPusher[], kind: 'problems' | 'notes'): string[] {
  return pushers.flatMap(({ state: { constants, options }, status }) =>
    status[kind].map((sentence) => `${constants?.pair ?? 'feed'} ${options.feed}: ${sentence}`),
  )
}

function respond(response: ServerResponse, status: number, text: string, type = 'text/plain; charset=utf-8'): void {
  response.writeHead(status, { 'content-type': type }).end(text.endsWith('\n') ? text : `${text}\n`)
}

/** Undefined for nothing; several values by their label `event`. */
type Reading = (pusher: FeedPusher) => number | undefined | Readonly<Record<string, number>>

const METRICS: Readonly<Record<string, readonly [help: string, read: Reading]>> = {
  gp_push_ready: [
    '1 if /readyz reports no problem for the feed, otherwise 0',
    ({ status }) => Number(status.problems.length === 0),
  ],
  gp_push_feed_age_seconds: [
    'Age of the price stored in the feed contract',
    ({ state: { ageMs } }) => ageMs && ageMs / 1_000,
  ],
  gp_push_due_seconds: [
    'How long an update of the feed has been due, or 0 if none is due',
    ({ dueForMs: dueMs }) => dueMs / 1_000,
  ],
  gp_push_balance_ether: [
    'Balance of the account that pays for transactions',
    ({ account: { balance } }) => (balance === undefined ? undefined : Number(balance) / 1e18),
  ],
  gp_push_balance_days: [
    'How many days the balance will last at current fees, counting only heartbeat updates',
    ({ account: { balanceDays } }) => balanceDays,
  ],
  gp_push_fee_limited: [
    "1 if the chain's fees exceed the configured limit, otherwise 0",
    ({ status }) => Number(status.isFeeLimited),
  ],
  gp_push_pending: [
    '1 if a transaction is waiting to be included in a block, otherwise 0',
    ({ status }) => Number(status.isPending),
  ],
  gp_push_daily_fee_ratio: [
    'Maximum cost of the transactions of the past 24 hours, as a fraction of --max-fee-per-day',
    ({ dailyFeeRatio }) => dailyFeeRatio,
  ],
  gp_push_unlisted_signers: [
    "Signers of the newest price that are not in the feed contract's signer list",
    ({ state: { unlistedSigners: unlisted } }) => unlisted.length,
  ],
  gp_push_outdated_signers_seconds: [
    "How long the feed's signer list has differed from the members of the network given by --pin, or 0 if they match",
    ({ state: { signersOutdatedMs: outdatedMs } }) => outdatedMs && outdatedMs / 1_000,
  ],
  gp_push_unsigned_prices: [
    'Prices that the feed accepted although the network did not sign them, until they are replaced and acknowledged with --acknowledge',
    ({ audit }) => audit.unsignedPrices.length,
  ],
  gp_push_unverified_prices: [
    'Prices that the feed accepted and that no node could prove or refute within a round plus five minutes',
    ({ audit }) => audit.unverifiedPrices.length,
  ],
  gp_push_total: ['Prices from this process that the feed has accepted', ({ status }) => status.acceptedPrices],
  gp_push_transactions_total: [
    "Transactions, by event: sent, replaced with a higher fee, refused by the RPC endpoint, accepted by the feed, reverted (paid for but without effect), or displaced by another program's transaction",
    ({ status }) => status.transactions,
  ],
}

export function createPushRegistry(pushers: readonly FeedPusher[]): Registry {
  const registry = new Registry()
  for (const [name, [help, read]] of Object.entries(METRICS)) {
    const Kind = name.endsWith('_total') ? Counter : Gauge
    const labelNames = name === 'gp_push_transactions_total' ? ['feed', 'pair', 'event'] : ['feed', 'pair']
    const metric: Gauge | Counter = new Kind({
      name,
      help,
      labelNames,
      registers: [registry],
      collect() {
        metric.reset()
        for (const pusher of pushers) {
          const labels = { feed: pusher.state.options.feed, pair: pusher.state.constants?.pair ?? '' }
          const found = read(pusher)
          if (typeof found === 'number') metric.inc(labels, found)
          else for (const [event, count] of Object.entries(found ?? {})) metric.inc({ ...labels, event }, count)
        }
      },
    })
  }
  return registry
}
