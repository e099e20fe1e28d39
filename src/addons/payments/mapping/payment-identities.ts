import { memoize } from '../../../lib/memoize.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { HEADERS } from '../cells/vocabulary.ts'
import { type Column, mostCellsMatch } from '../files/columns.ts'
import { formatCell } from '../files/grid.ts'
import type { Payment, PaymentSheet } from './apply-mapping.ts'
import { getHeaderKey } from './mapping-file.ts'
import { findIdColumns, readCell } from './row-identity.ts'

const TRANSACTION_HASH = /^(?:0x)?[\da-f]{64}$/i
/** Labels have no `0x`. */
const ADDRESS = /^[\da-f]{40}$|^bc1\w{20,}$/

type PaymentsByIdentity = ReadonlyMap<string, readonly Payment[]>

/**
 * What tells apart some payments of one sheet, such as their ids or customers. Only columns that all of them fill
 * count.
 */
export class PaymentIdentities {
  readonly #sheet: PaymentSheet
  readonly #payments: readonly Payment[]
  readonly #columns: readonly Column[]
  readonly #hashColumn: Column | undefined
  #byKind: ReadonlyMap<string, PaymentsByIdentity> | undefined
  #labels: ReadonlySet<string> | undefined

  constructor(sheet: PaymentSheet, payments: readonly Payment[]) {
    this.#sheet = sheet
    this.#payments = payments
    const isFilled = (column: Column): boolean => payments.every(({ row }) => readCell(sheet, row, column) !== '')
    const idColumns = findIdColumns(sheet).filter(isFilled)
    // Equal amounts on the same day are so common that, without an id, a different remark is enough to tell them apart.
    const needsRemarks = idColumns.length === 0 && !payments.some(({ hasTime }) => hasTime)
    const otherColumns = [...findPartyColumns(sheet), ...(needsRemarks ? findTextColumns(sheet) : [])]
    this.#columns = [...new Set([...idColumns, ...otherColumns.filter(isFilled)])]
    this.#hashColumn = idColumns.find((column) =>
      payments.every(({ row }) => TRANSACTION_HASH.test(readCell(sheet, row, column))),
    )
  }

  get hasHashes(): boolean {
    return this.#hashColumn !== undefined
  }

  /** Whether the payments have hashes or addresses, as a wallet's do. */
  get areOnChain(): boolean {
    const firstLabels = this.#readLabels(this.#payments[0] as Payment, this.#columns)
    return this.hasHashes || firstLabels.some((label) => ADDRESS.test(label))
  }

  /** All of the payments' ids and names. */
  get labels(): ReadonlySet<string> {
    this.#labels ??= new Set(this.#payments.flatMap((payment) => this.#readLabels(payment, this.#columns)))
    return this.#labels
  }

  /**
   * The payments, grouped once for each kind of identity that they have, starting with the most precise one. Sheets
   * with the same layout can be compared by their ids and names. Any two sheets can be compared by their hashes.
   */
  get byKind(): ReadonlyMap<string, PaymentsByIdentity> {
    if (this.#byKind !== undefined) return this.#byKind
    const byKind = new Map<string, PaymentsByIdentity>()
    if (this.#columns.length > 0) {
      const layout = getHeaderKey(this.#sheet.columns.map(({ name }) => name))
      byKind.set(`${layout}\n${this.#columns.map(({ index }) => index).join()}`, this.#groupBy(this.#columns))
    }
    if (this.#hashColumn !== undefined) byKind.set('hash', this.#groupBy([this.#hashColumn]))
    this.#byKind = byKind
    return byKind
  }

  #groupBy(columns: readonly Column[]): PaymentsByIdentity {
    return Map.groupBy(this.#payments, (payment) => this.#readLabels(payment, columns).join('\n'))
  }

  #readLabels({ row }: Payment, columns: readonly Column[]): readonly string[] {
    return columns.map((column) => readCell(this.#sheet, row, column).toLowerCase().replace(/^0x/, ''))
  }
}

/** Returns the columns that say who paid or was paid. */
const findPartyColumns = memoize(({ columns }: PaymentSheet): readonly Column[] =>
  columns.filter(({ normalizedName }) => {
    const isParty = [HEADERS.party, HEADERS.sender, HEADERS.recipient, HEADERS.address].some((terms) =>
      terms.test(normalizedName),
    )
    return isParty && !HEADERS.notParty.test(normalizedName)
  }),
)

/** Returns the columns with free text, such as remarks. */
const findTextColumns = memoize(({ columns, time, amounts, mapping }: PaymentSheet): readonly Column[] =>
  columns.filter((column) => {
    const isType = mapping.types.some((type) => type.column === column.name && type.read !== 'keyword')
    if (column === time || isType || amounts.some(({ asset }) => asset === column)) return false
    return mostCellsMatch(column, (cell) => /\p{L}/u.test(formatCell(cell)) && parseAnyDecimal(cell) === undefined)
  }),
)
