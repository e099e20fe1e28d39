import { groupBy } from '../lib/group-by.ts'
import type { PriceStatement } from './statement.ts'

interface StatementWithId {
  readonly id: string
  readonly statement: Pick<PriceStatement, 'price' | 'source'>
}

/**
 * The statement whose price is that of its round: of the undisputed ones of a pair, each given once, the median, or the
 * lower one of two. Of several sources, the one with the most statements counts.
 */
export function selectMedianStatement<T extends StatementWithId>(statements: readonly T[]): T | undefined {
  const sources = groupBy(statements, ({ statement }) => statement.source)
  const [largest] = [...sources].toSorted(([a, first], [b, second]) => second.length - first.length || (a < b ? -1 : 1))
  const ordered = (largest?.[1] ?? []).toSorted(
    (a, b) => Number(a.statement.price - b.statement.price) || (a.id < b.id ? -1 : 1),
  )
  return ordered[Math.floor((ordered.length - 1) / 2)]
}
