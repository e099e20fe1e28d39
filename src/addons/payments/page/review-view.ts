import { type Content, el } from '../../../api/web/dashboard/ui/dom.ts'
import { toSentence } from '../../../lib/text.ts'
import { matchAsset } from '../cells/assets.ts'
import { formatGrouped } from '../cells/money.ts'
import { formatRowCells } from '../files/columns.ts'
import { formatRowNumbers } from '../files/grid.ts'
import { type PaymentSheet, UNKNOWN_DIRECTION } from '../mapping/apply-mapping.ts'
import {
  type Mapping,
  OVERRIDE_AMOUNT_PATTERN,
  TREATMENTS,
  type Treatment,
  isOverrideTime,
} from '../mapping/mapping.ts'
import { type RowGroup, changeTreatment, groupRows, overrideRows } from '../mapping/review.ts'
import { describeUnvaluedColumns } from '../mapping/unvalued-columns.ts'
import type { PaymentFile } from '../read-files.ts'
import { addSheetName, describeSheet, describeUnreadSheets, listSheetCautions } from '../summary.ts'
import { replaceFlagsWithLabels } from './questions-view.ts'

/** Called with a sheet's new mapping after the user has changed it. */
export type MappingListener = (sheet: PaymentSheet, mapping: Mapping) => void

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
const REFUSED_UNTIL_DECIDED = 'refused'

/**
 * Creates the review on the payments page. It groups each sheet's rows by asset and type, shows how each group will be treated
 * (as received, sent or skipped), and lets the user change that.
 */
export function createReview(files: readonly PaymentFile[], onChange: MappingListener): Content {
  return files.map((file) => [
    file.sheets.map((sheet) => createSheetReview(sheet, onChange)),
    describeUnreadSheets(file).map((text) => el('p', {}, text)),
  ])
}

function createSheetReview(sheet: PaymentSheet, onChange: MappingListener): HTMLElement {
  const facts = describeSheet(sheet).map((text) => el('li', { class: 'soft' }, toPageSentence(text)))
  const cautions = [...listSheetCautions(sheet), ...describeUnvaluedColumns(sheet)].map((text) =>
    el('li', {}, toPageSentence(text)),
  )
  const header = el(
    'tr',
    {},
    el('th', { scope: 'col' }, 'Asset and type'),
    el('th', { scope: 'col', class: 'numeric' }, 'Rows'),
    el('th', { scope: 'col', class: 'numeric' }, 'Sum'),
    el('th', { scope: 'col' }, 'Treated as'),
  )
  const rows = groupRows(sheet).map((group) => createGroupRow(group, onChange))
  return el(
    'section',
    { class: 'table-review' },
    sheet.name !== '' && el('h3', {}, sheet.name),
    el('ul', {}, facts, cautions),
    listDuplicateWarnings(sheet).map((text) => el('p', { class: 'bad' }, text)),
    el('table', {}, el('thead', {}, header), el('tbody', {}, rows)),
    createOverrideForm(sheet, onChange),
  )
}

/** Explains which of a sheet's rows may or may not be duplicates, and how to settle them on the page. */
export function listDuplicateWarnings(sheet: PaymentSheet): readonly string[] {
  const advice = 'To settle a row, use “Correct a single row” in its table.'
  return (sheet.duplicateWarnings ?? []).map(({ text }) => `${addSheetName(text, sheet)}. ${advice}`)
}

function toPageSentence(message: string): string {
  return toSentence(replaceFlagsWithLabels(message))
}

function createGroupRow(group: RowGroup, onChange: MappingListener): HTMLElement {
  const { asset, label, rows, sum, treatment } = group
  // Phones hide the sheet's header, so they show this unit after the count instead.
  const unit = el('span', { class: 'unit' }, rows.length === 1 ? ' row' : ' rows')
  return el('tr', { 'data-treatment': treatment }, [
    el('th', { scope: 'row' }, el('strong', {}, asset || 'No amount'), ` ${label}`, createReason(group)),
    el('td', { class: 'numeric count' }, rows.length.toLocaleString('en'), unit),
    el('td', { class: 'numeric' }, formatGrouped(sum)),
    el('td', {}, createTreatmentDropdown(group, onChange)),
  ])
}

/** Creates the note that explains why a group's rows get no price. It is red if the user still has to decide how to treat them. */
function createReason({ reason, rows, treatment }: RowGroup): Content {
  if (!reason) return null
  const message = toSentence(`${formatRowNumbers(rows)}: ${replaceFlagsWithLabels(reason)}`)
  return el('small', { class: treatment === REFUSED_UNTIL_DECIDED ? 'bad' : 'soft' }, message)
}

