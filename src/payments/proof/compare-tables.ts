import { getOrInsert } from '../../lib/memoize.ts'
import { formatCount, formatList } from '../../lib/text.ts'
import { type Price, parsePrice } from '../../protocol/price.ts'
import type { PriceList } from '../../protocol/proofs/price-list.ts'
import { type BoundLedger, type BoundTable, CODE_HEADER, MEAN_PRICE_ID, parseProofCode, unseal } from './binding.ts'
import { isDate } from '../cells/dates.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { computeValue, formatGrouped, getDecimalPlaces, sumDecimals } from '../cells/money.ts'
import { isSameCell } from './same-cell.ts'
import { type NamedBytes, openTableFile } from '../files/table-file.ts'
import { type Cell, type Table, TableError, formatCell, isFilled } from '../files/table.ts'
import { matchUnvaluedRows } from './unvalued-rows.ts'

/** The field names of these types appear in the JSON output of `verify`. */
export interface ComparedRow {
  readonly state: 'right' | 'changed' | 'missing' | 'added'
  /** Where the row is, or the time of a missing row. */
  readonly place: string
  /** What was paid, or what is wrong. */
  readonly text: string
}

export interface ComparedTables {
  /** Every payment, and every other row that differs from the proof. It is empty if the tables belong to another proof. */
  readonly rows: readonly ComparedRow[]
  readonly isRight: boolean
  readonly sentence: string
  /** The mappings with which the tables were read. Proofs from before release 1.0 have none. */
  readonly mappings?: readonly Mapping[] | undefined
}

/** A payment as the proof describes it. */
interface ProvenPayment {
  readonly table: BoundTable
  readonly read: readonly string[]
  /** The price, the value, and the other added cells. */
  readonly added: readonly string[]
  readonly isProven: boolean
  readonly text: string
}

/** A sheet that has a column of codes. */
interface ValuedSheet {
  readonly fileName: string
  readonly name: string
  readonly rows: Table['rows']
  readonly codeColumn: number
  /** -1 if the table has no header. */
  readonly headerRow: number
}

/** A row that has an amount but no value, as the table has it now. */
interface UnvaluedRow {
  readonly place: string
  readonly cells: readonly Cell[]
  /** Whether it may be a total that someone added below the payments. */
  readonly isTotal: boolean
}

interface Comparison {
  readonly key: string
  readonly tables: readonly BoundTable[]
  readonly ledgers: readonly BoundLedger[] | undefined
  readonly payments: readonly ProvenPayment[]
  /** The payments that no sheet has had so far. */
  readonly missing: Set<ProvenPayment>
  /** By layout, because users may merge or split tables that have the same columns. */
  readonly unvaluedRows: Map<string, UnvaluedRow[]>
}

/**
 * Compares tables with the proof of their values, even after a spreadsheet has sorted them or saved them in another format.
 *
 * @param list - the verified prices of the proof
 * @throws {TableError} if a file is not a table, or the proof is too old to be bound to one
 */
export async function compareTables(files: readonly NamedBytes[], list: PriceList): Promise<ComparedTables> {
  if (list.payments === undefined)
    throw new TableError('this proof is too old to be compared with its table. Ask for a new one')
  const sheets = (await Promise.all(files.map(findValuedSheets))).flat()
  const unvaluedFile = files.find(({ name }) => !sheets.some(({ fileName }) => fileName === name))
  if (unvaluedFile !== undefined) {
    return createUnrelatedResult(
      `${unvaluedFile.name} has no column "${CODE_HEADER}". Choose the table whose name ends in -valued.`,
    )
  }
  const keys = new Set(
    sheets.flatMap(({ rows, codeColumn }) => rows.flatMap((cells) => parseProofCode(cells[codeColumn])?.key ?? [])),
  )
  const key = [...keys].find((candidate) => unseal('payments', list.payments, candidate) !== undefined)
  if (key === undefined)
    return createUnrelatedResult('The table belongs to another proof. Choose the proof that was made with it.')

  const tables = unseal('payments', list.payments, key) ?? []
  const ledgers = unseal('ledger', list.ledger, key)
  const payments = tables.flatMap((table) => listProvenPayments(table, list))
  const comparison = { key, tables, ledgers, payments, missing: new Set(payments), unvaluedRows: new Map() }
  const rows = sheets.flatMap((sheet) => compareSheet(sheet, comparison))
  for (const { read, text } of comparison.missing) rows.push({ state: 'missing', place: read[0] ?? '', text })
  const allRows = [...rows, ...compareUnvaluedRows(comparison)]
  return {
    rows: allRows,
    isRight: allRows.every(({ state }) => state === 'right'),
    sentence: summarizeComparison(allRows, comparison, list),
    mappings: ledgers?.map(({ mapping }) => mapping),
  }
}

