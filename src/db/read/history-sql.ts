import { toHex } from '../../protocol/hex.ts'
import { type HistoryLeaf, type UtcDay, getUtcDayStartMs } from '../../protocol/history.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { sqlEpochMs, sqlTimestamp } from '../write/price-sql.ts'

// All of network $1, observed from $2 on and before $3, in milliseconds since the Unix epoch. Days are counted in seconds
// since then, so the time zone of the session does not matter. The rounds $4 to $5 hold all statements of those slots.
const WITHIN = `
  observed_time >= ${sqlTimestamp('$2')} AND observed_time < ${sqlTimestamp('$3')}`

// A row's id alone, and what says that its slot is disputed, so that an index has all that is needed.
export const SELECT_LEAVES = `
  SELECT
    id,
    observed_time,
    id IN (
      SELECT holder.id
      FROM public.equivocations
      JOIN public.prices AS holder USING (network, pair, round, first_signer)
      WHERE equivocations.network = $1 AND equivocations.round BETWEEN $4::bigint AND $5::bigint
    ) AS disputed
  FROM public.prices
  WHERE network = $1 AND ${WITHIN}
  UNION ALL
  SELECT id, observed_time, true AS disputed
  FROM public.equivocations
  WHERE network = $1 AND ${WITHIN}
    -- Nobody writes an id to both; who merges backups might.
    AND NOT EXISTS (SELECT FROM public.prices WHERE prices.id = equivocations.id)`

/**
 * Each day's leaves: before the day $6 in one hash, from then on one by one, each followed by the milliseconds of its day
 * at which it was observed, in four bytes. `previous_ms` is when the last statement before $2 was observed; so that it
 * comes even when no day has a leaf, the result then has a row without a day.
 */
export const READ_HISTORY_DAYS = `-- name: root_days
SELECT
  (
    SELECT ${sqlEpochMs('max(observed_time)')}::bigint
    FROM (
      ${(['prices', 'equivocations'] as const).map(selectNewestBefore).join('\n      UNION ALL\n      ')}
    ) AS newest
  ) AS previous_ms,
  day,
  leaves,
  CASE WHEN day < $6::integer THEN sha256(bytes) ELSE bytes END AS bytes,
  ${sqlEpochMs('newest')}::bigint AS newest_ms
FROM (
  SELECT
    day,
    count(*)::integer AS leaves,
    max(observed_time) FILTER (WHERE NOT disputed) AS newest,
    string_agg(
      decode(substr(id, 3), 'hex') || CASE WHEN disputed THEN '\\x01'::bytea ELSE '\\x00'::bytea END ||
        CASE WHEN day < $6::integer THEN ''::bytea
          ELSE int4send((extract(epoch FROM observed_time) * 1000 - day * 86400000::bigint)::integer)
        END,
      ''::bytea ORDER BY id COLLATE "C"
    ) AS bytes
  FROM (
    SELECT *, floor(extract(epoch FROM observed_time) / 86400)::integer AS day
    FROM (${SELECT_LEAVES}) AS leaves
  ) AS dated
  GROUP BY day
) AS days
RIGHT JOIN (VALUES (true)) AS always ON true
ORDER BY day`

function selectNewestBefore(table: 'prices' | 'equivocations'): string {
  return `SELECT max(observed_time) AS observed_time FROM public.${table}
      WHERE network = $1 AND observed_time < ${sqlTimestamp('$2')} AND observed_time >= 'epoch'`
}

/** A leaf, and when its statement was observed, milliseconds since the Unix epoch. */
export interface DatedLeaf extends HistoryLeaf {
  readonly observedMs: number
}

export interface HistoryDayRow {
  readonly previous_ms: string | null
  readonly day: UtcDay | null
  readonly leaves: number
  readonly bytes: Buffer | null
  readonly newest_ms: string | null
}

const ID_BYTES = 32
const TIME_AT = ID_BYTES + 1
const LEAF_BYTES = TIME_AT + 4

export function* decodeLeaves(day: UtcDay, bytes: Buffer): Iterable<DatedLeaf> {
  for (let at = 0; at < bytes.length; at += LEAF_BYTES) {
    yield {
      id: toHex(bytes.subarray(at, at + ID_BYTES)) as StatementId,
      disputed: bytes[at + ID_BYTES] === 1,
      observedMs: getUtcDayStartMs(day) + bytes.readInt32BE(at + TIME_AT),
    }
  }
}
