import { type Command, InvalidArgumentError } from 'commander'
import { parseInvitation } from '../protocol/members/invitation.ts'
import { isMemberName } from '../protocol/members/network-version.ts'
import { CommandError } from './failure.ts'
import { type DirectoryFlags, withDirectoryFlag } from './flags.ts'
import { runNode } from './node.ts'

/** How a node begins to take part in a network. */
export interface StartFlags extends DirectoryFlags {
  readonly name?: string
}

export const HELP = `
The node makes itself a key, and observes the network until its members add it: they see its request with gossip-price
members. Later starts, with gossip-price node, do not need the invitation.`

/** `gossip-price join`: a node for a network that exists. */
export function register(command: Command): void {
  withStartFlags(command)
    .argument('<invitation...>', 'gp1…, as gossip-price network invite prints it, or @FILE with it')
    .action(async (texts: readonly string[], flags: StartFlags) => {
      // Mail programs break long lines.
      const text = texts.join('')
      const invitation = text.startsWith('@') ? undefined : parseInvitation(text)
      if (invitation !== undefined && 'fault' in invitation) {
        throw new CommandError(`this invitation cannot be used: ${invitation.fault}`)
      }
      process.env['GP_JOIN'] = text
      await startNode(flags, { founds: false })
    })
}

export function withStartFlags(command: Command): Command {
  return withDirectoryFlag(command).option('--name <name>', 'what the members call this node', (text) => {
    if (isMemberName(text)) return text
    throw new InvalidArgumentError('It should have at most 40 visible characters.')
  })
}

/** Runs a node that enters a network, with the variables of this process. */
export async function startNode(
  { name = '', ...flags }: StartFlags,
  entry: { readonly founds: boolean; readonly onInvitation?: (invitation: string) => void },
): Promise<void> {
  await runNode(flags, { ...entry, name })
}
