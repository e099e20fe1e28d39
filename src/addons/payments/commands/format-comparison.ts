import { formatCount } from '../../../lib/text.ts'
import type { SheetComparison } from '../proof/compare-sheets.ts'
import type { ComparedRow } from '../proof/compared-row.ts'
import type { ListedPayment } from '../proof/listed-payments.ts'

/** More rows would push the verdict, which comes first, off the screen. */
const MAX_PRINTED_ROWS = 10

const PRINT_ORDER: readonly ListedPayment['status'][] = ['unproven', 'provisional', 'proven']

/** Returns the lines that `gossip-price verify --table` prints below a proof's verdict. */
export function formatSheetComparison(comparison: SheetComparison | undefined): readonly string[] {
  if (comparison === undefined) return []
  const { sentence, rows, isRight, scope = [] } = comparison
  const relevantRows = isRight ? listUnprovenFirst(rows) : listProblems(rows)

  const lines = [sentence, ...relevantRows.slice(0, MAX_PRINTED_ROWS).map(formatRow)]
  const omittedCount = relevantRows.length - MAX_PRINTED_ROWS
  if (omittedCount > 0) {
    const omittedRows = formatCount(omittedCount, isRight ? 'more row' : 'more problem')
    lines.push(`  and ${omittedRows}: --json and the /check page list them all`)
  }
  return isRight ? [...lines, ...scope] : lines
}

/** What makes a table invalid comes before what is only doubtful. */
function listProblems(rows: readonly ComparedRow[]): readonly ComparedRow[] {
  const problems = rows.filter(({ state }) => state !== 'right')
  return problems.toSorted((a, b) => Number(a.state === 'unconfirmed') - Number(b.state === 'unconfirmed'))
}

/** The table's author chooses the order of its rows, and could otherwise hide an unproven value behind proven ones. */
function listUnprovenFirst(rows: readonly ComparedRow[]): readonly ComparedRow[] {
  return PRINT_ORDER.flatMap((status) => rows.filter(({ payment }) => (payment?.status ?? 'proven') === status))
}

function formatRow({ state, place, text }: ComparedRow): string {
  return state === 'right' ? `  ${place}: ${text}` : `  ${state.toUpperCase()}: ${place}: ${text}`
}
