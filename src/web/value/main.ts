import { createMomentsPage } from '../../api/price-list-page.ts'
import type { PinOptions, PriceOptions, SignerOptions } from '../../client/client.d.ts'
import { isTimeZone } from '../../lib/moment.ts'
import { type Question, QuestionError } from '../../payments/questions.ts'
import type { NamedBytes } from '../../payments/table-file.ts'
import { type ValueRequest, valueFiles } from '../../payments/value-files.ts'
import { fetchJson } from '../dashboard/api-client.ts'
import { byId, el } from '../dashboard/dom.ts'
import { initDropZone } from '../site/drop-zone.ts'
import { type HeaderNetwork, initThemeButton, showNetworkInHeader } from '../site/header.ts'

/** The page that finds the values of payments. Their files never leave the browser. */

/** What the node says of its network: a part of `/v1/network`. */
interface NetworkAnswer extends HeaderNetwork {
  readonly constants: { readonly pairs: readonly string[] } | null
  readonly client: SignerOptions | PinOptions | null
}

const result = byId('result', HTMLElement)
const form = byId('form', HTMLFormElement)
const questions = byId('questions', HTMLElement)
const button = form.querySelector('button')
let chosenFiles: readonly File[] = []
const network = fetchJson<NetworkAnswer>('/v1/network')

async function requestText(path: string): Promise<string> {
  const response = await fetch(path)
  if (!response.ok) throw new Error(`the node answers with status ${response.status}`)
  return response.text()
}

/** The fields with answers, whose ids are the names of the options of the command. */
const fields = Array.from(
  form.querySelectorAll<HTMLInputElement | HTMLSelectElement>('.fields :is(input:not([type=file]), select)'),
)

/** What is in the fields that are not empty, and the answers to questions. */
function readAnswers(): ValueRequest['answers'] {
  const asked = new FormData(form)
  const answers = Array.from(asked.keys(), (name) => [name, (asked.getAll(name) as string[]).join()] as const)
  const all = [...answers, ...fields.map(({ id, value }) => [id, value] as const)]
  return Object.fromEntries(all.flatMap(([name, value]) => (value.trim() === '' ? [] : [[name, value.trim()]])))
}

function show(state: 'good' | 'bad' | 'open', ...lines: readonly (string | Node)[]): void {
  result.dataset['state'] = state
  result.replaceChildren(...lines.map((line) => el('p', {}, line)))
}

/** A link that saves a file from the browser. */
function saveLink(name: string, content: BlobPart, type: string): HTMLAnchorElement {
  return el('a', { href: URL.createObjectURL(new Blob([content], { type })), download: name }, name)
}

/** A name with a text before its extension. */
function withEnd(name: string, end: string, extension?: string): string {
  const [, start = name, own = ''] = /^(.*)(\.[^.]*)$/.exec(name) ?? []
  return `${start}${end}${extension ?? own}`
}

async function readNamed(file: File): Promise<NamedBytes> {
  return { name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) }
}

async function showValues(chosen: readonly File[]): Promise<void> {
  show('open', 'Reading prices…')
  const answers = readAnswers()
  const { timezone = 'UTC' } = answers
  if (!isTimeZone(timezone)) throw new Error(`${timezone} is no time zone, as Europe/Berlin`)
  const { client: trusted, constants } = await network
  if (trusted === null) throw new Error('this node does not say who signs its prices')
  const nowMs = Date.now()
  const [rates] = await Promise.all(Array.from(byId('rates', HTMLInputElement).files ?? [], readNamed))
  const client = { ...trusted, nodes: [new URL('.', location.href).href] } as PriceOptions
  const request = { answers, rates, pairs: constants?.pairs ?? [], client, nowMs }
  const { valued, summary, contents } = await valueFiles(await Promise.all(chosen.map(readNamed)), request)
  const links = chosen.map(({ name, type }, index) =>
    saveLink(withEnd(name, '-valued'), contents[index] as BlobPart, type),
  )
  if (valued.proof !== undefined) {
    const [script, css] = await Promise.all([requestText('receipt.js'), requestText('receipt-style.css')])
    const versions = await fetchJson<readonly unknown[]>('/v1/network/versions').catch(() => [])
    const page = createMomentsPage(valued.proof, { nowMs, versions, assets: { script, css } })
    links.push(saveLink(withEnd(chosen[0]?.name ?? '', '-proof', '.html'), page, 'text/html'))
  }
  if (chosen !== chosenFiles) return
  const { source, value, proof, lines, others, faults } = summary
  const missing = faults.length === 0 ? [] : [el('strong', {}, 'Without a price:'), ...faults.map(withFields)]
  show(
    faults.length === 0 ? 'good' : 'bad',
    el('strong', {}, value),
    ...missing,
    ...links,
    proof,
    lines,
    ...others,
    ...source,
  )
  result.scrollIntoView({ block: 'nearest' })
}

