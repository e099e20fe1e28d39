/**
 * No signed version records the quorum that a network had before its first one, so `verify --pin` infers it from that
 * version. These functions recognize and explain the findings that may be due to that assumption.
 */
import type { SignedRecords } from '../../../db/verify/signed-records.ts'
import type { InvalidRow } from '../../../db/verify/validate-row.ts'
import type { RawRow } from '../../../db/write/raw-row.ts'
import { formatUtcTime } from '../../../lib/text.ts'
import { ANCESTOR_DELAY_DAYS, getFirstRoundOfDay } from '../../../protocol/days/day-record.ts'
import type { Round } from '../../../protocol/statement.ts'
import { type TrustSettings, type TrustedVersions, createTrust } from '../../../protocol/trust/trust.ts'
import { classifyRejection } from '../../../protocol/trust/unknown-quorum.ts'

/** Returns whether any lower quorum before the first version would explain an invalid row. The repair script then deletes nothing. */
export function hasEarlierRowBelowQuorum(
  invalidRows: readonly InvalidRow[],
  page: readonly RawRow[],
  trusted: TrustSettings,
): boolean {
  const trust = createTrust(trusted)
  const problemsByPlace = new Map(invalidRows.map(({ row, faults }) => [row.place, faults]))
  return page.some(({ place, round, signerCount }) => {
    const problems = problemsByPlace.get(place)
    if (problems === undefined) return false
    return classifyRejection(problems, Number(signerCount), trust.at(Number(round) as Round)) !== 'invalid'
  })
}

/** Returns whether the record of a day was rejected, and was due before the first version. */
export function hasEarlierRejectedDay(records: readonly SignedRecords[], trusted: TrustSettings): boolean {
  const firstRound = getFirstSignedRound(trusted)
  return records.some(({ problems, rules }) =>
    problems.some(({ code, day }) => code === 'false-record' && getFirstRoundOfDay(day + 1, rules) < firstRound),
  )
}

export function explainEarlierQuorum(trusted: TrustedVersions): string {
  const time = formatUtcTime(getFirstSignedRound(trusted) * trusted.intervalMs)
  return (
    `rows and days before ${time} were checked against a quorum that was inferred from the first signed change. If that change raised it, ` +
    `they may be genuine. To check them, replace --pin with --to ${time}, the lowest earlier quorum as --threshold, ` +
    'and all current and former signers, each with its rounds, as --signers. ' +
    `To check only the later rows, keep --pin and add --from ${time}. ` +
    `A genuine record of an earlier day is reported until a later record confirms it, after ${ANCESTOR_DELAY_DAYS} days`
  )
}

/** Without `--pin` this is 0, so that no round is earlier. */
function getFirstSignedRound({ versions }: TrustSettings): number {
  return versions?.[0]?.version.firstRound ?? 0
}
