import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { isInvalidData } from '../lib/errors.ts'
import { type DayIndex, DAY_INDEX_PATH, VERSIONS_PATH, getIndexDays } from '../protocol/days/day-files.ts'
import { type DayNumber, computeRecordId, formatDay } from '../protocol/days/day-record.ts'
import { fromBase64 } from '../protocol/hex.ts'
import { findContradiction } from '../protocol/members/version-chain.ts'
import {
  TIMESTAMP_LIST_PATH,
  createFileTimestampSource,
  getTimestampPaths,
  serializeTimestampList,
} from '../protocol/timestamps/day-timestamps.ts'
import {
  type DatedRecord,
  isCorruptTimestamp,
  verifyRecordTimestamp,
} from '../protocol/timestamps/verify-timestamps.ts'
import { type VerifiedVersions, parseVersions, verifyVersions } from '../verify/archive-versions.ts'
import { type VerifiedIndex, ArchiveVerifier, parseArchiveIndex } from '../verify/archive.ts'
import type { TrustSettings } from '../verify/trust-settings.ts'
import type { ArchiveDirectory } from './archive-directory.ts'
import { type Publication, publishDay } from './publish-day.ts'

export interface PublishOptions extends Pick<Publication, 'archive' | 'sourceUrl' | 'download'> {
  /** Determines whose signatures count. It receives the source's file of signed network versions, if there is one. */
  readonly resolveTrust: (versionsText: string | undefined) => TrustSettings
  /** Called after each day, with the fraction of days that are done and the day's name. */
  readonly onProgress: (fraction: number, dayName: string) => void
}

export interface PublishResult extends Pick<Publication, 'problems' | 'repairs'> {
  /** The index that the source served. */
  readonly sourceIndex: DayIndex
  /** The index that was written to the archive. */
  readonly index: VerifiedIndex
  readonly writtenCount: number
  /** Days that were left out because too few of the trusted signers have signed them. */
  readonly omittedDays: readonly DayNumber[]
  /** Whether the network versions were copied even though too few of the trusted signers have signed them. */
  readonly hasUnconfirmedMembers: boolean
}

/**
 * Creates or updates an archive: downloads the signed days that it is missing from a node or another archive, verifies them and
 * writes them. The index is written after the days, so that it never lists a file that isn't there yet.
 *
 * @throws {InvalidDataError} if the source's index or network versions are invalid
 * @throws {Error} with a message for the user if the source has no signed days, or contradicts the existing archive
 */
export async function publishArchive(options: PublishOptions): Promise<PublishResult> {
  const { archive, sourceUrl, download, resolveTrust, onProgress } = options

  const versionsText = (await download(VERSIONS_PATH))?.toString()
  const trusted = resolveTrust(versionsText)
  const sourceIndex = await downloadIndex(options, trusted.network)
  const { network } = sourceIndex
  const verifier = new ArchiveVerifier(network, trusted)
  const { unrecognizedDays } = verifier.verifyIndex(sourceIndex)
  const versions = versionsText === undefined ? undefined : verifyVersions(versionsText, { ...trusted, network })

  const localIndex = await archive.readIndex()
  if (localIndex !== undefined) assertContinuesDays(archive, localIndex, sourceIndex)
  const hasUnconfirmedMembers = versions !== undefined && !versions.isConfirmed
  if (hasUnconfirmedMembers) await assertContinuesVersions(archive, versions)
  const acceptedIndex = omitUnrecognizedDays(sourceIndex, unrecognizedDays, localIndex)

  const publication: Publication = { archive, verifier, sourceUrl, download, problems: [], repairs: [] }
  const days = getIndexDays(acceptedIndex)
  let writtenCount = 0
  for (const [position, day] of days.entries()) {
    writtenCount += await publishDay(day, acceptedIndex, publication)
    onProgress((position + 1) / days.length, formatDay(day, network))
  }
  if (versions !== undefined) await archive.write(VERSIONS_PATH, versions.text)

  // The archive's index lists only the pairs that it has files for.
  const { dayFiles } = await archive.listDayFiles(network)
  const pairs = sourceIndex.pairs.filter((pair) => dayFiles.some((file) => file.pair === pair))
  const index = verifier.verifyIndex({ ...acceptedIndex, pairs })
  await archive.write(DAY_INDEX_PATH, index.text)
  writtenCount += await publishTimestamps(index, publication)

  const omittedDays = unrecognizedDays.filter((day) => index.days[day] === undefined)
  const { problems, repairs } = publication
  return { sourceIndex, index, writtenCount, omittedDays, hasUnconfirmedMembers, problems, repairs }
}

export function getNewestDay(index: DayIndex): DayNumber {
  return Math.max(...getIndexDays(index)) as DayNumber
}

async function downloadIndex({ download, sourceUrl }: PublishOptions, network: string | undefined): Promise<DayIndex> {
  const bytes = await download(DAY_INDEX_PATH)
  if (bytes === undefined) {
    const reason = 'no day is signed yet, or it is a bootstrap node, or it runs an older release'
    throw new Error(`${sourceUrl} has no ${DAY_INDEX_PATH}: ${reason}`)
  }
  return parseArchiveIndex(bytes.toString(), network)
}

