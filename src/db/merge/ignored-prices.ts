// A valid price doesn't count if its signed day omits it, or if its slot is disputed. A merge can cause either, on both sides.

import type { Client } from 'pg'

const IGNORED_PRICES = `
SELECT id, network, round FROM public.excluded_statements UNION SELECT id, network, round FROM public.equivocations`

const COUNT_NEWLY_IGNORED = `
SELECT count(*) FILTER (WHERE is_signed)::float8 AS omitted, count(*) FILTER (WHERE NOT is_signed)::float8 AS disputed
FROM (${IGNORED_PRICES} EXCEPT TABLE pg_temp.ignored_before) AS ignored, LATERAL (
  SELECT EXISTS (
    SELECT FROM public.signed_days WHERE network = ignored.network AND first_round <= ignored.round AND end_round > ignored.round
  ) AS is_signed
) AS day`

/** The numbers of prices that don't count, by cause. */
export interface IgnoredPrices {
  readonly omitted: number
  readonly disputed: number
}

/** Returns a function that counts the prices that have become ignored since this call. */
export async function watchIgnoredPrices(client: Client): Promise<() => Promise<IgnoredPrices>> {
  await client.query(`CREATE TEMPORARY TABLE ignored_before ON COMMIT DROP AS ${IGNORED_PRICES}`)
  return async () => (await client.query<IgnoredPrices>(COUNT_NEWLY_IGNORED)).rows[0] as IgnoredPrices
}
