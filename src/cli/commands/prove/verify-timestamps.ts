import { join } from 'node:path'
import { parseOption } from '../../../config/config.ts'
import { VARIABLES } from '../../../config/variables.ts'
import { loadSecp256k1 } from '../../../keys/native-secp256k1.ts'
import { InvalidDataError, toInvalidDataError } from '../../../lib/errors.ts'
import { formatCount, formatList, escapeUnprintable, formatUtcTime } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { type DayIndex, DAY_INDEX_PATH, getIndexDays } from '../../../protocol/days/day-files.ts'
import { type DayNumber, type DayRules, formatDay } from '../../../protocol/days/day-record.ts'
import { getTimestampRoots } from '../../../protocol/timestamps/authorities.ts'
import {
  TIMESTAMPS_DIRECTORY,
  type TimestampSource,
  findTimestamps,
} from '../../../protocol/timestamps/day-timestamps.ts'
import { UnknownAuthorityError } from '../../../protocol/timestamps/timestamp-error.ts'
import {
  type DatedRecord,
  type TimestampVerifierOptions,
  verifyRecordTimestamps,
  describeTimestamps,
  verifyDayTimestamp,
} from '../../../protocol/timestamps/verify-timestamps.ts'
import { type FoundRecord, findConflictingRecords, locateRecords } from '../../../receipts/conflicting-records.ts'
import { ArchiveDirectory } from '../../../archive/archive-directory.ts'
import { CommandError } from '../../errors.ts'
import { type JsonFlag, printLines, printNote, printResult } from '../../output/terminal.ts'

export interface TimestampFlags extends JsonFlag {
  /** A directory with stamps that somebody has kept. */
  readonly stamps?: string
  readonly stampRoots?: string
}

/** One changed record changes all later ones. */
const SHOWN_DAYS = 3

/** Notices another past: two records of one day, among all that a command verifies, and the stamps that somebody has kept. */
export class DayRecordComparison {
  readonly timestampTrust: TimestampVerifierOptions
  readonly #flags: TimestampFlags
  readonly #found: FoundRecord[] = []
  /** The days that kept stamps prove, by network. */
  readonly #kept = new Map<string, ReadonlySet<DayNumber>>()

  /** @throws {ConfigError} */
  constructor(flags: TimestampFlags) {
    const { stampRoots: file } = flags
    this.#flags = flags
    const others = file === undefined ? [] : parseOption('--stamp-roots', file, VARIABLES.stampRoots)
    this.timestampTrust = { subtle: crypto.subtle, roots: getTimestampRoots(others), curve: loadSecp256k1().curve }
  }

  /** Verifies the stamps that a database or an archive has of some records. @param ids - of the records, by day */
  async verifyTimestamps(
    ids: DayIndex['days'],
    source: TimestampSource,
    rules: DayRules,
  ): Promise<readonly DatedRecord[]> {
    const stamps = await findTimestamps(getIndexDays({ days: ids }), source)
    const records = Object.entries(ids).map(([name, id]) => {
      const day = Number(name) as DayNumber
      return { day, id, stamp: stamps.get(day) }
    })
    return verifyRecordTimestamps(records, rules, this.timestampTrust)
  }

  /** Takes records that count for the reader. */
  async addRecords(place: string, records: readonly DatedRecord[], rules: DayRules): Promise<void> {
    const { stamps: directory } = this.#flags
    const { network } = rules
    const kept = directory === undefined ? undefined : (this.#kept.get(network) ?? (await this.#read(directory, rules)))
    this.#note(place, records, network)
    if (kept === undefined) return
    const { length } = records.filter(({ day }) => kept.has(day))
    if (length === 0) process.exitCode ??= EXIT_CODES.notVerified
    const days =
      records.length === 0 ? 'it has no signed day' : `${length} of its ${formatCount(records.length, 'signed day')}`
    printNote(`${place}: ${length === 0 ? 'NOT compared' : 'compared'} with the timestamps in ${directory}: ${days}`)
  }

  /** Prints the days that have several records, and sets the exit code. @returns how many there are */
  reportConflicts(): number {
    const conflicts = findConflictingRecords(this.#found).map((found) => {
      // Each record is listed once, with its earliest timestamp.
      const records = Array.from(Map.groupBy(found, ({ id }) => id).values(), (same) => same.reduce(earlier))
      return records as [FoundRecord, ...FoundRecord[]]
    })
    if (conflicts.length > 0) process.exitCode = EXIT_CODES.failed
    const { json = false } = this.#flags
    for (const records of json ? conflicts : conflicts.slice(0, SHOWN_DAYS)) {
      const [{ network, name }] = records
      const fault = `the signers of ${network} have signed ${records.length} records of ${name}`
      const listed = records.map((each) => Object.assign({ file: each.place }, toTimestampJson(each)))
      const lines = [`ANOTHER PAST: ${fault}`, ...records.map(describeRecord)].map(escapeUnprintable)
      printResult({ json }, { kind: 'another-past', valid: false, fault, records: listed }, lines)
    }
    const more = conflicts.length - SHOWN_DAYS
    if (!json && more > 0) printLines([`ANOTHER PAST of ${formatCount(more, 'later day')}, too: --json lists them`])
    return conflicts.length
  }

