import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { asSentence, parseJson, printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { type DayIndex, DAY_INDEX, VERSIONS, dayFile, daysOf } from '../protocol/days/day-files.ts'
import { type DayNumber, type DayRecordId, type DayRules, dayText } from '../protocol/days/day-record.ts'
import { isCompleteDay } from '../protocol/days/verify-day.ts'
import { STAMPS, STAMP_LIST, stampFiles, stampListText } from '../protocol/stamps/day-stamps.ts'
import { type DatedRecord, isDamaged } from '../protocol/stamps/verify-stamps.ts'
import { ArchiveVerifier, type VerifiedFile, readIndex, versionsText } from '../verify/archive.ts'
import type { ValidationData } from '../verify/validation-data.ts'
import { type ArchivedDay, ArchiveDirectory } from './archive-directory.ts'
import { type ArchiveTrust, describeDays, trustIn } from './archive-trust.ts'
import { CommandError } from './failure.ts'
import { jsonLine } from './terminal.ts'
import { type PastComparison, dateDays, stampJson, stampNotes } from './verify-stamps.ts'

/** By path. */
type Faults = Map<string, string>

/**
 * Makes every file of an archive again from what was verified, compares all bytes, and prints the files that differ. The exit
 * code is 1 if one does.
 */
export async function verifyArchive(
  directory: string,
  { json, past, ...trust }: ArchiveTrust & { readonly json: boolean; readonly past: PastComparison },
): Promise<void> {
  const archive = new ArchiveDirectory(directory)
  const faults: Faults = new Map()
  const found = await findFaults(archive, trust, faults)
  const dated = found === undefined ? [] : await verifyStamps(archive, found, { past, faults })
  for (const [path, message] of [...faults].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const file = archive.pathOf(path)
    process.stdout.write(
      json ? jsonLine({ file, valid: false, fault: message }) : `${printable(file)}: INVALID: ${message}\n`,
    )
  }
  if (faults.size > 0 || found === undefined) {
    process.exitCode = EXIT.failed
    if (!json) {
      process.stderr.write(
        'Move these files to another directory, and run gossip-price publish, which writes what is missing. Keep them until it ' +
          'has: they can be the last copies.\n',
      )
    }
    return
  }
  const { network, pairs, days } = found.index
  const { text, gaps } = describeDays(found.index, found.unproven)
  process.stdout.write(
    json
      ? jsonLine({
          file: directory,
          valid: true,
          network,
          pairs,
          days: Object.keys(days).length,
          notProven: gaps,
          stamps: dated.map(stampJson),
        })
      : `${printable(directory)}: valid: ${text}. It does not prove ${gaps.join('; ')}\n${printable(stampNotes(dated).map(asSentence).join(' '))}\n`,
  )
}

interface ReadArchive {
  readonly index: DayIndex
  /** The days that it does not prove yet. */
  readonly unproven: readonly DayNumber[]
  readonly rules: DayRules
}

/** Stamps of authorities or signers that the reader does not know are no faults. @returns all days */
async function verifyStamps(
  archive: ArchiveDirectory,
  { index: { network, days }, rules }: ReadArchive,
  { past, faults }: { readonly past: PastComparison; readonly faults: Faults },
): Promise<readonly DatedRecord[]> {
  // Its days are not known to be signed.
  if (faults.has(DAY_INDEX)) return []
  const source = archive.stamps(network)
  const records = Object.entries(days).map(([day, id]) => ({ day: Number(day) as DayNumber, id }))
  const dated = await dateDays(records, source, { rules, trust: past.trust })
  await past.add(archive.pathOf(''), dated, rules)
  const stamped = await source.days()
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
  return dated
}

/** @returns undefined if the index cannot be read */
async function findFaults(
  archive: ArchiveDirectory,
  trust: ArchiveTrust,
  faults: Faults,
): Promise<ReadArchive | undefined> {
  const { curve } = loadSecp256k1()
  const attempt = async <T>(path: string, action: () => T | Promise<T>): Promise<T | undefined> => {
    try {
      return await action()
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      faults.set(path, error.message)
      return undefined
    }
  }
  const compare = (path: string, bytes: Buffer, text: string): void => {
    if (bytes.equals(Buffer.from(text))) return
    const isSpaced = JSON.stringify(JSON.parse(bytes.toString())) === text
    faults.set(
      path,
      isSpaced
        ? 'its content is right, but an editor or a copy has added spaces or line ends: gossip-price publish removes them'
        : 'it has other bytes than what was signed',
    )
  }

  const indexBytes = await archive.read(DAY_INDEX)
  if (indexBytes === undefined) {
    throw new CommandError(`${archive.pathOf(DAY_INDEX)} is missing: gossip-price publish makes an archive`)
  }
  const versions = await archive.read(VERSIONS)
  // Without versions that lead to the pinned one, all else can still be compared.
  const trusted: ValidationData = (await attempt(VERSIONS, () => trustIn(versions?.toString(), trust))) ?? {}
  if (versions === undefined) faults.set(VERSIONS, 'it is missing')
  else if (!faults.has(VERSIONS)) {
    await attempt(VERSIONS, () => compare(VERSIONS, versions, versionsText(versions.toString(), { curve, trusted })))
  }
  const index = await attempt(DAY_INDEX, () => readIndex(indexBytes.toString(), trusted.network))
  const network = trusted.network ?? index?.network
  if (network === undefined) return undefined

  const verifier = new ArchiveVerifier(network, { curve, trusted })
  const { days, others } = await archive.days(network)
  for (const path of others) faults.set(path, 'it does not belong to an archive')
  const ids = new Map<ArchivedDay, DayRecordId>()
  const incomplete = new Map<DayNumber, readonly VerifiedFile[]>()
  for (const [day, files] of Map.groupBy(days, (file) => file.day)) {
    const verified: VerifiedFile[] = []
    for (const file of files) {
      const bytes = (await archive.read(file.path)) ?? Buffer.of()
      const made = await attempt(file.path, () => verifier.file(file.pair, day, bytes.toString()))
      if (made === undefined) continue
      verified.push(made)
      ids.set(file, made.id)
      compare(file.path, bytes, made.text)
    }
    const [first] = verified
    const hasFaults = files.some(({ path }) => faults.has(path))
    if (!hasFaults && first !== undefined && !isCompleteDay(first.record.prices, verified))
      incomplete.set(day, verified)
  }
  if (index === undefined) return undefined

  const pairs = [...new Set(days.map(({ pair }) => pair))].toSorted()
  const idsByDay = Object.fromEntries(Array.from(ids, ([{ day }, id]) => [day, id]))
  // If it is not the index that the newest record proves, the files can still be the ones.
  const made =
    (await attempt(DAY_INDEX, () => verifier.indexText({ ...index, pairs }))) ??
    (await attempt(DAY_INDEX, () => verifier.indexText({ ...index, pairs, days: { ...index.days, ...idsByDay } })))
  if (made !== undefined) compare(DAY_INDEX, indexBytes, made.text)
  const proven = made === undefined ? index : readIndex(made.text, network)
  compareRecords(ids, proven, faults)
  findMissing(incomplete, { index: proven, days, faults })
  return { index: proven, unproven: made?.unproven ?? [], rules: verifier.rules(proven) }
}

function compareRecords(ids: ReadonlyMap<ArchivedDay, DayRecordId>, { days }: DayIndex, faults: Faults): void {
  for (const [{ path, day }, id] of ids) {
    const signed: DayRecordId | undefined = days[day]
    if (signed === undefined) faults.set(path, 'the index does not have this day')
    else if (signed !== id) faults.set(path, 'its record is not the one that was signed')
  }
}

/**
 * Finds what days lack. A pair need not have been there on every day.
 *
 * @param incomplete - the files of days whose pairs do not give all prices, although each of them is valid
 */
function findMissing(
  incomplete: ReadonlyMap<DayNumber, readonly VerifiedFile[]>,
  { index, days, faults }: { readonly index: DayIndex; readonly days: readonly ArchivedDay[]; readonly faults: Faults },
): void {
  const known = new Set(days.map(({ day }) => day))
  const paths = new Set(days.map(({ path }) => path))
  for (const day of daysOf(index)) {
    const files = incomplete.get(day) ?? []
    if (files.length === 0 && known.has(day)) continue
    const missing = index.pairs.map((pair) => dayFile(pair, day, index.network)).filter((path) => !paths.has(path))
    const parts = files.filter(({ isWhole }) => !isWhole)
    for (const path of missing) faults.set(path, 'it is missing')
    for (const { pair } of parts) faults.set(dayFile(pair, day, index.network), 'it does not have all rounds in order')
    // Indexes of commit d2fea960 lack pairs that the network has removed before they had a price.
    const priced = files.filter(({ rounds }) => rounds.some(({ ids }) => ids.length > 0)).length
    if (missing.length > 0 || parts.length > 0 || files[0]?.record.closes.length === priced) continue
    faults.set(DAY_INDEX, `it lacks a pair that the network had on ${dayText(day, index.network)}`)
  }
}
