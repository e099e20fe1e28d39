import type { PinOptions, PriceOptions, SignerOptions } from '../../client/client.d.ts'
import { toSentence } from '../../lib/text.ts'
import { type MappingFile, formatMappingFile, parseMappingFile } from '../../payments/mapping/mapping-file.ts'
import type { Mapping } from '../../payments/mapping/mapping.ts'
import type { PaymentTable } from '../../payments/mapping/apply-mapping.ts'
import { QuestionError } from '../../payments/mapping/questions.ts'
import { createMappingFile } from '../../payments/read-files.ts'
import { type NamedBytes, requireFileSizeLimit } from '../../payments/files/table-file.ts'
import { type OpenedPayments, type ValueRequest, openPayments, valueFiles } from '../../payments/value-files.ts'
import { PAYMENT_TIME_ZONE_DESCRIPTION, parsePaymentTimeZone } from '../../payments/cells/time-zones.ts'
import { createMomentsPage } from '../../receipts/write-file.ts'
import { fetchJson } from '../dashboard/state/api-client.ts'
import { type Content, getElement, el, toNodes } from '../dashboard/ui/dom.ts'
import { initDropZone } from '../site/drop-zone.ts'
import { type HeaderNetwork, initThemeButton, showNetworkInHeader } from '../site/header.ts'
import { clearQuestions, readQuestionAnswers, replaceFlagsWithLabels, showQuestions } from './questions-view.ts'
import { createReview } from './review-view.ts'

/** The page that values payments: choose files, answer questions, review the mapping, and confirm. Files never leave the browser. */

/** The part of `/v1/network` that the page needs. */
interface NetworkResponse extends HeaderNetwork {
  readonly constants: { readonly pairs: readonly string[] } | null
  readonly client: SignerOptions | PinOptions | null
}

const form = getElement('form', HTMLFormElement)
const continueButton = getElement('continue', HTMLButtonElement)
const review = getElement('review')
const confirmButton = getElement('confirm', HTMLButtonElement)
const result = getElement('result')
const mappingInput = getElement('mapping-file', HTMLInputElement)
/** The id of each setting is the name of an option of the command. */
const settings = Array.from(
  form.querySelectorAll<HTMLInputElement | HTMLSelectElement>('.fields :is(input:not([type=file]), select)'),
)
const network = fetchJson<NetworkResponse>('/v1/network')

let chosenFiles: readonly File[] = []
let loadedMapping: MappingFile | undefined
/** The mapping before and after each of the user's changes in the review. The last one is in effect. */
let mappingHistory: readonly MappingFile[] = []
/** What the review shows. */
let reviewed: OpenedPayments | undefined
/** Counts the user's actions, so that the outcome of an earlier one is never shown after a later one. */
let latestAction = 0

function showResult(state: 'good' | 'bad' | 'open', ...paragraphs: readonly Content[]): void {
  result.dataset['state'] = state
  result.replaceChildren(...paragraphs.map((content) => el('p', {}, content)))
}

/** Runs a step, and shows its questions or its error. The step returns a function that displays its outcome. */
async function runStep(step: () => Promise<() => void>): Promise<void> {
  const action = ++latestAction
  confirmButton.disabled = true
  const display = await step().catch((error: unknown) => () => showError(error))
  if (action !== latestAction) return
  confirmButton.disabled = false
  display()
}

function showError(error: unknown): void {
  if (!(error instanceof QuestionError)) return showResult('bad', replaceFlagsWithLabels((error as Error).message))
  result.replaceChildren()
  hideReview()
  showQuestions(error.questions)
}

function hideReview(): void {
  reviewed = undefined
  review.hidden = true
  continueButton.hidden = chosenFiles.length === 0
}

async function readFile(file: File): Promise<NamedBytes> {
  requireFileSizeLimit(file.name, file.size)
  return { name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) }
}

