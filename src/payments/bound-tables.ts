import { gcm } from '@noble/ciphers/aes.js'
import { base32nopad } from '@scure/base'
import { counted, enumerated } from '../lib/text.ts'
import { type Price, parsePrice } from '../protocol/price.ts'
import type { PriceList } from '../protocol/proofs/price-list.ts'
import { DATE_ORDERS, readClock, readTime } from './dates.ts'
import { readDecimal } from './decimals.ts'
import { fromUnits, toBytes } from './encoding.ts'
import { groupedText, placesOf, sumOf, valueOf } from './money.ts'
import { type NamedBytes, openTableFile } from './table-file.ts'
import { type Cell, TableError, textOf } from './table.ts'

/**
 * A proof has a list of the payments, encrypted with a key that only their tables have: each row has it in a code, after the number
 * of the row in the list. So whoever has both files sees what was changed, and nobody learns amounts from the proof alone.
 */
export interface BoundTable {
  /** The columns that were read, that with the times first. */
  readonly read: readonly { readonly name: string; readonly place: number }[]
  /** Headings of those that were added after the code. */
  readonly added: readonly string[]
  readonly rows: BoundRow[]
}

/**
 * The place of its moment in the proof, -1 without one; its amount; and what the columns of the table have. Of the added ones, it
 * lacks those that follow from the moment.
 */
type BoundRow = readonly [moment: number, amount: string, read: readonly string[], added: readonly string[]]

export const CODE_HEADING = 'Proof code'
/** In the place of the id of a price. */
export const MEAN_ID = 'mean of the day'
/** Price, value, time of the price and its id follow from the moment. */
export const PROVEN_COLUMNS = 4
/** Each key encrypts one list. */
const NONCE = new Uint8Array(12)

/** With a new key. `codeOf` gives the code of a row by its number in the list, and `seal`, once, what the proof has. */
export function createBinding(): { codeOf(row: number): string; seal(tables: readonly BoundTable[]): string } {
  const key = crypto.getRandomValues(new Uint8Array(16))
  const code = base32nopad.encode(key)
  return {
    codeOf: (row) => `${row + 1}-${code}`,
    seal: (tables) => btoa(fromUnits(gcm(key, NONCE).encrypt(new TextEncoder().encode(JSON.stringify(tables))))),
  }
}

/** Undefined if a cell has no code. */
function readCode(cell: Cell | undefined): { readonly row: number; readonly key: string } | undefined {
  const [, number, key] = /^(\d+)-([A-Z2-7]{26})$/.exec(textOf(cell)) ?? []
  return key === undefined ? undefined : { row: Number(number) - 1, key }
}

/** Undefined if it is the key of another proof. */
function openTables(sealed: string, key: string): readonly BoundTable[] | undefined {
  try {
    const text = gcm(base32nopad.decode(key), NONCE).decrypt(toBytes(atob(sealed)))
    return JSON.parse(new TextDecoder().decode(text)) as readonly BoundTable[]
  } catch {
    return undefined
  }
}

export interface ComparedRow {
  readonly state: 'right' | 'changed' | 'missing' | 'added'
  /** Where it is, or when it was paid. */
  readonly place: string
  /** What was paid, or what is wrong, with the right value. */
  readonly text: string
}

export interface ComparedTables {
  readonly rows: readonly ComparedRow[]
  readonly isRight: boolean
  readonly sentence: string
}

/** A payment as the proof has it. */
interface ProvenRow {
  readonly table: BoundTable
  readonly read: readonly string[]
  /** Price, value, and the other added columns. */
  readonly added: readonly string[]
  readonly isProven: boolean
  readonly text: string
}

/**
 * Compares tables with the proof of their values, also after a spreadsheet has sorted or saved them.
 *
 * @param list - the prices of the proof, which are verified
 * @throws {TableError} when a file is no table, or the proof is of a version that did not bind tables
 */
