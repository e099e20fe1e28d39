import { ChainError } from '../chain/chain-client.ts'
import type { FeedPusher, PusherComponents } from './feed-pusher.ts'

/** How often the chain is read while no feed needs a price, milliseconds. */
const CHAIN_PAUSE_MS = 300_000
/** After a transaction: five blocks of Ethereum later, since a reorganisation can remove it. */
const CONFIRMATION_MS = 60_000
/** While a transaction is pending. */
export const PENDING_PAUSE_MS = 4_000

type Components = Pick<PusherComponents, 'clock' | 'chain' | 'account'>

/** Keeps the feeds up to date for which one account pays, until `signal` aborts, or none can work with its options. */
export async function runFeeds(components: Components, all: readonly FeedPusher[], signal: AbortSignal): Promise<void> {
  const { clock, chain, account } = components
  let readAtMs = -Infinity
  for (let feeds = all; !signal.aborted;) {
    await Promise.all(feeds.map(({ state }) => state.readNodes()))
    const waiting = feeds.filter((feed) => feed.updateDue() || feed.state.needsReading)
    const nowMs = clock.now().monoMs
    if (waiting.length > 0 || chain.fault !== undefined || account.isPending || nowMs >= readAtMs) {
      try {
        if (await sendNext(components, feeds)) readAtMs = nowMs + CONFIRMATION_MS
        else if (nowMs >= readAtMs) readAtMs = nowMs + CHAIN_PAUSE_MS
      } catch (error) {
        if (!(error instanceof ChainError)) throw error
        chain.changeServer()
        for (const { state } of feeds) state.noteFault('chain', error.message)
      }
    }
    for (const feed of feeds) feed.status.update(feed)
    feeds = feeds.filter(({ state }) => state.endedBy === undefined)
    if (feeds.length === 0) return
    const pauseMs = Math.min(account.isPending ? PENDING_PAUSE_MS : Infinity, ...feeds.map((feed) => feed.pauseMs))
    await clock.sleep(pauseMs, signal).catch(() => undefined)
  }
}

/**
 * Reads the chain, and sends the most urgent transaction that can be sent: one is pending at a time.
 *
 * @returns whether a transaction is in a block now
 * @throws {ChainError}
 */
async function sendNext({ clock, chain, account }: Components, all: readonly FeedPusher[]): Promise<boolean> {
  const block = await chain.newestBlock()
  const state = await account.stateIn(block)
  const areRead = await Promise.all(all.map((feed) => feed.state.readFeed(block)))
  if (areRead.includes(false)) chain.changeServer()
  const feeds = all.filter((_, index) => areRead[index])
  for (const feed of feeds) feed.updateDue()

  const settled = await account.settle(state)
  settled?.push.pusher.status.noteOutcome(settled)
  const pending = account.pendingAt(state)
  // The feeds may be other ones by now. What is pending can be replaced all the same: the chain executes only one of both.
  const canSend = chain.fault === undefined || block.timeMs >= clock.now().wallMs || pending !== undefined
  const due = canSend ? feeds.flatMap((feed) => feed.next(pending)) : []
  due.sort((a, b) => Number(b === pending) - Number(a === pending) || a.sinceMs - b.sinceMs)
  for (const push of due) if (await push.pusher.send(push, state)) break
  return settled !== undefined
}
