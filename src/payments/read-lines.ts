import { isAsset, isCurrency, matchAsset, unitIn } from './assets.ts'
import { isDate } from './dates.ts'
import { type DecimalMark, readDecimal, shiftDecimal } from './decimals.ts'
import { METHOD_HEADING } from './headings.ts'
import { directionOf } from './line-types.ts'
import { medianOf } from './money.ts'
import type { AmountColumn, PaymentColumns } from './payment-columns.ts'
import type { Reading } from './questions.ts'
import { type Cell, type Table, textOf } from './table.ts'

/** An amount of a line. */
export interface LineAmount {
  /** Exact decimal text, in whole units if it is of the asset; empty if it is no number. */
  readonly text: string
  /** That of the asset, or another one as the file has it. */
  readonly unit: string
  readonly isOfAsset: boolean
  /** Whether its column, or a word beside the number, says that it went out. */
  readonly isOut: boolean
  /** Why it cannot be used. */
  readonly fault: string | undefined
}

/** A line that is not empty. */
export interface Line {
  readonly row: number
  readonly cells: readonly Cell[]
  /** Those that are not zero, of the asset first. */
  readonly amounts: readonly LineAmount[]
  /** The last title above it, as `Withdrawals`; among several tables also the names of file, sheet and column. */
  readonly title: string
}

export interface AmountOptions extends Reading {
  readonly mark: DecimalMark
}

/** Reads the amounts of each line. What they are of is asked for if their size makes that doubtful. */
export function readLines(
  { rows, sheet = '' }: Table,
  { headingRow, all, time, amounts: columns }: PaymentColumns,
  options: AmountOptions,
): readonly Line[] {
  const { base, fileName, isOneOfSeveral } = options
  const headings = rows[headingRow]?.map(textOf).join()
  const readers = columns.map((column) => amountReader(column, options))
  let titled = unitIn(sheet, base) ?? unitIn(fileName, base)
  let title = isOneOfSeveral ? `${fileName} ${sheet} ${columns[0]?.column.name}` : ''
  const lines = rows.flatMap((cells, row): Line | readonly [] => {
    const texts = cells.map(textOf)
    const filled = texts.filter((text) => text !== '')
    // Headings are repeated on each page of some reports.
    const isData = row > headingRow ? texts.join() !== headings : isDate(cells[time.place] ?? null)
    const amounts = isData ? readers.flatMap((read) => read(cells, titled) ?? []) : []
    if (amounts.length === 0 && filled.length === 1) {
      title = row < headingRow ? `${title} ${filled.join()}` : filled.join()
      // A sentence can name any currency.
      if (filled.join().split(' ').length < 5) titled = unitIn(filled.join(), base) ?? titled
    }
    if (filled.length === 0 || (row <= headingRow && !amounts[0]?.text)) return []
    return { row, cells, title, amounts: amounts.toSorted((a, b) => Number(b.isOfAsset) - Number(a.isOfAsset)) }
  })
  for (const column of columns) askUnit(column, lines, { ...options, all })
  return lines
}

/** Gives the amount that a line has in a column, unless it is empty or zero. `titled` is the unit that a title above it names. */
export function amountReader(
  { column, asset: assets, isOut }: AmountColumn,
  { mark, base, answers }: AmountOptions,
): (cells: readonly Cell[], titled?: string) => LineAmount | undefined {
  const ofColumn = answers.unit ?? unitIn(column.name, base)
  return (cells, titled) => {
    const written = textOf(cells[column.place])
    const number = readDecimal(cells[column.place], mark)
    if (/^[-–—\s]*$/.test(written) || (Number(number?.text) === 0 && !written.startsWith('#'))) return undefined
    // As in `refund 0.1 ETH`.
    const beside = number?.unit.match(/\S+/g) ?? []
    const ofCell = beside.filter((word) => directionOf(word.toLowerCase()) === undefined).join(' ')
    const asset = assets && textOf(cells[assets.place])
    // A heading can name a smaller unit than the column of assets.
    const ofLine = isAsset(asset, base)
      ? isAsset(ofColumn, base) && matchAsset(asset ?? '', base) === 0
        ? ofColumn
        : asset
      : (asset ?? ofColumn)
    const unit = ofCell || (ofLine ?? titled ?? base)
    const match = matchAsset(unit, base)
    const faultOf = (): string | undefined => {
      if (unit === '') return 'no asset'
      if (match === 'unclear') return `"${unit}" may be ${base} or not: write ${base}, or the name of the other asset`
      if (match !== 'other') {
        const isContrary =
          isAsset(unit, base) && isCurrency(ofColumn ?? '') && !isAsset(ofColumn, base) && ofCell === ''
        if (isContrary) return `"${column.name}" has ${ofColumn}, not ${base}`
        return number === undefined ? `"${written}" is no amount` : undefined
      }
      const isTicker = /\p{Sc}|^\p{L}*\p{Lu}{3}\p{L}*$/u.test(ofCell) || isCurrency(ofCell)
      return ofCell !== '' && (isAsset(ofLine, base) || !isTicker) ? `"${written}" is no amount of ${base}` : undefined
    }
    const isOfAsset = typeof match === 'number'
    return {
      text: number === undefined ? '' : shiftDecimal(number.text, isOfAsset ? match : 0),
      unit: isOfAsset ? base : unit,
      isOfAsset,
      isOut: isOut || beside.some((word) => directionOf(word.toLowerCase()) === 'out'),
      fault: faultOf(),
    }
  }
}

/** Asks what amounts are of if they are too large, or look like money and nothing beside them says otherwise. */
function askUnit(
  { column, asset }: AmountColumn,
  lines: readonly Line[],
  { all, base, answers, questions }: Reading & Pick<PaymentColumns, 'all'>,
): void {
  if (answers.unit !== undefined || questions.some(({ option }) => option === 'amount')) return
  const own = lines.flatMap(({ cells, amounts: [amount] }) => {
    const written = textOf(cells[column.place])
    return amount?.isOfAsset === true && /[1-9]/.test(written) ? { written, size: Math.abs(Number(amount.text)) } : []
  })
  const large = own.find(({ size }) => size >= 1e6)
  if (large !== undefined) {
    const text = `"${column.name}" has numbers that are too large for ${base}, as ${large.written}. What are they of`
    questions.push({ option: 'unit', text, answers: [...(base === 'BTC' ? ['satoshi'] : ['wei', 'gwei']), base] })
    return
  }
  const bare = own.filter(({ written }) => !/[\p{L}₿]/u.test(written))
  if (bare.length === 0 || isAsset(unitIn(column.name, base), base)) return
  const hasCents = bare.every(
    ({ written }) => !/[.,]\d{3,}\D*$/.test(written) || /^\D*\d{1,3}[.,]\d{3}\D*$/.test(written),
  )
  const next = all.find(({ place }) => place === column.place + 1)
  // A column of assets can say how somebody paid a total in another currency, or what was traded for it.
  const isCertain =
    asset !== undefined &&
    (!METHOD_HEADING.test(asset.plain) || METHOD_HEADING.test(column.plain)) &&
    !(/pair|market/.test(asset.plain) && /total|value|cost|funds/.test(column.plain)) &&
    (next === asset || !isCurrency(textOf(next?.cells[0]?.cell)))
  if (!hasCents || medianOf(bare.map(({ size }) => size)) < (isCertain ? 100 : 15)) return
  const text = `"${column.name}" has numbers that look like money, as ${bare[0]?.written}. If so, choose another column with --amount. If they are ${base}`
  questions.push({ option: 'unit', text, answers: [base] })
}
