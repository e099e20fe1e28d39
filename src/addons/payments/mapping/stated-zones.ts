import { findZoneInFileName } from '../cells/file-name-zone.ts'
import { findZoneInText } from '../cells/time-zones.ts'
import type { Column, Sheet } from '../files/columns.ts'
import { formatCell } from '../files/grid.ts'
import { findKnownExport } from '../known-exports/known-exports.ts'
import type { PaymentSheet } from './apply-mapping.ts'

// Finds the time zone that a sheet states for all of its rows.

/** Whether only the name of a sheet's file states its time zone. That zone doesn't apply to other files. */
export function isZoneFromFileName(sheet: PaymentSheet): boolean {
  const { time, clock, grid, fileName, mapping } = sheet
  const nameZone = findZoneInFileName(fileName)
  if (nameZone?.isCertain !== true || nameZone.zone !== mapping.fileTimeZone) return false
  if (findKnownExport(grid)?.known.isUtc === true) return false
  return (findHeaderZone(time) ?? findHeaderZone(clock) ?? findTitleZone(sheet)) === undefined
}

export function findHeaderZone(column: Column | undefined): string | undefined {
  if (column === undefined) return undefined
  const { zone, abbreviation } = findZoneInText(column.name) ?? {}
  return zone === '+00:00' ? 'UTC' : (zone ?? abbreviation)
}

/** Finds a time zone in the rows above the header, as in "All times are in UTC". */
export function findTitleZone({ grid, headerRow }: Sheet): string | undefined {
  const cells = grid.rows.slice(0, Math.max(0, headerRow)).flat()
  // A title with a year or a time states when the file was created, not which time zone its rows are in.
  const titles = cells.map(formatCell).filter((title) => !/\d{4}|\d:\d\d:/.test(title))
  return titles.map((title) => findZoneInText(title)?.zone).find((zone) => zone !== undefined)
}
