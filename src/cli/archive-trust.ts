import { counted, enumerated, parseJson } from '../lib/text.ts'
import { type DayIndex, daysOf } from '../protocol/days/day-files.ts'
import { type DayNumber, dayText } from '../protocol/days/day-record.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import type { ValidationData } from '../verify/validation-data.ts'
import { CommandError } from './failure.ts'
import { trustOf, versionsFrom } from './pinned-versions.ts'
import { thresholdOf } from './trust-flags.ts'

/** Whom a reader of an archive trusts: signers, or a version of the network that the archive has. */
export interface ArchiveTrust {
  readonly trusted: ValidationData
  readonly pin: VersionId | undefined
}

/**
 * Whose signatures count in an archive.
 *
 * @param versions - its file with the versions of the network
 * @throws {CommandError} when nobody is trusted
 * @throws {RangeError} when the versions do not lead to the pinned one
 */
export function trustIn(versions: string | undefined, { trusted, pin }: ArchiveTrust): ValidationData {
  if (pin === undefined) {
    if (trusted.signers !== undefined) return { ...trusted, minimumSigners: thresholdOf(trusted) }
    throw new CommandError(
      'name who signs the prices with --signers, as in GP_SIGNERS, or the fingerprint of the network with --pin',
    )
  }
  const chain = versionsFrom(parseJson(versions ?? ''), pin)
  if ('fault' in chain) throw new RangeError(`they do not lead to ${pin}: ${chain.fault}`)
  return trustOf(chain, trusted.network, pin)
}

/**
 * Which days an archive has, and what it cannot prove, a phrase each.
 *
 * @param unproven - days whose record only former signers have signed
 */
export function describeDays(
  { network, pairs, days }: DayIndex,
  unproven: readonly DayNumber[],
): { readonly text: string; readonly gaps: readonly string[] } {
  const numbers = daysOf({ days })
  const [first = 0 as DayNumber, last = 0 as DayNumber] = [numbers.at(0), numbers.at(-1)]
  const unsigned = Array.from({ length: last - first }, (_, index) => (first + index) as DayNumber).filter(
    (day) => days[day] === undefined,
  )
  const nameOf = (day: DayNumber): string => dayText(day, network)
  const gaps = [`prices after ${nameOf(last)}`]
  if (unproven.length > 0) {
    const names = enumerated(unproven.toSorted((a, b) => a - b).map(nameOf))
    gaps.unshift(`${names}, which former members have signed, until a later record contains them`)
  }
  if (unsigned.length > 0) gaps.unshift(`${enumerated(unsigned.map(nameOf))}, without a signed record`)
  return {
    text: `${counted(numbers.length, 'day')} of ${enumerated(pairs)} in ${network}, until ${nameOf(last)}`,
    gaps,
  }
}
