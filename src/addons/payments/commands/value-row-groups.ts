/**
 * Shows how `gossip-price value` interpreted its input, so that the user can spot mistakes. Rows with the same asset, type and
 * treatment (incoming, outgoing, skipped and so on) form one group.
 */

import { type TextColumn, layOutTextTable } from '../../../cli/output/text-table.ts'
import { formatGrouped } from '../cells/money.ts'
import { formatRowNumbers } from '../files/grid.ts'
import { type RowGroup, describeTreatment, groupRows } from '../mapping/review.ts'
import type { PaymentFile } from '../read-files.ts'

/** Formats a table with one line per group. Columns that would be empty are left out. */
export function formatRowGroups(files: readonly PaymentFile[]): readonly string[] {
  const groups = listGroups(files)
  const hasSheetNames = groups.some(({ sheet }) => sheet.name !== '')
  const hasLabels = groups.some(({ label }) => label !== '')

  const columns: TextColumn<RowGroup>[] = []
  if (hasSheetNames) columns.push({ header: 'table', cell: ({ sheet }) => sheet.name })
  columns.push({ header: 'asset', cell: ({ asset }) => asset || null })
  if (hasLabels) columns.push({ header: 'type and status', cell: ({ label }) => label || null })
  columns.push(
    { header: 'rows', align: 'right', cell: ({ rows }) => rows.length.toLocaleString('en') },
    { header: 'sum', align: 'right', cell: ({ sum }) => formatGrouped(sum) },
    { header: 'treated as', cell: describeGroup },
  )

  const { lines } = layOutTextTable(columns, { rows: groups, width: Infinity })
  return lines.map((line) => `  ${line}`)
}

/** Returns the groups for `--json`. */
export function createGroupsJson(files: readonly PaymentFile[]): readonly object[] {
  return listGroups(files).map(({ sheet, asset, label, rows, sum, treatment, reason }) => ({
    table: sheet.name || undefined,
    asset,
    type: label,
    count: rows.length,
    sum,
    treatment,
    reason,
  }))
}

function listGroups(files: readonly PaymentFile[]): readonly RowGroup[] {
  return files.flatMap(({ sheets }) => sheets.flatMap(groupRows))
}

/** Describes how a group's rows were treated. If there was a special reason, it lists the row numbers for the user to check. */
function describeGroup(group: RowGroup): string {
  const treatment = describeTreatment(group)
  if (group.reason === undefined) return treatment
  return `${treatment} (${formatRowNumbers(group.rows)})`
}
