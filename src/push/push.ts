import { latestPrice } from '../client/index.ts'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { Account, type Payer } from './account.ts'
import { runFeeds } from './account-feeds.ts'
import { Chain } from './chain.ts'
import { ChainClient } from '../chain/chain-client.ts'
import { type FeedPush, FeedPusher } from './feed-pusher.ts'
import type { FeedOptions } from './feed-state.ts'
import { startHealthServer } from './health-server.ts'
import { versionsOf } from './network-members.ts'

export { deployFeed } from './deploy-feed.ts'

export interface PushOptions {
  readonly feeds: readonly (FeedOptions & Payer)[]
  /** Where health and metrics are; undefined for nowhere. */
  readonly address: { readonly host: string; readonly port: number } | undefined
}

/**
 * Keeps price feeds up to date until it is stopped. Feeds with one key and the same servers take turns, apart from that each
 * is independent of the others.
 *
 * @param components - `onFatal` is called when no feed can work with its options
 */
export async function startPush(
  components: { readonly clock: Clock; readonly logger: Logger; readonly onFatal: (error: Error) => void },
  { feeds, address }: PushOptions,
): Promise<{ readonly url: string | undefined; stop(): Promise<void> }> {
  const { clock, logger, onFatal } = components
  const clients = new Map<string, ChainClient>()
  const clientOf = (url: SecretValue<string>): ChainClient => {
    const client = clients.get(url.reveal()) ?? new ChainClient(url, clock)
    clients.set(url.reveal(), client)
    return client
  }
  const accounts = Array.from(Map.groupBy(feeds, accountName).values(), (group) => {
    const [{ rpc, chainId, key }] = group as [FeedOptions & Payer]
    const chain = new Chain(clock, rpc.map(clientOf), chainId)
    const account = new Account<FeedPush>({ clock, chain }, key)
    const shared = { clock, chain, account, latestPrice, versionsOf }
    const pushers = group.map((options) => new FeedPusher({ ...shared, logger: logger.child(options.feed) }, options))
    return { shared, pushers }
  })
  const pushers = accounts.flatMap((account) => account.pushers)
  const server = address && (await startHealthServer(pushers, address))

  const stopping = new AbortController()
  const running = accounts.map(async ({ shared, pushers: own }) => {
    await runFeeds(shared, own, stopping.signal).catch(onFatal)
    const [error, ...others] = pushers.map(({ state }) => state.endedBy)
    if (error !== undefined && !others.includes(undefined)) onFatal(error)
  })
  return {
    url: server?.url,
    async stop() {
      stopping.abort()
      await Promise.all([...running, server?.close()])
    },
  }
}

function accountName({ rpc, chainId, key }: Payer): string {
  return [key.address, chainId, ...rpc.map((url) => url.reveal())].join(' ')
}