  #note(place: string, records: readonly DatedRecord[], network: string): void {
    for (const record of locateRecords(records, place, network)) this.#found.push(record)
  }

  /** Reads an archive, or a directory with only the files of stamps. */
  async #read(directory: string, rules: DayRules): Promise<ReadonlySet<DayNumber>> {
    const { network } = rules
    const archive = new ArchiveDirectory(directory)
    const isArchive = (await archive.getTimestampSource(network).listDays()).length > 0
    const source = archive.getTimestampSource(network, isArchive ? TIMESTAMPS_DIRECTORY : '.')
    const days = await source.listDays()
    if (days.length === 0) {
      throw new CommandError(
        `${directory} has no timestamps: specify an archive, or a directory with DATE.json and DATE.tsr`,
      )
    }
    const own: DatedRecord[] = []
    const faults = new Map<DayNumber, string>()
    for (const day of days) {
      const stamp = (await source.read(day)) ?? { text: '', token: '' }
      const found = await verifyDayTimestamp(stamp, rules, this.timestampTrust).catch(toInvalidDataError)
      if ('isSigned' in found && found.isSigned) own.push(found)
      const fault = found instanceof InvalidDataError ? found : found.problem
      if (fault !== undefined) faults.set(day, fault.message)
    }
    for (const [reason, same] of Map.groupBy(faults.keys(), (day) => faults.get(day))) {
      process.exitCode ??= EXIT_CODES.notVerified
      printNote(
        `${directory}: no valid timestamp for ${formatList(same.map((day) => formatDay(day, network)))}: ${reason}`,
      )
    }
    // Nobody has signed the index: its ids count as far as a stamp contains them.
    const others = Object.entries(await source.readHistory()).filter(
      ([day]) => !days.includes(Number(day) as DayNumber),
    )
    const dated = await this.verifyTimestamps(Object.fromEntries(others), source, rules)
    const covered = dated.filter(({ stamp }) => stamp !== undefined)
    this.#note(directory, own, network)
    this.#note(join(directory, DAY_INDEX_PATH), covered, network)
    const kept = new Set([...own, ...covered].map(({ day }) => day))
    this.#kept.set(network, kept)
    return kept
  }
}

/** Since when these records are certain, a phrase each. */
export function describeRecordTimestamps(records: readonly DatedRecord[]): readonly string[] {
  const { texts, faults } = describeTimestamps(records, {
    singular: 'the record',
    plural: 'the records',
    formatTime: minuteText,
  })
  if (!records.some(({ problem: fault }) => fault instanceof UnknownAuthorityError)) return [...texts, ...faults]
  return [...texts, ...faults, 'if you trust this authority, pass its certificate with --stamp-roots FILE']
}

export function toTimestampJson({ name, id, stamp, isLate = false, problem: fault }: DatedRecord): object {
  const found = stamp && { time: new Date(stamp.timeMs).toISOString(), authority: stamp.authority, late: isLate }
  return { day: name, record: id, stamp: found ?? null, fault: fault?.message }
}

function describeRecord({ id, place, stamp }: FoundRecord): string {
  const since = stamp && `existed on ${minuteText(stamp.timeMs)}, according to a timestamp from ${stamp.authority}`
  return `  ${id} in ${place}: ${since ?? 'no valid timestamp'}`
}

function earlier(a: FoundRecord, b: FoundRecord): FoundRecord {
  return (b.stamp?.timeMs ?? Infinity) < (a.stamp?.timeMs ?? Infinity) ? b : a
}

/** As 2026-12-22 00:13 UTC. */
function minuteText(ms: number): string {
  return `${formatUtcTime(ms).slice(0, 16).replace('T', ' ')} UTC`
}
