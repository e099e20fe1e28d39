/**
 * No signed version records the quorum that a network had before its first one, so `verify --pin` infers it from that
 * version. These functions recognize and explain the findings that may be due to that assumption.
 */
import type { SignedRecords } from '../../../db/verify/signed-records.ts'
import { type InvalidRow, hasOnlyTooFewSigners } from '../../../db/verify/validate-row.ts'
import type { RawRow } from '../../../db/write/raw-row.ts'
import { formatUtcTime } from '../../../lib/text.ts'
import { ANCESTOR_DELAY_DAYS, getFirstRoundOfDay } from '../../../protocol/days/day-record.ts'
import type { TrustSettings, TrustedVersions } from '../../../protocol/trust/trust.ts'

/** Returns whether a row from before the first version is invalid only because it has too few signatures. */
export function hasEarlierRowBelowQuorum(
  invalidRows: readonly InvalidRow[],
  page: readonly RawRow[],
  trusted: TrustSettings,
): boolean {
  const firstRound = getFirstSignedRound(trusted)
  const places = new Set(invalidRows.filter(hasOnlyTooFewSigners).map(({ row }) => row.place))
  return page.some(({ place, round }) => places.has(place) && Number(round) < firstRound)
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
