import type { Command } from 'commander'
import { systemClock } from '../lib/clock.ts'
import type { Membership } from '../members/membership.ts'
import { signerEntries } from '../protocol/members/network-version.ts'
import { formatSigner } from '../protocol/signer-set.ts'
import { type ApprovalFlags, approveChange, findControl, withApprovalFlags } from './approve-change.ts'
import { CommandError } from './failure.ts'
import { type DirectoryFlags, helpText, wholeNumber, withDirectoryFlag } from './flags.ts'
import { findDataDirectory } from './local-nodes.ts'
import { membersLines } from './members-listing.ts'
import {
  type Proposal,
  addMembers,
  find,
  findChange,
  removeMembers,
  renameMembers,
  replaceMember,
} from './network-change.ts'
import { memberText } from '../members/network-text.ts'
import { jsonLine, layoutOf } from './terminal.ts'

interface QuorumFlags extends ApprovalFlags {
  readonly minimum?: number
}

const HELP = `
A member is named by its address, the beginning of that, or its name. One member proposes a change, and others approve it,
with the same command or with approve. Once enough have, their nodes make it.`

/** `gossip-price members`: who signs the prices of a network, and who decides that. */
export function register(members: Command): void {
  withDirectoryFlag(members)
    .option('--json', 'one JSON object')
    .addHelpText('after', helpText(HELP))
    // An option of this command is none of `members add`.
    .enablePositionalOptions()
    .action(listMembers)

  withQuorum(members.command('add'))
    .description('add members, with a larger quorum where the present one would be unsafe')
    .argument('<who...>', 'one or more: ADDRESS [NAME], or the name of who asks to join')
    .action(async (who: readonly string[], _flags: QuorumFlags, command: Command) => {
      const flags = command.optsWithGlobals<QuorumFlags>()
      await approveChange(flags, (membership) => addMembers(membership, who, flags.minimum))
    })

  withQuorum(members.command('remove'))
    .description(
      'remove members, with a smaller quorum where a price would need all others; what they have signed stays valid',
    )
    .argument('<who...>', 'the members')
    .action(async (who: readonly string[], _flags: QuorumFlags, command: Command) => {
      const flags = command.optsWithGlobals<QuorumFlags>()
      await approveChange(flags, (membership) => removeMembers(membership, who, flags.minimum))
    })

  withApprovalFlags(members.command('replace'))
    .description('give the place of a member to another key')
    .argument('<old>', 'the member')
    .argument('<new>', 'address of the new key, or the name by which it asks to join')
    .action(async (old: string, successor: string, _flags: DirectoryFlags, command: Command) => {
      await approveChange(command.optsWithGlobals(), (membership) => replaceMember(membership, old, successor))
    })

  withApprovalFlags(members.command('rename'))
    .description('give names to members')
    .argument('<who-and-name...>', 'one or more: MEMBER NAME')
    .action(async (names: readonly string[], _flags: DirectoryFlags, command: Command) => {
      await approveChange(command.optsWithGlobals(), (membership) => renameMembers(membership, names))
    })

  withDirectoryFlag(members.command('dismiss'))
    .description('forget requests to join, on this node; who restarts its node asks again')
    .argument('<who...>', 'who asks to join')
    .action(async (who: readonly string[], _flags: DirectoryFlags, command: Command) => {
      const node = findControl(command.optsWithGlobals())
      const { requests } = await node.membership()
      const dismissed = who.map((each) => find(each, requests))
      await node.dismiss(dismissed.map(({ signer }) => signer))
      process.stdout.write(dismissed.map((each) => `dismissed: ${memberText(each)}\n`).join(''))
    })

  withApprovalFlags(members.command('approve'))
    .description('approve a proposed change; without an id, it is shown first')
    .argument('[id]', 'the first digits of its id')
    .action(async (id: string | undefined, _flags: DirectoryFlags, command: Command) => {
      const propose = (membership: Membership): Proposal => ({ change: findChange(membership, id), notes: [] })
      await approveChange(command.optsWithGlobals(), propose, { confirm: id === undefined })
    })

  withDirectoryFlag(members.command('signers'))
    .description('print the members as the value of GP_SIGNERS, for nodes without the signed versions of the network')
    .action(async (_flags: DirectoryFlags, command: Command) => {
      const dataDir = await findDataDirectory(command.optsWithGlobals())
      const membership = await findControl({ dataDir }).membership()
      if (membership.members.length === 0) throw new CommandError(`${membership.network} has no members yet`)
      process.stdout.write(`${signerEntries(membership).map(formatSigner).join(',')}\n`)
    })
}

function withQuorum(command: Command): Command {
  return withApprovalFlags(command).option(
    '--minimum <count>',
    'the quorum from then on: signatures that a price needs',
    wholeNumber(1, 64),
  )
}

async function listMembers(flags: ApprovalFlags): Promise<void> {
  const node = findControl({ dataDir: await findDataDirectory(flags) })
  const { invitation: _secret, ...membership } = await node.membership()
  const { stdout } = process
  if (flags.json === true) stdout.write(jsonLine(membership))
  else stdout.write(`${membersLines(membership, layoutOf(stdout), systemClock.now().wallMs).join('\n')}\n`)
}
