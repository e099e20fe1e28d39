import { toSentence, formatCount } from '../../lib/text.ts'
import { matchAsset } from '../../payments/cells/assets.ts'
import { type Mapping, TREATMENTS, type Treatment } from '../../payments/mapping/mapping.ts'
import { formatGrouped } from '../../payments/cells/money.ts'
import type { PaymentTable } from '../../payments/mapping/apply-mapping.ts'
import type { PaymentFile } from '../../payments/read-files.ts'
import { type RowGroup, changeTreatment, groupRows, overrideRows } from '../../payments/mapping/review.ts'
import { OVERRIDE_AMOUNT_PATTERN, isOverrideTime } from '../../payments/mapping/row-overrides.ts'
import { describeTable, describeUnreadSheets } from '../../payments/summary.ts'
import { formatRowCells } from '../../payments/files/columns.ts'
import { formatRowNumbers } from '../../payments/files/table.ts'
import { type Content, el } from '../dashboard/ui/dom.ts'
import { replaceFlagsWithLabels } from './questions-view.ts'

/** Called with a table's mapping after the user changed it. */
export type MappingListener = (table: PaymentTable, mapping: Mapping) => void

const TREATMENT_LABELS: Readonly<Record<Treatment, string>> = {
  in: 'Received',
  out: 'Sent',
  'as signed': 'As signed',
  skip: 'Skipped',
}

/** Shows how each group of rows is treated, with controls to change that. */
export function createReview(files: readonly PaymentFile[], onChange: MappingListener): Content {
  return files.map((file) => [
    file.tables.map((table) => createTableReview(table, onChange)),
    describeUnreadSheets(file).map((text) => el('p', { class: 'soft' }, text)),
  ])
}

function createTableReview(table: PaymentTable, onChange: MappingListener): HTMLElement {
  const facts = describeTable(table).map((text) => el('li', {}, toSentence(replaceFlagsWithLabels(text))))
  const header = el(
    'tr',
    {},
    el('th', { scope: 'col' }, 'Asset and type'),
    el('th', { scope: 'col', class: 'numeric' }, 'Rows'),
    el('th', { scope: 'col', class: 'numeric' }, 'Sum'),
    el('th', { scope: 'col' }, 'Treated as'),
  )
  const lines = groupRows(table).map((group) => createGroupLine(group, onChange))
  return el(
    'section',
    { class: 'table-review' },
    table.name !== '' && el('h3', {}, table.name),
    el('ul', { class: 'soft' }, facts),
    el('table', {}, el('thead', {}, header), el('tbody', {}, lines)),
    createRowForm(table, onChange),
  )
}

function createGroupLine(group: RowGroup, onChange: MappingListener): HTMLElement {
  const { table, asset, label, rows, sum, treatment, reason } = group
  const isAssetOpen =
    treatment === 'other asset' ||
    (treatment === 'refused' && asset !== '' && matchAsset(asset, table.base) === 'unclear')
  const choices: (readonly [value: string, label: string])[] = isAssetOpen
    ? [
        ['other asset', 'Another asset'],
        ['base', `Same as ${table.base}`],
      ]
    : TREATMENTS.map((value) => [value, TREATMENT_LABELS[value]])
  if (treatment === 'refused') choices.unshift(['refused', 'Undecided'])
  const name = [asset, label].filter(Boolean).join(' ')
  const select = el(
    'select',
    { 'aria-label': `Treatment of ${name}, ${formatRowNumbers(rows)}`, 'data-key': `${table.name} ${rows[0]}` },
    choices.map(([value, text]) => el('option', { value, selected: value === treatment }, text)),
  )
  select.addEventListener('change', () => {
    const aliases = { ...table.mapping.aliases, [asset]: select.value === 'base' ? table.base : 'other' }
    onChange(table, isAssetOpen ? { ...table.mapping, aliases } : changeTreatment(group, select.value as Treatment))
  })
  const detail =
    reason &&
    el(
      'small',
      { class: treatment === 'refused' ? 'bad' : 'soft' },
      toSentence(`${formatRowNumbers(rows)}: ${replaceFlagsWithLabels(reason)}`),
    )
  return el(
    'tr',
    { 'data-treatment': treatment },
    el('th', { scope: 'row' }, el('strong', {}, asset || 'No amount'), ` ${label}`, detail),
    el(
      'td',
      { class: 'numeric count' },
      rows.length.toLocaleString('en'),
      el('span', { class: 'unit' }, formatCount(rows.length, 'row').replace(/^\S+/, '')),
    ),
    el('td', { class: 'numeric' }, formatGrouped(sum)),
    el('td', {}, select),
  )
}

/** The form for overriding one row. It opens by itself if a row was refused. */
function createRowForm(table: PaymentTable, onChange: MappingListener): HTMLElement {
  const refused = table.others.find(({ kind }) => kind === 'refused')
  const row = el('input', {
    type: 'number',
    min: 1,
    max: table.table.rows.length,
    required: true,
    value: refused && refused.row + 1,
  })
  const treatments = TREATMENTS.map((value) => el('option', { value }, TREATMENT_LABELS[value]))
  const treat = el('select', {}, el('option', { value: 'count' }, 'As its type says'), treatments)
  const amount = el('input', { placeholder: 'Unchanged', autocomplete: 'off' })
  const time = el('input', { placeholder: 'Unchanged', autocomplete: 'off' })
  const preview = el('p', { class: 'soft' })
  const readCells = (): readonly string[] => formatRowCells(table.table.rows[row.valueAsNumber - 1])
  const validate = (): void => {
    preview.textContent = readCells().join(' · ')
    row.setCustomValidity(readCells().length > 0 ? '' : 'Enter the number of a row that is not empty.')
    amount.setCustomValidity(
      amount.value === '' || OVERRIDE_AMOUNT_PATTERN.test(amount.value.trim()) ? '' : 'Enter a number such as -0.5.',
    )
    time.setCustomValidity(
      time.value === '' || isOverrideTime(time.value.trim()) ? '' : 'Enter a time such as 2026-11-05 14:05.',
    )
  }
  const fields = [
    el('label', {}, 'Row number', row),
    el('label', {}, 'Treated as', treat),
    el('label', {}, `Amount in ${table.base}`, amount),
    el('label', {}, 'Time', time),
  ]
  const form = el(
    'form',
    {},
    el('div', { class: 'fields' }, fields),
    preview,
    el('button', { type: 'submit' }, 'Apply'),
  )
  form.addEventListener('input', validate)
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    const edit = {
      row: row.valueAsNumber,
      treat: treat.value as Treatment,
      amount: amount.value.trim() || undefined,
      time: time.value.trim() || undefined,
    }
    onChange(table, overrideRows(table, [edit]))
  })
  validate()
  return el('details', { open: refused !== undefined }, el('summary', {}, 'Correct a single row'), form)
}
