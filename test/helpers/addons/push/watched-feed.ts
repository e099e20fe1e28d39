import type { TestContext } from 'node:test'
import { createPushRegistry, startHealthServer } from '../../../../src/addons/push/health-server.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { forgePrice } from '../../chain/forge-price.ts'
import { ETHER, PushWorld, type PusherOptions, type TestPusher, deployFeed } from '../../chain/push-world.ts'
import type { ChainSetting } from '../../chain/virtual-chain.ts'
import { defer } from '../../defer.ts'
import { OBSERVED_AT, testSigner } from '../../protocol/statements.ts'

export const MINUTE_MS = 60_000

/** The key that owns and updates the feed of {@link startFeed}. */
const OWNER = testSigner(20)

export interface WatchedFeed {
  readonly world: PushWorld
  readonly feed: Address
  readonly sender: TestPusher
  readonly fetchReadiness: () => Promise<{ readonly status: number; readonly text: string }>
  /** @param name - without the prefix `gp_push_` */
  readonly readMetric: (name: string) => Promise<number | undefined>
}

interface FeedSetup extends PusherOptions {
  readonly setting?: ChainSetting
  readonly windowMs?: number
  /** Whether the pusher's key owns the feed, which is the default. Otherwise, the chain's first account does. */
  readonly isOwner?: boolean
  /** Whether the feed stores a forged price when the pusher starts. It requires `isOwner: false`. */
  readonly isForged?: boolean
  /** Runs before the pusher starts, and may return more options. */
  readonly prepare?: (world: PushWorld) => PusherOptions | void
}

/** Starts a pusher, with its health server, for a feed whose price rises by 100 in each round, starting at 3,000. */
export async function startFeed(
  t: TestContext,
  { setting, windowMs = 3_600_000, isOwner = true, isForged = false, prepare, ...options }: FeedSetup = {},
): Promise<WatchedFeed> {
  const world = await PushWorld.start(t, setting)
  world.getPrice = (round) => (BigInt(3_000 + 100 * round) * ETHER) as Price
  const feed = await deployFeed(world.chain.dev, isOwner ? OWNER : undefined, { windowMs })
  if (isForged) await forgePrice(world.chain.dev, feed, { observedAt: OBSERVED_AT })
  const sender = await world.addPusher(feed, { key: OWNER, ...options, ...prepare?.(world) })
  const server = await startHealthServer(sender.feeds, { host: '127.0.0.1', port: 0 })
  defer(t, () => server.close())
  return {
    world,
    feed,
    sender,
    async fetchReadiness() {
      const response = await fetch(`${server.url}/readyz`)
      return { status: response.status, text: await response.text() }
    },
    async readMetric(name) {
      const metric = await createPushRegistry(sender.feeds).getSingleMetric(`gp_push_${name}`)?.get()
      return metric?.values[0]?.value
    },
  }
}
