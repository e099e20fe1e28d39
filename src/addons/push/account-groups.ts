import { ChainClient, ChainError } from '../../core/sources/chain/chain-client.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import type { Payer } from './account.ts'
import { Chain } from './chain.ts'

/** The feeds that one key pays for on one chain. They use the same sequence of nonces, so they have to take turns. */
interface AccountGroup<Feed> {
  readonly key: Payer['key']
  /** Uses the RPC endpoints of all of the feeds. */
  readonly chain: Chain
  readonly feeds: readonly Feed[]
}

/** Groups feeds by key and chain. If the options don't show whether a key's feeds share a chain, their endpoints are queried. */
export async function groupByAccount<Feed extends Payer>(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  allFeeds: readonly Feed[],
): Promise<readonly AccountGroup<Feed>[]> {
  // Accounts that use the same RPC endpoint share its client, and thereby its rate limit.
  const clientsByUrl = new Map<string, ChainClient>()

  function createGroups(ungrouped: readonly Feed[]): readonly AccountGroup<Feed>[] {
    return Array.from(Map.groupBy(ungrouped, getGroupId).values(), (feeds) => {
      const { key, chainId } = feeds[0] as Feed
      const clients = feeds
        .flatMap(({ rpc }) => rpc)
        .map((url) => getOrInsert(clientsByUrl, url.reveal(), () => new ChainClient(url, clock, { logger })))
      return { key, feeds, chain: new Chain(clock, [...new Set(clients)], chainId) }
    })
  }

  const groups = createGroups(allFeeds)
  const identifiedFeeds = await Promise.all(
    groups.map(async (group) => {
      const isKeyShared = groups.some((other) => other !== group && other.key.address === group.key.address)
      const isChainKnown = group.feeds[0]?.chainId !== undefined
      return isKeyShared && !isChainKnown ? fillInChainId(group, logger) : group.feeds
    }),
  )
  return createGroups(identifiedFeeds.flat())
}

/** Without a chain id, only feeds with the same endpoints are known to be on the same chain. */
function getGroupId({ key, chainId, rpc }: Payer): string {
  const urls = rpc.map((url) => url.reveal()).toSorted()
  return `${key.address} ${chainId ?? urls.join(' ')}`
}

/** Returns a group's feeds with the chain id that their endpoints report, or unchanged if no endpoint responds. */
async function fillInChainId<Feed extends Payer>(
  { key, chain, feeds }: AccountGroup<Feed>,
  logger: Logger,
): Promise<readonly Feed[]> {
  try {
    await chain.fetchNewestBlock()
    return feeds.map((feed) => ({ ...feed, chainId: chain.id }))
  } catch (error) {
    if (!(error instanceof ChainError)) throw error
    logger.warn(
      `cannot tell whether the feeds that share the key ${key.address} are on the same chain: ${error.message}. If they are, ` +
        "they may replace each other's transactions. Set chain-id for each feed in --feeds, and restart",
    )
    return feeds
  }
}
