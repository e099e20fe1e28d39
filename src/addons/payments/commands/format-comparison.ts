import { formatCount } from '../../../lib/text.ts'
import type { ComparedRow, SheetComparison } from '../proof/compare-sheets.ts'

/** More rows would push the verdict, which comes first, off the screen. */
const MAX_PRINTED_ROWS = 10

/** Returns the lines that `gossip-price verify --table` prints below a proof's verdict. */
export function formatSheetComparison(comparison: SheetComparison | undefined): readonly string[] {
  if (comparison === undefined) return []
  const { sentence, rows, isRight, scope = [] } = comparison
  const relevantRows = isRight ? rows : rows.filter(({ state }) => state !== 'right')

  const lines = [sentence, ...relevantRows.slice(0, MAX_PRINTED_ROWS).map(formatRow)]
  const omittedCount = relevantRows.length - MAX_PRINTED_ROWS
  if (omittedCount > 0) {
    lines.push(`  and ${formatCount(omittedCount, 'more row')}: --json and the /check page list them all`)
  }
  return isRight ? [...lines, ...scope] : lines
}

function formatRow({ state, place, text }: ComparedRow): string {
  return state === 'right' ? `  ${place}: ${text}` : `  ${state.toUpperCase()}: ${place}: ${text}`
}
