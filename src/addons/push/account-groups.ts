import { ChainClient } from '../../core/sources/chain/chain-client.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Fetch } from '../../lib/http/json-rpc-client.ts'
import type { Logger } from '../../lib/logger.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { formatList } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import type { Payer } from './account.ts'
import { Chain } from './chain.ts'

interface PaidFeed extends Payer {
  readonly feed: Address
}

/** The feeds that one key pays for through the same RPC endpoints. They use one sequence of nonces, so they take turns. */
interface AccountGroup<Feed = PaidFeed> {
  readonly key: Payer['key']
  readonly chain: Chain
  readonly feeds: readonly Feed[]
}

/**
 * Groups feeds by key, chain id and RPC endpoints, and warns about groups that may compete for nonces.
 *
 * Feeds with different endpoints are never merged. One of the endpoints may be private, and forks and development chains
 * can have the same chain id without being the same chain.
 */
export function groupByAccount<Feed extends PaidFeed>(
  { clock, logger, send }: { readonly clock: Clock; readonly logger: Logger; readonly send: Fetch },
  allFeeds: readonly Feed[],
): readonly AccountGroup<Feed>[] {
  // Accounts that use the same RPC endpoint share its client, and thereby its rate limit.
  const clientsByUrl = new Map<string, ChainClient>()
  const groups: AccountGroup<Feed>[] = []
  for (const feeds of Map.groupBy(allFeeds, getGroupId).values()) {
    const { key, chainId, rpc } = feeds[0] as Feed
    const clients = rpc.map((url) =>
      getOrInsert(clientsByUrl, url.reveal(), () => new ChainClient(url, clock, { send, logger })),
    )
    const group = { key, feeds, chain: new Chain(clock, clients, chainId) }
    // This runs in the background, so that an endpoint that is down doesn't delay the other feeds.
    for (const earlier of groups) void warnIfCompeting(logger, earlier, group)
    groups.push(group)
  }
  return groups
}

function getGroupId({ key, chainId, rpc }: Payer): string {
  const urls = new Set(rpc.map((url) => url.reveal()).toSorted())
  return [key.address, chainId, ...urls].join(' ')
}

async function warnIfCompeting(logger: Logger, first: AccountGroup, second: AccountGroup): Promise<void> {
  if (first.key.address !== second.key.address) return
  const [chainId, secondChainId] = await Promise.all([first.chain.waitForId(), second.chain.waitForId()])
  if (chainId !== secondChainId) return

  const addresses = [...first.feeds, ...second.feeds].map(({ feed }) => feed)
  logger.warn(
    `the feeds ${formatList(addresses, Infinity)} share the key ${first.key.address} on chain ${chainId}, but cannot take turns, ` +
      'because their rpc lists or chain-id fields differ. They may use the same nonce, which delays prices. ' +
      'In --feeds, give them the same rpc list and chain-id, or separate keys',
  )
}
