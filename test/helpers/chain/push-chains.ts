import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Price } from '../../../src/protocol/price.ts'
import { DEFAULT_WINDOW_MS, ETHER, PushWorld, deployFeed, getWriteDelayMs } from './push-world.ts'
import type { RpcServer, ServerBehaviour } from './rpc-server.ts'
import { seededRandom } from '../seeded-random.ts'
import { INTERVAL_MS, OBSERVED_AT } from '../protocol/statements.ts'
import type { ChainSetting, Payment } from './virtual-chain.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** The number of rounds in a day. */
const ROUNDS = 144
/** The round in which the price starts to fall by 10%, over one hour. */
const FALL = 60

const GWEI = 10n ** 9n

const CHAINS: Readonly<
  Record<string, { readonly gwei: number; readonly setting: ChainSetting; readonly server: Partial<ServerBehaviour> }>
> = {
  Ethereum: {
    gwei: 1,
    setting: { chainId: 1, blockMs: 12_000 },
    server: { creditsPerSecond: 500, isBalanced: true },
  },
  Polygon: {
    gwei: 60,
    setting: { chainId: 137, blockMs: 2_000 },
    server: { leastTip: 25n * GWEI, suggestedTip: 2n * GWEI, isBalanced: true },
  },
  'an Arbitrum Orbit chain': {
    gwei: 0.01,
    setting: { chainId: 660_279, blockMs: 1_000, isOnDemand: true },
    server: { creditsPerSecond: 500, suggestedTip: 0n },
  },
  Base: {
    gwei: 0.005,
    setting: { chainId: 8_453, blockMs: 200, rollupFee: 200n * GWEI },
    server: { suggestedTip: undefined, isBalanced: true },
  },
}

/**
 * Declares a test for each chain. It replays a day on which the price falls and the RPC servers fail.
 *
 * @param first - the round of that day in which the test starts
 */
export function testChains({ first, rounds }: { readonly first: number; readonly rounds: number }): void {
  for (const [name, { gwei, setting, server }] of Object.entries(CHAINS)) {
    it(`keeps a feed on ${name} up to date while prices fall and servers fail`, async (t) => {
      const world = await PushWorld.start(t, { ...setting, baseFee: createFeeCurve(gwei, first) }, server)
      const other = world.addServer(server)
      const prices = createFallingPrices()
      world.getPrice = (round) => prices[first + round] as Price
      const feed = await deployFeed(world.chain.dev, undefined, { windowMs: DEFAULT_WINDOW_MS })
      const sender = await world.addPusher(feed, { heartbeatMs: HOUR_MS, servers: [world.server, other] })
      disturb(world.server, other)
      for (let round = first; round < first + rounds; round++) {
        // Each server is down in one round out of twelve. The first one is down while the price falls.
        world.server.behaviour.isDown = round % 12 === 3
        other.behaviour.isDown = round % 12 === 9
        const isLagging = round % 12 === 0
        other.behaviour.lag = isLagging ? 1 : 0
        const earlierAlarmCount = sender.alarms.length
        await world.run(INTERVAL_MS)
        assertExpectedAlarms(sender.alarms.slice(earlierAlarmCount), { isLagging })
      }

      const { payments } = world.chain
      world.assertNothingPaidTwice()
      assert.deepEqual(
        payments.map(({ stored }) => stored?.timeMs),
        payments.map(({ observedAt }) => observedAt),
        'all that was paid for is in the feed',
      )
      const ages = payments.slice(1).map(({ blockMs }, index) => blockMs - (payments[index]?.observedAt ?? 0))
      assert.ok(Math.max(...ages) <= HOUR_MS + 2 * world.chain.setting.blockMs, `${Math.max(...ages)} ms`)
      const delays = Array.from({ length: rounds }, (_, round) => {
        const price = world.getPrice(round)
        const knownMs = OBSERVED_AT + round * INTERVAL_MS + getWriteDelayMs(round)
        const isNear = ({ stored }: Payment): boolean => {
          const difference = price - (stored?.price ?? 0n)
          return (difference < 0n ? -difference : difference) * 200n < (stored?.price ?? 0n)
        }
        const before = payments.findLast(({ blockMs }) => blockMs <= knownMs)
        if (before !== undefined && isNear(before)) return 0
        return (payments.find((payment) => payment.blockMs > knownMs && isNear(payment))?.blockMs ?? Infinity) - knownMs
      })
      assert.ok(Math.max(...delays) <= MINUTE_MS, `outside the deviation for ${Math.max(...delays)} ms`)
      assert.deepEqual([sender.pusher.status.problems, sender.pusher.status.warnings], [[], []])
      const [count, slowest] = [payments.length, Math.max(...delays) / 1_000]
      t.diagnostic(`${count} transactions, up to ${slowest} s after the nodes have a price`)
    })
  }
}

/** The only expected alarms are about servers that are down, or that lag for more than a minute. */
function assertExpectedAlarms(alarms: readonly string[], { isLagging }: { readonly isLagging: boolean }): void {
  for (const alarm of alarms) {
    // The virtual chain skips most empty blocks, so a lagging server's block can be a minute old. The pusher has no
    // newer block if the request to the other server is lost.
    if (isLagging && alarm.includes('the newest block is from')) continue
    assert.match(alarm, /HTTP 503|cannot be reached|has no block after/)
  }
}

/** Returns the base fee in gwei as a function of time. It is ten times higher while the price falls. */
function createFeeCurve(gwei: number, first: number): (atMs: number) => number {
  return (atMs) => {
    const round = first + (atMs - OBSERVED_AT) / INTERVAL_MS
    return round >= FALL && round < FALL + 12 ? 10 * gwei : gwei
  }
}

function createFallingPrices(): readonly Price[] {
  const random = seededRandom(3)
  let value = 3_000n * ETHER
  return Array.from({ length: ROUNDS + 1 }, (_, round) => {
    const change = BigInt(random.below(41) - 20) - (round >= FALL && round < FALL + 6 ? 175n : 0n)
    value += (value * change) / 10_000n
    return value as Price
  })
}

/** Makes the servers lose some requests and responses. */
function disturb(...servers: readonly RpcServer[]): void {
  const random = seededRandom(5)
  for (const { behaviour } of servers) behaviour.lose = () => (['request', 'answer'] as const)[random.below(100)]
}
