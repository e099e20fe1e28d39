import { asSentence, parseJson, printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { type DayIndex, DAY_INDEX, VERSIONS, dayFile, daysOf } from '../protocol/days/day-files.ts'
import { type DayNumber, type DayRecordId, type DayRules, dayText, recordId } from '../protocol/days/day-record.ts'
import { STAMPS, STAMP_LIST, stampFiles, stampListText } from '../protocol/stamps/day-stamps.ts'
import { type DatedRecord, asFault, isDamaged } from '../protocol/stamps/verify-stamps.ts'
import {
  ArchiveVerifier,
  type VerifiedFile,
  describeDays,
  isComplete,
  readIndex,
  versionsText,
} from '../verify/archive.ts'
import { type ArchivedDay, ArchiveDirectory } from './archive-directory.ts'
import { CommandError } from './failure.ts'
import { trustIn } from './pinned-versions.ts'
import { jsonLine } from './terminal.ts'
import type { Verification } from './verify.ts'
import { stampJson, stampNotes } from './verify-stamps.ts'

/** What is wrong with files, by path. */
class Faults extends Map<string, string> {
  /** Undefined if the file was changed or damaged. */
  async attempt<T>(path: string, action: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await action()
    } catch (error) {
      this.set(path, asFault(error).message)
      return undefined
    }
  }

  /** @param text - what the file has to be */
  compare(path: string, bytes: Buffer, text: string): void {
    if (bytes.equals(Buffer.from(text))) return
    const isSpaced = JSON.stringify(JSON.parse(bytes.toString())) === text
    this.set(path, isSpaced ? SPACED : 'it has other bytes than what was signed')
  }
}

const SPACED =
  'its content is right, but an editor or a copy has added spaces or line ends: gossip-price publish removes them'
const ADVICE =
  'Move these files to another directory, and run gossip-price publish, which writes what is missing. Keep them until it has: they can be the last copies.'

/**
 * Makes every file of an archive again from what was verified, compares all bytes, and prints the files that differ. The exit
 * code is 1 if one does.
 */
export async function verifyArchive(directory: string, verification: Verification): Promise<void> {
  const { json, past } = verification
  const archive = new ArchiveDirectory(directory)
  const faults = new Faults()
  const found = await findFaults(archive, verification, faults)
  let dated: readonly DatedRecord[] = []
  // Otherwise its days are not known to be signed.
  if (found !== undefined && !faults.has(DAY_INDEX)) {
    const { index, rules } = found
    dated = await past.date(index.days, archive.stamps(index.network), rules)
    await past.add(archive.pathOf(''), dated, rules)
    await findStampFaults(archive, index, dated, faults)
  }
  for (const [path, message] of [...faults].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const file = archive.pathOf(path)
    process.stdout.write(
      json ? jsonLine({ file, valid: false, fault: message }) : `${printable(file)}: INVALID: ${message}\n`,
    )
  }
  if (faults.size > 0 || found === undefined) {
    process.exitCode = EXIT.failed
    if (!json) process.stderr.write(`${ADVICE}\n`)
    return
  }
  const { network, pairs } = found.index
  const { text, gaps } = describeDays(found.index, found.unproven)
  const result = { network, pairs, days: daysOf(found.index).length, notProven: gaps, stamps: dated.map(stampJson) }
  const notes = printable(stampNotes(dated).map(asSentence).join(' '))
  const words = `${printable(directory)}: valid: ${text}. It does not prove ${gaps.join('; ')}\n${notes}\n`
  process.stdout.write(json ? jsonLine({ file: directory, valid: true, ...result }) : words)
}

/** Stamps of authorities or signers that the reader does not know are no faults. */
async function findStampFaults(
  archive: ArchiveDirectory,
  { network, days }: DayIndex,
  dated: readonly DatedRecord[],
  faults: Faults,
): Promise<void> {
  const stamped = await archive.stamps(network).days()
  for (const day of stamped) {
    const [, path] = stampFiles(day, network)
    const { stamp, fault } = dated.find((each) => each.day === day) ?? {}
    if (isDamaged(fault)) faults.set(path, fault?.message ?? '')
    else if (!stamp && !fault)
      faults.set(path, days[day] ? 'one of its two files is missing' : 'the index does not have this day')
  }
  const list = parseJson((await archive.read(STAMP_LIST))?.toString() ?? '[]')
  if (JSON.stringify(list) !== stampListText(stamped, network))
    faults.set(STAMP_LIST, `it does not list the files in ${STAMPS}`)
}

