import { toInvalidDataError } from '../../../lib/errors.ts'
import { toSentence, tryParseJson, escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import {
  type DayIndex,
  DAY_INDEX_PATH,
  VERSIONS_PATH,
  getDayFilePath,
  getIndexDays,
} from '../../../protocol/days/day-files.ts'
import { type DayNumber, type DayRecordId, formatDay, computeRecordId } from '../../../protocol/days/day-record.ts'
import {
  TIMESTAMPS_DIRECTORY,
  TIMESTAMP_LIST_PATH,
  getTimestampPaths,
  serializeTimestampList,
} from '../../../protocol/timestamps/day-timestamps.ts'
import { type DatedRecord, isCorruptTimestamp } from '../../../protocol/timestamps/verify-timestamps.ts'
import {
  ArchiveVerifier,
  UNRECOGNIZED_DAYS_ADVICE,
  UntrustedIndexError,
  type VerifiedFile,
  type VerifiedIndex,
  describeDays,
  formatDays,
  hasAllPrices,
  parseArchiveIndex,
} from '../../../verify/archive.ts'
import { verifyVersions } from '../../../verify/archive-versions.ts'
import type { TrustSettings } from '../../../verify/trust-settings.ts'
import { type ArchivedDayFile, ArchiveDirectory } from '../../../archive/archive-directory.ts'
import { CommandError } from '../../errors.ts'
import { resolveArchiveTrust } from './pinned-versions.ts'
import { printResult } from '../../output/terminal.ts'
import type { VerifyContext } from './verify.ts'
import { toTimestampJson, describeRecordTimestamps } from './verify-timestamps.ts'

const SPACED =
  'its content is right, but an editor or a copy has added spaces or line ends: gossip-price publish removes them'
const ADVICE =
  'Move these files to another directory, and run gossip-price publish, which writes what is missing. Keep them until it has: they can be the last copies.'
const UNTRUSTED_ADVICE =
  'Too few of your current signers have signed the newest day, so nothing in this archive is proven. Check --signers, --threshold or --pin. If the signers were replaced after the archive was last updated, keep all its files and run gossip-price publish again once they have signed a day.'
const UNCONFIRMED_MEMBERS = 'the member list, which too few of your signers have signed (use --pin to check it)'

/**
 * Makes every file of an archive again from what was verified, compares all bytes, and prints the files that differ. The exit
 * code is 1 if one does, and 2 if the reader's signers can't vouch for some days.
 */
export async function verifyArchive(directory: string, flags: VerifyContext): Promise<void> {
  const archive = new CheckedArchive(directory)
  const index = await archive.checkDays(flags)
  const dated = index === undefined ? [] : await archive.checkStamps(index, flags)
  for (const [path, fault] of [...archive.faults].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const file = archive.resolvePath(path)
    printResult(flags, { file, valid: false, fault }, [`${escapeUnprintable(file)}: INVALID: ${fault}`])
  }
  if (archive.faults.size > 0 || index === undefined) {
    process.exitCode = EXIT_CODES.failed
    if (flags.json !== true) process.stderr.write(`${archive.isUntrusted ? UNTRUSTED_ADVICE : ADVICE}\n`)
    return
  }
  const { network, pairs, unrecognizedDays: unrecognized } = index
  const { summary, gaps: dayGaps } = describeDays(index)
  const gaps = archive.areMembersConfirmed ? dayGaps : [...dayGaps, UNCONFIRMED_MEMBERS]
  const json = { network, pairs, days: getIndexDays(index).length, notProven: gaps, stamps: dated.map(toTimestampJson) }
  const stampLine = escapeUnprintable(describeRecordTimestamps(dated).map(toSentence).join(' '))
  if (unrecognized.length === 0) {
    printResult(flags, { file: directory, valid: true, ...json }, [
      `${escapeUnprintable(directory)}: valid: ${summary}. It does not prove ${gaps.join('; ')}`,
      stampLine,
    ])
    return
  }
  process.exitCode ??= EXIT_CODES.notVerified
  const fault = `too few of your signers have signed ${formatDays(unrecognized, network)}`
  printResult(flags, { file: directory, valid: false, fault, ...json, notProven: [fault, ...gaps] }, [
    `${escapeUnprintable(directory)}: NOT PROVEN: ${fault}. ${UNRECOGNIZED_DAYS_ADVICE}`,
    `The archive has ${summary}. Its other days are valid. It also does not prove ${gaps.join('; ')}`,
    stampLine,
  ])
}

class CheckedArchive extends ArchiveDirectory {
  /** What is wrong with files, by path. */
  readonly faults = new Map<string, string>()
  /** Whether the index failed because of who signed it. Moving files away wouldn't help then. */
  isUntrusted = false
  areMembersConfirmed = true

  /** @returns the index; undefined if it has a fault, so that its days are not known to be signed */
  async checkDays(flags: VerifyContext): Promise<VerifiedIndex | undefined> {
    const { faults } = this
    const indexBytes = await this.read(DAY_INDEX_PATH)
    if (indexBytes === undefined) {
      throw new CommandError(`${this.resolvePath(DAY_INDEX_PATH)} is missing: gossip-price publish makes an archive`)
    }
    const trusted = await this.#checkVersions(flags)
    const index = await this.#attempt(DAY_INDEX_PATH, () => parseArchiveIndex(indexBytes.toString(), trusted.network))
    const network = trusted.network ?? index?.network
    if (network === undefined) return undefined

    const verifier = new ArchiveVerifier(network, trusted)
    const { days, others } = await this.listDayFiles(network)
    for (const path of others) faults.set(path, 'it does not belong to an archive')
    const ids = new Map<ArchivedDayFile, DayRecordId>()
    /** The files of days whose pairs do not give all prices, although each of them is valid. */
    const incomplete = new Map<DayNumber, readonly VerifiedFile[]>()
    const filesByDay = Map.groupBy(days, ({ day }) => day)
    for (const [day, files] of filesByDay) {
      const verified: VerifiedFile[] = []
      for (const file of files) {
        const bytes = (await this.read(file.path)) ?? Buffer.of()
        const made = await this.#attempt(file.path, () => verifier.verifyDayFile(file.pair, day, bytes.toString()))
        if (made === undefined) continue
        verified.push(made)
        ids.set(file, computeRecordId(made.record))
        this.#compare(file.path, bytes, made.text)
      }
      if (!files.some(({ path }) => faults.has(path)) && !hasAllPrices(verified, index?.pairs ?? []))
        incomplete.set(day, verified)
    }
    if (index === undefined) return undefined

    const pairs = [...new Set(days.map(({ pair }) => pair))].toSorted()
    const idsOfFiles = Object.fromEntries(Array.from(ids, ([{ day }, id]) => [day, id]))
    const makeWith = (own: DayIndex['days']) =>
      this.#attempt(DAY_INDEX_PATH, () => verifier.verifyIndex({ ...index, pairs, days: own }))
    // If it is not the index that the newest record proves, the files can still be the ones.
    const made = (await makeWith(index.days)) ?? (await makeWith({ ...index.days, ...idsOfFiles }))
    if (made !== undefined) this.#compare(DAY_INDEX_PATH, indexBytes, made.text)
    const proven = made ?? index
    for (const [{ path, day }, id] of ids) {
      if (proven.days[day] === undefined) faults.set(path, 'the index does not have this day')
      else if (proven.days[day] !== id) faults.set(path, 'its record is not the one that was signed')
    }
    for (const day of getIndexDays(proven)) {
      const files = filesByDay.has(day) ? incomplete.get(day) : []
      if (files !== undefined) this.#findMissing(proven, day, files)
    }
    return faults.has(DAY_INDEX_PATH) ? undefined : made
  }

  /** Stamps of authorities or signers that the reader does not know are no faults. @returns all days */
  async checkStamps(index: VerifiedIndex, { recordComparison: past }: VerifyContext): Promise<readonly DatedRecord[]> {
    const { network, days, rules, unrecognizedDays: unrecognized } = index
    const { faults } = this
    const dated = await past.verifyTimestamps(days, this.getTimestampSource(network), rules)
    // A record that anybody could have signed is no evidence that the signers have rewritten a day.
    const recognized = dated.filter(({ day }) => !unrecognized.includes(day))
    await past.addRecords(this.resolvePath(''), recognized, rules)
    const stamped = await this.getTimestampSource(network).listDays()
    for (const day of stamped) {
      const [, path] = getTimestampPaths(day, network)
      const { stamp, problem: fault } = dated.find((each) => each.day === day) ?? {}
      if (isCorruptTimestamp(fault)) faults.set(path, fault?.message ?? '')
      else if (!stamp && !fault)
        faults.set(path, days[day] ? 'one of its two files is missing' : 'the index does not have this day')
    }
    const list = tryParseJson((await this.read(TIMESTAMP_LIST_PATH))?.toString() ?? '[]')
    if (JSON.stringify(list) !== serializeTimestampList(stamped, network))
      faults.set(TIMESTAMP_LIST_PATH, `it does not list the files in ${TIMESTAMPS_DIRECTORY}`)
    return dated
  }

  /** @returns whose signatures count */
  async #checkVersions({ trusted: named, pin }: VerifyContext): Promise<TrustSettings> {
    const versions = await this.read(VERSIONS_PATH)
    // Without versions that lead to the pinned one, all else can still be compared.
    const trusted =
      (await this.#attempt(VERSIONS_PATH, () => resolveArchiveTrust(versions?.toString(), named, pin))) ?? {}
    if (versions === undefined) this.faults.set(VERSIONS_PATH, 'it is missing')
    else if (!this.faults.has(VERSIONS_PATH)) {
      const verified = await this.#attempt(VERSIONS_PATH, () => verifyVersions(versions.toString(), trusted))
      if (verified !== undefined) this.#compare(VERSIONS_PATH, versions, verified.text)
      this.areMembersConfirmed = verified?.isConfirmed === true
    }
    return trusted
  }

  /** Finds what a day with these files lacks. A pair need not have been there on every day. */
  #findMissing({ network, pairs }: DayIndex, day: DayNumber, files: readonly VerifiedFile[]): void {
    const missing = pairs.filter((pair) => !files.some((file) => file.pair === pair))
    const parts = files.filter(({ hasAllRounds: isWhole }) => !isWhole)
    for (const pair of missing) this.faults.set(getDayFilePath(pair, day, network), 'it is missing')
    for (const { pair } of parts)
      this.faults.set(getDayFilePath(pair, day, network), 'it does not have all rounds in order')
    if (missing.length > 0 || parts.length > 0) return
    this.faults.set(DAY_INDEX_PATH, `it lacks a pair that the network had on ${formatDay(day, network)}`)
  }

  /** Undefined if the file was changed or damaged. */
  async #attempt<T>(path: string, action: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await action()
    } catch (error) {
      this.faults.set(path, toInvalidDataError(error).message)
      if (error instanceof UntrustedIndexError) this.isUntrusted = true
      return undefined
    }
  }

  /** @param text - what the file has to be */
  #compare(path: string, bytes: Buffer, text: string): void {
    if (bytes.equals(Buffer.from(text))) return
    const isSpaced = JSON.stringify(JSON.parse(bytes.toString())) === text
    this.faults.set(path, isSpaced ? SPACED : 'it has other bytes than what was signed')
  }
}
