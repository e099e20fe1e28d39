import { type Stats, existsSync, fstatSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { type Command, Option } from 'commander'
import type { SavedNetwork } from '../../../agreements/members/saved-network.ts'
import { ConfigError } from '../../../config/problem.ts'
import { getDataPath } from '../../../lib/data-files.ts'
import { getErrorCode, getErrorMessage, isBug } from '../../../lib/errors.ts'
import { showCopyProgress } from '../../backup/copy-progress.ts'
import { describeMissingParts } from '../../backup/missing-parts.ts'
import { type Part, type Replacement, PARTS, replacePart } from '../../backup/replace-part.ts'
import { restoreBackup } from '../../backup/restore-backup.ts'
import type { RestoreTarget } from '../../backup/restore-draft.ts'
import { gunzipIfCompressed } from '../../backup/tar-stream.ts'
import { CommandError } from '../../errors.ts'
import { type DataDirFlags, addDataDirFlag } from '../../options/flags.ts'
import { warnIfLostOnUpgrade } from '../../output/lost-files.ts'
import { printNote, printWarning } from '../../output/terminal.ts'
import { createCommandLogger, readVariables } from '../../runtime.ts'

export const HELP = `
Unpacks a file from gossip-price backup, which may be compressed with gzip. An embedded Postgres needs the same operating system
and architecture as before.

If the data directory has a node's files, stop that node and pass --replace, which moves the old files to a new replaced-… folder.
With --replace database, the node keeps its key and node.sqlite, from which it rewrites its recent rows.

Make sure that the original node can never run again, and then start this one with the same variables. A member needs no new
invitation. If it had approved an unfinished change, that approval is withdrawn.

Examples:
  gossip-price restore node.tar
  gossip-price restore node.tar --replace database
  gossip-price restore - --data-dir /var/lib/gossip-price < node.tar.gz`

const NO_OTHER_NODE = 'no other node may run with this key'
const TWO_NODES = 'because two nodes with one key sign conflicting prices'

interface RestoreFlags extends DataDirFlags {
  readonly replace?: Part
}

interface Input {
  readonly stream: Readable
  readonly stats: Stats
}

/** `gossip-price restore` fills a node's data directory from a backup. */
export function register(command: Command): void {
  addDataDirFlag(command)
    .argument('<file>', 'the backup, or - for standard input')
    .addOption(new Option('--replace <part>', 'replace this part of a stopped node').choices(PARTS))
    .action(restore)
}

async function restore(file: string, flags: RestoreFlags): Promise<void> {
  // An unset variable of the shell would otherwise put the key into the working directory.
  if (flags.dataDir === '')
    throw new CommandError("nothing was restored, because --data-dir is empty: specify the node's directory")
  const dataDir = resolve(flags.dataDir ?? readVariables('dataDir').dataDir)
  // Warnings are printed at the end, so that they don't end up in the line of the progress bar.
  const warnings: string[] = []
  const warn = (message: string): void => void warnings.push(message)

  const target = { dataDir, logger: createCommandLogger(), warn }
  if (flags.replace === undefined) await restoreNewNode(file, target)
  else await restoreOverNode(file, target, flags.replace)

  for (const warning of warnings) printWarning(warning)
  warnIfLostOnUpgrade(dataDir)
}

async function restoreNewNode(file: string, target: RestoreTarget): Promise<void> {
  const { dataDir, warn } = target
  const network = await readBackup(file, (tar) => restoreBackup(target, tar))
  for (const warning of describeMissingParts(dataDir)) warn(warning)
  reportWholeNode(target, network, 'the original node must never run again')
}

async function restoreOverNode(file: string, target: RestoreTarget, part: Part): Promise<void> {
  const { dataDir, warn } = target
  const replacement = await readBackup(file, (tar) => replacePart(target, part, tar))
  if (part === 'database') {
    printNote(`Restored the database in ${dataDir}. ${describeRecentRows(dataDir)}`)
  } else if (part === 'key') {
    printNote(`Restored the key in ${dataDir}. Start the node with the same variables as before.`)
    warn(`${NO_OTHER_NODE}, ${TWO_NODES}`)
  } else {
    reportWholeNode(target, replacement.network, NO_OTHER_NODE)
  }
  printNote(describeOldFiles(replacement, part))
}

function describeRecentRows(dataDir: string): string {
  if (existsSync(getDataPath(dataDir, 'sqlite'))) return 'Start the node, which rewrites its recent rows.'
  return 'Start the node. It has no node.sqlite, so it cannot rewrite the rows since the backup.'
}

/** @param keyRule - says which other node must not run */
function reportWholeNode({ dataDir, warn }: RestoreTarget, network: SavedNetwork | undefined, keyRule: string): void {
  printNote(`Restored ${dataDir}. Start the node with the same variables as before.`)
  warn(`${keyRule}, ${TWO_NODES}`)
  for (const warning of describeNetwork(network)) warn(warning)
}

function describeOldFiles({ folder }: Replacement, part: Part): string {
  if (folder === undefined) return 'The node had no such files, so nothing was moved away.'
  const reason = part === 'key' ? 'of another key' : 'of what was written since the backup'
  return `Moved the old files to ${folder}. Keep that folder, because it may have the only copy ${reason}.`
}

/** Passes the uncompressed backup to `consume`, which must change nothing if it fails. */
async function readBackup<T>(file: string, consume: (tar: AsyncIterable<Buffer>) => Promise<T>): Promise<T> {
  try {
    const { stream, stats } = await openInput(file)
    using _input = { [Symbol.dispose]: () => void stream.destroy() }
    using progress = showCopyProgress(stats.isFile() ? stats.size : undefined)
    return await consume(gunzipIfCompressed(progress.track(stream)))
  } catch (cause) {
    if (isBug(cause) || cause instanceof ConfigError) throw cause
    throw new CommandError(`nothing was restored: ${describeFailure(cause)}`, { cause })
  }
}

function describeFailure(error: unknown): string {
  const message = getErrorMessage(error)
  if (getErrorCode(error) !== 'EBUSY') return message
  return `a mount point cannot be moved away (${message}): unmount it first, or restore into a new directory`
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

function describeNetwork(network: SavedNetwork | undefined): readonly string[] {
  if (network === undefined) return []
  const compareFingerprints =
    'the network may have changed since the backup. Before you approve anything, check that gossip-price members ' +
    "prints the same fingerprint here as on the other members' nodes"
  if (network.decisions.change === undefined) return [compareFingerprints]
  const withdrawn = 'your approval of an unfinished change is withdrawn. If you still want the change, approve it again'
  return [withdrawn, compareFingerprints]
}
