import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { loadSecp256k1 } from '../../../keys/native-secp256k1.ts'
import { systemClock } from '../../../lib/clock.ts'
import { isInvalidData, toInvalidDataError } from '../../../lib/errors.ts'
import { formatCount, escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { type DayIndex, DAY_INDEX_PATH, VERSIONS_PATH, getIndexDays } from '../../../protocol/days/day-files.ts'
import { type DayNumber, formatDay, computeRecordId, getDayStartMs } from '../../../protocol/days/day-record.ts'
import { fromBase64 } from '../../../protocol/hex.ts'
import { findContradiction } from '../../../protocol/members/version-chain.ts'
import {
  TIMESTAMP_LIST_PATH,
  getTimestampPaths,
  serializeTimestampList,
  createFileTimestampSource,
} from '../../../protocol/timestamps/day-timestamps.ts'
import { verifyRecordTimestamp, isCorruptTimestamp } from '../../../protocol/timestamps/verify-timestamps.ts'
import {
  ArchiveVerifier,
  UNRECOGNIZED_DAYS_ADVICE,
  UntrustedIndexError,
  type VerifiedIndex,
  describeDays,
  formatDays,
  parseArchiveIndex,
} from '../../../verify/archive.ts'
import { type VerifiedVersions, parseVersions, verifyVersions } from '../../../verify/archive-versions.ts'
import { ArchiveDirectory } from '../../../archive/archive-directory.ts'
import { CommandError } from '../../errors.ts'
import { parseNodeUrl } from '../../options/flags.ts'
import { NodeApi } from '../../connect/node-api.ts'
import { resolveArchiveTrust } from './pinned-versions.ts'
import { createProgressBar } from '../../output/progress-bar.ts'
import { type Publication, publishDay } from '../../../archive/publish-day.ts'
import { printLines, printNote } from '../../output/terminal.ts'
import { type TrustFlags, parseTrustFlags, addTrustFlags } from '../../options/trust-flags.ts'

/** Days after which a newer one should be signed. */
const LATE_DAYS = 2
const UNTRUSTED_ADVICE =
  'Check --signers, --threshold or --pin. If the signers have just been replaced, try again once they have signed a day'

export const HELP = `
Downloads a network's signed days, verifies them and writes them to an archive directory. Serve that directory with any web
server, and clients can use its URL like a node's. The files are the same as those under /v1/days and /v1/stamps on a node.

Existing files are verified again, and only missing or invalid ones are downloaded. Each file is written atomically, so you can run
this every hour or every day. To check an archive without changing it, run "gossip-price verify DIRECTORY".

If --signers lists only the current signers, recent days that their predecessors signed are left out with a warning. They are added
about a week later, when a newer day confirms them.

Examples:
  gossip-price publish /var/www/prices --url https://prices.example.com \\
    --pin "$FINGERPRINT"
  gossip-price publish days --url http://127.0.0.1:8080 --signers @signers.txt

Exit codes:
  0  The archive contains every day that your signers vouch for, and is up to date.
  1  A file is missing or invalid, the newest signed day is more than two days old, or the node does not respond.`

/** `gossip-price publish`: keeps the signed days of a network as files. */
export function register(command: Command): void {
  command
    .argument('<directory>', 'the archive directory to create or update')
    .requiredOption('--url <url>', 'the node or archive to download from', parseNodeUrl)
    .option('--network <name>', 'fail unless the prices belong to this network')
  addTrustFlags(command).action(async (directory: string, flags: TrustFlags & { readonly url: string }) => {
    const node = new NodeApi(flags.url)
    const problems = await publish(directory, node, flags).catch((cause: unknown) => {
      const message = `the files of ${node.url} are not what your signers have signed: ${toInvalidDataError(cause).message}`
      throw new CommandError(cause instanceof UntrustedIndexError ? `${message}. ${UNTRUSTED_ADVICE}` : message, {
        cause,
      })
    })
    for (const problem of problems) printNote(`gossip-price: ${problem}`)
    if (problems.length > 0) process.exitCode = EXIT_CODES.failed
  })
}

/**
 * Downloads the signed days that a directory is missing, verifies them and writes them. The index is written after the days, so
 * that it never lists a file that isn't there yet.
 *
 * @returns the problems that make the command fail
 */
async function publish(directory: string, node: NodeApi, flags: TrustFlags): Promise<readonly string[]> {
  const named = parseTrustFlags(flags)
  const versionsText = (await read(node, VERSIONS_PATH))?.toString()
  const trusted = resolveArchiveTrust(versionsText, named, flags.pin)
  const text = (await read(node, DAY_INDEX_PATH))?.toString()
  if (text === undefined) {
    const reason = 'no day is signed yet, or it is a bootstrap node or of an earlier version'
    throw new CommandError(`${node.url} has no ${DAY_INDEX_PATH}: ${reason}`)
  }
  const listed = parseArchiveIndex(text, trusted.network)
  const { network } = listed
  const archive = new ArchiveDirectory(directory)
  const verifier = new ArchiveVerifier(network, trusted)
  const { unrecognizedDays: unrecognized } = verifier.verifyIndex(listed)
  const versions = versionsText === undefined ? undefined : verifyVersions(versionsText, { ...trusted, network })
  const localIndex = await archive.readIndex()
  if (localIndex !== undefined) requireSameDays(archive, localIndex, listed)
  if (versions?.isConfirmed === false) await requireSameVersions(archive, versions)
  const accepted = omitUnrecognizedDays(listed, unrecognized, localIndex)

  const download = (path: string): Promise<Buffer | undefined> => read(node, path)
  const publication: Publication = { archive, verifier, sourceUrl: node.url, download, problems: [], repairs: [] }
  let written = await publishDays(accepted, publication)
  if (versions !== undefined) await archive.write(VERSIONS_PATH, versions.text)
  const { days } = await archive.listDayFiles(network)
  const pairs = listed.pairs.filter((pair) => days.some((file) => file.pair === pair))
  const index = verifier.verifyIndex({ ...accepted, pairs })
  await archive.write(DAY_INDEX_PATH, index.text)
  written += await writeStamps(index, publication)

  const omitted = unrecognized.filter((day) => index.days[day] === undefined)
  const { summary, gaps } = describeDays(index, omitted)
  const result = `${escapeUnprintable(directory)}: ${summary}; ${formatCount(written, 'new file')}`
  printLines([...publication.repairs, result, `Not in the files: ${gaps.join('; ')}`])
  if (omitted.length > 0) {
    const reason = `left out ${formatDays(omitted, network)}, which too few of your signers have signed`
    printNote(`gossip-price: ${reason}. ${UNRECOGNIZED_DAYS_ADVICE}`)
  }
  if (versions?.isConfirmed === false) {
    printLines([
      `Copied ${VERSIONS_PATH}, although too few of your signers have signed this member list. Use --pin to check it.`,
    ])
  }

  const newest = newestOf(listed)
  if (systemClock.now().wallMs <= getDayStartMs(newest + 1 + LATE_DAYS, listed)) return publication.problems
  return [
    ...publication.problems,
    `the newest signed day is ${formatDay(newest, network)}: gossip-price status --url of a node says why`,
  ]
}

/** @returns the number of files written */
async function publishDays(index: DayIndex, publication: Publication): Promise<number> {
  const days = getIndexDays(index)
  const bar = createProgressBar(process.stderr)
  let written = 0
  for (const [done, day] of days.entries()) {
    written += await publishDay(day, index, publication)
    bar.update((done + 1) / days.length, () => formatDay(day, index.network))
  }
  bar.clear()
  return written
}

/**
 * Removes the days that could be forged from a node's index. Once in the archive, a forged day would conflict with the genuine one
 * and block all later runs. A day that the archive already contains stays, with the signatures that it was accepted with.
 */
function omitUnrecognizedDays(
  listed: DayIndex,
  unrecognized: readonly DayNumber[],
  localIndex: DayIndex | undefined,
): DayIndex {
  const days = { ...listed.days }
  const signed = listed.signed.flatMap((entry) => {
    const { day } = entry.record
    if (!unrecognized.includes(day)) return entry
    const localEntry = localIndex?.signed.find(({ record }) => computeRecordId(record) === days[day])
    if (localEntry === undefined) delete days[day]
    return localEntry ?? []
  })
  return { ...listed, signed, days }
}

/**
 * Keeps a member list that the reader's signers haven't signed from replacing a different one. Readers with a pin depend on it.
 *
 * @throws {CommandError}
 */
async function requireSameVersions(archive: ArchiveDirectory, { chain }: VerifiedVersions): Promise<void> {
  const localText = (await archive.read(VERSIONS_PATH))?.toString() ?? '[]'
  let localChain: VerifiedVersions['chain']
  try {
    localChain = parseVersions(localText)
  } catch (error) {
    // A corrupt file is of no use to anybody, so it can be replaced.
    if (isInvalidData(error)) return
    throw error
  }
  if (chain.length >= localChain.length && findContradiction(localChain, chain) === undefined) return
  throw new CommandError(
    `the node's member list doesn't continue the one in ${archive.resolvePath(VERSIONS_PATH)}, and too few of your signers have signed it: use --pin, or try another node`,
  )
}

/** @throws {CommandError} when the directory has days of another network, or newer or other ones than the node */
function requireSameDays(archive: ArchiveDirectory, own: DayIndex, index: DayIndex): void {
  const { network, days } = index
  const place = archive.resolvePath('')
  const newest = newestOf(index)
  const ownNewest = newestOf(own)
  if (own.network !== network) {
    throw new CommandError(`${place} has days of ${own.network}, not of ${network}: name another directory`)
  }
  const other = getIndexDays(own).find((day) => (days[day] ?? own.days[day]) !== own.days[day])
  if (other !== undefined) {
    const fault = `the node has another signed record of ${formatDay(other, network)} than ${place}`
    throw new CommandError(`${fault}: run gossip-price verify ${place}`)
  }
  if (newest >= ownNewest) return
  const [behind, ahead] = [newest, ownNewest].map((day) => formatDay(day, network))
  throw new CommandError(`the newest signed day of the node is ${behind}, and ${place} has ${ahead}: name another node`)
}

function newestOf(index: DayIndex): DayNumber {
  return Math.max(...getIndexDays(index)) as DayNumber
}

/**
 * Copies the timestamps that are missing or corrupt. Valid ones are never replaced, since they can be the oldest. Which authorities count is
 * left to readers.
 *
 * @returns how many files
 */
async function writeStamps(
  index: VerifiedIndex,
  { archive, sourceUrl, download, problems }: Publication,
): Promise<number> {
  const { network, days, rules } = index
  const own = archive.getTimestampSource(network)
  const source = createFileTimestampSource(download, index)
  const reader = { subtle: crypto.subtle, roots: [], curve: loadSecp256k1().curve }
  let written = 0
  for (const day of await source.listDays()) {
    const id = days[day]
    if (id === undefined) continue
    const kept = await verifyRecordTimestamp(
      { day, id, stamp: { ...(await own.read(day)), historyPath: [] } },
      rules,
      reader,
    )
    // That of another record stays, too: it is evidence.
    if (!isCorruptTimestamp((kept.stamped ?? kept).problem)) continue
    const [textFile, tokenFile] = getTimestampPaths(day, network)
    const stamp = await source.read(day)
    const { problem: fault } = await verifyRecordTimestamp(
      { day, id, stamp: { ...stamp, historyPath: [] } },
      rules,
      reader,
    )
    if (stamp === undefined || isCorruptTimestamp(fault)) {
      problems.push(`${sourceUrl}/${tokenFile} is not a valid timestamp for the record: ${fault?.message}`)
      continue
    }
    await archive.write(textFile, stamp.text)
    await archive.write(tokenFile, fromBase64(stamp.token))
    written += 2
  }
  const stamped = await own.listDays()
  if (stamped.length > 0) await archive.write(TIMESTAMP_LIST_PATH, serializeTimestampList(stamped, network))
  return written
}

const ATTEMPTS = 5
const FIRST_RETRY_MS = 1_000

/** A file of a node or an archive; undefined if it has none. @throws {CommandError} */
async function read(node: NodeApi, path: string): Promise<Buffer | undefined> {
  for (let attempt = 1; ; attempt++) {
    const { status, bytes } = await node.request(`/${path}`)
    if (status === 200) return bytes
    // Some object stores refuse what does not exist.
    if (status === 404 || status === 403) return undefined
    if (attempt === ATTEMPTS || (status !== 429 && status < 500)) {
      throw new CommandError(`${node.url}/${path} answers with status ${status}: try again later, or name another node`)
    }
    await sleep(FIRST_RETRY_MS * 2 ** (attempt - 1))
  }
}
