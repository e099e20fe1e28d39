import { type DecimalMark, parseCellDecimal } from '../cells/decimals.ts'
import type { Column } from '../files/columns.ts'
import { type Cell, describeCell } from '../files/grid.ts'
import type { Question } from '../mapping/questions.ts'

/**
 * Infers whether some columns use a decimal point or a decimal comma. If their numbers are ambiguous or contradict each other, it
 * adds a question for the user to `questions`.
 *
 * @returns undefined if it added a question, or if every number has the same value with either mark
 */
export function inferDecimalMark(columns: readonly Column[], questions: Question[]): 'point' | 'comma' | undefined {
  function addQuestion(problem: string): void {
    const text = `"${columns[0]?.name}" ${problem}. Choose the decimal mark`
    questions.push({ option: 'decimal', text, answers: ['point', 'comma'] })
  }

  // A workbook's numeric cells have no decimal mark.
  const textCells = columns.flatMap(({ cells }) => cells.filter(({ cell }) => typeof cell === 'string'))
  const needsPoint = textCells.find(({ cell }) => isNumber(cell, '.') && !isNumber(cell, ','))
  const needsComma = textCells.find(({ cell }) => !isNumber(cell, '.') && isNumber(cell, ','))
  if (needsPoint !== undefined && needsComma !== undefined) {
    addQuestion(
      `has numbers with a decimal point (${describeCell(needsPoint)}) and with a decimal comma (${describeCell(needsComma)})`,
    )
    return undefined
  }
  if (needsPoint !== undefined) return 'point'
  if (needsComma !== undefined) return 'comma'

  const ambiguous = textCells.find(
    ({ cell }) => parseCellDecimal(cell, '.')?.text !== parseCellDecimal(cell, ',')?.text,
  )
  if (ambiguous !== undefined) addQuestion(`may have decimals or thousands, for example ${describeCell(ambiguous)}`)
  return undefined
}

function isNumber(cell: Cell, mark: DecimalMark): boolean {
  return parseCellDecimal(cell, mark) !== undefined
}
