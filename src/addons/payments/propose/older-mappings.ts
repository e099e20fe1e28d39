// Earlier releases asked about less text. Their mappings have to keep their totals, so the rest only gets a caution.

import type { PaymentSheet } from '../mapping/apply-mapping.ts'
import { getFormerShape } from '../mapping/cell-shapes.ts'
import { type Mapping, TITLES } from '../mapping/mapping.ts'
import { listUndecidedPayments } from './unread-cells.ts'
import { type UnreadColumn, findSavedShapes, listCells, listSheets } from './unread-values.ts'

export function isOlderMapping({ ignore }: Mapping): boolean {
  return ignore?.[TITLES] === undefined
}

/** Returns a mapping's field `ignore` in today's form. Release 3.0.0 wrote `any` as a guess, so that is dropped. */
export function upgradeIgnore(mapping: Mapping): NonNullable<Mapping['ignore']> {
  const { ignore = {} } = mapping
  if (!isOlderMapping(mapping)) return ignore
  return { [TITLES]: [], ...Object.fromEntries(Object.entries(ignore).filter(([, shapes]) => shapes !== 'any')) }
}

/** Whether a sheet's mapping of release 3.0.0 would have raised a question about a column, or is unsafe for it. */
export function needsAnswerWithOlderMapping(unread: UnreadColumn, sheet: PaymentSheet): boolean {
  const { name, column, isSignificant, cellsByShape } = unread
  const saved = findSavedShapes(sheet, name)
  const listedCells = [...cellsByShape].flatMap(([shape, cells]) =>
    cells.flatMap(({ sheet: owner, formerText }) => (formerText === undefined ? [] : { shape, owner, formerText })),
  )
  const ownCells = listedCells.filter(({ owner }) => owner === sheet)
  if (ownCells.length === 0) return false
  // A column is no free text if the user has given some of its values a treatment.
  if (saved === 'any') return isSignificant

  function getListedShape({ shape, formerText }: (typeof listedCells)[number]): string {
    // Codes, and numbers with a minus sign, are grouped as they were.
    return /^-?[\d.,]+$/.test(formerText) ? shape : getFormerShape(formerText, column)
  }
  if (saved !== undefined) return ownCells.some((cell) => !saved.includes(getListedShape(cell)))
  if (isSignificant || new Set(listedCells.map(getListedShape)).size > 1) return true

  // A heading, or a remark in brackets, differs from the rows that have none.
  const cells = listCells(unread).filter(({ isInDecidedRow }) => isInDecidedRow !== true)
  return cells.length < listSheets(cells).flatMap(listUndecidedPayments).length && !hasKeywords(name, sheet)
}

function hasKeywords(name: string, { mapping }: PaymentSheet): boolean {
  return mapping.types.some(({ column }) => column === name)
}
