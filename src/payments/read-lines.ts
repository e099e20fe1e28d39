import { isAsset, isCurrency, matchAsset, unitIn } from './assets.ts'
import { areMost } from './columns.ts'
import { isDate } from './dates.ts'
import { type DecimalMark, readDecimal, shiftDecimal } from './decimals.ts'
import { METHOD_HEADING } from './headings.ts'
import { directionOf } from './line-types.ts'
import { medianOf } from './money.ts'
import type { AmountColumn, PaymentColumns } from './payment-columns.ts'
import type { Reading } from './questions.ts'
import { type Cell, type Table, isFilled, rowsText, textOf } from './table.ts'

/** An amount of a line. */
export interface LineAmount {
  /** Exact decimal text, in whole units if it is of the asset; empty if it is no number. */
  readonly text: string
  /** That of the asset, or another one as the file has it. */
  readonly unit: string
  readonly isOfAsset: boolean
  /** Whether nothing in the file says what it is of. */
  readonly isAssumed: boolean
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
  { headingRow, all, known, time, amounts: columns }: PaymentColumns,
  options: AmountOptions,
): readonly Line[] {
  const { base, fileName, isOneOfSeveral } = options
  const headings = rows[headingRow] ?? []
  const readers = columns.map((column) => amountReader(column, options))
  let titled = unitIn(sheet, base) ?? unitIn(fileName, base)
  let title = isOneOfSeveral ? `${fileName} ${sheet} ${columns[0]?.column.name}` : ''
  const lines = rows.flatMap((cells, row): Line | readonly [] => {
    const filled = cells.filter(isFilled)
    // Headings are repeated on each page of some reports.
    const isRepeated = cells.length === headings.length && cells.every((cell, place) => cell === headings[place])
    const isData = row > headingRow ? !isRepeated : isDate(cells[time.place] ?? null)
    const amounts = isData ? readers.flatMap((read) => read(cells, titled) ?? []) : []
    if (amounts.length === 0 && filled.length === 1) {
      const text = textOf(filled[0])
      title = row < headingRow ? `${title} ${text}` : text
      // A sentence can name any currency.
      if (text.split(' ').length < 5) titled = unitIn(text, base) ?? titled
    }
    if (filled.length === 0 || (row <= headingRow && !amounts[0]?.text)) return []
    return { row, cells, title, amounts: amounts.toSorted((a, b) => Number(b.isOfAsset) - Number(a.isOfAsset)) }
  })
  if (known === undefined) for (const column of columns) askUnit(column, lines, { ...options, all })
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
    const isByHeading = asset === undefined || (matchAsset(asset, base) === 0 && isAsset(ofColumn, base))
    const ofLine = isByHeading ? ofColumn : asset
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
      isAssumed: ofCell === '' && (ofLine ?? titled) === undefined,
      isOut: isOut || beside.some((word) => directionOf(word.toLowerCase()) === 'out'),
      fault: faultOf(),
    }
  }
}

/**
 * From which median on amounts without a fraction of a cent look like money: if nothing names their unit and most have two decimals,
 * in other tables, and beside a column that states their asset.
 */
const MONEY_SIZE = { unnamed: 2, other: 15, stated: 100 }

const hasCents = (written: string): boolean => /[.,]\d\d\D*$/.test(written)

/** Asks what amounts are of if they are too large, or if all or some of them look like money. */
function askUnit(
  { column, asset }: AmountColumn,
  lines: readonly Line[],
  { all, base, answers, questions, notes }: Reading & Pick<PaymentColumns, 'all'>,
): void {
  if (answers.unit !== undefined || questions.some(({ option }) => option === 'amount')) return
  const ask = (text: string, units: readonly string[] = []): void => {
    questions.push({ option: 'unit', text: `"${column.name}" has ${text}`, answers: [...units, base] })
  }
  const own = lines.flatMap(({ row, cells, amounts: [amount] }) => {
    const written = textOf(cells[column.place])
    if (amount?.isOfAsset !== true || !/[1-9]/.test(written)) return []
    return { row, written, size: Math.abs(Number(amount.text)), isAssumed: amount.isAssumed }
  })
  const large = own.find(({ size }) => size >= 1e6)
  if (large !== undefined) {
    const units = base === 'BTC' ? ['satoshi'] : ['wei', 'gwei']
    return ask(`numbers that are too large for ${base}, as ${large.written}. What are they of`, units)
  }
  const bare = own.filter(({ written }) => !/[\p{L}₿]/u.test(written))
  const money = bare.filter(
    ({ written }) => !/[.,]\d{3,}\D*$/.test(written) || /^\D*\d{1,3}[.,]\d{3}\D*$/.test(written),
  )
  const next = all.find(({ place }) => place === column.place + 1)
  // A column of assets can say how somebody paid a total in another currency, or what was traded for it.
  const isStated =
    asset !== undefined &&
    (!METHOD_HEADING.test(asset.plain) || METHOD_HEADING.test(column.plain)) &&
    !(/pair|market/.test(asset.plain) && /total|value|cost|funds/.test(column.plain)) &&
    (next === asset || !isCurrency(textOf(next?.cells[0]?.cell)))
  const isUnnamed = areMost(column, (cell) => hasCents(textOf(cell))) && bare.every(({ isAssumed }) => isAssumed)
  const least = MONEY_SIZE[isStated ? 'stated' : isUnnamed ? 'unnamed' : 'other']
  const isInHeading = isAsset(unitIn(column.name, base), base)
  if (!isInHeading && money.length === bare.length && medianOf(bare.map(({ size }) => size)) >= least) {
    return ask(
      `numbers that look like money, as ${bare[0]?.written}. If so, choose another column with --amount. If they are ${base}`,
    )
  }
  // Of two amounts, the smaller one is the usual one.
  const usual = -medianOf(own.map(({ size }) => -size))
  const outliers = money.filter(({ size }) => size >= 50 && size > usual * (isStated || isInHeading ? 500 : 50))
  if (outliers.length === 0) return
  const rows = rowsText(outliers.map(({ row }) => row))
  const doubtful = outliers.find(({ written }) => !isInHeading || hasCents(written))
  if (doubtful === undefined) notes.push(`much larger than the others, and taken as ${base}: ${rows}`)
  else
    ask(`far more in ${rows}, as ${doubtful.written}. If that is money, write its currency beside it. If it is ${base}`)
}
