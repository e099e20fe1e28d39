import {
  describeEarlierApprovals,
  describeFormerApprovals,
  formatMemberNames,
  getRetiredKeyWarnings,
} from '../../../agreements/members/blocked-changes.ts'
import type { Membership } from '../../../agreements/members/membership.ts'
import {
  getChangeWarnings,
  getOutageWarnings,
  getRecordSizeWarnings,
} from '../../../agreements/members/network-descriptions.ts'
import { SETTING_CONFLICT_ADVICE } from '../../../agreements/members/setting-conflicts.ts'
import { type NetworkChange, getChangeId } from '../../../protocol/members/network-version.ts'
import { getSkippedAdoptionWarnings } from './first-change.ts'
import { getOlderReleaseWarnings } from './older-members.ts'

/** Lists the risks that an operator should know before approving a change. */
export function getApprovalWarnings(membership: Membership, change: NetworkChange): readonly string[] {
  const isCreating = membership.state === 'founding'
  return [
    ...getChangeWarnings(change, isCreating ? undefined : membership.current),
    ...getOutageWarnings(membership, change),
    ...getRecordSizeWarnings(membership, change),
    ...describeEarlierApprovals(membership, getChangeId(change)),
    ...describeFormerApprovals(membership, getChangeId(change)),
    ...getRetiredKeyWarnings(membership, change),
    ...getSkippedAdoptionWarnings(membership, change),
    ...getOlderReleaseWarnings(membership, change),
    ...getMissingStatusWarnings(membership),
    ...getSettingConflictWarnings(membership),
    ...(isCreating ? (membership.warnings ?? []) : []),
  ]
}

function getSettingConflictWarnings({ settingConflict }: Membership): readonly string[] {
  if (settingConflict === undefined) return []
  return [
    `This change can stop all prices, because ${settingConflict}. Before more members approve it, ${SETTING_CONFLICT_ADVICE}.`,
  ]
}

/** Without a status, the absence of a conflict means nothing. */
function getMissingStatusWarnings(membership: Membership): readonly string[] {
  const { state, electors, agents, own: localSigner } = membership
  if (state !== 'configured') return []
  const unknown = electors.filter((signer) => signer !== localSigner && agents[signer] === undefined)
  if (unknown.length === 0) return []
  return [
    `This node has no recent status from ${formatMemberNames(membership, unknown)}, so it cannot compare their variables ` +
      'with its own. Check that they are the same, or this change can stop prices.',
  ]
}
