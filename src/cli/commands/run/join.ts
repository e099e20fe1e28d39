import { type Command, InvalidArgumentError } from 'commander'
import { isErr } from '../../../lib/result.ts'
import { parseInvitation } from '../../../protocol/members/invitation.ts'
import { isMemberName } from '../../../protocol/members/network-version.ts'
import { CommandError } from '../../errors.ts'
import { type DataDirFlags, addDataDirFlag } from '../../options/flags.ts'
import { runNode } from './node.ts'

/** How a node begins to take part in a network. */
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

/** `gossip-price join`: a node for a network that exists. */
export function register(command: Command): void {
  addJoinFlags(command)
    .argument('<invitation...>', 'the invitation (gp1…) from "gossip-price network invite", or @FILE')
    .action(async (texts: readonly string[], flags: JoinFlags) => {
      // Mail programs break long lines.
      const text = texts.join('')
      const invitation = text.startsWith('@') ? undefined : parseInvitation(text)
      if (invitation !== undefined && isErr(invitation)) {
        throw new CommandError(`this invitation cannot be used: ${invitation.error}`)
      }
      process.env['GP_JOIN'] = text
      await runJoiningNode(flags, { createsNetwork: false })
    })
}

export function addJoinFlags(command: Command): Command {
  return addDataDirFlag(command).option(
    '--name <name>',
    'the name under which the other members see this node',
    (text) => {
      if (isMemberName(text)) return text
      throw new InvalidArgumentError('It should have at most 40 visible characters.')
    },
  )
}

/** Runs a node that enters a network, with the variables of this process. */
export async function runJoiningNode(
  { name = '', ...flags }: JoinFlags,
  entry: { readonly createsNetwork: boolean; readonly onInvitation?: (invitation: string) => void },
): Promise<void> {
  await runNode(flags, { ...entry, name })
}
