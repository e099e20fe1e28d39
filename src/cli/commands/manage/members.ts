import type { Command } from 'commander'
import { systemClock } from '../../../lib/clock.ts'
import { createControlClient } from '../../../members/control-socket.ts'
import { getFaultTolerance } from '../../../members/fault-tolerance.ts'
import type { Membership } from '../../../members/membership.ts'
import { toSignerEntries } from '../../../protocol/members/network-version.ts'
import { formatSignerEntry } from '../../../protocol/signer-set.ts'
import { type ApprovalFlags, approveChange, getLocalControl, addApprovalFlags } from './approve-change.ts'
import { CommandError } from '../../errors.ts'
import { type DataDirFlags, createIntegerParser, addDataDirFlag } from '../../options/flags.ts'
import { addSubcommandHelp } from '../../output/help.ts'
import { findDataDirectory } from '../../connect/local-nodes.ts'
import { formatMembership } from './members-output.ts'
import {
  addMembers,
  selectMember,
  selectPendingChange,
  removeMembers,
  renameMembers,
  replaceMember,
} from './propose-change.ts'
import { formatMember } from '../../../members/network-descriptions.ts'
import { getLayout, printLines, printResult } from '../../output/terminal.ts'

interface QuorumFlags extends ApprovalFlags {
  readonly minimum?: number
}

export const HELP = `
These commands talk to the running node on this machine. You can refer to a member by its name, its address, or the first digits
of its address.

One member proposes a change. The others approve it by running the same command, or "gossip-price members approve". The change
takes effect once enough members have approved it.

Examples:
  gossip-price members
  gossip-price members add oslo lima
  gossip-price members approve`

/** The text below the options of each subcommand. */
const SUBCOMMAND_HELP = {
  list: `
Examples:
  gossip-price members list
  gossip-price members list --json | jq .requests`,
  add: `
If the current quorum would be unsafe with more members, it is raised as part of the change.

Examples:
  gossip-price members add oslo lima pune
  gossip-price members add kyoto --minimum 4`,
  remove: `
Prices that a removed member has signed stay valid. If a price would need the signatures of all remaining members, the quorum is
lowered as part of the change.

Examples:
  gossip-price members remove pune`,
  replace: `
Use this when a member has lost its key or moves to a new one.

Examples:
  gossip-price members replace oslo oslo-new`,
  rename: `
Examples:
  gossip-price members rename 0x342e oslo
  gossip-price members rename oslo "Nord AG" lima "Sur SA"`,
  dismiss: `
Other nodes still show the request, and it comes back when the requesting node restarts.

Examples:
  gossip-price members dismiss kyoto`,
  approve: `
Without an id, the command shows the pending change and asks you to confirm it.

Examples:
  gossip-price members approve
  gossip-price members approve 0x5c1e07b2`,
  signers: `
Use the output for statically configured nodes, or with the --signers option of other commands.

Examples:
  gossip-price members signers > signers.txt`,
}

/** `gossip-price members`: who signs the prices of a network, and who decides that. */
export function register(members: Command): void {
  addDataDirFlag(members)
    .option('--json', 'print the result as JSON')
    // An option of this command is none of `members add`.
    .enablePositionalOptions()
    // Subcommands also take the options that are written before their name.
    .hook('preAction', (_, command) => {
      for (const [name, value] of Object.entries(members.opts())) command.setOptionValue(name, value)
    })
    .action(listMembers)

  addDataDirFlag(members.command('list'))
    .description('List members, join requests and changes (the default)')
    .option('--json', 'print the result as JSON')
    .action(listMembers)

  withQuorum(members.command('add'))
    .description('Add members')
    .argument('<who...>', 'for each new member, the name in its join request, or ADDRESS [NAME]')
    .action((who: readonly string[], flags: QuorumFlags) =>
      approveChange(flags, (membership) => addMembers(membership, who, flags.minimum)),
    )

  withQuorum(members.command('remove'))
    .description('Remove members')
    .argument('<who...>', 'the members to remove')
    .action((who: readonly string[], flags: QuorumFlags) =>
      approveChange(flags, (membership) => removeMembers(membership, who, flags.minimum)),
    )

  addApprovalFlags(members.command('replace'))
    .description("Replace a member's key")
    .argument('<old>', 'the member to replace')
    .argument('<new>', 'the address of the new key, or the name in its join request')
    .action((old: string, successor: string, flags: ApprovalFlags) =>
      approveChange(flags, (membership) => replaceMember(membership, old, successor)),
    )

  addApprovalFlags(members.command('rename'))
    .description('Rename members')
    .argument('<who-and-name...>', 'one or more pairs of MEMBER NEW_NAME')
    .action((names: readonly string[], flags: ApprovalFlags) =>
      approveChange(flags, (membership) => renameMembers(membership, names)),
    )

  addDataDirFlag(members.command('dismiss'))
    .description('Dismiss join requests on this node')
    .argument('<who...>', 'the names or addresses in the requests')
    .action(async (who: readonly string[], flags: DataDirFlags) => {
      const node = getLocalControl(flags)
      const { requests } = await node.getMembership()
      const dismissed = who.map((each) => selectMember(each, requests))
      await node.dismiss(dismissed.map(({ signer }) => signer))
      printLines(dismissed.map((each) => `dismissed: ${formatMember(each)}`))
    })

  addApprovalFlags(members.command('approve'))
    .description('Approve a change that another member has proposed')
    .argument('[id]', "the first digits of the change's id")
    .action((id: string | undefined, flags: ApprovalFlags) =>
      approveChange(flags, (membership) => selectPendingChange(membership, id), { confirm: id === undefined }),
    )

  addDataDirFlag(members.command('signers'))
    .description('Print the members in the format of GP_SIGNERS')
    .action(async (flags: DataDirFlags) => {
      const membership = await readMembership(flags)
      if (membership.members.length === 0) throw new CommandError(`${membership.network} has no members yet`)
      process.stdout.write(`${toSignerEntries(membership).map(formatSignerEntry).join(',')}\n`)
    })

  addSubcommandHelp(members, SUBCOMMAND_HELP)
}

function withQuorum(command: Command): Command {
  const help = 'the new quorum: how many signatures a price needs'
  return addApprovalFlags(command).option('--minimum <count>', help, createIntegerParser(1, 64))
}

async function readMembership(flags: DataDirFlags): Promise<Membership> {
  return createControlClient(await findDataDirectory(flags)).getMembership()
}

async function listMembers(flags: ApprovalFlags): Promise<void> {
  const { invitation: _secret, ...membership } = await readMembership(flags)
  // Until an approved change begins, the previous members and quorum apply.
  const inForce = membership.state === 'founding' ? undefined : (membership.before ?? membership.current)
  const faultTolerance = inForce && getFaultTolerance(inForce.members.length, inForce.minimum)
  const lines = formatMembership(membership, getLayout(process.stdout), systemClock.now().wallMs)
  printResult(flags, { ...membership, faultTolerance }, lines)
}
