/**
 * Decides which rows an audit of a period has to check. Some views select rows by their time, and others by their round. Either
 * column may be forged, so a row is checked if either of them belongs to the period.
 *
 * In the SQL, $1 is `fromMs`, $2 is `toMs` and $3 is `network`. Each of them may be null.
 */
import { escapeLiteral } from 'pg'
import { sqlTimestamp } from '../write/price-sql.ts'
import type { RawRow } from '../write/raw-row.ts'

/** The period and the network that the user has asked for. */
export interface RowRange {
  /** The start of the period, in milliseconds since the Unix epoch. */
  readonly fromMs?: number | undefined
  /** The exclusive end of the period. */
  readonly toMs?: number | undefined
  readonly network?: string | undefined
}

/** The rounds of one network that the views show for a period. A bound is null if the period is open at that end. */
export interface NetworkRounds {
  readonly network: string
  readonly firstRound: number | null
  /** The first round after the period. */
  readonly endRound: number | null
}

/** A range with its rounds, as `RowReader.select` returns it. A range without a period has no rounds. */
export interface RowSelection extends RowRange {
  readonly rounds?: readonly NetworkRounds[] | undefined
}

export function hasPeriod({ fromMs, toMs }: RowRange): boolean {
  return fromMs !== undefined || toMs !== undefined
}

/**
 * Finds the {@link NetworkRounds}, using the same round lengths as the views. `daily_prices` shows the rounds that start in the
 * period. `price_rounds` can also show the round before them, if one of its rows was observed in the period.
 */
export const FIND_ROUNDS_SQL = `
SELECT network, (first_round - shows_earlier_round::integer)::float8 AS "firstRound", end_round::float8 AS "endRound"
FROM (
  SELECT
    network,
    ceil($1::bigint / (interval_seconds * 1000))::bigint AS first_round,
    ceil($2::bigint / (interval_seconds * 1000))::bigint AS end_round
  FROM public.networks
  WHERE network = coalesce($3::text, network) AND interval_seconds > 0 AND interval_seconds < 'Infinity'
) AS bounds
CROSS JOIN LATERAL (
  SELECT EXISTS (
    SELECT FROM public.prices
    WHERE prices.network = bounds.network AND round = first_round - 1
      AND observed_time >= ${sqlTimestamp('$1')} AND ($2::bigint IS NULL OR observed_time < ${sqlTimestamp('$2')})
  )
) AS earlier (shows_earlier_round)`

const IS_OBSERVED_IN_PERIOD = `
  ($1::bigint IS NULL OR observed_time >= ${sqlTimestamp('$1')}) AND ($2::bigint IS NULL OR observed_time < ${sqlTimestamp('$2')})`

/** The condition for a selection. A row without a valid time or network is always included, so that it gets reported. */
export function sqlIsSelected({ rounds = [] }: RowSelection): string {
  const reasons = [IS_OBSERVED_IN_PERIOD, 'isfinite(observed_time) IS NOT TRUE', ...rounds.map(sqlIsInRounds)]
  return `(${reasons.join(' OR ')}) AND ($3::text IS NULL OR rows.network IS NULL OR rows.network = $3)`
}

/** The bounds are constants, because joining `networks` for each row would make an audit several times slower. */
function sqlIsInRounds({ network, firstRound, endRound }: NetworkRounds): string {
  const conditions: string[] = []
  if (firstRound !== null) conditions.push(`rows.round >= ${firstRound}`)
  if (endRound !== null) conditions.push(`rows.round < ${endRound}`)
  conditions.push(`rows.network = ${escapeLiteral(network)}`)
  return `(${conditions.join(' AND ')})`
}

/**
 * Returns whether a row was selected only because of its round. Valid rows are too, if the period starts or ends within their round.
 * They are checked like all others, but don't count as rows of the period.
 */
export function isObservedOutside({ fromMs = -Infinity, toMs = Infinity }: RowRange, row: RawRow): boolean {
  const observedMs = Number.parseFloat(row.observedMs ?? '')
  return Number.isFinite(observedMs) && (observedMs < fromMs || observedMs >= toMs)
}
