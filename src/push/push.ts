import { ChainClient, ChainError } from '../chain/chain-client.ts'
import { latestPrice } from '../client/index.ts'
import { sleepUnlessAborted } from '../lib/backoff.ts'
import { systemClock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import { getOrInsert } from '../lib/memoize.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { Account, PENDING_POLL_INTERVAL_MS, type Payer } from './account.ts'
import { Chain } from './chain.ts'
import { type FeedPush, FeedPusher } from './feed-pusher.ts'
import type { FeedComponents, FeedOptions } from './feed-state.ts'
import { startHealthServer } from './health-server.ts'
import { requestNode, fetchVersions } from './network-members.ts'

export { deployFeed } from './deploy-feed.ts'

/** How often the feeds are read while none needs a price, to notice a forged price, or a reorg that has removed ours. */
const IDLE_CHAIN_POLL_MS = 60_000

export interface PushOptions {
  readonly feeds: readonly (FeedOptions & Payer)[]
  /** Where health and metrics are; undefined for nowhere. */
  readonly address: { readonly host: string; readonly port: number } | undefined
}

/**
 * Keeps price feeds up to date until it is stopped. Feeds with one key and the same servers take turns, apart from that each
 * is independent of the others.
 *
 * `onFatal` is called when no feed can work with its options.
 */
export async function startPush(
  { logger, onFatal }: { readonly logger: Logger; readonly onFatal: (error: Error) => void },
  { feeds, address }: PushOptions,
): Promise<{ readonly url: string | undefined; stop(): Promise<void> }> {
  const clock = systemClock
  const clients = new Map<string, ChainClient>()
  const clientOf = (url: SecretValue<string>): ChainClient =>
    getOrInsert(clients, url.reveal(), () => new ChainClient(url, clock, { logger }))
  const accounts = Array.from(Map.groupBy(feeds, getAccountKey).values(), (group) => {
    const [{ rpc, chainId, key }] = group as [FeedOptions & Payer]
    const chain = new Chain(clock, rpc.map(clientOf), chainId)
    const account = new Account<FeedPush>({ clock, chain }, key)
    const shared = { clock, chain, account, latestPrice, fetchVersions, requestNode }
    const pushers = group.map((options) => new FeedPusher({ ...shared, logger: logger.child(options.feed) }, options))
    return { shared, pushers }
  })
  const pushers = accounts.flatMap((account) => account.pushers)
  const server = address && (await startHealthServer(pushers, address))

  const stopping = new AbortController()
  const running = accounts.map(async ({ shared, pushers: own }) => {
    await runFeeds(shared, own, stopping.signal).catch(onFatal)
    const [error, ...others] = pushers.map(({ state }) => state.fatalError)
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

function getAccountKey({ rpc, chainId, key }: Payer): string {
  return [key.address, chainId, ...rpc.map((url) => url.reveal())].join(' ')
}

type Components = Pick<FeedComponents, 'clock' | 'chain' | 'account'>

/** Keeps the feeds up to date for which one account pays, until `signal` aborts, or none can work with its options. */
export async function runFeeds(components: Components, all: readonly FeedPusher[], signal: AbortSignal): Promise<void> {
  const { clock, chain, account } = components
  let readAtMs = -Infinity
  for (let feeds = all; !signal.aborted;) {
    await Promise.all(feeds.map(({ state }) => state.readNodes()))
    const waiting = feeds.filter((feed) => feed.updateDue() || feed.state.needsReading)
    const nowMs = clock.now().monoMs
    if (waiting.length > 0 || chain.blockTimeProblem !== undefined || account.isPending || nowMs >= readAtMs) {
      try {
        await sendNext(components, feeds)
        readAtMs = nowMs + IDLE_CHAIN_POLL_MS
      } catch (error) {
        if (!(error instanceof ChainError)) throw error
        chain.demoteEndpoint()
        for (const { state } of feeds) state.recordProblem('chain', error.message)
      }
    }
    for (const feed of feeds) feed.status.update(feed)
    feeds = feeds.filter(({ state }) => state.fatalError === undefined)
    if (feeds.length === 0) return
    // The audit waits for the slowest node, so it runs in the background and never delays a push.
    for (const { audit } of feeds) void audit.run()
    const feedPausesMs = feeds.flatMap((feed) => [feed.pauseMs, feed.audit.pauseMs])
    const pauseMs = Math.min(account.isPending ? PENDING_POLL_INTERVAL_MS : Infinity, ...feedPausesMs)
    await sleepUnlessAborted(clock, pauseMs, signal)
  }
}

/**
 * Reads the chain, and sends the most urgent transaction that can be sent: one is pending at a time.
 *
 * @throws {ChainError}
 */
async function sendNext({ clock, chain, account }: Components, all: readonly FeedPusher[]): Promise<void> {
  const block = await chain.fetchNewestBlock()
  const state = await account.readState(block)
  const areRead = await Promise.all(all.map((feed) => feed.state.readFeed(block)))
  if (areRead.includes(false)) chain.demoteEndpoint()
  const feeds = all.filter((_, index) => areRead[index])
  for (const feed of feeds) {
    feed.audit.recordPoll(block)
    feed.updateDue()
  }

  const settled = await account.settle(state)
  settled?.push.pusher.status.recordOutcome(settled)
  const pending = account.getPendingRequest(state)
  // The feeds may be other ones by now. What is pending can be replaced all the same: the chain executes only one of both.
  const canSend = chain.blockTimeProblem === undefined || block.timeMs >= clock.now().wallMs || pending !== undefined
  const due = canSend ? feeds.flatMap((feed) => feed.listDuePushes(pending)) : []
  due.sort((a, b) => Number(b === pending) - Number(a === pending) || a.dueSinceMs - b.dueSinceMs)
  for (const push of due) if (await push.pusher.send(push, state)) break
}
