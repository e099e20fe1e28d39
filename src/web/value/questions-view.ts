import { toSentence } from '../../lib/text.ts'
import type { Answers, Question } from '../../payments/mapping/questions.ts'
import { getElement, el } from '../dashboard/ui/dom.ts'

/** Shows the open questions of a mapping as form fields, whose names are the options of the command. */

const section = getElement('questions')
const list = getElement('question-list')

/** How answers are labelled, by option. Other answers come from the user's file and are shown as they are. */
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
  'treat signed': 'As signed',
  'treat skip': 'Skip',
}

/** The page's counterparts of the options that have no field under "Other settings". */
const OPTION_NAMES: Readonly<Record<string, string>> = {
  row: '“Correct a single row”',
  alias: 'the review table',
  mapping: 'a saved mapping',
}

/** Messages mention the options of the command. On the page, they refer to the matching fields. */
export function replaceFlagsWithLabels(message: string): string {
  const withoutSent = message.replace(' (--sent all changes that)', '')
  return withoutSent.replace(/--(\w+)/g, (option, id: string) => {
    const label = document.getElementById(id)?.closest('label')?.firstChild?.textContent?.trim()
    return OPTION_NAMES[id] ?? (label === undefined ? option : `“${label}”`)
  })
}

/** Adds a group of choices for each question. Earlier answers stay, and nothing is preselected. */
export function showQuestions(questions: readonly Question[]): void {
  // Each unlisted type needs its own answer. The other options have one answer for all tables.
  const groups = Map.groupBy(questions, ({ option, answers }) => (option === 'treat' ? `treat ${answers[0]}` : option))
  const fieldsets = Array.from(groups, ([name, group]) => createFieldset(name, group))
  for (const fieldset of fieldsets) {
    for (const previous of list.querySelectorAll('fieldset'))
      if (previous.dataset['name'] === fieldset.dataset['name']) previous.remove()
    list.append(fieldset)
  }
  section.hidden = false
  fieldsets[0]?.querySelector('input')?.focus()
}

function createFieldset(name: string, questions: readonly Question[]): HTMLFieldSetElement {
  const { option, kind } = questions[0] as Question
  const legend = el('legend', {}, questions.map(({ text }) => toSentence(replaceFlagsWithLabels(text))).join(' '))
  if (option === 'timezone') {
    return el(
      'fieldset',
      { 'data-name': name },
      legend,
      el('input', { name, list: 'zones', autocomplete: 'off', 'aria-label': 'Time zone' }),
    )
  }
  const answers = new Set([
    ...questions.flatMap((question) => question.answers),
    ...(option === 'sent' ? ['none'] : []),
  ])
  // Each table can have its own column, and a checkbox lets the user take a single answer back.
  const isColumnPerTable = questions.length > 1 && ['time', 'amount', 'out', 'asset'].includes(option)
  const type = kind === 'several' || isColumnPerTable || answers.size === 1 ? 'checkbox' : 'radio'
  const choices = Array.from(answers, (value) => {
    const label = ANSWER_LABELS[`${option} ${option === 'treat' ? value.split('=').at(-1) : value}`] ?? value
    return el('label', {}, el('input', { type, name, value }), ` ${label}`)
  })
  return el('fieldset', { 'data-name': name }, legend, choices)
}

export function clearQuestions(): void {
  section.hidden = true
  list.replaceChildren()
}

export function readQuestionAnswers(form: HTMLFormElement): Answers {
  const entries = [...new FormData(form)].flatMap(([name, value]) =>
    typeof value === 'string' && value.trim() !== '' ? { name, value: value.trim() } : [],
  )
  const treat = entries.filter(({ name }) => name.startsWith('treat ')).map(({ value }) => value)
  const byOption = Map.groupBy(
    entries.filter(({ name }) => !name.startsWith('treat ')),
    ({ name }) => name,
  )
  const joined = Array.from(byOption, ([name, group]) => [name, group.map(({ value }) => value).join()] as const)
  return { ...Object.fromEntries(joined), treat }
}
