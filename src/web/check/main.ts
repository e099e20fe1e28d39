import { takeTurns } from '../../lib/async.ts'
import '../page/early.js'
import type { CheckPageData } from '../../api/check-page.ts'
import { newestVersion } from '../../api/receipt-page.ts'
import { asSentence, counted, enumerated } from '../../lib/text.ts'
import { type FileReader, type FileVerdict, type ValidFile, judgeFile } from '../../protocol/proofs/judge-file.ts'
import { LARGEST_PROOF_MB, NoPriceError, readDocuments } from '../../protocol/proofs/other-files.ts'
import { READABLE_STAMPS } from '../../protocol/proofs/html-file.ts'
import { stampRoots } from '../../protocol/stamps/authorities.ts'
import { describeStamps } from '../../protocol/stamps/verify-stamps.ts'
import type { Round } from '../../protocol/statement.ts'
import { byId, el, setText } from '../dashboard/dom.ts'
import { readTrust } from '../receipt/trust.ts'
import { initDropZone } from '../site/drop-zone.ts'
import { initThemeButton } from '../site/header.ts'
import { type FileDescription, describeFile } from './describe-file.ts'
import { isTableFile, scrollingTable, tableComparison } from './table-comparison.ts'

/** The script of the page that checks files. The signers are those of the page, and never those of a file. */

const page = JSON.parse(byId('network', HTMLElement).textContent) as CheckPageData
const { network, client, versions, pageCode } = page
const known = { network, members: newestVersion(versions)?.members ?? [], isOpen: client === null }

/** @param added - versions that a file has: those that members of the page's have signed count, so that the page stays valid */
function trustWith(added: readonly unknown[]): ReturnType<typeof readTrust> {
  const { pin, signers = [], minimum = 1 } = client ?? {}
  return readTrust(pin ?? signers.join(' '), minimum, { network, versions: [...versions, ...added] })
}

const reader: FileReader = {
  pageCode,
  stampTrust: { subtle: crypto.subtle, roots: stampRoots(page.stampRoots), takeTurn: takeTurns() },
  expectedWith(added) {
    // Versions that contradict each other are left out.
    const trust = [trustWith(added), trustWith([])].find(({ mistake }) => mistake === undefined)
    if (trust === undefined) throw new Error('the page does not know its own network')
    const rulesAt = (round: Round) => ({ intervalMs: client?.intervalMs, ...trust.rulesAt(round) })
    return { network, expected: (price) => (price.network === network ? rulesAt(price.round) : undefined) }
  },
}

type Checked = readonly [name: string, FileDescription, FileVerdict?]

/** What a file proves, or each of its lines. */
async function check(file: File): Promise<readonly Checked[]> {
  try {
    if (file.size > LARGEST_PROOF_MB * 2 ** 20) throw new NoPriceError('it is larger than any file that proves prices')
    const texts = readDocuments(new Uint8Array(await file.arrayBuffer()))
    const verdicts = await Promise.all(texts.map((text) => judgeFile(text, reader)))
    return verdicts.map((verdict, index) => {
      return [texts.length === 1 ? file.name : `${file.name}, line ${index + 1}`, describeFile(verdict, known), verdict]
    })
  } catch (error) {
    return [[file.name, { state: 'unknown', title: 'No signed price', text: asSentence(reasonOf(error)) }]]
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof NoPriceError) return error.message
  if (!(error instanceof DOMException)) return `this page failed: ${String(error)}. Please report it`
  return 'it cannot be read. If it is a folder, choose the files in it; if not, copy it to this computer first'
}

const SIGNS = { good: '✓', warn: '!', bad: '✕', unknown: '?' } as const

function showFile(
  [name, { state, title, price, text, rows = [] }, verdict]: Checked,
  tables: readonly File[],
): HTMLElement {
  const isSigned = state === 'good' || state === 'warn'
  const parts = [
    el('p', { class: 'soft' }, name),
    el('h2', {}, `${SIGNS[state]} ${title}`),
    price === undefined ? [] : el('p', { class: 'price' }, price[0], ' ', el('strong', {}, price[1]), ' ', price[2]),
    rows.length === 0 ? [] : scrollingTable('Signed prices', rows, true),
    isSigned ? el('p', { class: 'question' }, 'Does your document show the same? If not, do not rely on it.') : [],
    el('p', {}, text),
    verdict === undefined || verdict.fault !== undefined ? [] : showStamps(verdict),
    verdict?.fault === undefined && verdict?.kind === 'moments' ? tableComparison(verdict.list, tables) : [],
  ]
  return el('article', { class: state }, ...parts.flat())
}

function showStamps({ dated }: ValidFile): HTMLElement {
  const { texts, faults } = describeStamps(dated, READABLE_STAMPS)
  return el('p', { class: 'soft' }, [...texts, ...faults].map(asSentence).join(' '))
}

const results = byId('results', HTMLElement)
const summary = byId('summary', HTMLElement)
let latest: readonly File[] = []

async function checkAll(chosen: readonly File[]): Promise<void> {
  // Tables belong to the one proof of payments that comes with them, or that is shown.
  const proofs = (chosen.every(isTableFile) ? latest : chosen).filter((file) => !isTableFile(file))
  const [proof, another] = proofs
  const isOfPayments = proof !== undefined && another === undefined && proof.name.includes('-proof')
  const [files, tables] = isOfPayments ? [proofs, chosen.filter(isTableFile)] : [chosen, []]
  latest = files
  results.replaceChildren()
  const found: Checked[] = []
  for (const [index, file] of files.entries()) {
    setText(summary, `Checking ${index + 1} of ${counted(files.length, 'file')}…`)
    // The browser shows this text before it is busy.
    await new Promise((resolve) => setTimeout(resolve))
    const checked = await check(file)
    if (files !== latest) return
    found.push(...checked)
    results.append(...checked.map((each) => showFile(each, tables)))
  }
  const others = found.filter(([, { state }]) => state !== 'good').map(([name]) => name)
  const genuine = `${found.length - others.length} of ${found.length} are genuine.`
  setText(summary, others.length === 0 ? genuine : `${genuine} Look at ${enumerated(others)}.`)
  // One says it itself.
  summary.classList.toggle('visually-hidden', found.length === 1)
  summary.focus()
}

const dropZone = byId('drop')
initThemeButton()
initDropZone(dropZone, (files) => void checkAll(files))
dropZone.hidden = false
byId('broken', HTMLElement).hidden = true
