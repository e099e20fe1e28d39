import { millisecondsOf } from './price-sql.ts'

/** Inserts the stamp of the day $2 of the network $1: its text $3, its token $4 in base64, and its time $5 in milliseconds. */
export const INSERT_STAMP = `-- name: insert_stamp
INSERT INTO public.day_stamps (network, day, signed, token, stamped_time)
VALUES ($1, $2, $3, decode($4, 'base64'), to_timestamp($5::float8 / 1000))
ON CONFLICT DO NOTHING`

/** Whether this role may read the stamps, and the database has their table. */
export const MAY_READ_STAMPS = `
SELECT coalesce(has_table_privilege(to_regclass('public.day_stamps'), 'SELECT'), false) AS may`

/** The days of the network $1 that have a stamp. */
export const READ_STAMPED_DAYS = `-- name: read_stamped_days
SELECT day, ${millisecondsOf('stamped_time')}::float8 AS "timeMs"
FROM public.day_stamps
WHERE network = $1
ORDER BY day`

export const READ_STAMP = `-- name: read_stamp
SELECT signed AS text, token FROM public.day_stamps WHERE network = $1 AND day = $2`

/** The records that the newest one of the network $1 contains. */
export const READ_HISTORY = `-- name: read_history
SELECT day, id
FROM public.signed_days
WHERE network = $1 AND day IN (
  SELECT jsonb_array_elements(history_days)::integer
  FROM (SELECT history_days FROM public.signed_days WHERE network = $1 ORDER BY day DESC LIMIT 1) AS newest
)`
