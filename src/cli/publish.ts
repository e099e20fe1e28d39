import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { systemClock } from '../lib/clock.ts'
import { counted, printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { type DayFile, type DayIndex, DAY_INDEX, VERSIONS, dayFile, daysOf } from '../protocol/days/day-files.ts'
import { readRecord } from '../protocol/days/day-json.ts'
import { type DayNumber, type DayRecordId, dayText, recordId, startOfDay } from '../protocol/days/day-record.ts'
import { fromBase64 } from '../protocol/hex.ts'
import { STAMP_LIST, stampFiles, stampListText, stampsInFiles } from '../protocol/stamps/day-stamps.ts'
import { asFault, dateRecord, isDamaged } from '../protocol/stamps/verify-stamps.ts'
import {
  ArchiveVerifier,
  type VerifiedFile,
  type VerifiedIndex,
  describeDays,
  isComplete,
  readIndex,
  versionsText,
} from '../verify/archive.ts'
import { ArchiveDirectory } from './archive-directory.ts'
import { CommandError } from './failure.ts'
import { parseNodeUrl } from './flags.ts'
import { NodeApi } from './node-api.ts'
import { trustIn } from './pinned-versions.ts'
import { createProgressBar } from './progress-bar.ts'
import { printLines, printNote } from './terminal.ts'
import { type TrustFlags, readTrusted, withTrustFlags } from './trust-flags.ts'

/** Days after which a newer one should be signed. */
const LATE_DAYS = 2

export const HELP = `
Downloads a network's signed days, verifies them and writes them to an archive directory. Serve that directory with any web
server, and clients can use its URL like a node's. The files are the same as those under /v1/days and /v1/stamps on a node.

Only missing files are downloaded, and each file is written atomically, so you can run this every hour or every day. To check a
whole archive, run "gossip-price verify DIRECTORY".

Examples:
  gossip-price publish /var/www/prices --url https://prices.example.com \\
    --pin "$FINGERPRINT"
  gossip-price publish days --url http://127.0.0.1:8080 --signers @signers.txt

Exit codes:
  0  The archive is complete and up to date.
  1  A file is missing or invalid, the newest signed day is more than two days old, or the node does not respond.`

/** `gossip-price publish`: keeps the signed days of a network as files. */
export function register(command: Command): void {
  command
    .argument('<directory>', 'the archive directory to create or update')
    .requiredOption('--url <url>', 'the node or archive to download from', parseNodeUrl)
    .option('--network <name>', 'fail unless the prices belong to this network')
  withTrustFlags(command).action(async (directory: string, flags: TrustFlags & { readonly url: string }) => {
    const node = new NodeApi(flags.url)
    const faults = await publish(directory, node, flags).catch((cause: unknown) => {
      const { message } = asFault(cause)
      throw new CommandError(`the files of ${node.url} are not what your signers have signed: ${message}`, { cause })
    })
    for (const fault of faults) printNote(`gossip-price: ${fault}`)
    if (faults.length > 0) process.exitCode = EXIT.failed
  })
}

/**
 * Reads the signed days that a directory lacks, verifies them, and writes them as files, the index last.
 *
 * @returns what is missing
 */
async function publish(directory: string, node: NodeApi, flags: TrustFlags): Promise<readonly string[]> {
  const named = readTrusted(flags)
  const versions = (await read(node, VERSIONS))?.toString()
  const trusted = trustIn(versions, named, flags.pin)
  const text = (await read(node, DAY_INDEX))?.toString()
  if (text === undefined) {
    const reason = 'no day is signed yet, or it is a bootstrap node or of an earlier version'
    throw new CommandError(`${node.url} has no ${DAY_INDEX}: ${reason}`)
  }
  const listed = readIndex(text, trusted.network)
  const { network } = listed
  const [archive, verifier] = [new ArchiveDirectory(directory), new ArchiveVerifier(network, trusted)]
  verifier.verifyIndex(listed)
  await requireSameDays(archive, listed)

  const faults: string[] = []
  const publication = { archive, node, verifier, faults }
  const [numbers, bar] = [daysOf(listed), createProgressBar(process.stderr)]
  let written = 0
  for (const [done, day] of numbers.entries()) {
    written += await writeDay(day, listed, publication)
    bar.at((done + 1) / numbers.length, () => dayText(day, network))
  }
  bar.clear()
  if (versions !== undefined) await archive.write(VERSIONS, versionsText(versions, trusted))
  const { days } = await archive.days(network)
  const pairs = listed.pairs.filter((pair) => days.some((file) => file.pair === pair))
  const index = verifier.verifyIndex({ ...listed, pairs })
  await archive.write(DAY_INDEX, index.text)
  written += await writeStamps(index, publication)

  const { summary, gaps } = describeDays(index)
  const result = `${printable(directory)}: ${summary}; ${counted(written, 'new file')}`
  printLines([result, `Not in the files: ${gaps.join('; ')}`])
  const newest = newestOf(listed)
  if (systemClock.now().wallMs <= startOfDay(newest + 1 + LATE_DAYS, listed)) return faults
  return [
    ...faults,
    `the newest signed day is ${dayText(newest, network)}: gossip-price status --url of a node says why`,
  ]
}

/** @throws {CommandError} when the directory has days of another network, or newer or other ones than the node */
async function requireSameDays(archive: ArchiveDirectory, index: DayIndex): Promise<void> {
  const { network, days } = index
  const own = await archive.index()
  if (own === undefined) return
  const [place, newest, ownNewest] = [archive.pathOf(''), newestOf(index), newestOf(own)]
  if (own.network !== network) {
    throw new CommandError(`${place} has days of ${own.network}, not of ${network}: name another directory`)
  }
  const other = daysOf(own).find((day) => (days[day] ?? own.days[day]) !== own.days[day])
  if (other !== undefined) {
    const fault = `the node has another signed record of ${dayText(other, network)} than ${place}`
    throw new CommandError(`${fault}: run gossip-price verify ${place}`)
  }
  if (newest >= ownNewest) return
  const [behind, ahead] = [newest, ownNewest].map((day) => dayText(day, network))
  throw new CommandError(`the newest signed day of the node is ${behind}, and ${place} has ${ahead}: name another node`)
}

function newestOf(index: DayIndex): DayNumber {
  return Math.max(...daysOf(index)) as DayNumber
}

interface Publication {
  readonly archive: ArchiveDirectory
  readonly node: NodeApi
  readonly verifier: ArchiveVerifier
  /** Gets what is wrong with the files of the node. */
  readonly faults: string[]
}

/** Writes the files of a day that are missing or damaged. @returns how many */
async function writeDay(day: DayNumber, { network, pairs, days }: DayIndex, publication: Publication): Promise<number> {
  const { archive, node, verifier, faults } = publication
  const pathOf = (pair: string): string => dayFile(pair, day, network)
  const own = new Map<string, string | undefined>()
  for (const pair of pairs) own.set(pair, (await archive.read(pathOf(pair)))?.toString())
  if (pairs.every((pair) => isIntact(own.get(pair), days[day], network))) return 0
  const verified: VerifiedFile[] = []
  /** Takes the file of a pair, and writes it unless it is there. @returns why it is not what was signed */
  const take = async (pair: string, text: string | undefined): Promise<string | undefined> => {
    if (text === undefined) return undefined
    const file = await verifier.file(pair, day, text).catch(asFault)
    if (file instanceof RangeError) return file.message
    if (recordId(file.record) !== days[day]) return 'its record is not the one that was signed'
    verified.push(file)
    if (file.text !== own.get(pair)) await archive.write(pathOf(pair), file.text)
    return undefined
  }
  for (const [pair, text] of own) await take(pair, text)
  for (const pair of pairs.filter((each) => !verified.some((file) => file.pair === each))) {
    // The network did not have the other pairs on that day.
    if (isComplete(verified)) break
    const fault = await take(pair, (await read(node, pathOf(pair)))?.toString())
    if (fault !== undefined) faults.push(`${node.url}/${pathOf(pair)} is not what was signed: ${fault}`)
  }
  if (!isComplete(verified)) faults.push(`${node.url} lacks a pair of ${dayText(day, network)}: name another node`)
  return verified.filter(({ pair, text }) => text !== own.get(pair)).length
}

/**
 * Copies the time-stamps that are missing or damaged. Others stay, since they can be the oldest ones. Which authorities count is
 * left to readers.
 *
 * @returns how many files
 */
async function writeStamps(index: VerifiedIndex, { archive, node, faults }: Publication): Promise<number> {
  const { network, days, rules } = index
  const [own, source] = [archive.stamps(network), stampsInFiles((path) => read(node, path), index)]
  const reader = { subtle: crypto.subtle, roots: [], curve: loadSecp256k1().curve }
  let written = 0
  for (const day of await source.days()) {
    const id = days[day]
    if (id === undefined) continue
    const kept = await dateRecord({ day, id, stamp: { ...(await own.read(day)), historyPath: [] } }, rules, reader)
    // That of another record stays, too: it is evidence.
    if (!isDamaged((kept.stamped ?? kept).fault)) continue
    const [textFile, tokenFile] = stampFiles(day, network)
    const stamp = await source.read(day)
    const { fault } = await dateRecord({ day, id, stamp: { ...stamp, historyPath: [] } }, rules, reader)
    if (stamp === undefined || isDamaged(fault)) {
      faults.push(`${node.url}/${tokenFile} is not a valid timestamp for the record: ${fault?.message}`)
      continue
    }
    await archive.write(textFile, stamp.text)
    await archive.write(tokenFile, fromBase64(stamp.token))
    written += 2
  }
  const stamped = await own.days()
  if (stamped.length > 0) await archive.write(STAMP_LIST, stampListText(stamped, network))
  return written
}

/**
 * Whether a file is as it was written, as far as this can be seen without computing thousands of hashes: a full disk or a copy
 * that was interrupted leaves a part of it, and editors change its end.
 */
function isIntact(text: string | undefined, id: DayRecordId | undefined, network: string): boolean {
  try {
    const json = JSON.parse(text ?? '') as Partial<DayFile>
    return JSON.stringify(json) === text && recordId(readRecord(json.record, network)) === id
  } catch {
    return false
  }
}

const ATTEMPTS = 5
const FIRST_RETRY_MS = 1_000

/** A file of a node or an archive; undefined if it has none. @throws {CommandError} */
async function read(node: NodeApi, path: string): Promise<Buffer | undefined> {
  for (let attempt = 1; ; attempt++) {
    const { status, bytes } = await node.text(`/${path}`)
    if (status === 200) return bytes
    // Some object stores refuse what does not exist.
    if (status === 404 || status === 403) return undefined
    if (attempt === ATTEMPTS || (status !== 429 && status < 500)) {
      throw new CommandError(`${node.url}/${path} answers with status ${status}: try again later, or name another node`)
    }
    await sleep(FIRST_RETRY_MS * 2 ** (attempt - 1))
  }
}
