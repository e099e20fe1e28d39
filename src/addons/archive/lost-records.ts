/**
 * Refuses an update that would remove a signed record from an archive. The archive may have the record's only signatures, for
 * example after the node was restored from a backup that was missing that day.
 */
import { isErr } from '../../lib/result.ts'
import { type DayIndex, DAY_INDEX_PATH, formatDayName, getIndexDays } from '../../protocol/days/day-files.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  type DayRecordId,
  computeRecordId,
  formatDay,
} from '../../protocol/days/day-record.ts'
import type { ArchiveDirectory } from './archive-directory.ts'
import { type ArchiveVerifier, formatDays } from './archive.ts'
import { getNewestDay, isIntactEntry } from './merge-indexes.ts'
import { tryVerifyDayFile } from './publish-day.ts'

type RecordEntry = readonly [day: DayNumber, id: DayRecordId]

/** Checks that the source agrees with the archive on every shared day, isn't behind it, and makes none of its days void. */
export function assertContinuesDays(archive: ArchiveDirectory, localIndex: DayIndex, sourceIndex: DayIndex): void {
  const { network } = sourceIndex
  const directory = archive.resolvePath('')
  const unsharedRecords = listRecords(localIndex).filter(([day, id]) => sourceIndex.days[day] !== id)
  const unsharedDays = [...new Set(unsharedRecords.map(([day]) => day))]

  const sourceIds = new Set(Object.values(sourceIndex.days))
  // A record's history covers only the ids, so a forged index can list one of them under another day.
  const [conflictingDay] = unsharedRecords.find(([day, id]) => day in sourceIndex.days || sourceIds.has(id)) ?? []
  if (conflictingDay !== undefined) {
    throw createRefusal(
      `the node and ${directory} have different signed records of ${formatDay(conflictingDay, network)}: run gossip-price verify ` +
        `${directory}, and try another node`,
      unsharedDays,
      network,
    )
  }

  const sourceNewest = getNewestDay(sourceIndex)
  const localNewest = getNewestDay(localIndex)
  if (sourceNewest < localNewest) {
    throw new Error(
      `the newest signed day of the node is ${formatDay(sourceNewest, network)}, but ${directory} already has ${formatDay(localNewest, network)}: try another node`,
    )
  }

  // The newer ones stay in the index, because a later record may still include them in its history.
  const voidDays = unsharedDays.filter((day) => day <= sourceNewest - ANCESTOR_DELAY_DAYS)
  if (voidDays.length > 0) {
    throw createRefusal(
      `${directory} has signed records of ${formatDays(voidDays, network)}, but the node's history leaves them out, which happens if ` +
        'its database was lost, or if they reached too few signers',
      unsharedDays,
      network,
    )
  }
}

/** Lists the records of an index, including any that are intact and signed, but whose entry in `days` is corrupt. */
function listRecords(index: DayIndex): readonly RecordEntry[] {
  const signed = index.signed.filter((entry) => isIntactEntry(entry, index))
  return [
    ...getIndexDays(index).map((day): RecordEntry => [day, index.days[day] as DayRecordId]),
    ...signed.map(({ record }): RecordEntry => [record.day, computeRecordId(record)]),
  ]
}

/**
 * Checks an archive whose index is missing or can't be parsed, so that only its day files show which records it has. A corrupt index
 * usually still contains their signatures, and a missing one may have been moved away.
 *
 * @param newIndex - the index that would be written
 */
export async function assertKeepsUnindexedDays(
  archive: ArchiveDirectory,
  newIndex: DayIndex,
  verifier: ArchiveVerifier,
): Promise<void> {
  const { network } = newIndex
  const corruptText = (await archive.read(DAY_INDEX_PATH))?.toString()
  const mayHaveSignatures = corruptText !== undefined && corruptText !== ''
  const unsharedDays = findRecordDays(corruptText ?? '').filter((day) => !(day in newIndex.days))

  const { dayFiles } = await archive.listDayFiles(network)
  for (const { path, pair, day } of dayFiles) {
    const newId = newIndex.days[day]
    // This file stays as it is, and writing the index destroys nothing.
    if (newId === undefined && !mayHaveSignatures) continue
    const file = await tryVerifyDayFile(verifier, { pair, day }, (await archive.read(path))?.toString() ?? '')
    if (!isErr(file) && computeRecordId(file.record) !== newId) unsharedDays.push(day)
  }

  if (unsharedDays.length === 0) return
  throw createRefusal(
    `${archive.resolvePath(DAY_INDEX_PATH)} is ${corruptText === undefined ? 'missing' : 'corrupt'}, and the archive has records ` +
      "that the node doesn't have: restore that file from a copy, or try another node",
    unsharedDays,
    network,
  )
}

/** Finds the days of the records in a corrupt index, which may also list a day whose files could not be downloaded. */
function findRecordDays(indexText: string): readonly DayNumber[] {
  return Array.from(indexText.matchAll(/"day":\s*(\d{1,7}),/g), ([, day]) => Number(day) as DayNumber)
}

/** The manual's commands need the complete list of days, written as in the names of their files. */
function createRefusal(reason: string, unsharedDays: readonly DayNumber[], network: string): Error {
  const names = [...new Set(unsharedDays)].toSorted((a, b) => a - b).map((day) => formatDayName(day, network))
  return new Error(
    `${reason}. To keep this archive and continue to publish, follow "If the node has lost a published day" in ` +
      `docs/archives.md with these days: ${names.join(' ')}`,
  )
}
