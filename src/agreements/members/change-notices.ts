// The messages of the dashboard's banner, which announces a change to the network from its first approval until it begins.

import { formatCount, formatList, formatUtcTime } from '../../lib/text.ts'
import { type Address, toChecksumAddress } from '../../protocol/address.ts'
import { type NetworkChange, getVersionChange } from '../../protocol/members/network-version.ts'
import type { TrustRoot } from '../../protocol/members/version-chain.ts'
import { formatSignerLabel } from '../../protocol/network.ts'
import type { Round } from '../../protocol/statement.ts'
import { getPendingChanges, listSupporters } from './membership.ts'
import type { NetworkAgreement } from './network-agreement.ts'
import { listChangedSettings } from './network-descriptions.ts'

/** Describes each change that is signed but has not begun in `round`, and then each one that still needs approvals. */
export function describeWaitingChanges(agreement: NetworkAgreement, root: TrustRoot, round: Round): readonly string[] {
  return [...describeSignedChanges(agreement, root, round), ...describeProposedChanges(agreement)]
}

function describeSignedChanges({ chain }: NetworkAgreement, root: TrustRoot, round: Round): readonly string[] {
  const configured = root.kind === 'configured' ? root.version : undefined
  return chain.flatMap(({ version, signatures }, index) => {
    const previous = chain[index - 1]?.version ?? configured
    if (version.firstRound <= round || previous === undefined) return []
    const before = getVersionChange(previous)
    const startTime = formatUtcTime(version.firstRound * version.interval)
    const summary = summarizeChange(before, getVersionChange(version))
    const signers = [...signatures.keys()].filter((signer) => findName(before, signer) !== undefined)
    return `The network changes at ${startTime}, to ${summary}. Signed by ${formatMembers(before, signers)}.`
  })
}

/** A member's node lists all of these, whether or not its operator has approved them. An applicant's lists those that add it. */
function describeProposedChanges(agreement: NetworkAgreement): readonly string[] {
  const { localSigner, next } = agreement
  if (next.parent === undefined) return []

  const isElector = next.electors.includes(localSigner)
  const before = getVersionChange(next.parent)
  return getPendingChanges(agreement).flatMap((pending) => {
    const supporters = listSupporters(pending)
    const concernsThisNode = isElector || findName(pending.change, localSigner) !== undefined
    if (supporters.length === 0 || !concernsThisNode) return []
    const progress = `${formatCount(supporters.length, 'approval')} of the ${next.approvalsNeeded} that it needs`
    const localPart = supporters.includes(localSigner) ? ", including this node's" : ", but not this node's"
    return (
      `A change to the network is waiting. It would ${summarizeChange(before, pending.change)}. ` +
      `It has ${progress}${isElector ? localPart : ''}. Approved by ${formatMembers(before, supporters)}. See gossip-price members.`
    )
  })
}

/** Returns a phrase such as `add 0x… as "kyoto"`. An applicant can choose any name, so it is quoted, and follows the address. */
function summarizeChange(before: NetworkChange, after: NetworkChange): string {
  const parts: string[] = []
  for (const { signer, name } of after.members) {
    const oldName = findName(before, signer)
    const quotedName = JSON.stringify(name)
    if (oldName === undefined) parts.push(`add ${toChecksumAddress(signer)}${name && ` as ${quotedName}`}`)
    else if (oldName !== name) parts.push(`rename ${formatMembers(before, [signer])} to ${quotedName}`)
  }
  for (const { signer } of before.members) {
    if (findName(after, signer) === undefined) parts.push(`remove ${formatMembers(before, [signer])}`)
  }
  for (const { noun, oldValue, newValue } of listChangedSettings(before, after)) {
    parts.push(`change the ${noun} from ${oldValue} to ${newValue}`)
  }
  return parts.length === 0 ? 'keep the members and settings' : formatList(parts, parts.length)
}

function formatMembers(network: NetworkChange, signers: readonly Address[]): string {
  const names = { getSignerName: (signer: Address) => findName(network, signer) || undefined }
  const labels = signers.map((signer) => formatSignerLabel(names, signer))
  return formatList(labels, labels.length)
}

/** Returns undefined if the signer is not a member, and an empty string if it has no name. */
function findName({ members }: NetworkChange, signer: Address): string | undefined {
  return members.find((member) => member.signer === signer)?.name
}
