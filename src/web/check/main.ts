/** The script of the page that checks proof files. */
import '../page/early.js'
import type { CheckPageNetwork } from '../../api/pages/check-page.ts'
import { formatCount } from '../../lib/text.ts'
import { getTimestampRoots } from '../../protocol/timestamps/authorities.ts'
import { getElement, setText, showText } from '../dashboard/ui/dom.ts'
import { initDropZone } from '../site/drop-zone.ts'
import { initThemeButton } from '../site/header.ts'
import { type CheckedFile, CheckSession, getPaymentsList } from './check-files.ts'
import { describeFile } from './describe-file.ts'
import { formatTitle, renderFile, summarizeVerdicts } from './result-view.ts'
import { createBuiltInTrust, parsePastedTrust } from './trust.ts'

const page = JSON.parse(getElement('network').textContent) as CheckPageNetwork
const results = getElement('results')
const summary = getElement('summary')
const trustList = getElement('list', HTMLTextAreaElement)
const trustMinimum = getElement('minimum', HTMLInputElement)

/** Undefined while the pasted text has a mistake. Falling back to the page's own signers would mislead the reader. */
let session: CheckSession | undefined
/** The files that are being checked or displayed. */
let currentFiles: readonly File[] = []
/** The displayed proofs of payments, with which tables that are dropped later are compared. */
let paymentProofs: readonly File[] = []
/** Identifies the latest check, so that an older one that is still running gives up. */
let checkCount = 0

function applyTrust(): void {
  const text = trustList.value.trim()
  const trust = text === '' ? createBuiltInTrust(page) : parsePastedTrust(text, trustMinimum.valueAsNumber, page)
  showText('trust-error', 'error' in trust ? trust.error : '')
  session = 'error' in trust ? undefined : new CheckSession(trust, getTimestampRoots(page.stampRoots))
}

async function checkFiles(files: readonly File[], { isNew }: { readonly isNew: boolean }): Promise<void> {
  const checkNumber = ++checkCount
  const activeSession = session
  currentFiles = files
  results.replaceChildren()
  summary.className = ''
  if (files.length === 0) return
  if (activeSession === undefined) return setText(summary, 'Correct the fingerprint or list of signers below.')

  const checked: CheckedFile[] = []
  for (const [index, file] of files.entries()) {
    setText(summary, `Checking ${index + 1} of ${formatCount(files.length, 'file')}…`)
    // This lets the browser paint the progress before the check keeps it busy.
    await new Promise((resolve) => setTimeout(resolve))
    checked.push(...(await activeSession.checkFile(file)))
    if (checkNumber !== checkCount) return
  }
  const hasProof = checked.some((file) => 'result' in file)
  if (isNew && !hasProof && paymentProofs.length > 0) {
    const earlierProofs = paymentProofs
    paymentProofs = []
    return checkFiles([...earlierProofs, ...files], { isNew })
  }
  const related = await activeSession.crossCheck(checked)
  if (checkNumber !== checkCount) return
  paymentProofs = related.flatMap((file) => ('result' in file && getPaymentsList(file) ? file.file : []))
  showResults(related, activeSession)
  // The focus stays in the field while the reader edits the signers.
  if (isNew) summary.focus()
}

function showResults(files: readonly CheckedFile[], { trust }: CheckSession): void {
  const described = files.map((file) => ({ file, description: describeFile(file, trust) }))
  const overall = summarizeVerdicts(described)
  results.replaceChildren(...described.map(renderFile))
  setText(summary, formatTitle(overall))
  // A single card is its own summary, but screen readers still need the announcement.
  summary.className = described.length === 1 ? 'visually-hidden' : overall.state
}

function showFailure(error: unknown): void {
  setText(
    summary,
    `The files were not checked, because this page failed with "${String(error)}". Please report this as a bug.`,
  )
}

const dropZone = getElement('drop')
const trustSection = getElement('trust')
applyTrust()
initThemeButton()
initDropZone(dropZone, (files) => void checkFiles(files, { isNew: true }).catch(showFailure))
trustSection.addEventListener('input', () => {
  applyTrust()
  void checkFiles(currentFiles, { isNew: false }).catch(showFailure)
})
dropZone.hidden = false
trustSection.hidden = false
getElement('broken').hidden = true
