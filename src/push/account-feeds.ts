import type { Clock } from '../lib/clock.ts'
import type { Account, Push } from './account.ts'
import type { Chain } from './chain.ts'
import { ChainError } from '../chain/chain-client.ts'
import type { FeedPusher } from './feed-pusher.ts'

/** How often the chain is read while no feed needs a price, milliseconds. */
const CHAIN_PAUSE_MS = 300_000
/** After a transaction: five blocks of Ethereum later, since a reorganisation can remove it. */
const CONFIRMATION_MS = 60_000
/** While a transaction is pending. */
const PENDING_PAUSE_MS = 4_000

/** The feeds for which one account pays. They take turns, so that one transaction is pending at a time. */
export class AccountFeeds {
  readonly #clock: Clock
  readonly #chain: Chain
  readonly #account: Account
  readonly feeds: readonly FeedPusher[]
  /** When the chain is read at the latest, on the monotonic clock. */
  #readAtMs = -Infinity
  /** What is wrong with the newest block. */
  #problems: readonly string[] = []

  constructor(
    components: { readonly clock: Clock; readonly chain: Chain; readonly account: Account },
    feeds: readonly FeedPusher[],
  ) {
    this.#clock = components.clock
    this.#chain = components.chain
    this.#account = components.account
    this.feeds = feeds
  }

  /**
   * Reads prices, and the chain if necessary. Sends a transaction if one is due.
   *
   * @returns how long to wait before the next step, milliseconds
   * @throws {FeedOptionsError} when no feed can work with its options
   */
  async step(): Promise<number> {
    const feeds = this.feeds.filter(({ endedBy }) => endedBy === undefined)
    await Promise.all(feeds.map((feed) => feed.readPrice()))
    const nowMs = this.#clock.now().monoMs
    if (
      feeds.some(({ needsReading }) => needsReading) ||
      this.#problems.length > 0 ||
      this.#account.isPending ||
      nowMs >= this.#readAtMs
    ) {
      try {
        const isSettled = await this.#push(feeds)
        if (isSettled) this.#readAtMs = nowMs + CONFIRMATION_MS
        else if (nowMs >= this.#readAtMs) this.#readAtMs = nowMs + CHAIN_PAUSE_MS
      } catch (error) {
        if (!(error instanceof ChainError)) throw error
        this.#chain.changeServer()
        for (const feed of feeds) feed.status.noteFault('chain', error.message)
      }
    }
    const { warnings } = this.#chain
    for (const feed of feeds) feed.report({ problems: this.#problems, warnings })
    const [ended] = feeds.map(({ endedBy }) => endedBy)
    if (ended !== undefined && feeds.every(({ endedBy }) => endedBy !== undefined)) throw ended
    return Math.min(this.#account.isPending ? PENDING_PAUSE_MS : Infinity, ...feeds.map(({ pauseMs }) => pauseMs))
  }

  /** @returns whether a transaction is in a block now @throws {ChainError} */
  async #push(all: readonly FeedPusher[]): Promise<boolean> {
    const block = await this.#chain.newestBlock()
    const fault = this.#chain.faultOf(block)
    this.#problems = fault === undefined ? [] : [fault]
    const state = await this.#account.stateIn(block)
    const areRead = await Promise.all(all.map((feed) => feed.readFeed(state)))
    if (areRead.includes(false)) this.#chain.changeServer()
    const feeds = all.filter((_, index) => areRead[index])

    const settled = await this.#account.settle(state)
    if (settled !== undefined) feedOf(all, settled.push)?.settle(settled)
    const pending = this.#account.pendingAt(state)
    // The feeds may be other ones by now. What is pending can be replaced all the same: the chain executes only one of both.
    const canSend = fault === undefined || block.timeMs >= this.#clock.now().wallMs || pending !== undefined
    const due = canSend ? feeds.flatMap((feed) => feed.next(pending) ?? []) : []
    due.sort((a, b) => Number(b === pending) - Number(a === pending) || a.sinceMs - b.sinceMs)
    for (const push of due) if (await feedOf(feeds, push)?.send(push, state)) break
    return settled !== undefined
  }
}

function feedOf(feeds: readonly FeedPusher[], { to }: Push): FeedPusher | undefined {
  return feeds.find(({ options }) => options.feed === to)
}
