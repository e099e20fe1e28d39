import type { Membership } from '../../../agreements/members/membership.ts'
import { formatMember } from '../../../agreements/members/network-descriptions.ts'
import { type NetworkChange, getChangeId } from '../../../protocol/members/network-version.ts'
import { getApprovalsNeeded, getMajority } from '../../../protocol/trust/thresholds.ts'
import { CommandError } from '../../errors.ts'

/**
 * Checks that the members whose nodes are running could approve another change after this one, because nothing else can repair a
 * mistake. A change passes if it leaves no more approvals missing than today, so that operators can approve at different times.
 *
 * @throws {CommandError}
 */
export function assertEnoughRunningMembers(membership: Membership, change: NetworkChange): void {
  const { state, current, own, online, requests, pending } = membership
  // All first members have to sign the first version, which proves that they run.
  if (state === 'founding' || current === undefined) return
  // Nodes that have signed a change pause their prices until it is complete.
  const isBeingSigned = pending.some(({ id, comesFirst }) => comesFirst && id === getChangeId(change))
  if (isBeingSigned) return

  const running = new Set([own, ...online, ...requests.map(({ signer }) => signer)])
  const countRunning = ({ members }: NetworkChange): number =>
    members.filter(({ signer }) => running.has(signer)).length
  const countMissingApprovals = (settings: NetworkChange): number =>
    Math.max(0, getApprovalsNeeded(settings) - countRunning(settings))
  if (countMissingApprovals(change) <= countMissingApprovals(current)) return

  const { members } = change
  const missing = members.filter(({ signer }) => !running.has(signer))
  const wouldSmallerQuorumHelp = countRunning(change) >= getMajority(members.length)
  const alternative = wouldSmallerQuorumHelp ? ', or agree on a smaller quorum with --minimum' : ''
  throw new CommandError(
    [
      `nothing was approved. After this change, the next one would need ${getApprovalsNeeded(change)} of ${members.length} ` +
        'approvals, but these members are not running:',
      ...missing.map((member) => `  ${formatMember(member)}`),
      'If an address is wrong or a key is lost, the network could never change again. ' +
        `Check the addresses and start those nodes${alternative}. If you are sure that they will run, add --force`,
    ].join('\n'),
  )
}
