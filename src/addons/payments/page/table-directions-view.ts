/** Shows the questions whether whole tables were sent as one question, with one choice per table. */

import { el } from '../../../api/web/site/ui/dom.ts'
import type { Question, UnsignedTable } from '../mapping/questions.ts'
import { TABLE_DIRECTIONS_FIELD, formatReceivedTables } from './question-fields.ts'

/** @param previous - the fieldset that this one replaces. Its tables are kept, because an answered one raises no question */
export function createTableDirectionsFieldset(
  questions: readonly Question[],
  previous: HTMLFieldSetElement | undefined,
): HTMLFieldSetElement {
  const earlierInputs = [...(previous?.querySelectorAll<HTMLInputElement>('[data-prefix]') ?? [])]
  const earlierPrefixes = new Set(earlierInputs.map(({ dataset }) => dataset['prefix']))
  const tables = questions.flatMap(({ unsignedTable }) => unsignedTable ?? [])
  const labels = [
    ...earlierInputs.map((input) => input.closest('label')),
    ...tables.filter(({ prefix }) => !earlierPrefixes.has(prefix)).map(createTableLabel),
  ]

  const othersReceived = el('input', { type: 'checkbox', name: TABLE_DIRECTIONS_FIELD, value: 'none' })
  const fieldset = el(
    'fieldset',
    { 'data-name': TABLE_DIRECTIONS_FIELD },
    el('legend', {}, 'The amounts in these tables have no sign, so choose whether they were sent.'),
    el('p', {}, el('label', {}, othersReceived, ' None were sent, unless checked below')),
    labels,
  )

  function updateOthersReceived(): void {
    const unchecked = fieldset.querySelectorAll<HTMLInputElement>('[data-prefix]:not(:checked)')
    othersReceived.dataset['answer'] = formatReceivedTables(
      Array.from(unchecked, ({ dataset }) => dataset['prefix'] ?? ''),
    )
  }
  updateOthersReceived()
  fieldset.addEventListener('input', updateOthersReceived)
  return fieldset
}

function createTableLabel({ name, prefix, reason }: UnsignedTable): HTMLElement {
  const input = el('input', {
    type: 'checkbox',
    name: TABLE_DIRECTIONS_FIELD,
    value: `${prefix}all`,
    'data-prefix': prefix,
  })
  return el(
    'label',
    {},
    input,
    ` ${name}: all were sent`,
    reason !== undefined && el('span', { class: 'soft' }, ` (${reason})`),
  )
}
