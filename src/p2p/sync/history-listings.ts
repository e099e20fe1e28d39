import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { HistoryLeaf, HistoryRange, LeafList, LeafPage, PriceHistory, UtcDay } from '../../protocol/history.ts'

/** A listing takes 37 bytes per row of its day, and anybody can create peer ids. */
export const MAX_UNKNOWN_PEER_LISTINGS = 4
/** A node's session ends after this time. */
export const LISTING_LIFETIME_MS = 60_000

interface Listing {
  readonly peerId: string
  readonly day: UtcDay
  readonly untilMs: number
  /** On the monotonic clock. */
  readonly expiresAtMs: number
  /** If a request times out, its retry waits for the same query. */
  readonly leaves: Promise<LeafList>
}

interface HistoryListingsComponents {
  readonly clock: Clock
  readonly getSigners: (peerId: string) => readonly string[]
  /** Called before a whole day is read for a peer that belongs to no signer. */
  readonly chargeUnknownPeers: () => void
}

interface PageRequest extends LeafPage {
  readonly peerId: string
  readonly day: UtcDay
  readonly range: HistoryRange
}

/**
 * Keeps the leaves of the day that each peer is paging through, so that the day isn't read again for every page.
 *
 * A first page always comes from the database, and discards the peer's listing. A peer therefore sees every row that was stored before
 * it began, which it relies on to make rounds final. Each signer has room for one listing, which nobody else can evict.
 */
export class HistoryListings {
  readonly #components: HistoryListingsComponents
  readonly #bySigner = new Map<string, Listing>()
  readonly #byUnknownPeer = new RecentMap<string, Listing>({ limit: MAX_UNKNOWN_PEER_LISTINGS })

  constructor(components: HistoryListingsComponents) {
    this.#components = components
  }

  /** @throws {TableUnavailableError} */
  async readPage(history: PriceHistory, { peerId, day, range, ...page }: PageRequest): Promise<readonly HistoryLeaf[]> {
    const { clock, getSigners, chargeUnknownPeers } = this.#components
    if (page.after === undefined || history.readLeafList === undefined) {
      this.#discardWhere((listing) => listing.peerId === peerId)
      return history.readLeaves(day, range, page)
    }

    const signers = getSigners(peerId)
    const isUnknown = signers.length === 0
    const listings = isUnknown ? this.#byUnknownPeer : this.#bySigner
    const owner = isUnknown ? peerId : signers.join()

    let listing = listings.get(owner)
    if (listing?.peerId !== peerId || listing.day !== day || listing.untilMs !== range.untilMs) {
      if (isUnknown) chargeUnknownPeers()
      const expiresAtMs = clock.now().monoMs + LISTING_LIFETIME_MS
      listing = { peerId, day, untilMs: range.untilMs, expiresAtMs, leaves: history.readLeafList(day, range) }
    }
    listings.set(owner, listing)

    try {
      return (await listing.leaves).getPage(page)
    } catch (error) {
      listings.delete(owner)
      throw error
    }
  }

  discardExpired(): void {
    const { monoMs } = this.#components.clock.now()
    this.#discardWhere(({ expiresAtMs }) => monoMs >= expiresAtMs)
  }

  #discardWhere(isObsolete: (listing: Listing) => boolean): void {
    for (const listings of [this.#bySigner, this.#byUnknownPeer]) {
      for (const [owner, listing] of listings) {
        if (isObsolete(listing)) listings.delete(owner)
      }
    }
  }
}
