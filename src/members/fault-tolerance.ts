import { formatCount } from '../lib/text.ts'
import { getRequiredDaySignatures } from '../protocol/days/day-record.ts'

/** The smallest network that can outvote and remove a dishonest member, and its quorum. */
const SMALLEST_TOLERANT_NETWORK = { members: 4, quorum: 3 }

/** How many members can fail before the network does. A dishonest member can also go offline, so the numbers don't add up. */
export interface FaultTolerance {
  /** Dishonest members that can neither get conflicting prices or changes signed, nor block their own removal. */
  readonly dishonest: number
  /** Members that can be offline while the others still sign prices. */
  readonly offline: number
}

export function getFaultTolerance(memberCount: number, quorum: number): FaultTolerance {
  const offline = Math.max(0, memberCount - quorum)
  // Two quorums share at least 2 × quorum − memberCount members, and one of those has to be honest. If that holds, the
  // quorum is a majority, so it is also the number of approvals that a change needs.
  const withoutConflict = 2 * quorum - memberCount - 1
  return { dishonest: Math.max(0, Math.min(withoutConflict, offline)), offline }
}

/** The smallest quorum with which one dishonest member cannot get two conflicting prices signed. */
export function getMinSafeQuorum(memberCount: number): number {
  return Math.min(memberCount, Math.floor((memberCount + 1) / 2) + 1)
}

/** States the fault tolerance of a network, for operators. */
export function formatFaultTolerance(memberCount: number, quorum: number): string {
  const { dishonest, offline } = getFaultTolerance(memberCount, quorum)
  const dishonestMembers = dishonest === 0 ? 'no dishonest member' : formatCount(dishonest, 'dishonest member')
  const offlineMembers = offline === 0 ? 'no offline member' : formatCount(offline, 'offline member')
  const tolerated =
    dishonest === 0 ? `${offlineMembers} and ${dishonestMembers}` : `${offlineMembers} or ${dishonestMembers}`
  const offlineForDays = memberCount - getRequiredDaySignatures(memberCount, quorum)
  const days = offlineForDays < offline ? ` Days are signed only while ${memberCount - offlineForDays} are online.` : ''
  return `A quorum of ${quorum} out of ${memberCount} tolerates ${tolerated}.${days}`
}

/** How to get a network that tolerates a dishonest member, as a sentence; undefined if it already does. */
export function recommendQuorum(memberCount: number, quorum: number): string | undefined {
  if (getFaultTolerance(memberCount, quorum).dishonest > 0) return undefined
  const smallest = SMALLEST_TOLERANT_NETWORK
  if (memberCount < smallest.members) {
    const missing = formatCount(smallest.members - memberCount, 'more member')
    return `To tolerate a dishonest member, a network needs at least ${smallest.members} members: add ${missing} and use a quorum of ${smallest.quorum}.`
  }
  const better = getMinSafeQuorum(memberCount)
  return `To tolerate a dishonest member, use a quorum of ${better} (--minimum ${better}).`
}

/** What the founder's quorum will tolerate, for the time before the first members are named. */
export function formatPlannedFaultTolerance(quorum: number): string {
  const smallest = SMALLEST_TOLERANT_NETWORK
  if (quorum < smallest.quorum) {
    return `A quorum of ${quorum} tolerates no dishonest member, and ${quorum + 1} members are needed for one to be offline. To tolerate a dishonest member, use at least ${smallest.members} members and a quorum of ${smallest.quorum} (--minimum ${smallest.quorum}).`
  }
  const tooMany = 2 * quorum - 1
  return `${formatFaultTolerance(quorum + 1, quorum)} With fewer members it tolerates neither, and ${tooMany} or more members need a larger quorum.`
}
