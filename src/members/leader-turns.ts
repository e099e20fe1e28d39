import type { Address } from '../protocol/address.ts'
import type { NextVersion } from './next-version.ts'

/** The length of a turn. It is independent of the length of a round, which can be hours. */
export const TURN_MS = 30_000

/**
 * How long a node waits before it retries a failed attempt. The delay is random so that members don't all start an attempt at
 * once, and short enough for two attempts in every turn.
 */
export const RETRY_MS = { from: 5_000, to: 10_000 }

/** Releases up to 0.5 join attempts this far above the numbers that they know. */
const NUMBER_HEADROOM = 1_000_000
/** How far the limit for attempt numbers rises with each turn. */
const NUMBERS_PER_TURN = 30

type Electorate = Pick<NextVersion, 'electors' | 'parent'>

/** The elector whose turn it is to lead attempts. */
export function getLeaderOnTurn({ electors }: Electorate, nowMs: number): Address | undefined {
  return electors[getTurn(nowMs) % electors.length]
}

/**
 * The highest attempt number that members join, unless it is the turn of the attempt's leader.
 *
 * The limit is the same on all nodes, so a dishonest leader can't draw one of them to numbers that the others refuse. It keeps
 * rising, so the numbers can't be used up.
 */
export function getNumberLimit({ parent }: Electorate, nowMs: number): number {
  return (parent?.number ?? 0) + NUMBER_HEADROOM + getTurn(nowMs) * NUMBERS_PER_TURN
}

/** The same for one leader. In its turn, a leader gets extra room to outbid every earlier attempt. */
export function getLeaderNumberLimit(leader: Address, electorate: Electorate, nowMs: number): number {
  const isOnTurn = getLeaderOnTurn(electorate, nowMs) === leader
  return getNumberLimit(electorate, nowMs) + (isOnTurn ? NUMBERS_PER_TURN : 0)
}

/**
 * Decides whose attempts this node may join.
 *
 * Joining an attempt abandons all attempts with lower numbers, so a member that could always lead could also prevent every
 * change. Each member is therefore followed once at any time, which is all that honest members usually need, and after that
 * only in its turn.
 */
export class LeaderTurns {
  readonly #followedLeaders = new Set<Address>()
  /** The last turn in which this node followed the leader of that turn. Nobody else is followed for the rest of it. */
  #committedTurn: number | undefined

  mayFollow(leader: Address, electorate: Electorate, nowMs: number): boolean {
    if (getLeaderOnTurn(electorate, nowMs) === leader) return true
    return !this.#followedLeaders.has(leader) && this.#committedTurn !== getTurn(nowMs)
  }

  recordFollowed(leader: Address, electorate: Electorate, nowMs: number): void {
    this.#followedLeaders.add(leader)
    if (getLeaderOnTurn(electorate, nowMs) === leader) this.#committedTurn = getTurn(nowMs)
  }
}

function getTurn(nowMs: number): number {
  return Math.floor(nowMs / TURN_MS)
}
