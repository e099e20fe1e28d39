import type { Command } from 'commander'
import type { ApiJson } from '../api/schemas.ts'
import { createCheckPage } from '../api/check-page.ts'
import { VERSIONS } from '../protocol/days/day-files.ts'
import { CommandError } from './failure.ts'
import { type NodeFlags, helpText, withNodeFlags } from './flags.ts'
import { findNode } from './node-api.ts'
import { writeHere } from './write-files.ts'

const HELP = `
The page checks receipts and all other files with prices, without a program or a connection. Put it on the web site of your
organisation, where people who receive such files find it, or on a computer. It is one file, and knows the signers that the node
knows. Write it again after an update, and after changes of GP_SIGNERS.`

/** `gossip-price check-page`: the page `/check` of a node as a file. */
export function register(command: Command): void {
  withNodeFlags(command.argument('[file]', 'name of the new file', 'check.html'))
    .addHelpText('after', helpText(HELP))
    .action(async (file: string, flags: NodeFlags) => {
      const node = await findNode(flags)
      const { network, client, stampRoots } = await node.get<ApiJson<'Network'>>('/v1/network')
      if (client === undefined) throw new CommandError(`${node.url} does not say who signs its prices: update it`)
      const versions = await node.get<readonly unknown[]>(`/${VERSIONS}`)
      const { text } = await createCheckPage({ network, client, stampRoots, versions })
      process.stdout.write(`${await writeHere(file, text)}\n`)
    })
}
