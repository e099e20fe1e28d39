import { type Command, InvalidArgumentError } from 'commander'
import type { EntryOptions } from '../../../agreements/members/saved-network.ts'
import { isErr } from '../../../lib/result.ts'
import { parseInvitation } from '../../../protocol/members/invitation.ts'
import { isMemberName } from '../../../protocol/members/network-version.ts'
import { CommandError } from '../../errors.ts'
import { type DataDirFlags, addDataDirFlag } from '../../options/flags.ts'
import { runNode } from './node.ts'

/** The options of the commands with which a node joins or creates a network. */
export interface JoinFlags extends DataDirFlags {
  readonly name?: string
}

export const HELP = `
Creates a signing key, starts a node and asks to become a member. The node only observes the network until the members add it.
They see your request with "gossip-price members".

You need the invitation only once. After that, start the node with "gossip-price node".

Examples:
  gossip-price join @invitation.txt --name oslo
  gossip-price join @invitation.txt --name oslo --data-dir /srv/prices

Exit codes:
  0   The node was stopped with Ctrl-C or SIGTERM.
  1   The invitation is not usable, or the node failed.
  78  The configuration is invalid, or the data directory belongs to another network.`

/** `gossip-price join` starts a node that asks to become a member of an existing network. */
export function register(command: Command): void {
  addJoinFlags(command)
    .argument('<invitation...>', 'the invitation (gp1…) from "gossip-price network invite", or @FILE')
    .action(joinNetwork)
}

export function addJoinFlags(command: Command): Command {
  return addDataDirFlag(command).option(
    '--name <name>',
    'the name under which the other members see this node',
    parseMemberName,
  )
}

/** Runs a node that joins or creates a network. The caller selects the network with GP_JOIN or GP_NETWORK in `process.env`. */
export async function runJoiningNode(
  { name = '', ...flags }: JoinFlags,
  joinOrCreateOptions: Omit<EntryOptions, 'name'>,
): Promise<void> {
  await runNode(flags, { ...joinOrCreateOptions, name })
}

function parseMemberName(name: string): string {
  if (!isMemberName(name)) throw new InvalidArgumentError('It should have at most 40 visible characters.')
  return name
}

async function joinNetwork(chunks: readonly string[], flags: JoinFlags): Promise<void> {
  // Email clients wrap long lines, so a pasted invitation can arrive as several arguments.
  const invitationOrFile = chunks.join('')

  // An @FILE is read and validated later, with the rest of the configuration.
  if (!invitationOrFile.startsWith('@')) {
    const invitation = parseInvitation(invitationOrFile)
    if (isErr(invitation)) throw new CommandError(`invalid invitation: ${invitation.error}`)
  }

  process.env['GP_JOIN'] = invitationOrFile
  await runJoiningNode(flags, { createsNetwork: false })
}