/** @returns the index as far as it is proven, and the days that it does not prove yet; undefined if it cannot be read */
async function findFaults(
  archive: ArchiveDirectory,
  { trusted: named, pin }: Verification,
  faults: Faults,
): Promise<
  { readonly index: DayIndex; readonly unproven: readonly DayNumber[]; readonly rules: DayRules } | undefined
> {
  const indexBytes = await archive.read(DAY_INDEX)
  if (indexBytes === undefined) {
    throw new CommandError(`${archive.pathOf(DAY_INDEX)} is missing: gossip-price publish makes an archive`)
  }
  const versions = await archive.read(VERSIONS)
  // Without versions that lead to the pinned one, all else can still be compared.
  const trusted = (await faults.attempt(VERSIONS, () => trustIn(versions?.toString(), named, pin))) ?? {}
  if (versions === undefined) faults.set(VERSIONS, 'it is missing')
  else if (!faults.has(VERSIONS)) {
    await faults.attempt(VERSIONS, () => faults.compare(VERSIONS, versions, versionsText(versions.toString(), trusted)))
  }
  const index = await faults.attempt(DAY_INDEX, () => readIndex(indexBytes.toString(), trusted.network))
  const network = trusted.network ?? index?.network
  if (network === undefined) return undefined

  const verifier = new ArchiveVerifier(network, trusted)
  const { days, others } = await archive.days(network)
  for (const path of others) faults.set(path, 'it does not belong to an archive')
  const ids = new Map<ArchivedDay, DayRecordId>()
  /** The files of days whose pairs do not give all prices, although each of them is valid. */
  const incomplete = new Map<DayNumber, readonly VerifiedFile[]>()
  const filesByDay = Map.groupBy(days, ({ day }) => day)
  for (const [day, files] of filesByDay) {
    const verified: VerifiedFile[] = []
    for (const file of files) {
      const bytes = (await archive.read(file.path)) ?? Buffer.of()
      const made = await faults.attempt(file.path, () => verifier.file(file.pair, day, bytes.toString()))
      if (made === undefined) continue
      verified.push(made)
      ids.set(file, recordId(made.record))
      faults.compare(file.path, bytes, made.text)
    }
    if (!files.some(({ path }) => faults.has(path)) && !isComplete(verified)) incomplete.set(day, verified)
  }
  if (index === undefined) return undefined

  const pairs = [...new Set(days.map(({ pair }) => pair))].toSorted()
  const idsOfFiles = Object.fromEntries(Array.from(ids, ([{ day }, id]) => [day, id]))
  const makeWith = (own: DayIndex['days']) =>
    faults.attempt(DAY_INDEX, () => verifier.indexText({ ...index, pairs, days: own }))
  // If it is not the index that the newest record proves, the files can still be the ones.
  const made = (await makeWith(index.days)) ?? (await makeWith({ ...index.days, ...idsOfFiles }))
  if (made !== undefined) faults.compare(DAY_INDEX, indexBytes, made.text)
  const proven = made === undefined ? index : readIndex(made.text, network)
  for (const [{ path, day }, id] of ids) {
    if (proven.days[day] === undefined) faults.set(path, 'the index does not have this day')
    else if (proven.days[day] !== id) faults.set(path, 'its record is not the one that was signed')
  }
  for (const day of daysOf(proven)) {
    const files = filesByDay.has(day) ? incomplete.get(day) : []
    if (files !== undefined) findMissing(proven, day, files, faults)
  }
  return { index: proven, unproven: made?.unproven ?? [], rules: verifier.rules(proven) }
}

/** Finds what a day with these files lacks. A pair need not have been there on every day. */
function findMissing(
  { network, pairs }: DayIndex,
  day: DayNumber,
  files: readonly VerifiedFile[],
  faults: Faults,
): void {
  const missing = pairs.filter((pair) => !files.some((file) => file.pair === pair))
  const parts = files.filter(({ isWhole }) => !isWhole)
  for (const pair of missing) faults.set(dayFile(pair, day, network), 'it is missing')
  for (const { pair } of parts) faults.set(dayFile(pair, day, network), 'it does not have all rounds in order')
  // Indexes of commit d2fea960 lack pairs that the network has removed before they had a price.
  const priced = files.filter(({ rounds }) => rounds.some(({ ids }) => ids.length > 0)).length
  if (missing.length > 0 || parts.length > 0 || files[0]?.record.closes.length === priced) return
  faults.set(DAY_INDEX, `it lacks a pair that the network had on ${dayText(day, network)}`)
}