export async function compareTables(files: readonly NamedBytes[], list: PriceList): Promise<ComparedTables> {
  const { payments: sealed } = list
  if (sealed === undefined)
    throw new TableError('this proof is of a version that does not know its table: ask for a new one')
  const opened = await Promise.all(files.map(async (file) => ({ file, ...(await openTableFile(file)) })))
  const sheets = opened.flatMap(({ file, tables }) =>
    tables.flatMap(({ sheet, rows }) => {
      const place = rows.find((cells) => cells.some(isOfCodes))?.findIndex(isOfCodes)
      if (place === undefined) return []
      const codes = rows.map((cells) => readCode(cells[place]))
      return { file, name: sheet === undefined ? file.name : `${file.name}, ${sheet}`, rows, place, codes }
    }),
  )
  const plain = files.find(({ name }) => !sheets.some(({ file }) => file.name === name))
  if (plain !== undefined) {
    return unrelated(`${plain.name} has no column "${CODE_HEADING}": choose the table whose name ends in -valued.`)
  }
  const keys = new Set(sheets.flatMap(({ codes }) => codes.flatMap((code) => code?.key ?? [])))
  const key = [...keys].find((each) => openTables(sealed, each) !== undefined)
  if (key === undefined) return unrelated('The table belongs to another proof: choose the one that was made with it.')
  const proven = (openTables(sealed, key) ?? []).flatMap((table) => provenRows(table, list))
  const missing = new Set(proven)
  const compared: ComparedRow[] = sheets.flatMap(({ name, rows, place, codes }) => {
    const headingRow = rows.findIndex((cells) => textOf(cells[place]) === CODE_HEADING)
    const headings = rows[headingRow]?.map(textOf) ?? []
    const own = codes.map((code) => (code?.key === key ? proven[code.row] : undefined))
    const { table } = own.find((row) => row !== undefined) ?? proven[0] ?? {}
    if (table === undefined) return []
    // Columns may have been moved, or inserted.
    const added = table.added.map((heading, index) => ({ name: heading, place: place + 1 + index }))
    const columns = [...table.read, ...added]
    const places = columns.map((column, index) => {
      const moved = headings.indexOf(column.name, index < table.read.length ? 0 : place)
      return headings[column.place] === column.name || moved === -1 ? column.place : moved
    })
    const total = sumOf(own.flatMap((row) => row?.added[1] ?? []))
    return rows.flatMap((cells, index): ComparedRow | readonly [] => {
      const row = own[index]
      const where = `${name}, row ${index + 1}`
      const found = places.map((each) => cells[each] ?? null)
      if (row !== undefined && missing.delete(row)) {
        const faults = [...row.read, ...row.added].flatMap((right, column) =>
          isSame(found[column], right)
            ? []
            : `"${columns[column]?.name}" is ${textOf(found[column]) || 'empty'}, but should be ${/^-?\d+\.\d+$/.test(right) ? groupedText(right) : right || 'empty'}`,
        )
        return { state: faults.length === 0 ? 'right' : 'changed', place: where, text: faults.join('; ') || row.text }
      }
      // Lines without a value have a reason in the place of the id.
      const [, value, , reason] = found.slice(table.read.length, table.read.length + PROVEN_COLUMNS)
      const isDated = /\d/.test(textOf(found[0]))
      const isAdded = textOf(value) === '' ? isDated && textOf(reason) === '' : isDated || !isSame(value, total)
      if (index <= headingRow || (headingRow === -1 && !isDated) || !isAdded) return []
      const text =
        row === undefined ? `it is not in the proof, and has ${textOf(value) || 'no value'}` : `a copy of ${row.text}`
      return { state: 'added', place: where, text }
    })
  })
  for (const { read, text } of missing) compared.push({ state: 'missing', place: read[0] ?? '', text })
  const byState = Map.groupBy(compared, ({ state }) => state)
  const counts = Array.from(byState, ([state, same]) => `${same.length} ${state === 'right' ? 'correct' : state}`)
  const unproven = proven.filter(({ isProven }) => !isProven).length
  const total = `${groupedText(sumOf(proven.map(({ added }) => added[1] ?? '0')))} ${list.pair.split('-')[1]}`
  return {
    rows: compared,
    isRight: compared.every(({ state }) => state === 'right'),
    sentence: `The proof has ${counted(proven.length, 'payment')} worth ${total}${unproven === 0 ? '' : `, ${unproven} without a proven price`}. Rows of the table: ${enumerated(counts)}.`,
  }
}

function isOfCodes(cell: Cell): boolean {
  return cell === CODE_HEADING || readCode(cell) !== undefined
}

function unrelated(sentence: string): ComparedTables {
  return { rows: [], isRight: false, sentence }
}

function provenRows(table: BoundTable, { pair, prices }: PriceList): readonly ProvenRow[] {
  const [base = '', currency = ''] = pair.split('-')
  const places = placesOf(currency)
  return table.rows.map(([moment, amount, read, others]) => {
    const [when = read[0] ?? '', price, ...single] = prices[moment]?.texts ?? []
    const origin = prices[moment]?.rule === 'mean' ? [when, MEAN_ID] : single
    const isProven = price !== undefined
    const added = isProven ? [price, valueOf(amount, parsePrice(price) as Price, places), ...origin, ...others] : others
    const text = `${amount} ${base} at ${when}, worth ${groupedText(added[1] ?? '')} ${currency}`
    return { table, read, added, isProven, text: isProven ? text : `${text}, whose price is not proven` }
  })
}

/** Whether a cell means the same as a text. Spreadsheets save what they show: fewer digits, and times without seconds. */
function isSame(cell: Cell | undefined, right: string): boolean {
  const text = textOf(cell)
  if (text.toLowerCase() === right.toLowerCase()) return true
  const [numbers, expected] = [cell, right].map((each) =>
    (['.', ','] as const).flatMap((mark) => readDecimal(each, mark) ?? []),
  )
  const isRounded = numbers?.some((found) =>
    expected?.some(({ text: exact, unit }) => {
      const difference = Math.abs(Number(found.text) - Number(exact))
      const size = Math.abs(Number(exact))
      const most = /\dE[+-]\d/i.test(text) ? 5e-6 * size : 5e-10 * Math.max(1, size)
      return difference <= most && (unit === found.unit || unit === '' || found.unit === '')
    }),
  )
  if (isRounded === true) return true
  const [times, rightTimes] = [cell, right].map((each) => {
    const clock = readClock(each)
    const read =
      clock === undefined ? DATE_ORDERS.flatMap((order) => readTime(each, order) ?? []) : [{ ...clock, day: '' }]
    return read.map(({ day, time = '00:00:00', offset = '+00:00' }) => `${offset} ${day} ${time.slice(0, 8)}`)
  })
  return times?.some((time) => rightTimes?.some((each) => each === time || `${each.slice(0, -2)}00` === time)) === true
}