async function createRequest(): Promise<ValueRequest> {
  const filledSettings = settings.flatMap(({ id, value }) => (value.trim() === '' ? [] : [[id, value.trim()] as const]))
  const answers = { ...readQuestionAnswers(form), ...Object.fromEntries(filledSettings) }
  const timezone = answers.timezone && parsePaymentTimeZone(answers.timezone)
  if (answers.timezone !== undefined && timezone === undefined) {
    throw new Error(`Cannot use the time zone "${answers.timezone}". It should be ${PAYMENT_TIME_ZONE_DESCRIPTION}.`)
  }
  const { client: trust, constants } = await network
  if (trust === null) throw new Error("This node doesn't report who signs its prices.")
  const [rates] = await Promise.all(Array.from(getElement('rates', HTMLInputElement).files ?? [], readFile))
  return {
    answers: { ...answers, timezone },
    mappingFile: mappingHistory.at(-1) ?? loadedMapping,
    rates,
    pairs: constants?.pairs ?? [],
    client: { ...trust, nodes: [new URL('.', location.href).href] } as PriceOptions,
    nowMs: Date.now(),
  }
}

/** Reads the chosen files with the current answers and mapping, and shows the review. */
async function readPayments(): Promise<void> {
  if (chosenFiles.length === 0) return
  const focusedKey = document.activeElement?.getAttribute('data-key')
  // The old review stays visible to keep the page from jumping, but it can't be confirmed any more.
  reviewed = undefined
  result.replaceChildren()
  await runStep(async () => {
    const opened = await Promise.all(chosenFiles.map(readFile))
      .then(async (files) => openPayments(files, await createRequest()))
      .catch((error: unknown) => {
        hideReview()
        throw error
      })
    return () => {
      const wasHidden = review.hidden
      reviewed = opened
      getElement('review-tables').replaceChildren(...toNodes(createReview(opened.files, changeMapping)))
      getElement('undo').hidden = mappingHistory.length < 2
      review.hidden = false
      continueButton.hidden = true
      confirmButton.classList.add('primary')
      if (wasHidden) getElement('review-title').focus()
      else
        Array.from(review.querySelectorAll('select'))
          .find((select) => select.dataset['key'] === focusedKey)
          ?.focus()
    }
  })
}

function changeMapping(changedTable: PaymentTable, mapping: Mapping): void {
  if (reviewed === undefined) return
  const changedFiles = reviewed.files.map((file) => ({
    ...file,
    tables: file.tables.map((table) => (table === changedTable ? { ...table, mapping } : table)),
  }))
  mappingHistory = [...mappingHistory.slice(0, -1), createMappingFile(reviewed.files), createMappingFile(changedFiles)]
  // The answers are part of the mapping now. If they stayed, they would undo the change.
  clearQuestions()
  getElement('types', HTMLInputElement).value = ''
  void readPayments()
}

function createDownloadLink(name: string, content: BlobPart, type: string): HTMLAnchorElement {
  return el('a', { class: 'button', href: URL.createObjectURL(new Blob([content], { type })), download: name }, name)
}

/** Inserts a suffix before a file name's extension, and optionally replaces the extension. */
function addSuffix(name: string, suffix: string, extension?: string): string {
  const [, stem = name, oldExtension = ''] = /^(.*)(\.[^.]*)$/.exec(name) ?? []
  return `${stem}${suffix}${extension ?? oldExtension}`
}

/** Values the payments exactly as the review shows them. */
async function valueReviewed(opened: OpenedPayments): Promise<() => void> {
  showResult('open', 'Fetching prices…')
  const request = await createRequest()
  const { valued, summary, contents } = await valueFiles(opened, request)
  const links = opened.files.map(({ name }, index) =>
    createDownloadLink(addSuffix(name, '-valued'), contents[index] as BlobPart, chosenFiles[index]?.type ?? ''),
  )
  if (valued.proof !== undefined) {
    const versions = await fetchJson<readonly unknown[]>('/v1/network/versions').catch(() => [])
    const page = createMomentsPage(valued.proof, { nowMs: request.nowMs, versions })
    links.push(createDownloadLink(addSuffix(opened.files[0]?.name ?? '', '-proof', '.html'), page, 'text/html'))
  }
  // The remedies are options of the command. On the page, the review offers them.
  const refused = summary.refused.map((line) =>
    el('span', { class: 'bad' }, toSentence(replaceFlagsWithLabels(line.replace(/\. Use --.*/, '')))),
  )
  return () => {
    const state = refused.length === 0 ? 'good' : 'bad'
    const warning =
      refused.length === 0 ? [] : ['This total leaves out the following rows, which have no price:', ...refused]
    const details = [summary.proof, summary.counts, ...valued.notes].map(toSentence).join(' ')
    showResult(state, el('strong', {}, summary.value), ...warning, details, el('span', { class: 'actions' }, links))
    confirmButton.classList.remove('primary')
    result.scrollIntoView({ block: 'nearest' })
  }
}

