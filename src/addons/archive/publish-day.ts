import { toInvalidDataError } from '../../lib/errors.ts'
import { type Result, isErr } from '../../lib/result.ts'
import { escapeUnprintable } from '../../lib/text.ts'
import { type DayIndex, getDayFilePath } from '../../protocol/days/day-files.ts'
import { type DayNumber, computeRecordId, formatDay } from '../../protocol/days/day-record.ts'
import type { ArchiveDirectory } from './archive-directory.ts'
import { type ArchiveVerifier, type VerifiedFile, hasAllPrices } from './archive.ts'

/** The state of one run of `gossip-price publish`, which copies signed days from a node (the source) into an archive. */
export interface Publication {
  readonly archive: ArchiveDirectory
  readonly verifier: ArchiveVerifier
  readonly sourceUrl: string
  /** Downloads a file from the source. Resolves to undefined if the source doesn't have it. */
  readonly download: (path: string) => Promise<Buffer | undefined>
  /** Collects the problems that make the command fail. */
  readonly problems: string[]
  /** Collects a message for each invalid file that was replaced, or kept on purpose. */
  readonly repairs: string[]
}

/** Identifies the price file of one pair and day. */
interface DayFileKey {
  readonly pair: string
  readonly day: DayNumber
  /** Lists the id of each day's signed record (a hash of the day's prices). The record in the file must have that id. */
  readonly index: DayIndex
}

/** A file that the archive already contained before this run. */
interface ExistingFile {
  readonly text: string
  readonly result: Result<VerifiedFile>
}

/**
 * Brings the files of one day up to date. There is one file per pair. Existing files are verified in full, because a file with
 * changed prices or missing rounds can still be well-formed.
 *
 * @returns the number of files written
 */
export async function publishDay(day: DayNumber, index: DayIndex, publication: Publication): Promise<number> {
  const { archive, sourceUrl, problems, repairs } = publication
  const { network, pairs } = index

  const existingFiles = await readExistingFiles(day, index, publication)
  // For each pair, the valid file with the most rounds that we have seen so far.
  const bestFiles = new Map<string, VerifiedFile>()
  for (const [pair, { result }] of existingFiles) {
    if (!isErr(result)) bestFiles.set(pair, result)
  }

  // A file may rightly be missing or have gaps, because the network may not have signed that pair throughout the day. Only the day
  // as a whole can be checked for completeness. So we download files until it is complete, starting with the shortest file.
  const isComplete = (): boolean => hasAllPrices([...bestFiles.values()], pairs)
  const countRounds = (pair: string): number => countOrderedRounds(bestFiles.get(pair))
  for (const pair of pairs.toSorted((a, b) => countRounds(a) - countRounds(b))) {
    if (isComplete()) break
    const downloaded = await downloadDayFile({ pair, day, index }, publication)
    if (downloaded !== undefined && countOrderedRounds(downloaded) > countRounds(pair)) bestFiles.set(pair, downloaded)
  }

  const isDayComplete = isComplete()
  if (!isDayComplete) {
    problems.push(`${sourceUrl} is missing prices of ${formatDay(day, network)}: try another node with --url`)
  }

  let writtenCount = 0
  for (const pair of pairs) {
    const path = getDayFilePath(pair, day, network)
    const displayPath = escapeUnprintable(archive.resolvePath(path))
    const existing = existingFiles.get(pair)
    const best = bestFiles.get(pair)

    const isUsable = best !== undefined && (isDayComplete || best.hasAllRounds)
    if (!isUsable) {
      if (existing !== undefined) problems.push(`${displayPath} could not be repaired: ${describeDefect(existing)}`)
      continue
    }
    if (best.text === existing?.text) continue

    await archive.write(path, best.text)
    writtenCount++
    if (existing !== undefined) repairs.push(`Replaced ${displayPath}: ${describeDefect(existing, best)}`)
  }
  return writtenCount
}

/** Reads and verifies the files of a day that the archive already contains, keyed by pair. */
async function readExistingFiles(
  day: DayNumber,
  index: DayIndex,
  { archive, verifier }: Publication,
): Promise<ReadonlyMap<string, ExistingFile>> {
  const files = new Map<string, ExistingFile>()
  for (const pair of index.pairs) {
    const bytes = await archive.read(getDayFilePath(pair, day, index.network))
    if (bytes === undefined) continue
    const text = bytes.toString()
    files.set(pair, { text, result: await verifyAgainstIndex(text, { pair, day, index }, verifier) })
  }
  return files
}

/** Returns undefined if the source doesn't have the file, or if its copy is invalid. */
async function downloadDayFile(key: DayFileKey, publication: Publication): Promise<VerifiedFile | undefined> {
  const { download, verifier, sourceUrl, problems } = publication
  const path = getDayFilePath(key.pair, key.day, key.index.network)
  const bytes = await download(path)
  if (bytes === undefined) return undefined

  const file = await verifyAgainstIndex(bytes.toString(), key, verifier)
  if (!isErr(file)) return file
  problems.push(`${sourceUrl}/${path} is not what was signed: ${file.error}`)
  return undefined
}

async function verifyAgainstIndex(
  text: string,
  { pair, day, index }: DayFileKey,
  verifier: ArchiveVerifier,
): Promise<Result<VerifiedFile>> {
  const file = await tryVerifyDayFile(verifier, { pair, day }, text)
  if (isErr(file) || computeRecordId(file.record) === index.days[day]) return file
  return { error: 'its record is not the one that was signed' }
}

/** Verifies a file against the record inside it. */
export async function tryVerifyDayFile(
  verifier: ArchiveVerifier,
  { pair, day }: Omit<DayFileKey, 'index'>,
  text: string,
): Promise<Result<VerifiedFile>> {
  try {
    return await verifier.verifyDayFile(pair, day, text)
  } catch (error) {
    return { error: toInvalidDataError(error).message }
  }
}

/** Used to choose between two copies of a file. It returns 0 for a missing copy, and for a copy whose rounds are out of order. */
function countOrderedRounds(file: VerifiedFile | undefined): number {
  return file?.isOrdered === true ? file.rounds.length : 0
}

/** Explains what is wrong with an existing file, for the message that reports its repair or the failure to repair it. */
function describeDefect({ result }: ExistingFile, replacement?: VerifiedFile): string {
  if (isErr(result)) return result.error
  if (!result.isOrdered) return 'its rounds are out of order'

  const roundCount = result.rounds.length
  if (replacement === undefined) return `it contains only ${roundCount} of the day's rounds`
  if (roundCount < replacement.rounds.length) {
    return `only ${roundCount} of its ${replacement.rounds.length} rounds were there`
  }
  return 'its prices were correct, but it had been reformatted or extended'
}