/** Messages name the options of the command, which are fields here. */
function withFields(message: string): string {
  return message.replace(/--(\w+)/g, (option, id: string) => {
    const label = document.getElementById(id)?.closest('label')?.firstChild?.textContent?.trim()
    return label === undefined ? option : `“${label}”`
  })
}

/** Adds a group of choices for each option. Earlier answers stay, and none is chosen in advance. */
function ask(asked: readonly Question[]): void {
  for (const [name, same] of Map.groupBy(asked, ({ option }) => option)) {
    const answers = new Set([...same.flatMap((question) => question.answers), ...(name === 'sent' ? ['none'] : [])])
    // Each table can have its own column, and a single answer can be taken back.
    const areSeveral = same[0]?.kind === 'several' || (same.length > 1 && /^(?:time|amount|out|asset)$/.test(name))
    const type = areSeveral || answers.size === 1 ? 'checkbox' : 'radio'
    const choices = Array.from(answers, (value) => el('label', {}, el('input', { type, name, value }), ` ${value}`))
    const zone = el('input', { name, list: 'zones', autocomplete: 'off', 'aria-label': 'Time zone' })
    const legend = el('legend', {}, same.map(({ text }) => `${withFields(text)}:`).join(' '))
    const group = el('fieldset', { id: `${name}-question` }, legend, ...(name === 'timezone' ? [zone] : choices))
    document.getElementById(group.id)?.remove()
    questions.querySelector('div')?.append(group)
  }
  questions.hidden = false
  questions.querySelector<HTMLElement>(`#${asked[0]?.option}-question input`)?.focus()
  result.replaceChildren()
}

/** Answers are those for one choice of files. */
function forgetAnswers(): void {
  for (const field of fields)
    if (field.id !== 'pair' && field.id !== 'currency' && !result.matches(':empty')) field.value = ''
  questions.hidden = true
  questions.querySelector('div')?.replaceChildren()
  result.replaceChildren()
}

async function submit(): Promise<void> {
  const chosen = chosenFiles
  if (chosen.length === 0 || button === null) return
  button.disabled = true
  try {
    await showValues(chosen)
  } catch (error) {
    // Other files were chosen in the meantime.
    if (chosen !== chosenFiles) return
    if (error instanceof QuestionError) ask(error.questions)
    else show('bad', withFields((error as Error).message))
  } finally {
    if (chosen === chosenFiles) button.disabled = false
  }
}

form.addEventListener('submit', (event) => {
  event.preventDefault()
  void submit()
})
initThemeButton()
initDropZone(byId('drop'), (files) => {
  chosenFiles = files
  byId('chosen').textContent = files.map(({ name }) => name).join(', ')
  // From now on, the primary action is to submit the form again with answers or other settings.
  byId('choose').classList.remove('primary')
  button?.removeAttribute('hidden')
  forgetAnswers()
  void submit()
})
const here = Intl.DateTimeFormat().resolvedOptions().timeZone
byId('zones', HTMLDataListElement).append(
  ...['UTC', here, ...Intl.supportedValuesOf('timeZone')].map((name) => el('option', { value: name })),
)
try {
  const { constants, ...headerNetwork } = await network
  showNetworkInHeader(headerNetwork)
  byId('pair', HTMLSelectElement).append(...(constants?.pairs ?? []).map((pair) => el('option', {}, pair)))
} catch (error) {
  show('bad', `The node does not respond: ${(error as Error).message}`)
}
