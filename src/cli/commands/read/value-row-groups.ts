import { formatGrouped } from '../../../payments/cells/money.ts'
import type { PaymentFile } from '../../../payments/read-files.ts'
import { type RowGroup, describeTreatment, groupRows } from '../../../payments/mapping/review.ts'
import { formatRowNumbers } from '../../../payments/files/table.ts'
import { type TableColumn, layOutTable } from '../../output/terminal.ts'

function listGroups(files: readonly PaymentFile[]): readonly RowGroup[] {
  return files.flatMap(({ tables }) => tables.flatMap(groupRows))
}

/** Returns a table with one line per group of rows, which shows how the mappings treated it. */
export function formatRowGroups(files: readonly PaymentFile[]): readonly string[] {
  const groups = listGroups(files)
  const columns: readonly (TableColumn<RowGroup> | false)[] = [
    groups.some(({ table }) => table.name !== '') && { header: 'table', cell: ({ table }) => table.name },
    { header: 'asset', cell: ({ asset }) => asset || null },
    groups.some(({ label }) => label !== '') && { header: 'type and status', cell: ({ label }) => label || null },
    { header: 'rows', align: 'right', cell: ({ rows }) => rows.length.toLocaleString('en') },
    { header: 'sum', align: 'right', cell: ({ sum }) => formatGrouped(sum) },
    { header: 'treated as', cell: describeGroup },
  ]
  const shown = columns.filter((column) => column !== false)
  return layOutTable(shown, { rows: groups, width: Infinity }).lines.map((line) => `  ${line}`)
}

function describeGroup(group: RowGroup): string {
  return group.reason === undefined
    ? describeTreatment(group)
    : `${describeTreatment(group)} (${formatRowNumbers(group.rows)})`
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
