import { type ServerResponse, createServer } from 'node:http'
import { Counter, Gauge, Registry } from 'prom-client'
import { type HttpServer, serveAt } from '../lib/http-server.ts'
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
  const registry = createRegistry(pushers)
  const server = createServer((request, response) => {
    const path = request.url?.split('?')[0]
    if (request.method !== 'GET') answer(response, 405, 'only GET is supported')
    else if (path === '/livez') answer(response, 200, 'live')
    else if (path === '/readyz') {
      const problems = linesOf(pushers, 'problems')
      const notes = linesOf(pushers, 'notes')
      const lines = (problems.length === 0 ? ['ready'] : problems).concat(notes)
      answer(response, problems.length === 0 ? 200 : 503, lines.join('\n'))
    } else if (path === '/metrics') {
      void registry.metrics().then((text) => answer(response, 200, text, registry.contentType))
    } else answer(response, 404, 'there are /livez, /readyz and /metrics')
  })
  return serveAt(server, 'health and metrics (--listen)', address)
}

function linesOf(pushers: readonly FeedPusher[], kind: 'problems' | 'notes'): string[] {
  return pushers.flatMap(({ state: { constants, options }, status }) =>
    status[kind].map((sentence) => `${constants?.pair ?? 'feed'} ${options.feed}: ${sentence}`),
  )
}

function answer(response: ServerResponse, status: number, text: string, type = 'text/plain; charset=utf-8'): void {
  response.writeHead(status, { 'content-type': type }).end(text.endsWith('\n') ? text : `${text}\n`)
}

/** Undefined for nothing; several values by their label `event`. */
type Reading = (pusher: FeedPusher) => number | undefined | Readonly<Record<string, number>>

const METRICS: Readonly<Record<string, readonly [help: string, read: Reading]>> = {
  gp_push_ready: ['1 while /readyz has no problem of the feed', ({ status }) => Number(status.problems.length === 0)],
  gp_push_feed_age_seconds: ['Age of the price in the feed', ({ state: { ageMs } }) => ageMs && ageMs / 1_000],
  gp_push_due_seconds: [
    'For how long the feed has needed another price; 0 if it does not',
    ({ dueMs }) => dueMs / 1_000,
  ],
  gp_push_balance_ether: [
    'Balance of the account that pays',
    ({ account: { balance } }) => (balance === undefined ? undefined : Number(balance) / 1e18),
  ],
  gp_push_balance_days: [
    'Days that the balance lasts at current fees, if only the heartbeat makes pushes due',
    ({ account: { balanceDays } }) => balanceDays,
  ],
  gp_push_fee_limited: [
    '1 while the fees of the chain are higher than permitted',
    ({ status }) => Number(status.isFeeLimited),
  ],
  gp_push_pending: ['1 while a transaction is in no block yet', ({ status }) => Number(status.isPending)],
  gp_push_daily_fee_ratio: [
    'Part of --max-fee-per-day that the transactions of 24 hours can cost',
    ({ dailyFeeRatio }) => dailyFeeRatio,
  ],
  gp_push_unlisted_signers: [
    'Signers of the newest price that the feed does not know',
    ({ state: { unlisted } }) => unlisted.length,
  ],
  gp_push_outdated_signers_seconds: [
    'For how long the feed has had other signers than its network, which --pin names; 0 if it has the same',
    ({ state: { outdatedMs } }) => outdatedMs && outdatedMs / 1_000,
  ],
  gp_push_total: ['Prices of this program that the feed has taken', ({ status }) => status.prices],
  gp_push_transactions_total: [
    'Transactions by what happened: sent, replaced with higher fees, refused by servers, taken by the feed, reverted (paid for without effect), displaced by one of another program',
    ({ status }) => status.transactions,
  ],
}

export function createRegistry(pushers: readonly FeedPusher[]): Registry {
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
