import { InvalidDataError, toInvalidDataError } from '../lib/errors.ts'
import { escapeUnprintable } from '../lib/text.ts'
import { type DayIndex, getDayFilePath } from '../protocol/days/day-files.ts'
import { type DayNumber, formatDay, computeRecordId } from '../protocol/days/day-record.ts'
import { type ArchiveVerifier, type VerifiedFile, hasAllPrices } from '../verify/archive.ts'
import type { ArchiveDirectory } from './archive-directory.ts'

/** The state of one run of `gossip-price publish`. */
export interface Publication {
  readonly archive: ArchiveDirectory
  readonly verifier: ArchiveVerifier
  readonly sourceUrl: string
  /** Downloads a file from the source. Resolves to undefined if the source doesn't have it. */
  readonly download: (path: string) => Promise<Buffer | undefined>
  /** Collects the problems that make the command fail. */
  readonly problems: string[]
  /** Collects a line for each existing file that was replaced. */
  readonly repairs: string[]
}

/** The file of one pair and day that the archive had before this run. */
interface LocalFile {
  readonly text: string
  readonly result: VerifiedFile | InvalidDataError
}

/**
 * Brings the files of one day up to date. Existing files are verified in full, because a file with changed prices or missing
 * rounds can still be well-formed.
 *
 * @returns the number of files written
 */
export async function publishDay(day: DayNumber, index: DayIndex, publication: Publication): Promise<number> {
  const { archive, sourceUrl, problems, repairs } = publication
  const { network, pairs } = index
  const localFiles = new Map<string, LocalFile>()
  const bestFiles = new Map<string, VerifiedFile>()
  for (const pair of pairs) {
    const text = (await archive.read(getDayFilePath(pair, day, network)))?.toString()
    if (text === undefined) continue
    const result = await verifyFile(text, { pair, day, index }, publication)
    localFiles.set(pair, { text, result })
    if (!(result instanceof InvalidDataError)) bestFiles.set(pair, result)
  }

  // The network may not have had every pair on this day, or for the whole day. Only all files together show what is missing.
  const isComplete = (): boolean => hasAllPrices([...bestFiles.values()], pairs)
  const countRounds = (pair: string): number => countOrderedRounds(bestFiles.get(pair))
  const shortestFirst = pairs.toSorted((a, b) => countRounds(a) - countRounds(b))
  for (const pair of shortestFirst) {
    if (isComplete()) break
    const downloaded = await downloadFile({ pair, day, index }, publication)
    if (downloaded !== undefined && countOrderedRounds(downloaded) > countRounds(pair)) bestFiles.set(pair, downloaded)
  }
  const isDayComplete = isComplete()
  if (!isDayComplete) {
    problems.push(`${sourceUrl} is missing prices of ${formatDay(day, network)}: try another node with --url`)
  }

  let written = 0
  for (const pair of pairs) {
    const path = getDayFilePath(pair, day, network)
    const local = localFiles.get(pair)
    const best = bestFiles.get(pair)
    const isUsable = best !== undefined && (isDayComplete || best.hasAllRounds)
    if (isUsable && best.text === local?.text) continue
    if (isUsable) {
      await archive.write(path, best.text)
      written++
    }
    if (local === undefined) continue
    const file = escapeUnprintable(archive.resolvePath(path))
    if (isUsable) repairs.push(`Replaced ${file}: ${describeDefect(local, best)}`)
    else problems.push(`${file} could not be repaired: ${describeDefect(local)}`)
  }
  return written
}

interface FileAddress {
  readonly pair: string
  readonly day: DayNumber
  readonly index: DayIndex
}

async function verifyFile(
  text: string,
  { pair, day, index }: FileAddress,
  { verifier }: Publication,
): Promise<VerifiedFile | InvalidDataError> {
  const file = await verifier.verifyDayFile(pair, day, text).catch(toInvalidDataError)
  if (file instanceof InvalidDataError || computeRecordId(file.record) === index.days[day]) return file
  return new InvalidDataError('its record is not the one that was signed')
}

async function downloadFile(address: FileAddress, publication: Publication): Promise<VerifiedFile | undefined> {
  const path = getDayFilePath(address.pair, address.day, address.index.network)
  const bytes = await publication.download(path)
  if (bytes === undefined) return undefined
  const file = await verifyFile(bytes.toString(), address, publication)
  if (!(file instanceof InvalidDataError)) return file
  publication.problems.push(`${publication.sourceUrl}/${path} is not what was signed: ${file.message}`)
  return undefined
}

/** Ranks the copies of a file. A copy whose rounds are out of order is as useless as none. */
function countOrderedRounds(file: VerifiedFile | undefined): number {
  return file?.isOrdered === true ? file.rounds.length : 0
}

function describeDefect({ result }: LocalFile, replacement?: VerifiedFile): string {
  if (result instanceof InvalidDataError) return result.message
  if (!result.isOrdered) return 'its rounds are out of order'
  const roundCount = result.rounds.length
  if (replacement === undefined) return `it contains only ${roundCount} of the day's rounds`
  if (roundCount < replacement.rounds.length)
    return `only ${roundCount} of its ${replacement.rounds.length} rounds were there`
  return 'its prices were correct, but it had been reformatted or extended'
}
