import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { isInvalidData } from '../../lib/errors.ts'
import { escapeUnprintable, tryParseJson } from '../../lib/text.ts'
import { parseSignedRecord } from '../../protocol/days/day-proof.ts'
import { computeRecordId } from '../../protocol/days/day-record.ts'
import { fromBase64 } from '../../protocol/hex.ts'
import {
  TIMESTAMP_LIST_PATH,
  createFileTimestampSource,
  getTimestampPaths,
  serializeTimestampList,
} from '../../protocol/timestamps/day-timestamps.ts'
import {
  type DatedRecord,
  isCorruptTimestamp,
  verifyRecordTimestamp,
} from '../../protocol/timestamps/verify-timestamps.ts'
import type { VerifiedIndex } from './archive.ts'
import type { Publication } from './publish-day.ts'

/**
 * Copies the RFC 3161 timestamps that are missing or corrupt in the archive. A valid timestamp is never replaced, because it may
 * be older than the source's, and an older timestamp proves more. Timestamps from all authorities are copied, since it is up to
 * the archive's users which authorities they trust.
 *
 * @returns the number of files written
 */
export async function publishTimestamps(
  index: VerifiedIndex,
  { archive, sourceUrl, download, problems, repairs }: Publication,
): Promise<number> {
  const { network, days, rules } = index
  const archiveTimestamps = archive.getTimestampSource(network)
  const sourceTimestamps = createFileTimestampSource(download, index)
  const verifierOptions = { subtle: crypto.subtle, roots: [], curve: getSecp256k1().curve }

  let writtenCount = 0
  for (const day of await sourceTimestamps.listDays()) {
    const recordId = days[day]
    if (recordId === undefined) continue
    // A missing timestamp is verified as an empty one, and is therefore reported as corrupt.
    const verify = (timestamp: object | undefined): Promise<DatedRecord> =>
      verifyRecordTimestamp({ day, id: recordId, stamp: { ...timestamp, historyPath: [] } }, rules, verifierOptions)

    const existing = await verify(await archiveTimestamps.read(day))
    // Judge the archive's timestamp against the signed record inside it, even if that isn't the record in the index. An intact
    // timestamp of a different record must be kept, because it is evidence that the day was signed twice.
    const { stamped: recordInTimestamp } = existing
    const existingProblem = recordInTimestamp === undefined ? existing.problem : recordInTimestamp.problem
    const isMissingOrCorrupt = isCorruptTimestamp(existingProblem)
    if (!isMissingOrCorrupt) continue

    const [textPath, tokenPath] = getTimestampPaths(day, network)
    if (isUnlistedRecord(await archive.read(textPath), index)) {
      const displayPath = escapeUnprintable(archive.resolvePath(textPath))
      repairs.push(
        `Kept ${displayPath}: it is not a valid timestamp, but contains another signed record. To replace it, move it away`,
      )
      continue
    }

    const downloaded = await sourceTimestamps.read(day)
    const { problem } = await verify(downloaded)
    if (downloaded === undefined || isCorruptTimestamp(problem)) {
      problems.push(`${sourceUrl}/${tokenPath} is not a valid timestamp for the record: ${problem?.message}`)
      continue
    }

    await archive.write(textPath, downloaded.text)
    await archive.write(tokenPath, fromBase64(downloaded.token))
    writtenCount += 2
  }

  const timestampedDays = await archiveTimestamps.listDays()
  if (timestampedDays.length > 0) {
    await archive.write(TIMESTAMP_LIST_PATH, serializeTimestampList(timestampedDays, network))
  }
  return writtenCount
}

/** Whether the text of a timestamp is a signed record that the index doesn't list. Its signers may have left the network since. */
function isUnlistedRecord(text: Buffer | undefined, { network, days }: VerifiedIndex): boolean {
  try {
    const { record } = parseSignedRecord(getSecp256k1().curve, tryParseJson(text?.toString() ?? ''), network)
    return days[record.day] !== computeRecordId(record)
  } catch (error) {
    if (isInvalidData(error)) return false
    throw error
  }
}
