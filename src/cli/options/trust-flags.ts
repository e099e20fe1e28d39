import { type Command, Option } from 'commander'
import { parseOption } from '../../config/config.ts'
import { VARIABLES } from '../../config/variables.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import type { TrustSettings } from '../../verify/trust-settings.ts'
import { parseVersionId, createIntegerParser } from './flags.ts'

/** Whose signatures count for a command that verifies prices. */
export interface TrustFlags {
  readonly network?: string
  readonly signers?: string
  readonly threshold?: number
  readonly interval?: number
  readonly pin?: VersionId
}

export function addTrustFlags(command: Command): Command {
  return command
    .option(
      '--signers <signers>',
      'the addresses that you trust, separated by commas, or @FILE; same format as GP_SIGNERS',
    )
    .option(
      '--threshold <number>',
      'how many of those signers must have signed each price',
      createIntegerParser(1, 9_999),
    )
    .option(
      '--interval <seconds>',
      "the network's round length (GP_FETCHPRICEINTERVAL)",
      createIntegerParser(1, 604_800),
    )
    .addOption(
      new Option(
        '--pin <hash>',
        'the fingerprint of a network that you trust; replaces --signers, --threshold and --interval',
      )
        .argParser(parseVersionId)
        .conflicts(['signers', 'threshold', 'interval']),
    )
}

/** What the flags say, without the versions that follow from `--pin`. @throws {ConfigError} */
export function parseTrustFlags({ network, signers, threshold, interval }: TrustFlags): TrustSettings {
  return {
    network,
    signers: signers === undefined ? undefined : parseOption('--signers', signers, VARIABLES.signers).entries,
    minimumSigners: threshold,
    intervalMs: interval && 1_000 * interval,
  }
}

/** Adds how many signers make a quorum, unless `--threshold` says so. */
export function withDefaultThreshold(trusted: TrustSettings): TrustSettings & { readonly minimumSigners: number } {
  return { ...trusted, minimumSigners: trusted.minimumSigners ?? (trusted.signers === undefined ? 1 : 3) }
}
