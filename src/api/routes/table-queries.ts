/** Helpers for the routes that read prices from the database. */
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { CommittedRow, PriceReader } from '../../db/read/price-reader.ts'
import { type StatementId, isStatementId } from '../../protocol/statement.ts'
import { HttpProblem, createParameterProblem } from '../problem.ts'
import type { ApiRequest, Route } from '../route.ts'
import { EXPENSIVE_REQUEST_COST } from '../server/access-control.ts'

export const TABLE_ROUTE_DEFAULTS = {
  errorStatuses: [404, 503],
  cost: EXPENSIVE_REQUEST_COST,
  allowsCrossOrigin: true,
} as const satisfies Partial<Route>

/** For the routes that return status 409 if the price exists, but can't be provided in the requested form. */
export const ERROR_STATUSES_WITH_CONFLICT = [...TABLE_ROUTE_DEFAULTS.errorStatuses, 409]

/** @throws {HttpProblem} with status 404 on a bootstrap node, which has no database */
export function requireTable(prices: PriceReader | undefined): PriceReader {
  if (prices !== undefined) return prices
  throw new HttpProblem(404, 'A bootstrap node has no prices: send the request to a gossip node.')
}

/** A `catch` callback for routes that can respond without the database. It returns an outage error, and rethrows any other. */
export function catchUnavailable(error: unknown): TableUnavailableError {
  if (error instanceof TableUnavailableError) return error
  throw error
}

/**
 * Reads the row that a request's `id` parameter identifies.
 *
 * @throws {HttpProblem} unless exactly one row matches
 */
export async function readRequestedRow(
  prices: PriceReader | undefined,
  { parameters }: ApiRequest,
): Promise<CommittedRow> {
  const id = await resolveStatementId(prices, parameters)
  const row = await requireTable(prices).findPrice(id)
  if (row === undefined) throw new HttpProblem(404, 'The table has no price with this id.')
  return row
}

/**
 * Resolves a request's `id` parameter, which may be only a prefix, to a complete id.
 *
 * @param pendingIds - the ids of statements that are not in the table yet, to be searched as well
 * @throws {HttpProblem} unless exactly one id starts with the prefix
 */
export async function resolveStatementId(
  prices: PriceReader | undefined,
  { id = '' }: ApiRequest['parameters'],
  pendingIds: readonly string[] = [],
): Promise<StatementId> {
  // The table stores ids in lowercase.
  const prefix = id.toLowerCase()
  if (isStatementId(prefix)) return prefix

  const matches = new Set(pendingIds.filter(isStatementId).filter((pendingId) => pendingId.startsWith(prefix)))
  const committedIdsOrError = await requireTable(prices).findIdsByPrefix(prefix).catch(catchUnavailable)
  if (committedIdsOrError instanceof Error) {
    // A pending statement can be found even while the database is down.
    if (matches.size === 0) throw committedIdsOrError
  } else {
    for (const committedId of committedIdsOrError) matches.add(committedId)
  }

  const [match] = matches
  if (match === undefined) throw new HttpProblem(404, `No id begins with ${prefix}.`)
  if (matches.size > 1) {
    throw createParameterProblem('id', `several ids begin with it, so give more digits: ${[...matches].join(', ')}`)
  }
  return match
}