function createUnrelatedResult(sentence: string): ComparedTables {
  return { rows: [], isRight: false, sentence }
}

async function findValuedSheets(file: NamedBytes): Promise<readonly ValuedSheet[]> {
  const { tables } = await openTableFile(file, { isValued: true })
  return tables.flatMap(({ sheet, rows }) => {
    const codeColumn = rows.find((cells) => cells.some(isCode))?.findIndex(isCode)
    if (codeColumn === undefined) return []
    const headerRow = rows.findIndex((cells) => cells[codeColumn] === CODE_HEADER)
    return {
      fileName: file.name,
      name: sheet === undefined ? file.name : `${file.name}, ${sheet}`,
      rows,
      codeColumn,
      headerRow,
    }
  })
}

function isCode(cell: Cell): boolean {
  return cell === CODE_HEADER || parseProofCode(cell) !== undefined
}

function listProvenPayments(table: BoundTable, { pair, prices }: PriceList): readonly ProvenPayment[] {
  const [base = '', currency = ''] = pair.split('-')
  const places = getDecimalPlaces(currency)
  return table.rows.map(([priceIndex, amount, read, storedCells]) => {
    const [time = read[0] ?? '', price, ...priceTimeAndId] = prices[priceIndex]?.texts ?? []
    const origin = prices[priceIndex]?.rule === 'mean' ? [time, MEAN_PRICE_ID] : priceTimeAndId
    const isProven = price !== undefined
    const provenCells = isProven ? [price, computeValue(amount, parsePrice(price) as Price, places), ...origin] : []
    const added = [...provenCells, ...storedCells]
    const text = `${amount} ${base} at ${time}, worth ${formatGrouped(added[1] ?? '')} ${currency}`
    return { table, read, added, isProven, text: isProven ? text : `${text}, whose price is not proven` }
  })
}

function getLayoutKey({ read }: BoundTable): string {
  return JSON.stringify(read)
}

/** Compares a sheet's valued rows, and collects the others in `unvaluedRows`. */
function compareSheet(
  sheet: ValuedSheet,
  { key, tables, ledgers, payments, missing, unvaluedRows }: Comparison,
): ComparedRow[] {
  const { rows, codeColumn, headerRow } = sheet
  const header = rows[headerRow]?.map(formatCell) ?? []
  const paymentsByRow = rows.map((cells) => {
    const code = parseProofCode(cells[codeColumn])
    return code?.key === key ? payments[code.index] : undefined
  })
  // A table without any payment has no codes, and is recognized by its columns.
  const hasColumns = ({ read }: BoundTable): boolean => read.every(({ name, place }) => header[place] === name)
  const withoutPayments = tables.filter((table) => table.rows.length === 0)
  const table =
    paymentsByRow.find(Boolean)?.table ?? withoutPayments.find(hasColumns) ?? tables.find(hasColumns) ?? tables[0]
  if (table === undefined) return []
  const columns = [...table.read, ...table.added.map((name, index) => ({ name, place: codeColumn + 1 + index }))]
  // Columns may have been moved or inserted.
  const indexes = columns.map(({ name, place }, position) => {
    const moved = header.indexOf(name, position < table.read.length ? 0 : codeColumn)
    return header[place] === name || moved === -1 ? place : moved
  })
  const totalValue = sumDecimals(paymentsByRow.flatMap((payment) => payment?.added[1] ?? []))
  const totalAmount = sumDecimals(table.rows.map(([, amount]) => amount))
  const amountColumns = ledgers?.[tables.indexOf(table)]?.amountColumns ?? []

  return rows.flatMap((rowCells, index): ComparedRow | readonly [] => {
    const payment = paymentsByRow[index]
    const place = `${sheet.name}, row ${index + 1}`
    const cells = indexes.map((column) => rowCells[column] ?? null)
    if (payment !== undefined && missing.delete(payment)) {
      const differences = describeDifferences(cells, [...payment.read, ...payment.added], columns)
      return { state: differences === '' ? 'right' : 'changed', place, text: differences || payment.text }
    }

    const [, value, , reason] = cells.slice(table.read.length)
    const isDated = /\d/.test(formatCell(cells[0]))
    const isData = index > headerRow || isDate(cells[0])
    const amounts = amountColumns.map((position) => cells[position]).filter(isFilled)
    const isTotalValue = !isDated && isSameCell(value, totalValue)
    if (isData && amounts.length > 0 && (!isFilled(value) || isTotalValue)) {
      const isTotal = !isDated && (isTotalValue || amounts.every((amount) => isSameCell(amount, totalAmount)))
      getOrInsert(unvaluedRows, getLayoutKey(table), () => []).push({
        place,
        cells: cells.slice(0, table.read.length),
        isTotal,
      })
      return []
    }
    // A row without a value has a reason in place of the price id.
    const isAdded = isFilled(value) ? !isTotalValue : isDated && !isFilled(reason)
    if (index <= headerRow || (headerRow === -1 && !isDated) || !isAdded) return []
    const text =
      payment === undefined
        ? `it is not in the proof, and has ${formatCell(value) || 'no value'}`
        : `a copy of ${payment.text}`
    return { state: 'added', place, text }
  })
}

