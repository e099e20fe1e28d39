import type { RoundtripWorkbook } from 'hucre/xlsx'

type Sheet = Pick<RoundtripWorkbook['sheets'][number], 'rows'>

/**
 * Computes a formula of which a file has no result, since the program that wrote it does not calculate.
 *
 * @returns undefined if it has anything but cells with numbers, other numbers, and + - * /
 */
export function computeFormula(formula: string, { rows }: Sheet): number | undefined {
  const valueOf = (text: string): number => {
    const [, letters = '', row] = /^\$?([A-Z]{1,3})\$?(\d+)$/.exec(text.trim()) ?? []
    if (row === undefined) return text.trim() === '' ? Number.NaN : Number(text)
    const place = Array.from(letters).reduce((sum, letter) => 26 * sum + letter.charCodeAt(0) - 64, 0) - 1
    const value = rows[Number(row) - 1]?.[place]
    return typeof value === 'number' ? value : Number.NaN
  }
  const factorOf = (result: number, part: string): number =>
    part.startsWith('/') ? result / valueOf(part.slice(1)) : result * valueOf(part.replace(/^[+*]/, ''))
  // Terms and factors begin with their operators. A minus is a factor, too.
  const terms = formula.split(/(?=[+-])/).map((term) => term.replace(/^-/, '-1*').split(/(?=[*/])/))
  const result = terms.reduce((sum, factors) => sum + factors.reduce(factorOf, 1), 0)
  return Number.isFinite(result) ? result : undefined
}
