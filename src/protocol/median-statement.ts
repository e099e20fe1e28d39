import { groupBy } from '../lib/group-by.ts'
import type { PriceStatement } from './statement.ts'

interface StatementWithId {
  readonly id: string
  readonly statement: Pick<PriceStatement, 'price' | 'source'>
}

/**
 * Selects the statement that sets the price of a round. That is the median, or the lower of the middle two, so the round's price
 * is always one that was actually signed.
 *
 * @param statements - the undisputed statements of one pair in one round, without duplicates
 */
export function selectMedianStatement<T extends StatementWithId>(statements: readonly T[]): T | undefined {
  const sorted = sortRoundStatements(statements)
  return sorted[Math.floor((sorted.length - 1) / 2)]
}

/** Returns the statements that count for the price of a round, in the order in which a day's record lists them. */
export function sortRoundStatements<T extends StatementWithId>(statements: readonly T[]): readonly T[] {
  return selectMostCommonSource(statements).toSorted(compareByPriceThenId)
}

/** Prices from different sources are never mixed. The source with the most statements wins, or the first by name in a tie. */
function selectMostCommonSource<T extends StatementWithId>(statements: readonly T[]): readonly T[] {
  let bestSource = ''
  let bestGroup: readonly T[] = []
  for (const [source, group] of groupBy(statements, ({ statement }) => statement.source)) {
    const winsTie = group.length === bestGroup.length && source < bestSource
    if (group.length > bestGroup.length || winsTie) {
      bestSource = source
      bestGroup = group
    }
  }
  return bestGroup
}

function compareByPriceThenId(a: StatementWithId, b: StatementWithId): number {
  if (a.statement.price !== b.statement.price) return Number(a.statement.price - b.statement.price)
  return a.id < b.id ? -1 : 1
}
