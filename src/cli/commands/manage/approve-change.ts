import { createInterface } from 'node:readline/promises'
import type { Command } from 'commander'
import { createControlClient } from '../../../members/control-socket.ts'
import {
  formatFaultTolerance,
  formatPlannedFaultTolerance,
  getFaultTolerance,
} from '../../../members/fault-tolerance.ts'
import type { Membership, MembershipControl } from '../../../members/membership.ts'
import { formatCount, shortenId } from '../../../lib/text.ts'
import type { Address } from '../../../protocol/address.ts'
import type { Hex } from '../../../protocol/hex.ts'
import { type NetworkChange, getChangeId } from '../../../protocol/members/network-version.ts'
import { CommandError } from '../../errors.ts'
import { type DataDirFlags, addDataDirFlag } from '../../options/flags.ts'
import type { ChangeProposal } from './propose-change.ts'
import {
  describeChange,
  changesFaultTolerance,
  formatMemberWithStatus,
  getRecordSizeWarnings,
  describeSettingChanges,
  getChangeWarnings,
} from '../../../members/network-descriptions.ts'
import { readSettings } from '../../runtime.ts'
import { type JsonFlag, printResult } from '../../output/terminal.ts'
import { describeBlockingChange } from '../../../members/blocked-changes.ts'

export type ApprovalFlags = DataDirFlags & JsonFlag

export function addApprovalFlags(command: Command): Command {
  const help = 'print the change and its approvals as JSON'
  return addDataDirFlag(command).option('--json', help)
}

/** The running node of a data directory, which must be on this machine. */
export function getLocalControl({ dataDir }: DataDirFlags): MembershipControl {
  return createControlClient(dataDir ?? readSettings('dataDir').dataDir)
}

/**
 * Approves a change on the running node, and prints what it does and what it still needs. On a terminal, the founder of a
 * network is asked first, since only the members that it names can change them later.
 *
 * @param options - `confirm`: ask before it is approved. @default false
 * @throws {CommandError}
 */
export async function approveChange(
  flags: ApprovalFlags,
  propose: (membership: Membership) => ChangeProposal,
  { confirm = false }: { readonly confirm?: boolean } = {},
): Promise<void> {
  const node = getLocalControl(flags)
  const before = await node.getMembership()
  const { change, notes } = propose(before)
  const id = getChangeId(change)
  const lines = linesOf(before, change)
  const isFounding = before.state === 'founding' && change.members.length >= change.minimum
  const ended = before.pending
    .filter((other) => before.state !== 'founding' && other.id !== id && other.approvedBy.includes(before.own))
    .map((other) => `This replaces your approval of ${shortenId(other.id)}: a member approves one change at a time.`)
  // With --json, only the result is printed.
  const print = (text: string): void => printResult(flags, [], [text])
  const warnings = [
    ...getChangeWarnings(change, before.state === 'founding' ? undefined : before.current),
    ...getRecordSizeWarnings(before, change),
  ]
  print([...lines, '', ...notes, ...describeFaultTolerance(before, change), ...warnings, ...ended].join('\n').trim())
  if (confirm && !process.stdin.isTTY) {
    throw new CommandError(`to approve this, run gossip-price members approve ${shortenId(id)}`)
  }
  const question = isFounding ? `Found ${before.network} with these members?` : 'Approve this?'
  if ((confirm || (isFounding && process.stdin.isTTY && flags.json !== true)) && !(await isConfirmed(question))) {
    return print('Nothing was approved.')
  }
  await node.approve(change)
  const after = await node.getMembership()
  const approvedBy = approversOf(after, id)
  const missing = after.needed - approvedBy.length
  const waiting = after.pending.some((pending) => pending.id === id) ? describeBlockingChange(after, id) : []
  const next = waiting.length > 0 && missing <= 0 ? 'Approved.' : outcome(after, { id, change, missing })
  const faultTolerance = getFaultTolerance(change.members.length, change.minimum)
  printResult(flags, { id, change, approvedBy, needed: after.needed, faultTolerance, warnings }, [next, ...waiting])
}

/** What the network tolerates after its first version, or after a change of its size or quorum. */
function describeFaultTolerance({ state, current }: Membership, change: NetworkChange): readonly string[] {
  const { members, minimum } = change
  if (members.length < minimum) return [formatPlannedFaultTolerance(minimum)]
  if (state === 'agreed' && !changesFaultTolerance(current, change)) return []
  return [formatFaultTolerance(members.length, minimum)]
}

/** What a change does, a line each. @throws {CommandError} when this node cannot approve it */
function linesOf(membership: Membership, change: NetworkChange): readonly string[] {
  const { network, state, electors, own, current } = membership
  if (!electors.includes(own)) {
    throw new CommandError(`only members of ${network} can change it, and this node is none: ${own}`)
  }
  if (state === 'founding') {
    if (!change.members.some(({ signer }) => signer === own)) {
      throw new CommandError('this node founds the network, so it has to be one of the first members')
    }
    const members = change.members.map((member) => formatMemberWithStatus(member, membership))
    return [`First members of ${network}:`, ...members, '', ...describeSettingChanges(undefined, change)]
  }
  const isAdopted = state === 'configured' && current !== undefined && getChangeId(current) === getChangeId(change)
  const lines = describeChange(isAdopted ? undefined : current, change)
  if (lines.length === 0) throw new CommandError('this changes nothing')
  // When members come or go, the quorum is shown even if it does not change.
  const isSame = current?.minimum === change.minimum && current.members.length !== change.members.length
  return isSame ? [...lines, `quorum, the signatures that a price needs: ${change.minimum}, as before`] : lines
}

async function isConfirmed(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout })
  const answer = await terminal.question(`${question} [y/N] `).finally(() => terminal.close())
  return /^y(?:es)?$/i.test(answer.trim())
}

/** Who has approved a change; all electors when it is made already. @throws {CommandError} when it is void */
function approversOf({ pending, electors, current }: Membership, id: Hex): readonly Address[] {
  const proposed = pending.find((each) => each.id === id)
  if (proposed !== undefined) return proposed.approvedBy
  if (current !== undefined && getChangeId(current) === id) return electors
  throw new CommandError('another change was made in the meantime: run the command again')
}

/** What happens next with a change that this node has approved. */
function outcome(
  { state, electors, needed }: Membership,
  { id, change, missing }: { readonly id: Hex; readonly change: NetworkChange; readonly missing: number },
): string {
  const staying = electors.filter((elector) => change.members.some(({ signer }) => signer === elector))
  if (missing > 0 && staying.length < needed) {
    return `Approved. A member that this removes has to approve it, too, since a change needs ${needed} of ${electors.length} approvals. If its key is lost or stolen, found a new network without it, with four members or more: see "A partner was hacked" in docs/security.md.`
  }
  if (missing > 0) {
    const others = `gossip-price members approve ${shortenId(id)}`
    return `Approved. ${formatCount(missing, 'more approval')} needed: other members run the same command, or ${others}`
  }
  if (state !== 'founding') {
    return 'Approved. The nodes of the members sign it now, and it begins a few rounds later. See gossip-price members.'
  }
  return change.members.length < change.minimum
    ? 'This counts once you name the first members, with gossip-price members add.'
    : 'The nodes of all members sign this now. gossip-price members shows whose signature is missing.'
}
