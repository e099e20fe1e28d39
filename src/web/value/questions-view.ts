/**
 * Shows questions about an ambiguous file as form fields. On the command line, the user would answer each question with an option
 * of `gossip-price value`, so its field is named after that option.
 */

import { toSentence } from '../../lib/text.ts'
import type { Answers, Question } from '../../payments/mapping/questions.ts'
import { type Content, el, getElement } from '../dashboard/ui/dom.ts'
import { createButton } from '../dashboard/ui/elements.ts'

const section = getElement('questions')
const list = getElement('question-list')

/**
 * The labels of the predefined answers. A key is the option's name, a space and the answer. Other answers, such as column names,
 * are shown unchanged.
 */
const ANSWER_LABELS: Readonly<Record<string, string>> = {
  'rule moment': 'The price at that time',
  'rule close': "The day's last price",
  'rule mean': "The day's mean price",
  'dates day-first': 'Day first',
  'dates month-first': 'Month first',
  'dates year-first': 'Year first',
  'decimal point': 'Decimal point',
  'decimal comma': 'Decimal comma',
  'sent all': 'All were sent',
  'sent none': 'None were sent',
  'otherSide none': 'Ignore it',
  'ownPrices ignore': 'Continue anyway',
  'treat in': 'Received',
  'treat out': 'Sent',
  // Positive amounts were received, and negative amounts were sent.
  'treat signed': 'By sign (+ or −)',
  'treat skip': 'Skip',
}

/** How the page refers to the options that have no field under "Other settings". */
const OPTION_LABELS: Readonly<Record<string, string>> = {
  row: '“Correct a single row”',
  alias: 'the review table',
  mapping: 'a saved mapping',
}

/** The options that select a column. */
const COLUMN_OPTIONS = new Set(['time', 'amount', 'out', 'asset'])
/** The option `treat` sets how a type of row is treated. The form has one field per type, and their names start with this prefix. */
const TREAT_FIELD_PREFIX = 'treat '

/** Adapts a message that was written for the command line, by replacing each flag with the label of the matching field. */
export function replaceFlagsWithLabels(message: string): string {
  // The page has no field for `--sent`, so this hint is removed.
  const withoutSentHint = message.replace(' (--sent all changes that)', '')
  return withoutSentHint.replace(/--(?<option>\w+)/g, (flag, option: string) => {
    const fieldLabel = document.getElementById(option)?.closest('label')?.firstChild?.textContent?.trim()
    const optionLabel = OPTION_LABELS[option]
    if (optionLabel !== undefined) return optionLabel
    return fieldLabel === undefined ? flag : `“${fieldLabel}”`
  })
}

/** Adds a group of choices for each question, with nothing preselected. The answers to earlier questions are kept. */
export function showQuestions(questions: readonly Question[]): void {
  const questionsByField = Map.groupBy(questions, getFieldName)
  const fieldsets = Array.from(questionsByField, ([name, fieldQuestions]) => createFieldset(name, fieldQuestions))
  for (const fieldset of fieldsets) {
    for (const previous of list.querySelectorAll('fieldset')) {
      if (previous.dataset['name'] === fieldset.dataset['name']) previous.remove()
    }
    list.append(fieldset)
  }
  section.hidden = false
  fieldsets[0]?.querySelector('input')?.focus()
}

/** Each unknown type of row needs its own answer. Any other option has a single field that applies to all tables. */
function getFieldName({ option, answers }: Question): string {
  // An answer to `treat` looks like `type=treatment`, so the first answer is enough to identify the type of row.
  if (option === 'treat') return `${TREAT_FIELD_PREFIX}${answers[0]}`
  return option
}

function createFieldset(name: string, questions: readonly Question[]): HTMLFieldSetElement {
  const legend = questions.map(({ text }) => toSentence(replaceFlagsWithLabels(text))).join(' ')
  return el('fieldset', { 'data-name': name }, el('legend', {}, legend), createInputs(name, questions))
}

/** Offers UTC and the browser's time zone. Neither is filled in, because a wrong zone would silently select the wrong prices. */
function createTimeZoneField(name: string): HTMLElement {
  const attributes = { name, list: 'zones', autocomplete: 'off', placeholder: 'Type or choose a zone' }
  const input = el('input', { ...attributes, 'aria-label': 'Time zone' })
  const suggestions = new Set(['UTC', Intl.DateTimeFormat().resolvedOptions().timeZone])
  const buttons = Array.from(suggestions, (zone) => createButton(`Use ${zone}`, () => (input.value = zone)))
  return el('p', { class: 'actions' }, input, buttons)
}

function createInputs(name: string, questions: readonly Question[]): Content {
  const { option, kind } = questions[0] as Question
  if (option === 'timezone') return createTimeZoneField(name)

  const answers = new Set(questions.flatMap((question) => question.answers))
  if (option === 'sent') answers.add('none')

  // Checkboxes allow several answers. If several tables need a column, the user may have to pick a different column for each.
  // A question with only one possible answer gets a checkbox too, because a radio button can't be deselected.
  const isColumnPerTable = questions.length > 1 && COLUMN_OPTIONS.has(option)
  const usesCheckboxes = kind === 'several' || isColumnPerTable || answers.size === 1
  const type = usesCheckboxes ? 'checkbox' : 'radio'
  return Array.from(answers, (value) =>
    el('label', {}, el('input', { type, name, value }), ` ${getAnswerLabel(option, value)}`),
  )
}

function getAnswerLabel(option: string, answer: string): string {
  // An answer to `treat` has the form `type=treatment`, and its label depends only on the treatment.
  const value = option === 'treat' ? answer.split('=').at(-1) : answer
  return ANSWER_LABELS[`${option} ${value}`] ?? answer
}

export function clearQuestions(): void {
  section.hidden = true
  list.replaceChildren()
}

/** Returns the answers in the command line's format: `treat` is a list, and other options join their values with commas. */
export function readQuestionAnswers(form: HTMLFormElement): Answers {
  const treat: string[] = []
  const answers = new Map<string, string>()
  for (const [name, entry] of new FormData(form)) {
    const value = typeof entry === 'string' ? entry.trim() : ''
    if (value === '') continue

    if (name.startsWith(TREAT_FIELD_PREFIX)) {
      treat.push(value)
    } else {
      const earlierValues = answers.get(name)
      answers.set(name, earlierValues === undefined ? value : `${earlierValues},${value}`)
    }
  }
  return { ...Object.fromEntries(answers), treat }
}
