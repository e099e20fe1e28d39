import { type Stats, fstatSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { Readable } from 'node:stream'
import type { Command } from 'commander'
import type { SavedNetwork } from '../../../agreements/members/saved-network.ts'
import { ConfigError } from '../../../config/problem.ts'
import { getErrorMessage, isBug } from '../../../lib/errors.ts'
import { describeMissingParts } from '../../backup/backup-contents.ts'
import { showCopyProgress } from '../../backup/copy-progress.ts'
import { type RestoreTarget, restoreBackup } from '../../backup/restore-backup.ts'
import { gunzipIfCompressed } from '../../backup/tar-stream.ts'
import { CommandError } from '../../errors.ts'
import { type DataDirFlags, addDataDirFlag } from '../../options/flags.ts'
import { warnIfLostOnUpgrade } from '../../output/lost-files.ts'
import { printNote, printWarning } from '../../output/terminal.ts'
import { createCommandLogger, readVariables } from '../../runtime.ts'

export const HELP = `
Unpacks a file from gossip-price backup, which may be compressed with gzip. The data directory must not have a node's files yet.
An embedded Postgres needs the same operating system and architecture as before.

Make sure that the original node can never run again, and then start this one with the same variables. A member needs no new
invitation. If it had approved an unfinished change, that approval is withdrawn.

Examples:
  gossip-price restore node.tar
  gossip-price restore - --data-dir /var/lib/gossip-price < node.tar.gz`

interface Input {
  readonly stream: Readable
  readonly stats: Stats
}

/** `gossip-price restore` fills a node's data directory from a backup. */
export function register(command: Command): void {
  addDataDirFlag(command).argument('<file>', 'the backup, or - for standard input').action(restore)
}

async function restore(file: string, flags: DataDirFlags): Promise<void> {
  // An unset variable of the shell would otherwise put the key into the working directory.
  if (flags.dataDir === '')
    throw new CommandError("nothing was restored, because --data-dir is empty: specify the node's directory")
  const dataDir = resolve(flags.dataDir ?? readVariables('dataDir').dataDir)
  // Warnings are printed at the end, so that they don't end up in the line of the progress bar.
  const warnings: string[] = []
  const warn = (message: string): void => void warnings.push(message)

  let network: SavedNetwork | undefined
  try {
    network = await restoreFrom(await openInput(file), { dataDir, logger: createCommandLogger(), warn })
  } catch (cause) {
    if (isBug(cause) || cause instanceof ConfigError) throw cause
    throw new CommandError(`nothing was restored: ${getErrorMessage(cause)}`, { cause })
  }

  printNote(`Restored ${dataDir}. Start the node with the same variables as before.`)
  warnings.push(
    ...describeMissingParts(dataDir),
    'the original node must never run again, because two nodes with one key sign conflicting prices',
    ...describeNetwork(network),
  )
  for (const warning of warnings) printWarning(warning)
  warnIfLostOnUpgrade(dataDir)
}

async function openInput(file: string): Promise<Input> {
  if (file !== '-') {
    const handle = await open(file)
    return { stats: await handle.stat(), stream: handle.createReadStream() }
  }
  const stats = fstatSync(process.stdin.fd)
  // Without -i, Docker connects standard input to /dev/null.
  if (stats.isCharacterDevice()) {
    throw new CommandError('redirect the backup to standard input with < FILE. With Docker, pass -i and leave out -t')
  }
  return { stats, stream: process.stdin }
}

async function restoreFrom({ stream, stats }: Input, target: RestoreTarget): Promise<SavedNetwork | undefined> {
  using progress = showCopyProgress(stats.isFile() ? stats.size : undefined)
  try {
    return await restoreBackup(target, gunzipIfCompressed(progress.track(stream)))
  } finally {
    stream.destroy()
  }
}

function describeNetwork(network: SavedNetwork | undefined): readonly string[] {
  if (network === undefined) return []
  const compareFingerprints =
    'the network may have changed since the backup. Before you approve anything, check that gossip-price members ' +
    "prints the same fingerprint here as on the other members' nodes"
  if (network.decisions.change === undefined) return [compareFingerprints]
  const withdrawn = 'your approval of an unfinished change is withdrawn. If you still want the change, approve it again'
  return [withdrawn, compareFingerprints]
}
