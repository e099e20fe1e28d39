import type { Command } from 'commander'
import { readCommit } from '../../../lib/commit.ts'
import { PACKAGE_DIRECTORY, VERSION } from '../../../version.ts'
import { type JsonFlag, printResult } from '../../output/terminal.ts'

export const HELP = `
The commit is known in a git checkout, and in a package that was built from one. It ends in -dirty if the checkout had
uncommitted changes. To print only the number, run "gossip-price --version".

Examples:
  gossip-price version
  gossip-price version --json`

/** `gossip-price version` prints the version of this package and, if it is known, the commit that it was built from. */
export function register(command: Command): void {
  command.option('--json', 'print a JSON object with the fields version and commit').action((flags: JsonFlag) => {
    const commit = readCommit(PACKAGE_DIRECTORY)
    const suffix = commit === undefined ? '' : ` (commit ${commit})`
    printResult(flags, { version: VERSION, commit: commit ?? null }, [`gossip-price ${VERSION}${suffix}`])
  })
}
