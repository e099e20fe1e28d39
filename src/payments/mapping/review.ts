import type { Mapping, RowOverride, Treatment } from './mapping.ts'
import { sumDecimals } from '../cells/money.ts'
import type { OtherRow, Payment, PaymentTable } from './apply-mapping.ts'
import { readRows } from './read-rows.ts'
import { EMPTY_VALUE, OTHER_VALUE } from './read-types.ts'
import { mergeOverrides } from './row-overrides.ts'

/** Rows of one table that have the same asset, type and status, and were treated alike. */
export interface RowGroup {
  readonly table: PaymentTable
  readonly asset: string
  /** The value for each of the mapping's `types`. */
  readonly typeValues: readonly string[]
  /** The values that are worth showing, for example `deposit, completed`. */
  readonly label: string
  /** The indexes of the rows. */
  readonly rows: readonly number[]
  /** An exact decimal. Payments are summed with their final signs, and other rows as the file has them. */
  readonly sum: string
  readonly treatment: Treatment | 'other asset' | 'refused'
  /** Why the rows were skipped or refused. */
  readonly reason: string | undefined
}

const OTHER_TREATMENTS = { 'no-payment': 'skip', 'other-asset': 'other asset', refused: 'refused' } as const

/** Groups every row that has an amount or was refused. Payments come first, and other assets last. */
export function groupRows(table: PaymentTable): readonly RowGroup[] {
  const describe = (row: Payment | OtherRow): Pick<RowGroup, 'asset' | 'treatment' | 'reason'> | undefined => {
    if (!('kind' in row)) return { asset: table.base, treatment: row.treatment, reason: undefined }
    if (row.kind === 'no-amount') return undefined
    return {
      asset: row.asset ?? '',
      treatment: OTHER_TREATMENTS[row.kind],
      reason: row.kind === 'other-asset' ? undefined : row.reason,
    }
  }
  const groups = Map.groupBy([...table.payments, ...table.others], (row) =>
    JSON.stringify([describe(row), row.typeValues]),
  )
  const all = [...groups.values()].flatMap((rows) => {
    const first = rows[0] as Payment | OtherRow
    const description = describe(first)
    if (description === undefined) return []
    const { typeValues } = first
    const label = typeValues.filter((value) => value !== EMPTY_VALUE && value !== OTHER_VALUE).join(', ')
    const sum = sumDecimals(rows.flatMap(({ amount }) => amount ?? []))
    const { asset, treatment, reason } = description
    return { table, asset, treatment, reason, typeValues, label, rows: rows.map(({ row }) => row), sum }
  })
  return all.toSorted((a, b) => Number(a.treatment === 'other asset') - Number(b.treatment === 'other asset'))
}

/** Describes a treatment for people. */
export function describeTreatment({ treatment, reason }: RowGroup): string {
  const labels = {
    in: 'received',
    out: 'sent',
    'as signed': 'as signed',
    skip: 'skipped',
    'other asset': 'another asset',
    refused: 'refused',
  }
  return reason === undefined ? labels[treatment] : `${labels[treatment]}: ${reason}`
}

/**
 * Returns a mapping in which a group has another treatment. Where possible it changes a type's treatment, which also applies to next
 * month's rows. If that would affect other groups or not be enough, it overrides the group's rows instead.
 */
export function changeTreatment(group: RowGroup, treatment: Treatment): Mapping {
  const { table, typeValues, rows, reason } = group
  const { mapping } = table
  const otherGroups = groupRows(table).filter(({ asset, rows: [first] }) => asset === table.base && first !== rows[0])
  const treatments = mapping.types.map(({ values }, index) => values[typeValues[index] ?? ''])
  const isDecidedByType =
    (reason === undefined || treatments.includes('skip')) &&
    !mapping.rows.some(({ row }) => rows.includes(row - 1)) &&
    // The type of a trade describes its first column, so the other side would get the opposite of what the user chose.
    (treatment === 'skip' ||
      !mapping.amounts.some(({ direction }) => direction === 'opposite') ||
      !hasOtherSideRows(group))
  const index = typeValues.findIndex((value, position) => {
    const isExclusive = !otherGroups.some((other) => other.typeValues[position] === value)
    const areOthersNeutral = treatments.every((each, other) => other === position || each === 'as signed')
    return isExclusive && (areOthersNeutral || treatment === 'skip')
  })
  if (!isDecidedByType || index === -1)
    return overrideRows(
      table,
      rows.map((row) => ({ row: row + 1, treat: treatment })),
    )
  const types = mapping.types.map((type, position) =>
    position === index ? { ...type, values: { ...type.values, [typeValues[index] ?? '']: treatment } } : type,
  )
  return { ...mapping, types }
}

function hasOtherSideRows({ table, rows }: RowGroup): boolean {
  const members = new Set(rows)
  return readRows(table, table.mapping).some(
    ({ index, legs }) => members.has(index) && legs[0]?.source.direction === 'opposite',
  )
}

/** Returns a table's mapping with the user's edits to single rows. */
export function overrideRows({ mapping, table }: PaymentTable, edits: readonly RowOverride[]): Mapping {
  return { ...mapping, rows: mergeOverrides(mapping.rows, edits, table) }
}