/** Checks that the source belongs to the archive's network, agrees on all days that both have, and isn't behind the archive. */
function assertContinuesDays(archive: ArchiveDirectory, localIndex: DayIndex, sourceIndex: DayIndex): void {
  const { network } = sourceIndex
  const directory = archive.resolvePath('')
  if (localIndex.network !== network) {
    throw new Error(`${directory} contains days of ${localIndex.network}, not of ${network}: choose another directory`)
  }

  const conflictingDay = getIndexDays(localIndex).find((day) => {
    const localId = localIndex.days[day]
    const sourceId = sourceIndex.days[day] ?? localId
    return sourceId !== localId
  })
  if (conflictingDay !== undefined) {
    const conflict = `the node and ${directory} have different signed records of ${formatDay(conflictingDay, network)}`
    throw new Error(`${conflict}: run gossip-price verify ${directory}`)
  }

  const sourceNewest = getNewestDay(sourceIndex)
  const localNewest = getNewestDay(localIndex)
  if (sourceNewest < localNewest) {
    throw new Error(
      `the newest signed day of the node is ${formatDay(sourceNewest, network)}, but ${directory} already has ${formatDay(localNewest, network)}: try another node`,
    )
  }
}

/**
 * Prevents network versions that the trusted signers haven't signed from replacing different ones. Readers who verify the archive
 * with `--pin` depend on that file.
 */
async function assertContinuesVersions(archive: ArchiveDirectory, { chain }: VerifiedVersions): Promise<void> {
  const localText = (await archive.read(VERSIONS_PATH))?.toString() ?? '[]'
  let localChain: VerifiedVersions['chain']
  try {
    localChain = parseVersions(localText)
  } catch (error) {
    // A corrupt file is of no use to anybody, so it can be replaced.
    if (isInvalidData(error)) return
    throw error
  }

  const extendsLocalChain = chain.length >= localChain.length && findContradiction(localChain, chain) === undefined
  if (extendsLocalChain) return
  throw new Error(
    `the node's member list doesn't continue the one in ${archive.resolvePath(VERSIONS_PATH)}, and too few of your signers have signed it: use --pin, or try another node`,
  )
}

/**
 * Removes the days that could be forged from the source's index. Once in the archive, a forged day would conflict with the genuine
 * one and block all later runs. A day that the archive already contains is kept, with the signatures that it was accepted with.
 */
function omitUnrecognizedDays(
  sourceIndex: DayIndex,
  unrecognizedDays: readonly DayNumber[],
  localIndex: DayIndex | undefined,
): DayIndex {
  const days = { ...sourceIndex.days }
  const signed: DayIndex['signed'][number][] = []
  for (const entry of sourceIndex.signed) {
    const { day } = entry.record
    if (!unrecognizedDays.includes(day)) {
      signed.push(entry)
      continue
    }

    const localEntry = localIndex?.signed.find(({ record }) => computeRecordId(record) === days[day])
    if (localEntry === undefined) delete days[day]
    else signed.push(localEntry)
  }
  return { ...sourceIndex, signed, days }
}

/**
 * Copies the RFC 3161 timestamps that are missing or corrupt in the archive. A valid timestamp is never replaced, because it may
 * be the oldest one. Timestamps from all authorities are copied, since it is up to readers which ones they trust.
 *
 * @returns the number of files written
 */
async function publishTimestamps(
  index: VerifiedIndex,
  { archive, sourceUrl, download, problems }: Publication,
): Promise<number> {
  const { network, days, rules } = index
  const local = archive.getTimestampSource(network)
  const source = createFileTimestampSource(download, index)
  const verifierOptions = { subtle: crypto.subtle, roots: [], curve: loadSecp256k1().curve }

  let writtenCount = 0
  for (const day of await source.listDays()) {
    const id = days[day]
    if (id === undefined) continue
    const verify = (timestamp: object | undefined): Promise<DatedRecord> =>
      verifyRecordTimestamp({ day, id, stamp: { ...timestamp, historyPath: [] } }, rules, verifierOptions)

    // An intact timestamp of a different record is kept too, because it is evidence that the day was signed twice.
    const existing = await verify(await local.read(day))
    if (!isCorruptTimestamp((existing.stamped ?? existing).problem)) continue

    const [textPath, tokenPath] = getTimestampPaths(day, network)
    const downloaded = await source.read(day)
    const { problem } = await verify(downloaded)
    if (downloaded === undefined || isCorruptTimestamp(problem)) {
      problems.push(`${sourceUrl}/${tokenPath} is not a valid timestamp for the record: ${problem?.message}`)
      continue
    }

    await archive.write(textPath, downloaded.text)
    await archive.write(tokenPath, fromBase64(downloaded.token))
    writtenCount += 2
  }

  const timestampedDays = await local.listDays()
  if (timestampedDays.length > 0)
    await archive.write(TIMESTAMP_LIST_PATH, serializeTimestampList(timestampedDays, network))
  return writtenCount
}