/**
 * Creates a group's dropdown, which normally selects the treatment. If the group's asset may not be the base asset, which is the
 * one being priced, the dropdown instead lets the user choose between "same asset" and "another asset".
 */
function createTreatmentDropdown(group: RowGroup, onChange: MappingListener): HTMLElement {
  const { sheet, asset, label, rows, treatment } = group
  const isAssetUnclear =
    treatment === REFUSED_UNTIL_DECIDED && asset !== '' && matchAsset(asset, sheet.base) === 'unclear'
  const selectsAsset = treatment === 'other asset' || isAssetUnclear

  const assetLabels = { 'other asset': 'Another asset', base: `Same as ${sheet.base}` }
  const choices = selectsAsset ? Object.entries(assetLabels) : listTreatmentChoices()
  if (treatment === REFUSED_UNTIL_DECIDED) choices.unshift([REFUSED_UNTIL_DECIDED, 'Undecided'])

  const groupName = [asset, label].filter(Boolean).join(' ')
  const attributes = {
    'aria-label': `Treatment of ${groupName}, ${formatRowNumbers(rows)}`,
    'data-key': `${sheet.name} ${rows[0]}`,
  }
  const options = choices.map(([value, text]) => el('option', { value, selected: value === treatment }, text))
  const dropdown = el('select', attributes, options)

  dropdown.addEventListener('change', () => {
    if (selectsAsset) {
      const alias = dropdown.value === 'base' ? sheet.base : 'other'
      onChange(sheet, { ...sheet.mapping, aliases: { ...sheet.mapping.aliases, [asset]: alias } })
    } else {
      onChange(sheet, changeTreatment(group, dropdown.value as Treatment))
    }
  })
  return dropdown
}

function listTreatmentChoices(): [value: string, label: string][] {
  return TREATMENTS.map((treatment) => [treatment, TREATMENT_LABELS[treatment]])
}

/** Creates the form for correcting a single row. If a row could not be interpreted, the form starts out open with that row. */
function createOverrideForm(sheet: PaymentSheet, onChange: MappingListener): HTMLElement {
  const { grid, others: unpricedRows } = sheet
  const firstUndecided = unpricedRows.find(({ kind }) => kind === REFUSED_UNTIL_DECIDED)
  const rowInput = el('input', {
    type: 'number',
    min: 1,
    max: grid.rows.length,
    required: true,
    // Users see row numbers that start at 1.
    value: firstUndecided && firstUndecided.row + 1,
  })
  const treatmentDropdown = el('select', { required: true }, [
    // Such a row's type may give the wrong sign, so nothing is preselected.
    unpricedRows.some(({ reason }) => reason === UNKNOWN_DIRECTION) && el('option', { value: '' }, 'Choose…'),
    el('option', { value: COUNT_ROW_KEYWORD }, 'According to its type'),
    listTreatmentChoices().map(([value, label]) => el('option', { value }, label)),
  ])
  const amountInput = el('input', { placeholder: 'Unchanged', autocomplete: 'off' })
  const timeInput = el('input', { placeholder: 'Unchanged', autocomplete: 'off' })
  const preview = el('p', { class: 'soft' })

  function previewAndValidate(): void {
    const cells = formatRowCells(grid.rows[rowInput.valueAsNumber - 1])
    preview.textContent = cells.join(' · ')

    const isAmountValid = amountInput.value === '' || OVERRIDE_AMOUNT_PATTERN.test(amountInput.value.trim())
    const isTimeValid = timeInput.value === '' || isOverrideTime(timeInput.value.trim())
    rowInput.setCustomValidity(cells.length > 0 ? '' : 'Enter the number of a row that is not empty.')
    amountInput.setCustomValidity(isAmountValid ? '' : 'Enter a number such as -0.5.')
    timeInput.setCustomValidity(isTimeValid ? '' : 'Enter a time such as 2026-11-05 14:05.')
  }

  const fields = el('div', { class: 'fields' }, [
    el('label', {}, 'Row number', rowInput),
    el('label', {}, 'Treated as', treatmentDropdown),
    el('label', {}, `Amount in ${sheet.base}`, amountInput),
    el('label', {}, 'Time', timeInput),
  ])
  const form = el('form', {}, fields, preview, el('button', { type: 'submit' }, 'Apply'))
  form.addEventListener('input', previewAndValidate)
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    const override = {
      row: rowInput.valueAsNumber,
      treat: treatmentDropdown.value as Treatment,
      amount: amountInput.value.trim() || undefined,
      time: timeInput.value.trim() || undefined,
    }
    onChange(sheet, overrideRows(sheet, [override]))
  })

  previewAndValidate()
  return el('details', { open: firstUndecided !== undefined }, el('summary', {}, 'Correct a single row'), form)
}
