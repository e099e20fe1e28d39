import { isAsset, isCurrency, matchAsset, namesAsset, unitIn } from './assets.ts'
import { areMost } from './columns.ts'
import { isDate } from './dates.ts'
import { readDecimal } from './decimals.ts'
import { METHOD_HEADING, SUM_WORD, plainHeading } from './headings.ts'
import { directionOf } from './line-types.ts'
import { medianOf, shiftDecimal } from './money.ts'
import type { AmountColumn, PaymentSheet } from './payment-columns.ts'
import { type Cell, isFilled, rowsText, textOf } from './table.ts'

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

/** Reads the amounts of each line. What they are of is asked for if their size makes that doubtful. */
export function readLines(sheet: PaymentSheet): readonly Line[] {
  const { name, fileName, headingRow, known, base, time, amounts: columns } = sheet
  const { rows, sheet: sheetName = '' } = sheet.table
  const headings = rows[headingRow] ?? []
  const readers = columns.map((column) => amountReader(column, sheet))
  let titled = unitIn(sheetName, base) ?? unitIn(fileName, base)
  let title = name && `${fileName} ${sheetName} ${columns[0]?.column.name}`
  const lines = rows.flatMap((cells, row): Line | readonly [] => {
    const filled = cells.filter(isFilled)
    // Headings are repeated on each page of some reports.
    const isRepeated = cells.length === headings.length && cells.every((cell, place) => cell === headings[place])
    const isData = row > headingRow ? !isRepeated : isDate(cells[time.place])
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
  if (known === undefined) for (const column of columns) askUnit(column, lines, sheet)
  return lines
}

/** Gives the amount that a line has in a column, unless it is empty or zero. `titled` is the unit that a title above it names. */
export function amountReader(
  { column, asset: assets, isOut }: AmountColumn,
  { decimalMark = '.', base, answers }: PaymentSheet,
): (cells: readonly Cell[], titled?: string) => LineAmount | undefined {
  const ofColumn = answers.unit ?? unitIn(column.name, base)
  return (cells, titled) => {
    const written = textOf(cells[column.place])
    const number = readDecimal(cells[column.place], decimalMark)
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
        const isContrary = isCurrency(ofColumn ?? '') && !isAsset(ofColumn, base) && ofCell === ''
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
function askUnit({ column, asset }: AmountColumn, lines: readonly Line[], sheet: PaymentSheet): void {
  const { columns, base, answers, questions, notes } = sheet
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
  const next = columns.find(({ place }) => place === column.place + 1)
  // A column of assets can say how somebody paid a total in another currency, or what was traded for it.
  const isStated =
    asset !== undefined &&
    (!METHOD_HEADING.test(asset.plain) || METHOD_HEADING.test(column.plain)) &&
    !(/pair|market/.test(asset.plain) && /total|value|cost|funds/.test(column.plain)) &&
    (next === asset || !isCurrency(textOf(next?.cells[0]?.cell)))
  const isUnnamed = areMost(column, (cell) => hasCents(textOf(cell))) && bare.every(({ isAssumed }) => isAssumed)
  const least = MONEY_SIZE[isStated ? 'stated' : isUnnamed ? 'unnamed' : 'other']
  const isInHeading = namesAsset(column.name, base)
  if (!isInHeading && money.length === bare.length && medianOf(bare.map(({ size }) => size)) >= least) {
    const advice = 'If so, choose another column with --amount'
    return ask(`numbers that look like money, as ${bare[0]?.written}. ${advice}. If they are ${base}`)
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

/** What else the label of a sum or balance has: its period, or its account. */
const ADDITION =
  /\b(?:grand|sub|net|opening|closing|starting|beginning|ending|end|ini[tcz]iale?|finale?|anterior|current|new|previous|running|account|wallet|all|(?:dai|week|month|quarter|year)(?:ly)?|day|monat|jahr|neuer|alter|as|for|of|per|am|zum|bis|at|on|in|out|du|de|au|[bc]|f|d|q|kw|eth|btc|received|sent|deposits|withdrawals|payments|income|expenses|einnahmen|ausgaben|start|period|the|(?:jan|febr?)(?:uary?)?|mar(?:ch|z)?|apr(?:il)?|ma[iy]|ju[nl][eiy]?|aug(?:ust)?|(?:sept?|o[ck]t|nov|de[cz])(?:(?:em|o)ber)?)\b|[^\p{L}]/gu

/**
 * Finds the lines with a balance, or with the sum of lines above them. A label alone says so only if it has no other words, since
 * "Balance of invoice 7" is a payment.
 *
 * @returns whether that is certain
 */
export function findSums(lines: readonly Line[], sheet: PaymentSheet): ReadonlyMap<Line, boolean> {
  const { time, amounts: columns } = sheet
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
    const isUndated = (isSum || named.length > 0) && !isDate(cells[time.place])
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
