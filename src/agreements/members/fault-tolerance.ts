import { formatCount } from '../../lib/text.ts'
import { getFaultTolerance, getMinSafeQuorum, getRequiredDaySignatures } from '../../protocol/trust/thresholds.ts'

/** The smallest network that can outvote and remove a dishonest member, and its quorum. */
const SMALLEST_TOLERANT_NETWORK = { members: 4, quorum: 3 }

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