function describeDifferences(cells: readonly Cell[], expected: readonly string[], columns: BoundTable['read']): string {
  const differences = expected.flatMap((text, index) => {
    if (isSameCell(cells[index], text)) return []
    const shown = /^-?\d+\.\d+$/.test(text) ? formatGrouped(text) : text
    return `"${columns[index]?.name}" is ${formatCell(cells[index]) || 'empty'}, but should be ${shown || 'empty'}`
  })
  return differences.join('; ')
}

/** Compares the rows that have an amount but no value with the proof's ledger. */
function compareUnvaluedRows({ tables, ledgers, unvaluedRows }: Comparison): readonly ComparedRow[] {
  if (ledgers === undefined) {
    const text = 'its list of the rows without a value was removed or changed'
    return tables.some(({ hasLedger }) => hasLedger) ? [{ state: 'missing', place: 'the proof', text }] : []
  }
  const byLayout = Map.groupBy(tables.keys(), (index) => getLayoutKey(tables[index] as BoundTable))
  const rows: ComparedRow[] = []
  for (const [layout, indexes] of byLayout) {
    const [first = 0] = indexes
    const columns = tables[first]?.read ?? []
    const boundRows = indexes.flatMap((index) => ledgers[index]?.rows ?? [])
    const { changed, added, missing } = matchUnvaluedRows(
      unvaluedRows.get(layout) ?? [],
      boundRows,
      ledgers[first]?.amountColumns ?? [],
    )
    for (const [{ place, cells }, [read]] of changed) {
      rows.push({ state: 'changed', place, text: describeDifferences(cells, read, columns) })
    }
    for (const { place, cells, isTotal } of added) {
      if (!isTotal) rows.push({ state: 'added', place, text: `it is not in the proof (${formatCells(cells)})` })
    }
    for (const [[time, ...cells], reason] of missing) {
      rows.push({
        state: 'missing',
        place: time || 'no time',
        text: `a row without a value (${formatCells(cells)}): ${reason}`,
      })
    }
  }
  return rows
}

function formatCells(cells: readonly Cell[]): string {
  return cells.filter(isFilled).map(formatCell).join(', ')
}

function summarizeComparison(
  rows: readonly ComparedRow[],
  { payments, ledgers }: Comparison,
  { pair }: PriceList,
): string {
  const byState = Map.groupBy(rows, ({ state }) => state)
  const counts = Array.from(byState, ([state, same]) => `${same.length} ${state === 'right' ? 'correct' : state}`)
  const total = `${formatGrouped(sumDecimals(payments.map(({ added }) => added[1] ?? '0')))} ${pair.split('-')[1]}`
  const unprovenCount = payments.filter(({ isProven }) => !isProven).length
  const unproven = unprovenCount === 0 ? '' : `, ${unprovenCount} without a proven price`
  const unvaluedCount = ledgers?.reduce((sum, ledger) => sum + ledger.rows.length, 0) ?? 0
  let coverage = unvaluedCount === 0 ? '' : ` It also covers ${formatCount(unvaluedCount, 'row')} without a value.`
  if (ledgers === undefined) coverage = ' It does not cover rows without a value.'
  return `The proof has ${formatCount(payments.length, 'payment')} worth ${total}${unproven}.${coverage} Rows of the table: ${formatList(counts)}.`
}
