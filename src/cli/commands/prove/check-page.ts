import type { Command } from 'commander'
import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { createCheckPage } from '../../../api/pages/check-page.ts'
import { VERSIONS_PATH } from '../../../protocol/days/day-files.ts'
import { CommandError } from '../../errors.ts'
import { type NodeFlags, addNodeFlags } from '../../options/flags.ts'
import { findNode } from '../../connect/node-api.ts'
import { writeOutputFile } from '../../output/write-files.ts'

export const HELP = `
Writes a single HTML file that checks receipts and other proof files in the browser, without a connection. Put it on your
organization's website, so that people who receive such files can check them.

The page trusts the signers that the node knows, and readers can paste the fingerprint or signers of any other network. Write it
again after you upgrade gossip-price or change GP_SIGNERS. If you archive proof files, keep a copy of the page with them.

Examples:
  gossip-price check-page
  gossip-price check-page check-prices.html --url https://prices.example.com`

/** `gossip-price check-page`: the page `/check` of a node as a file. */
export function register(command: Command): void {
  addNodeFlags(command.argument('[file]', 'the file to write', 'check.html')).action(
    async (file: string, flags: NodeFlags) => {
      const node = await findNode(flags)
      const { network, client, stampRoots } = await node.get<ApiJson<'Network'>>('/v1/network')
      if (client === undefined) throw new CommandError(`${node.url} does not say who signs its prices: update it`)
      const versions = await node.get<readonly unknown[]>(`/${VERSIONS_PATH}`)
      const { text } = await createCheckPage({ network, client, stampRoots, versions })
      process.stdout.write(`${await writeOutputFile(file, text)}\n`)
    },
  )
}
