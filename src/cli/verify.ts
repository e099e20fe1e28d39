import { statSync } from 'node:fs'
import type { Command } from 'commander'
import { ConfigError } from '../config/problem.ts'
import { EXIT } from '../node/process.ts'
import type { ValidationData } from '../verify/validation-data.ts'
import { type RpcFlags, rpcOption } from './computed-prices.ts'
import { CommandError, NotVerifiedError } from './failure.ts'
import {
  type DatabaseFlags,
  type TimeFlags,
  parseNodeUrl,
  requireRange,
  several,
  withDatabaseFlags,
  withTimeFlags,
} from './flags.ts'
import { type TrustFlags, readTrusted, withTrustFlags } from './trust-flags.ts'
import { verifyArchive } from './verify-archive.ts'
import { verifyDatabase } from './verify-database.ts'
import { verifyFiles } from './verify-files.ts'
import { PastComparison, type StampFlags } from './verify-stamps.ts'

interface VerifyFlags extends DatabaseFlags, TimeFlags, TrustFlags, StampFlags, RpcFlags {
  readonly url?: string
  readonly table?: readonly string[]
}

export interface Verification extends VerifyFlags {
  /** What the flags say, without the versions that follow from `--pin`. */
  readonly trusted: ValidationData
  readonly past: PastComparison
}

export const HELP = `
With files, the prices in each of them are verified instead of a database: what prove or prices --json prints, what a node
returns with a proof, or a file of prove --html or prices --html. - is the standard input. With --signers, --threshold is 3 unless you
change it. Present signers are enough once the day of a price is signed. Otherwise, name signers who have left as ADDRESS@-ROUND,
and set --interval: their keys could sign prices of today.

A file is NOT PROVEN, with exit code 2, if its signatures are valid, but not all that it can show follows from them. Then the signed
prices are printed.

With the directory of an archive (see gossip-price publish), every file in it is verified, and each byte: name who signs with
--signers or --pin.

Every row of prices and equivocations is verified by itself: its id is computed again from its columns, and every signature
is recovered. Constraints and indexes of the table are not trusted. The table cannot show whether the signers are the right
ones: name them with --signers, as in GP_SIGNERS (ADDRESS, ADDRESS@FROM-TO, or @FILE), and how many make a quorum with
--threshold.

If the network is described by signed versions, the hash of one is enough: with --pin, each price must comply with the version
of its round (signers, quorum, pairs, source and the length of rounds). The versions are read from the database, or from the
node at --url.

The signers of a network sign which rows each day has: rows of signed days that are missing, added or changed are reported
with their rounds. With --url the signed days are also compared with those of a node, since whoever deletes rows can delete
the newest signed days, too.

A time-stamp says since when a price is certain; without one it is valid, too. Two records of one day, among the files or beside
the stamps of --stamps, are reported as ANOTHER PAST, with exit code 1.

Exit code: 0 when all rows are true and none is missing, 1 otherwise, 2 when they could not be verified, 78 when --signers, --database
or GP_* are invalid.`

/** `gossip-price verify`: verifies every row again. */
export function register(command: Command): void {
  command.argument('[file...]', 'proofs or receipts, or the directory of an archive')
  withTimeFlags(command).option('--network <name>', 'rows of one network only')
  withTrustFlags(command)
    .option(
      '--url <url>',
      'URL of a node to compare signed days with, and to read the versions of --pin from',
      parseNodeUrl,
    )
    .option('--table <file>', 'compare a table of gossip-price value with its proof; repeat it for others', several)
    .option(
      '--stamps <directory>',
      'time-stamps or an archive that you have kept: report days that have another record now',
    )
    .option('--stamp-roots <file>', 'certificates (PEM) of time-stamp authorities other than Sectigo and DigiCert')
    .addOption(rpcOption('compute each row of the source uniswap-v3 again'))
    .option('--json', 'one JSON object a line: every false row and signed day, and a summary last')
  withDatabaseFlags(command)
    // A mistyped option must not look like a false row.
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT.notVerified))
    .action((files: readonly string[], flags: VerifyFlags) =>
      verify(files, flags).catch((error: unknown) => {
        throw error instanceof ConfigError ? error : new NotVerifiedError(error)
      }),
    )
}

async function verify(files: readonly string[], flags: VerifyFlags): Promise<void> {
  requireRange(flags)
  if (flags.rpc !== undefined && files.length > 0) {
    throw new CommandError('--rpc is for a database: compare the price in a file with prices --at TIME --rpc')
  }
  const verification = { ...flags, trusted: readTrusted(flags), past: new PastComparison(flags) }
  if (files.length === 0) return verifyDatabase(verification)
  const directory = files.find((file) => statSync(file, { throwIfNoEntry: false })?.isDirectory() === true)
  if (directory === undefined) await verifyFiles(files, verification)
  else if (files.length === 1) await verifyArchive(directory, verification)
  else throw new CommandError(`${directory} is a directory: name no other files with it`)
  verification.past.report()
}
