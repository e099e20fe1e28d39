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
  describeDays,
  isComplete,
  readIndex,
  versionsText,
} from '../verify/archive.ts'
import { ArchiveDirectory } from './archive-directory.ts'
import { CommandError } from './failure.ts'
import { helpText, parseNodeUrl } from './flags.ts'
import { type NodeApi, findNode } from './node-api.ts'
import { trustIn } from './pinned-versions.ts'
import { createProgressBar } from './progress-bar.ts'
import { type TrustFlags, readTrusted, withTrustFlags } from './trust-flags.ts'

/** Days after which a newer one should be signed. */
const LATE_DAYS = 2

const HELP = `
The directory is an archive: any web server that has it answers for nodes, and clients take its address in nodes. Its files are
those of /v1/days and /v1/stamps at a node. Everything is verified before it is written, and each file is written whole. Only what is missing is
read, so run it every hour or every day; the exit code is 1 when the newest signed day is more than two days old, or a file is
missing.

Check the whole directory with gossip-price verify DIRECTORY.`

interface PublishFlags extends TrustFlags {
  readonly url: string
}

/** `gossip-price publish`: keeps the signed days of a network as files. */
export function register(command: Command): void {
  withTrustFlags(
    command
      .argument('<directory>', 'where the files are, or will be')
      .requiredOption('--url <url>', 'URL of a node, or of another archive', parseNodeUrl)
      .option('--network <name>', 'the network that it must be'),
  )
    .addHelpText('after', helpText(HELP))
    .action(publishArchive)
}

/**
 * Reads the signed days that a directory lacks, verifies them, and writes them as files, the index last. The exit code is 1 if
 * something is missing.
 */
async function publishArchive(directory: string, { url, pin, ...flags }: PublishFlags): Promise<void> {
  const named = readTrusted(flags)
  const archive = new ArchiveDirectory(directory)
  const node = await findNode({ url })
  const faults: string[] = []
  try {
    const versions = (await read(node, VERSIONS))?.toString()
    const trusted = trustIn(versions, named, pin)
    const listed = (await read(node, DAY_INDEX))?.toString()
    if (listed === undefined) {
      const reason = 'no day is signed yet, or it is a bootstrap node or of an earlier version'
      throw new CommandError(`${node.url} has no ${DAY_INDEX}: ${reason}`)
    }
    const index = readIndex(listed, trusted.network)
    const verifier = new ArchiveVerifier(index.network, trusted)
    const { unproven } = verifier.indexText(index)
    await requireSameDays(archive, index)
    const publication = { archive, node, verifier, index, faults }
    const [numbers, bar] = [daysOf(index), createProgressBar(process.stderr)]
    let written = 0
    for (const [done, day] of numbers.entries()) {
      written += await writeDay(day, publication)
      bar.at((done + 1) / numbers.length, () => dayText(day, index.network))
    }
    bar.clear()
    if (versions !== undefined) await archive.write(VERSIONS, versionsText(versions, trusted))
    const { days } = await archive.days(index.network)
    const pairs = index.pairs.filter((pair) => days.some((file) => file.pair === pair))
    await archive.write(DAY_INDEX, verifier.indexText({ ...index, pairs }).text)
    written += await writeStamps(publication)
    const { text, gaps } = describeDays({ ...index, pairs }, unproven)
    process.stdout.write(
      `${printable(directory)}: ${text}; ${counted(written, 'new file')}\nNot in the files: ${gaps.join('; ')}\n`,
    )
    const newest = newestOf(index.days)
    if (systemClock.now().wallMs > startOfDay(newest + 1 + LATE_DAYS, index)) {
      faults.push(
        `the newest signed day is ${dayText(newest, index.network)}: gossip-price status --url of a node says why`,
      )
    }
  } catch (error) {
    const cause = asFault(error)
    throw new CommandError(`the files of ${node.url} are not what your signers have signed: ${cause.message}`, {
      cause,
    })
  }
  for (const fault of faults) process.stderr.write(`gossip-price: ${printable(fault)}\n`)
  if (faults.length > 0) process.exitCode = EXIT.failed
}

/** @throws {CommandError} when the directory has days of another network, or newer or other ones than the node */
async function requireSameDays(archive: ArchiveDirectory, { network, days }: DayIndex): Promise<void> {
  const own = await archive.index()
  if (own === undefined) return
  const [place, newest, ownNewest] = [archive.pathOf(''), newestOf(days), newestOf(own.days)]
  if (own.network !== network) {
    throw new CommandError(`${place} has days of ${own.network}, not of ${network}: name another directory`)
  }
  const other = daysOf(own).find((day) => (days[day] ?? own.days[day]) !== own.days[day])
  if (other !== undefined) {
    const day = dayText(other, network)
    throw new CommandError(
      `the node has another signed record of ${day} than ${place}: run gossip-price verify ${place}`,
    )
  }
  if (newest >= ownNewest) return
  const [behind, ahead] = [newest, ownNewest].map((day) => dayText(day, network))
  throw new CommandError(`the newest signed day of the node is ${behind}, and ${place} has ${ahead}: name another node`)
}

function newestOf(days: DayIndex['days']): DayNumber {
  return Math.max(...daysOf({ days })) as DayNumber
}

interface Publication {
  readonly archive: ArchiveDirectory
  readonly node: NodeApi
  readonly verifier: ArchiveVerifier
  readonly index: DayIndex
  /** Gets what is wrong with the files of the node. */
  readonly faults: string[]
}

/** Writes the files of a day that are missing or damaged. @returns how many */
async function writeDay(day: DayNumber, { archive, node, verifier, index, faults }: Publication): Promise<number> {
  const { network, pairs, days } = index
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
async function writeStamps({ archive, node, verifier, index, faults }: Publication): Promise<number> {
  const { network, days } = index
  const [own, source] = [archive.stamps(network), stampsInFiles((path) => read(node, path), index)]
  const [rules, reader] = [verifier.rules(index), { subtle: crypto.subtle, roots: [], curve: loadSecp256k1().curve }]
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
      faults.push(`${node.url}/${tokenFile} is no time-stamp of the record: ${fault?.message}`)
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
