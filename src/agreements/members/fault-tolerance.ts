import { formatCount } from '../../lib/text.ts'
import { getRequiredDaySignatures } from '../../protocol/days/day-record.ts'

/** The smallest network that can outvote and remove a dishonest member, and its quorum. */
const SMALLEST_TOLERANT_NETWORK = { members: 4, quorum: 3 }

/** How many members can fail before the network does. The two numbers are alternatives, and can't be added up. */
export interface FaultTolerance {
  /** The number of dishonest members that can neither get conflicting prices or changes signed, nor block their own removal. */
  readonly dishonest: number
  /** The number of members that can be offline while the others still sign prices. */
  readonly offline: number
}

export function getFaultTolerance(memberCount: number, quorum: number): FaultTolerance {
  const offline = Math.max(0, memberCount - quorum)
  // Any two quorums share at least this many members. To prevent conflicting prices, one of the shared members has to be honest.
  // The same holds for network changes: if quorums overlap, a quorum is a majority, and is therefore also enough to approve a change.
  const minOverlap = 2 * quorum - memberCount
  // A dishonest member can also refuse to sign, so no more of them are tolerated than offline members.
  const dishonest = Math.max(0, Math.min(minOverlap - 1, offline))
  return { dishonest, offline }
}

/** Returns the smallest quorum with which one dishonest member can't get two conflicting prices signed. Two such quorums share at least two members. */
export function getMinSafeQuorum(memberCount: number): number {
  return Math.min(memberCount, Math.floor((memberCount + 1) / 2) + 1)
}

/** Describes the fault tolerance of a network to its operators. */
export function formatFaultTolerance(memberCount: number, quorum: number): string {
  const { dishonest, offline } = getFaultTolerance(memberCount, quorum)
  const offlineMembers = formatMemberCount(offline, 'offline')
  const dishonestMembers = formatMemberCount(dishonest, 'dishonest')
  const conjunction = dishonest === 0 ? 'and' : 'or'
  const summary = `A quorum of ${quorum} out of ${memberCount} tolerates ${offlineMembers} ${conjunction} ${dishonestMembers}.`

  // Signing a day's summary can require more members than signing a price. Mention that if it lowers the tolerance.
  const neededForDays = getRequiredDaySignatures(memberCount, quorum)
  const offlineToleratedForDays = memberCount - neededForDays
  if (offlineToleratedForDays >= offline) return summary
  return `${summary} Days are signed only while ${neededForDays} are online.`
}

function formatMemberCount(count: number, kind: 'offline' | 'dishonest'): string {
  return count === 0 ? `no ${kind} member` : formatCount(count, `${kind} member`)
}

/** Advises operators how to make a network tolerate a dishonest member. Returns undefined if it already does. */
export function recommendQuorum(memberCount: number, quorum: number): string | undefined {
  if (getFaultTolerance(memberCount, quorum).dishonest > 0) return undefined

  const smallest = SMALLEST_TOLERANT_NETWORK
  if (memberCount < smallest.members) {
    const missing = formatCount(smallest.members - memberCount, 'more member')
    return (
      `To tolerate a dishonest member, a network needs at least ${smallest.members} members: ` +
      `add ${missing} and use a quorum of ${smallest.quorum}.`
    )
  }

  const safeQuorum = getMinSafeQuorum(memberCount)
  return `To tolerate a dishonest member, use a quorum of ${safeQuorum} (--minimum ${safeQuorum}).`
}

/** Describes what a quorum will tolerate, for a founder who has not added the first members yet. */
export function formatPlannedFaultTolerance(quorum: number): string {
  const smallest = SMALLEST_TOLERANT_NETWORK
  if (quorum < smallest.quorum) {
    return (
      `A quorum of ${quorum} tolerates no dishonest member, and ${quorum + 1} members are needed for one to be offline. ` +
      `To tolerate a dishonest member, use at least ${smallest.members} members and a quorum of ${smallest.quorum} ` +
      `(--minimum ${smallest.quorum}).`
    )
  }

  // With this many members or more, two quorums may share only one member, who could be dishonest.
  const tooManyMembers = 2 * quorum - 1
  return (
    `${formatFaultTolerance(quorum + 1, quorum)} ` +
    `With fewer members it tolerates neither, and ${tooManyMembers} or more members need a larger quorum.`
  )
}
