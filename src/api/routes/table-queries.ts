import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { PriceReader } from '../../db/read/price-reader.ts'
import { type StatementId, isStatementId } from '../../protocol/statement.ts'
import { EXPENSIVE_REQUEST_COST } from '../server/access-control.ts'
import type { ApiRequest } from '../route.ts'
import { HttpProblem, createParameterProblem } from '../problem.ts'

/** What all routes have in common that query the table for prices. */
export const TABLE_ROUTE_DEFAULTS = {
  problems: [404, 503],
  cost: EXPENSIVE_REQUEST_COST,
  allowsOtherOrigins: true,
} as const

/** @throws {HttpProblem} 404 where there is no table */
export function requireTable(prices: PriceReader | undefined): PriceReader {
  if (prices !== undefined) return prices
  throw new HttpProblem(404, 'A bootstrap node has no prices: send the request to a gossip node.')
}

/** For `catch`, where an answer is possible without the database: the result is the error when that does not answer. */
export function catchUnavailable(error: unknown): TableUnavailableError {
  if (error instanceof TableUnavailableError) return error
  throw error
}

/**
 * The id that a request names, which may be its first digits.
 *
 * @param pending - ids of statements that are not in the table
 * @throws {HttpProblem} when no id begins with them, or several do
 */
export async function resolveStatementId(
  prices: PriceReader | undefined,
  { id = '' }: ApiRequest['parameters'],
  pending: readonly string[] = [],
): Promise<StatementId> {
  // Ids are lower case in the table.
  const digits = id.toLowerCase()
  if (isStatementId(digits)) return digits
  const uncommitted = pending.filter(isStatementId).filter((each) => each.startsWith(digits))
  const committed = await requireTable(prices).findIdsByPrefix(digits).catch(catchUnavailable)
  // Pending statements are found without the database, too.
  if (committed instanceof Error && uncommitted.length === 0) throw committed
  const [found, ...others] = new Set([...uncommitted, ...(committed instanceof Error ? [] : committed)])
  if (found === undefined) throw new HttpProblem(404, `No id begins with ${digits}.`)
  if (others.length > 0) {
    throw createParameterProblem('id', `several ids begin with it, give more digits: ${[found, ...others].join(', ')}`)
  }
  return found
}
