import type { Command } from 'commander'
import { systemClock } from '../lib/clock.ts'
import { controlOf } from '../members/control-socket.ts'
import { getFaultTolerance } from '../members/fault-tolerance.ts'
import type { Membership } from '../members/membership.ts'
import { signerEntries } from '../protocol/members/network-version.ts'
import { formatSigner } from '../protocol/signer-set.ts'
import { type ApprovalFlags, approveChange, findControl, withApprovalFlags } from './approve-change.ts'
import { CommandError } from './failure.ts'
import { type DirectoryFlags, wholeNumber, withDirectoryFlag } from './flags.ts'
import { findDataDirectory } from './local-nodes.ts'
import { membersLines } from './members-listing.ts'
import { addMembers, find, findChange, removeMembers, renameMembers, replaceMember } from './network-change.ts'
import { memberText } from '../members/network-text.ts'
import { layoutOf, printLines, printResult } from './terminal.ts'

interface QuorumFlags extends ApprovalFlags {
  readonly minimum?: number
}

export const HELP = `
A member is named by its address, the beginning of that, or its name. One member proposes a change, and others approve it,
with the same command or with approve. Once enough have, their nodes make it.`

/** `gossip-price members`: who signs the prices of a network, and who decides that. */
export function register(members: Command): void {
  withDirectoryFlag(members)
    .option('--json', 'one JSON object')
    // An option of this command is none of `members add`.
    .enablePositionalOptions()
    // Subcommands also take the options that are written before their name.
    .hook('preAction', (_, command) => {
      for (const [name, value] of Object.entries(members.opts())) command.setOptionValue(name, value)
    })
    .action(listMembers)

  withDirectoryFlag(members.command('list'))
    .description('list the members, requests to join and pending changes (the default)')
    .option('--json', 'one JSON object')
    .action(listMembers)

  withQuorum(members.command('add'))
    .description('add members, with a larger quorum where the present one would be unsafe')
    .argument('<who...>', 'one or more: ADDRESS [NAME], or the name of who asks to join')
    .action((who: readonly string[], flags: QuorumFlags) =>
      approveChange(flags, (membership) => addMembers(membership, who, flags.minimum)),
    )

  withQuorum(members.command('remove'))
    .description(
      'remove members, with a smaller quorum where a price would need all others; what they have signed stays valid',
    )
    .argument('<who...>', 'the members')
    .action((who: readonly string[], flags: QuorumFlags) =>
      approveChange(flags, (membership) => removeMembers(membership, who, flags.minimum)),
    )

  withApprovalFlags(members.command('replace'))
    .description('give the place of a member to another key')
    .argument('<old>', 'the member')
    .argument('<new>', 'address of the new key, or the name by which it asks to join')
    .action((old: string, successor: string, flags: ApprovalFlags) =>
      approveChange(flags, (membership) => replaceMember(membership, old, successor)),
    )

  withApprovalFlags(members.command('rename'))
    .description('give names to members')
    .argument('<who-and-name...>', 'one or more: MEMBER NAME')
    .action((names: readonly string[], flags: ApprovalFlags) =>
      approveChange(flags, (membership) => renameMembers(membership, names)),
    )

  withDirectoryFlag(members.command('dismiss'))
    .description('forget requests to join, on this node; who restarts its node asks again')
    .argument('<who...>', 'who asks to join')
    .action(async (who: readonly string[], flags: DirectoryFlags) => {
      const node = findControl(flags)
      const { requests } = await node.membership()
      const dismissed = who.map((each) => find(each, requests))
      await node.dismiss(dismissed.map(({ signer }) => signer))
      printLines(dismissed.map((each) => `dismissed: ${memberText(each)}`))
    })

  withApprovalFlags(members.command('approve'))
    .description('approve a proposed change; without an id, it is shown first')
    .argument('[id]', 'the first digits of its id')
    .action((id: string | undefined, flags: ApprovalFlags) =>
      approveChange(flags, (membership) => findChange(membership, id), { confirm: id === undefined }),
    )

  withDirectoryFlag(members.command('signers'))
    .description('print the members as the value of GP_SIGNERS, for nodes without the signed versions of the network')
    .action(async (flags: DirectoryFlags) => {
      const membership = await readMembership(flags)
      if (membership.members.length === 0) throw new CommandError(`${membership.network} has no members yet`)
      process.stdout.write(`${signerEntries(membership).map(formatSigner).join(',')}\n`)
    })
}

function withQuorum(command: Command): Command {
  const help = 'the quorum from then on: signatures that a price needs'
  return withApprovalFlags(command).option('--minimum <count>', help, wholeNumber(1, 64))
}

async function readMembership(flags: DirectoryFlags): Promise<Membership> {
  return controlOf(await findDataDirectory(flags)).membership()
}

async function listMembers(flags: ApprovalFlags): Promise<void> {
  const { invitation: _secret, ...membership } = await readMembership(flags)
  // Until an approved change begins, the previous members and quorum apply.
  const inForce = membership.state === 'founding' ? undefined : (membership.before ?? membership.current)
  const faultTolerance = inForce && getFaultTolerance(inForce.members.length, inForce.minimum)
  const lines = membersLines(membership, layoutOf(process.stdout), systemClock.now().wallMs)
  printResult(flags, { ...membership, faultTolerance }, lines)
}
