import { formatGrouped } from '../payments/money.ts'
import type { PaymentFile } from '../payments/read-files.ts'
import { type RowGroup, describeTreatment, groupRows } from '../payments/review.ts'
import { formatRows } from '../payments/table.ts'
import { type TextColumn, layOutTable } from './terminal.ts'

function listGroups(files: readonly PaymentFile[]): readonly RowGroup[] {
  return files.flatMap(({ tables }) => tables.flatMap(groupRows))
}

/** Returns a table with one line per group of rows, which shows how the mappings treated it. */
export function formatRowGroups(files: readonly PaymentFile[]): readonly string[] {
  const groups = listGroups(files)
  const columns: readonly (TextColumn<RowGroup> | false)[] = [
    groups.some(({ table }) => table.name !== '') && { heading: 'table', cell: ({ table }) => table.name },
    { heading: 'asset', cell: ({ asset }) => asset || null },
    groups.some(({ label }) => label !== '') && { heading: 'type and status', cell: ({ label }) => label || null },
    { heading: 'rows', align: 'right', cell: ({ rows }) => rows.length.toLocaleString('en') },
    { heading: 'sum', align: 'right', cell: ({ sum }) => formatGrouped(sum) },
    { heading: 'treated as', cell: describeGroup },
  ]
  const shown = columns.filter((column) => column !== false)
  return layOutTable(shown, { rows: groups, width: Infinity }).lines.map((line) => `  ${line}`)
}

function describeGroup(group: RowGroup): string {
  return group.reason === undefined
    ? describeTreatment(group)
    : `${describeTreatment(group)} (${formatRows(group.rows)})`
}

/** Returns the groups for `--json`. */
export function createGroupsJson(files: readonly PaymentFile[]): readonly object[] {
  return listGroups(files).map(({ table, asset, label, rows, sum, treatment, reason }) => ({
    table: table.name || undefined,
    asset,
    type: label,
    count: rows.length,
    sum,
    treatment,
    reason,
  }))
}
