/** Decides which changes the review on the payments page offers, and what they do to a mapping. */

import { matchAsset } from '../cells/assets.ts'
import { formatRowCells } from '../files/columns.ts'
import { type PaymentSheet, UNKNOWN_DIRECTION } from '../mapping/apply-mapping.ts'
import { type Mapping, OVERRIDE_AMOUNT_PATTERN, type Treatment, isOverrideTime } from '../mapping/mapping.ts'
import { type RowGroup, changeTreatment } from '../mapping/review.ts'

type Choice = readonly [value: string, label: string]

/** The text of the fields for correcting a single row. */
interface Correction {
  readonly row: number
  readonly amount: string
  readonly time: string
}

const TREATMENT_LABELS: Readonly<Record<Treatment, string>> = {
  in: 'Received',
  out: 'Sent',
  // Positive amounts were received, and negative amounts were sent.
  'as signed': 'By sign (+ or −)',
  skip: 'Skipped',
}

/**
 * The mapping keyword that makes a row count like the other rows of its type. It is needed for hidden rows and totals, which are
 * not normally valued.
 */
const COUNT_ROW_KEYWORD = 'count'

/**
 * Marks rows that may be payments, but that the program refuses to value until the user decides how to interpret them. The page
 * labels these rows "Undecided".
 */
export const REFUSED_UNTIL_DECIDED = 'refused'

/** Whether a group's dropdown chooses between "same asset" and "another asset", instead of between treatments. */
function selectsAsset({ sheet, asset, treatment }: RowGroup): boolean {
  const isAssetUnclear =
    treatment === REFUSED_UNTIL_DECIDED && asset !== '' && matchAsset(asset, sheet.base) === 'unclear'
  return treatment === 'other asset' || isAssetUnclear
}

export function listGroupChoices(group: RowGroup): readonly Choice[] {
  const assetLabels = { 'other asset': 'Another asset', base: `Same as ${group.sheet.base}` }
  const choices = Object.entries(selectsAsset(group) ? assetLabels : TREATMENT_LABELS)
  return group.treatment === REFUSED_UNTIL_DECIDED ? [[REFUSED_UNTIL_DECIDED, 'Undecided'], ...choices] : choices
}

/** Returns the mapping that results from one of {@link listGroupChoices}. */
export function applyGroupChoice(group: RowGroup, value: string): Mapping {
  if (!selectsAsset(group)) return changeTreatment(group, value as Treatment)
  const { base, mapping } = group.sheet
  return { ...mapping, aliases: { ...mapping.aliases, [group.asset]: value === 'base' ? base : 'other' } }
}

/** Returns the treatments for a single row. The first one is preselected. */
export function listRowChoices({ others }: PaymentSheet): readonly Choice[] {
  const choices: Choice[] = [[COUNT_ROW_KEYWORD, 'According to its type'], ...Object.entries(TREATMENT_LABELS)]
  // Such a row's type may give the wrong sign, so the user has to choose.
  return others.some(({ reason }) => reason === UNKNOWN_DIRECTION) ? [['', 'Choose…'], ...choices] : choices
}

/** Returns a message for each field, which is empty if the field is valid. */
export function checkCorrection(
  { grid }: PaymentSheet,
  { row, amount, time }: Correction,
): Readonly<Record<keyof Correction, string>> {
  const isRowValid = formatRowCells(grid.rows[row - 1]).length > 0
  const isAmountValid = amount === '' || OVERRIDE_AMOUNT_PATTERN.test(amount.trim())
  const isTimeValid = time === '' || isOverrideTime(time.trim())
  return {
    row: isRowValid ? '' : 'Enter the number of a row that is not empty.',
    amount: isAmountValid ? '' : 'Enter a number such as -0.5.',
    time: isTimeValid ? '' : 'Enter a time such as 2026-11-05 14:05.',
  }
}
