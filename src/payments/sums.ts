import { isDate } from './dates.ts'
import { SUM_WORD, plainHeading } from './headings.ts'
import { directionOf } from './line-types.ts'
import type { PaymentColumns } from './payment-columns.ts'
import type { Line } from './read-lines.ts'
import { isFilled, textOf } from './table.ts'

/** What else the label of a sum or balance has: its period, or its account. */
const ADDITION =
  /\b(?:grand|sub|net|opening|closing|starting|beginning|ending|end|ini[tcz]iale?|finale?|anterior|current|new|previous|running|account|wallet|all|(?:dai|week|month|quarter|year)(?:ly)?|day|monat|jahr|neuer|alter|as|for|of|per|am|zum|bis|at|on|in|out|du|de|au|[bc]|f|d|q|kw|eth|btc|received|sent|deposits|withdrawals|payments|income|expenses|einnahmen|ausgaben|start|period|the|(?:jan|febr?)(?:uary?)?|mar(?:ch|z)?|apr(?:il)?|ma[iy]|ju[nl][eiy]?|aug(?:ust)?|(?:sept?|o[ck]t|nov|de[cz])(?:(?:em|o)ber)?)\b|[^\p{L}]/gu

/**
 * Finds the lines with a balance, or with the sum of lines above them. A label alone says so only if it has no other words, since
 * "Balance of invoice 7" is a payment.
 *
 * @returns whether that is certain
 */
export function findSums(
  lines: readonly Line[],
  { time, amounts: columns }: PaymentColumns,
): ReadonlyMap<Line, boolean> {
  const found = new Map<Line, boolean>()
  // Of all lines, and of those since the last sum.
  const all = noSums()
  let part = noSums()
  let leastCells = Infinity
  for (const line of lines) {
    const { cells, amounts } = line
    const [amount] = amounts
    if (amount === undefined) continue
    const number = Number(amount.text)
    const labels = cells.filter((cell) => typeof cell === 'string' && cell.length < 60 && /[^\d.,: -]{2}/.test(cell))
    const named = labels.map(plainHeading).filter((label) => SUM_WORD.test(label))
    // After a deposit, a payment can be called "Balance".
    const isLabel = (label: string): boolean =>
      label.replace(SUM_WORD, '').replace(ADDITION, '') === '' &&
      (all.in.count + all.out.count === 0 || !/^(?:balance|saldo|solde)$/.test(label))
    const isLabelled = named.some((label) => isLabel(label) || label === plainHeading(cells[time.place]))
    const isFormula = columns.some(({ column }) => /^=(?:SUM|SUBTOTAL)\(/i.test(textOf(cells[column.place])))
    const isSum = [all, part].some((sums) => {
      const { sum, count } = amount.isOut ? sums.out : sums.in
      return count > (named.length > 0 ? 0 : 1) && Math.abs(sum - number) <= 1e-9 * Math.abs(number)
    })
    const filled = cells.filter(isFilled).length
    const isUndated = (isSum || named.length > 0) && !isDate(cells[time.place] ?? null)
    if (isLabelled || isFormula || (named.length > 0 && (isSum || (isUndated && filled < leastCells - 1))))
      found.set(line, true)
    else if (isSum && isUndated) found.set(line, filled < leastCells - 1 || line === lines.at(-1))
    // Whoever sends all that came in has a payment of this sum.
    else if (isSum && !hasDirection(line)) {
      if (filled < leastCells || (line === lines.at(-1) && /\.\d[1-9]/.test(amount.text))) found.set(line, false)
    }
    if (found.has(line)) {
      part = noSums()
      continue
    }
    leastCells = Math.min(leastCells, filled)
    for (const { text, isOut } of amounts.filter(({ isOfAsset }) => isOfAsset)) {
      for (const each of isOut ? [all.out, part.out] : [all.in, part.in]) {
        each.sum += Number(text)
        each.count++
      }
    }
  }
  // The sum can also be above its lines.
  const first = lines.find((line) => line.amounts[0]?.isOfAsset === true && !found.has(line))
  const { text = '' } = first?.amounts[0] ?? {}
  const isHalf = all.in.count > 2 && /\.\d[1-9]/.test(text) && Math.abs(all.in.sum - 2 * Number(text)) < 1e-9
  if (first !== undefined && isHalf && !hasDirection(first)) found.set(first, false)
  return found
}

function hasDirection({ cells }: Line): boolean {
  return cells.some((cell) => directionOf(plainHeading(cell)) !== undefined)
}

/** Of the amounts of the asset in the columns for what came in and went out. */
function noSums(): Record<'in' | 'out', { sum: number; count: number }> {
  return { in: { sum: 0, count: 0 }, out: { sum: 0, count: 0 } }
}
