import { getOrInsert } from '../../../lib/memoize.ts'
import { formatRowCells } from '../files/columns.ts'
import type { Payment, PaymentSheet } from './apply-mapping.ts'
import { type TransactionReader, createTransactionReader, readCell } from './row-identity.ts'
import { isUserOverride } from './row-overrides.ts'
import { isZoneFromFileName } from './stated-zones.ts'

/** A row that a later sheet may repeat. */
export interface Original {
  readonly sheet: PaymentSheet
  readonly row: number
}

export interface KeyedPayment {
  readonly payment: Payment
  /** Equal for identical rows with the same time. */
  readonly rowKey: string
  /** Equal for identical rows, even if only one file's name states a time zone. Undefined if the sheet states one. */
  readonly zonelessKey: string | undefined
}

export function listKeyedPayments(sheet: PaymentSheet): readonly KeyedPayment[] {
  const { fileTimeZone, rows: overrides } = sheet.mapping
  const statesZone = fileTimeZone !== undefined && !isZoneFromFileName(sheet)
  const rowsWithSetTime = new Set(overrides.filter(({ time }) => time !== undefined).map(({ row }) => row - 1))
  return sheet.payments.map((payment) => {
    const { row, amount, timeMs, hasTime } = payment
    const content = `${amount} ${joinCells(sheet, row)}`
    const isTimeInCells = hasTime && readCell(sheet, row, sheet.time) !== '' && !rowsWithSetTime.has(row)
    return { payment, rowKey: `${timeMs} ${content}`, zonelessKey: isTimeInCells && !statesZone ? content : undefined }
  })
}

function joinCells({ grid }: PaymentSheet, row: number): string {
  return formatRowCells(grid.rows[row]).join(' ').trim()
}

/** Returns a row's transaction id together with its amounts as they are written, which no override changes. */
function readEntryKey(sheet: PaymentSheet, row: number, transactions?: TransactionReader): string | undefined {
  const id = transactions?.readId(row)
  return id && [id, ...sheet.amounts.map(({ column }) => readCell(sheet, row, column))].join('\n')
}

/**
 * Finds the rows that certainly repeat a row of an earlier sheet: those that are identical to it, and those that
 * describe the same transaction in two exports of a known program. Each earlier row accounts for only one row of a
 * sheet, because two fills of an order can be identical.
 */
export class RepeatFinder {
  readonly #originalsByKey = new Map<string, Original[]>()
  /** The rows of known exports that were refused or overridden, by their transaction and amounts. */
  readonly #overriddenByKey = new Map<string, Original[]>()
  /** Until the user has overridden a row, no original has an entry key, so computing those keys would be wasted. */
  #hasCorrections = false

  /**
   * Compares a sheet with those that were added before it.
   *
   * @returns the original of each repeated row, except for the rows that the user has overridden
   */
  addSheet(sheet: PaymentSheet, payments: readonly KeyedPayment[]): ReadonlyMap<number, Original> {
    const transactions = createTransactionReader(sheet)
    const paymentRepeats = this.#addPayments(sheet, payments, transactions)
    const refusalRepeats = transactions === undefined ? [] : this.#addOverriddenRows(sheet, transactions)
    return new Map([...paymentRepeats, ...refusalRepeats])
  }

  #addPayments(
    sheet: PaymentSheet,
    payments: readonly KeyedPayment[],
    transactions: TransactionReader | undefined,
  ): ReadonlyMap<number, Original> {
    const userOverrides = sheet.mapping.rows.filter(isUserOverride)
    const overriddenRows = new Set(userOverrides.map(({ row }) => row - 1))
    const takeOriginal = createOriginalTaker(this.#originalsByKey)
    const repeats = new Map<number, Original>()
    const additions: { readonly row: number; readonly keys: readonly string[] }[] = []
    for (const { payment, rowKey, zonelessKey } of payments) {
      const { row, amount, timeMs } = payment
      const keys = zonelessKey === undefined ? [rowKey] : [rowKey, zonelessKey]
      // Some programs have added fractions of a second to their exports.
      const second = Math.floor(timeMs / 1_000)
      if (transactions !== undefined) keys.push(`${second} ${amount}\n${transactions.readKey(row)}`)
      // If the user has corrected a row's amount, direction or time, a later export still has the uncorrected row.
      const isOverridden = overriddenRows.has(row)
      const entryKey = isOverridden || this.#hasCorrections ? readEntryKey(sheet, row, transactions) : undefined
      const allKeys = entryKey === undefined ? keys : [...keys, entryKey]

      const original = takeOriginal(allKeys)
      if (isOverridden) additions.push({ row, keys: allKeys })
      else if (original === undefined) additions.push({ row, keys })
      else repeats.set(row, original)
    }

    this.#hasCorrections ||= overriddenRows.size > 0

    // If the user has skipped an extra copy of a payment, a later sheet's extra copy is a repeat too.
    const skippedRows = userOverrides.filter(({ treat }) => treat === 'skip').map(({ row }) => row - 1)
    if (skippedRows.length > 0) {
      const keysByCells = new Map(additions.map(({ row, keys }) => [joinCells(sheet, row), keys]))
      for (const row of skippedRows) additions.push({ row, keys: keysByCells.get(joinCells(sheet, row)) ?? [] })
    }

    for (const { row, keys } of additions) {
      const original = { sheet, row }
      for (const key of keys) getOrInsert(this.#originalsByKey, key, () => []).push(original)
    }
    return repeats
  }

  /**
   * A refused row has no time or sign yet. If two exports both refused it, the user would decide it twice, and count it
   * twice.
   */
  #addOverriddenRows(sheet: PaymentSheet, transactions: TransactionReader): ReadonlyMap<number, Original> {
    const takeOriginal = createOriginalTaker(this.#overriddenByKey)
    const repeats = new Map<number, Original>()
    const additions: { readonly row: number; readonly key: string }[] = []
    for (const override of sheet.mapping.rows) {
      const row = override.row - 1
      const key = readEntryKey(sheet, row, transactions)
      if (key === undefined) continue
      const original = takeOriginal([key])
      if (original !== undefined && override.treat === null) repeats.set(row, original)
      else additions.push({ row, key })
    }

    for (const { row, key } of additions) getOrInsert(this.#overriddenByKey, key, () => []).push({ sheet, row })
    return repeats
  }
}

/**
 * Returns a function that finds an original under the first key that still has one. It never returns the same original
 * twice.
 */
function createOriginalTaker(
  originalsByKey: ReadonlyMap<string, readonly Original[]>,
): (keys: readonly string[]) => Original | undefined {
  const taken = new Set<Original>()
  const remainingByKey = new Map<string, IteratorObject<Original, undefined>>()
  return (keys) => {
    for (const key of keys) {
      const originals = originalsByKey.get(key)
      if (originals === undefined) continue
      // An array's iterator continues where the previous loop left it.
      for (const original of getOrInsert(remainingByKey, key, () => originals.values())) {
        if (taken.has(original)) continue
        taken.add(original)
        return original
      }
    }
    return undefined
  }
}
