import type { Command } from 'commander'
import { encodeQR } from 'qr'
import { readEnvironment } from '../../../config/environment.ts'
import { isErr } from '../../../lib/result.ts'
import { getInvitationReachWarning } from '../../../members/network-descriptions.ts'
import { parseInvitation } from '../../../protocol/members/invitation.ts'
import { UNISWAP } from '../../../protocol/uniswap-v3.ts'
import { buildPeerPageLink } from '../../../web/dashboard/price/peer-page-link.ts'
import { type ApprovalFlags, approveChange, getLocalControl, addApprovalFlags } from './approve-change.ts'
import { CommandError } from '../../errors.ts'
import {
  type DataDirFlags,
  type NodeFlags,
  collectValues,
  createIntegerParser,
  addDataDirFlag,
  addNodeFlags,
} from '../../options/flags.ts'
import { addSubcommandHelp } from '../../output/help.ts'
import { type JoinFlags, runJoiningNode, addJoinFlags } from '../run/join.ts'
import { type ConstantsFlags, adoptConstants, changeConstants } from './propose-change.ts'
import { findNode } from '../../connect/node-api.ts'
import { supportsColor, printLines, getOutputWidth } from '../../output/terminal.ts'

export const HELP = `
One node creates the network and prints an invitation. The others use it with "gossip-price join", and are then added with
"gossip-price members add". See docs/node.md.

Examples:
  gossip-price network create acme-eth --name lagos
  gossip-price network invite
  gossip-price network change --add-pair BTC-USD`

/** The text below the options of each subcommand. */
const SUBCOMMAND_HELP = {
  create: `
The initial settings come from GP_* variables such as GP_PAIRS and GP_MINIMUMSIGNERCOUNT. They are saved with the network, so
you don't need them when you restart the node with "gossip-price node".

Examples:
  gossip-price network create acme-eth --name lagos
  GP_PAIRS=ETH-USD,BTC-USD gossip-price network create acme --name lagos
  gossip-price network create acme-eth --adopt

Exit codes:
  0   The node was stopped with Ctrl-C or SIGTERM, or --adopt was approved.
  1   The command or the node failed.
  78  The configuration is invalid, or the data directory belongs to another network.`,
  invite: `
The node must be running. Anyone who has the invitation can connect to the network and ask to become a member.

Examples:
  gossip-price network invite`,
  page: `
The page receives prices directly from the network and verifies them in the browser. It also works on a phone.

Examples:
  gossip-price network page
  gossip-price network page --url https://prices.example.com`,
  change: `
The change takes effect once enough members have approved it. They run the same command, or "gossip-price members approve".

Examples:
  gossip-price network change --add-pair BTC-USD
  gossip-price network change --source coinbase,kraken,bitstamp`,
}

/** `gossip-price network`: creates a network, and changes what its nodes have agreed on. */
export function register(commands: Command): void {
  addJoinFlags(commands.command('create'))
    .description('Create a network, print an invitation and run its first node')
    .argument('<network>', 'name of the network')
    .option('--adopt', 'convert the running, statically configured network, so that its signers can vote on changes')
    .action(async (network: string, flags: JoinFlags & { readonly adopt?: boolean }) => {
      if (flags.adopt === true) return approveChange(flags, (membership) => adoptConstants(membership, network))
      process.env['GP_NETWORK'] = network
      // The node logs the warnings.
      const { GP_SOURCE: source, GP_MAXDEVIATION: deviation } = readEnvironment(() => undefined)
      if (source === UNISWAP.source && !deviation) process.env['GP_MAXDEVIATION'] = '0'
      await runJoiningNode(flags, { createsNetwork: true, onInvitation: showInvitation })
    })

  addDataDirFlag(commands.command('invite'))
    .description("Print an invitation to this node's network")
    .action(async (flags: DataDirFlags) => {
      const { state, network, invitation } = await getLocalControl(flags).getMembership()
      if (state === 'configured') {
        const first = `gossip-price network create ${network} --adopt`
        throw new CommandError(
          `${network} is configured by variables. To invite others, its members first run ${first}`,
        )
      }
      printInvitation(invitation)
    })

  addNodeFlags(commands.command('page'))
    .description('Print a link to a page that joins the network as a peer')
    .action(printPeerPage)

  addApprovalFlags(commands.command('change'))
    .description("Propose or approve a change to the network's settings")
    .option('--minimum <count>', 'the quorum: how many signatures a price needs', createIntegerParser(1, 64))
    .option('--add-pair <pair>', 'start signing this pair, for example BTC-USD (can be repeated)', collectValues)
    .option('--remove-pair <pair>', 'stop signing this pair (can be repeated)', collectValues)
    .option(
      '--source <names>',
      `an exchange, several exchanges for their median, or ${UNISWAP.source}; same format as GP_SOURCE`,
    )
    .option('--quiet-period <seconds>', 'how long to wait after the last signature before writing a price')
    .option(
      '--max-deviation <percent>',
      "how far a price may differ from a signer's own price for the signer to co-sign it",
    )
    .action(async (flags: ApprovalFlags & ConstantsFlags) => {
      await approveChange(flags, (membership) => changeConstants(membership, flags))
    })

  addSubcommandHelp(commands, SUBCOMMAND_HELP)
}