/** Starts over with other files or another saved mapping. Answers and changes apply only to the files they were made for. */
async function restart(files: readonly File[]): Promise<void> {
  const mappingFile = files.find(({ name }) => name.toLowerCase().endsWith('.json'))
  const tables = files.filter((file) => file !== mappingFile)
  if (tables.length > 0) {
    const keptSettings =
      chosenFiles.length === 0 ? settings : settings.filter(({ id }) => id === 'pair' || id === 'currency')
    for (const setting of settings) if (!keptSettings.includes(setting)) setting.value = ''
    chosenFiles = tables
    getElement('chosen').textContent = tables.map(({ name }) => name).join(', ')
    getElement('choose').classList.remove('primary')
  }
  mappingHistory = []
  clearQuestions()
  hideReview()
  await runStep(async () => {
    if (mappingFile !== undefined) {
      requireFileSizeLimit(mappingFile.name, mappingFile.size)
      setLoadedMapping(parseMappingFile(mappingFile.name, await mappingFile.text()), mappingFile.name)
    }
    return () => void readPayments()
  })
}

function setLoadedMapping(mapping: MappingFile | undefined, name = ''): void {
  loadedMapping = mapping
  getElement('mapping-name').textContent = name
  getElement('mapping-loaded').hidden = mapping === undefined
  result.replaceChildren()
}

form.addEventListener('submit', (event) => {
  event.preventDefault()
  void readPayments()
})
// A review must never be confirmed with settings other than those it was made with.
form.addEventListener('change', ({ target }) => {
  const isFileChoice = target === mappingInput || target === getElement('file')
  if (!isFileChoice && !review.hidden) void readPayments()
})
confirmButton.addEventListener('click', () => {
  const opened = reviewed
  if (opened !== undefined) void runStep(async () => valueReviewed(opened))
})
getElement('undo').addEventListener('click', () => {
  mappingHistory = mappingHistory.slice(0, -1)
  void readPayments()
})
getElement('save-mapping').addEventListener('click', () => {
  if (reviewed === undefined) return
  const content = formatMappingFile(createMappingFile(reviewed.files, loadedMapping))
  createDownloadLink(addSuffix(reviewed.files[0]?.name ?? '', '-mapping', '.json'), content, 'application/json').click()
})
getElement('load-mapping').addEventListener('click', () => mappingInput.click())
mappingInput.addEventListener('change', () => {
  const files = Array.from(mappingInput.files ?? [])
  mappingInput.value = ''
  if (files.length > 0) void restart(files)
})
getElement('remove-mapping').addEventListener('click', () => {
  setLoadedMapping(undefined)
  void restart([])
})
initThemeButton()
initDropZone(getElement('drop'), (files) => void restart(files))

const timeZones = ['UTC', Intl.DateTimeFormat().resolvedOptions().timeZone, ...Intl.supportedValuesOf('timeZone')]
getElement('zones').append(...timeZones.map((name) => el('option', { value: name })))
try {
  const { constants, ...headerNetwork } = await network
  showNetworkInHeader(headerNetwork)
  getElement('pair').append(...(constants?.pairs ?? []).map((pair) => el('option', {}, pair)))
} catch (error) {
  showResult('bad', `The node doesn't respond: ${(error as Error).message}`)
}
