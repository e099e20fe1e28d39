import type { Command } from 'commander'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { readEnvironment } from '../config/environment.ts'
import { type ApprovalFlags, approveChange, findControl, withApprovalFlags } from './approve-change.ts'
import { CommandError } from './failure.ts'
import {
  type DirectoryFlags,
  type NodeFlags,
  helpText,
  wholeNumber,
  withDirectoryFlag,
  withNodeFlags,
} from './flags.ts'
import { type StartFlags, startNode, withStartFlags } from './join.ts'
import { type ConstantsFlags, adoptConstants, changeConstants } from './network-change.ts'
import { printInvitation, printPeerPage, showInvitation } from './shared-links.ts'

interface CreateFlags extends StartFlags {
  readonly adopt?: boolean
}

const HELP = `
The constants of the network come from GP_* variables, as GP_PAIRS and GP_MINIMUMSIGNERCOUNT. Later starts of the node, with
gossip-price node, do not need them.`

/** `gossip-price network`: creates a network, and changes what its nodes have agreed on. */
export function register(commands: Command): void {
  withStartFlags(commands.command('create'))
    .description('create a network, print an invitation to it, and run its first node')
    .argument('<network>', 'name of the network')
    .option('--adopt', 'instead let the members of a running network, configured by variables, agree on changes')
    .addHelpText('after', helpText(HELP))
    .action(async (network: string, flags: CreateFlags) => {
      if (flags.adopt === true) {
        await approveChange(flags, (membership) => adoptConstants(membership, network))
        return
      }
      process.env['GP_NETWORK'] = network
      // The node logs the warnings.
      const { GP_SOURCE: source, GP_MAXDEVIATION: deviation } = readEnvironment(() => undefined)
      if (source === UNISWAP.source && !deviation) process.env['GP_MAXDEVIATION'] = '0'
      await startNode(flags, { founds: true, onInvitation: showInvitation })
    })

  withDirectoryFlag(commands.command('invite'))
    .description('print the invitation to the network of the running node')
    .action(async (flags: DirectoryFlags) => {
      const { state, network, invitation } = await findControl(flags).membership()
      if (state === 'configured') {
        const first = `gossip-price network create ${network} --adopt`
        throw new CommandError(
          `${network} is configured by variables. To invite others, its members first run ${first}`,
        )
      }
      printInvitation(invitation)
    })

  withNodeFlags(commands.command('page'))
    .description('print a link to a page that receives and verifies prices itself, also on a phone')
    .action(async (flags: NodeFlags) => {
      await printPeerPage(flags)
    })

  withApprovalFlags(commands.command('change'))
    .description('change settings of the network; others approve it with the same command, or with members approve')
    .option('--minimum <count>', 'the quorum: signatures that a price needs', wholeNumber(1, 64))
    .option('--add-pair <pair>', 'sign prices of this pair, too, as BTC-USD', several)
    .option('--remove-pair <pair>', 'sign no more prices of this pair', several)
    .option('--source <names>', `exchange, several for their median, or ${UNISWAP.source}, as GP_SOURCE`)
    .option('--quiet-period <seconds>', 'as GP_QUIETPERIOD')
    .option('--max-deviation <percent>', 'as GP_MAXDEVIATION')
    .action(async (flags: ApprovalFlags & ConstantsFlags) => {
      await approveChange(flags, (membership) => changeConstants(membership, flags))
    })
}

/** Collects the texts of an option that can be repeated. */
function several(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text]
}