/**
 * Prints an invitation in a line of its own. On a terminal it is explained, and where there is room, a QR code follows.
 *
 * @param text - may contain the key of a private network
 */
function printInvitation(text: string): void {
  const invitation = parseInvitation(text)
  if (isErr(invitation)) return printLines([text])
  const limit = getInvitationReachWarning(invitation)
  if (limit !== undefined) {
    process.stderr.write(`gossip-price: ${limit}, and print it again with gossip-price network invite\n`)
  }
  if (!process.stdout.isTTY) return printLines([text])
  const { network, networkKey } = invitation
  const secret = networkKey === undefined ? '' : ' It contains the key of the network: show it to nobody else.'
  // Capitals make the code smaller, and mean the same.
  const code = qrCodeOnTerminal(text.toUpperCase())
  const explanation = `Others join ${network} with gossip-price join and this invitation.${secret}`
  printLines(['', explanation, '', text, '', ...(code.length === 0 ? [] : [...code, ''])])
}

/** Prints an invitation among the lines of a log, unless that is stored somewhere and the invitation is secret. */
function showInvitation(text: string): void {
  const invitation = parseInvitation(text)
  const isSecret = isErr(invitation) || invitation.networkKey !== undefined
  if (process.stdout.isTTY || !isSecret) printInvitation(text)
  else process.stderr.write('gossip-price: the invitation is secret; gossip-price network invite prints it\n')
}

/** Prints a link to the page of browser peers. On a terminal, a QR code follows where phones can open it. */
async function printPeerPage(flags: NodeFlags): Promise<void> {
  const node = await findNode(flags)
  const [{ pin }, { addresses }] = await Promise.all([
    node.get<{ readonly pin?: string | null }>('/v1/network'),
    node.get<{ readonly addresses: readonly string[] }>('/v1/peers'),
  ])
  if (typeof pin !== 'string') {
    throw new CommandError('this node does not know who signs the prices: name a signing node with --url URL')
  }
  const { link, isLocal } = buildPeerPageLink(`${node.url}/`, { addresses, pin })
  printLines([link])
  if (!process.stdout.isTTY) return
  if (isLocal)
    return printLines(['Only this machine can open it. For phones, set GP_HTTPADDR=0.0.0.0:8080 on the node.'])
  const code = qrCodeOnTerminal(link)
  if (code.length > 0) printLines(['', ...code])
}

/** Black on white, in the colours of the palette that themes do not change. */
const COLOURS = '\u001b[38;5;16;48;5;231m'
const RESET = '\u001b[0m'

/** The lines of a QR code; none where the standard output has no room or no colours for it. */
function qrCodeOnTerminal(text: string): readonly string[] {
  const { width, lines } = renderQrCode(text)
  return width <= getOutputWidth(process.stdout) && supportsColor(process.stdout) ? lines : []
}

/** A QR code that scanners read on dark and light terminals, of half blocks: a line has two of its rows. */
export function renderQrCode(text: string): { readonly width: number; readonly lines: readonly string[] } {
  const rows = encodeQR(text, 'raw', { ecc: 'low', border: 2 })
  const lines = rows.flatMap((upper, index) => {
    if (index % 2 === 1) return []
    const lower = rows[index + 1] ?? []
    const blocks = upper.map((isDark, column) => (isDark ? (lower[column] ? '█' : '▀') : lower[column] ? '▄' : ' '))
    return `${COLOURS}${blocks.join('')}${RESET}`
  })
  return { width: rows.length, lines }
}
