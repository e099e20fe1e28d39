import { latestPrice } from '../client/index.ts'
import type { PrivateKey } from '../keys/keystore.ts'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { Account } from './account.ts'
import { AccountFeeds } from './account-feeds.ts'
import { Chain } from './chain.ts'
import { ChainClient } from '../chain/chain-client.ts'
import { type FeedOptions, FeedOptionsError, FeedPusher } from './feed-pusher.ts'
import { startHealthServer } from './health-server.ts'
import { versionsOf } from './network-members.ts'

export interface PushOptions {
  readonly feeds: readonly (FeedOptions & {
    /** Servers of the chain. */
    readonly rpc: readonly SecretValue<string>[]
    /** Undefined: that of the first server. */
    readonly chainId: bigint | undefined
    readonly key: PrivateKey
  })[]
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
  const nameOf = ({ rpc, chainId, key }: PushOptions['feeds'][number]): string =>
    [key.address, chainId, ...rpc.map((url) => url.reveal())].join(' ')
  const accounts = Array.from(Map.groupBy(feeds, nameOf).values(), (group) => {
    const [{ rpc, chainId, key }] = group as [PushOptions['feeds'][number]]
    const chain = new Chain(clock, rpc.map(clientOf), chainId)
    const account = new Account({ clock, chain }, key)
    const shared = { clock, chain, account, latestPrice, versionsOf }
    const pushers = group.map((options) => new FeedPusher({ ...shared, logger: logger.child(options.feed) }, options))
    return new AccountFeeds({ clock, chain, account }, pushers)
  })
  const pushers = accounts.flatMap((account) => account.feeds)
  const server = address && (await startHealthServer(pushers, address))

  const stopping = new AbortController()
  const run = async (account: AccountFeeds): Promise<void> => {
    while (!stopping.signal.aborted) {
      const pauseMs = await account.step()
      await clock.sleep(pauseMs, stopping.signal).catch(() => undefined)
    }
  }
  const running = accounts.map((account) =>
    run(account).catch((error: unknown) => {
      if (!(error instanceof FeedOptionsError) || pushers.every(({ endedBy }) => endedBy !== undefined)) {
        onFatal(error as Error)
      }
    }),
  )
  return {
    url: server?.url,
    async stop() {
      stopping.abort()
      await Promise.all([...running, server?.close()])
    },
  }
}
