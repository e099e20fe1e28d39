import { takeTurns } from '../../lib/async.ts'
import {
  type HtmlPrices,
  type SignedTexts,
  datePrices,
  firstPrice,
  readHtmlFile,
  stampSentences,
} from '../../protocol/proofs/html-file.ts'
import { readableNumber, readableTime } from '../../protocol/proofs/readable-text.ts'
import { type ReaderRules, dayRules } from '../../protocol/proofs/verify-price.ts'
import { stampRoots } from '../../protocol/stamps/authorities.ts'
import { byId, setText } from '../dashboard/dom.ts'
import { type Verdict, compareList, comparePrice } from './receipt-verdict.ts'
import { readTrust } from './trust.ts'

/** The script of a receipt. It verifies the texts that the page shows: there is no second copy of them. */

/** What people read of it. A file of a year hides the days before its first price. */
const READ = 'h1 *, .shown:not(div[hidden] *)'

/** @throws {RangeError} when people read something else than what was signed */
function requireReadable(signed: SignedTexts): void {
  for (const element of document.querySelectorAll<HTMLElement>(READ)) {
    const text = element.textContent
    const [read, expected] = element.hidden ? [element.nextElementSibling, readableNumber(text)] : [element, text]
    const isVisible = read?.checkVisibility({ opacityProperty: true, visibilityProperty: true })
    if (isVisible !== true || read?.textContent !== expected)
      throw new RangeError(`it hides "${expected}", which was signed`)
    if (element.closest('h1') && !signed.has(text)) throw new RangeError(`it shows "${text}", which nobody has signed`)
  }
}

/** Shows when that was on the clocks of the reader. */
function showLocalTime(ms: number): void {
  const offset = -60_000 * new Date(ms).getTimezoneOffset()
  const line = byId('local', HTMLElement)
  line.hidden = offset === 0
  setText(line.lastElementChild ?? line, readableTime(ms, offset))
}

function show({ state, title, text }: Verdict): void {
  document.body.dataset['state'] = state
  setText(byId('verdict-title', HTMLElement), title)
  setText(byId('verdict-text', HTMLElement), text)
  // Copies that browsers save have no script, and show this result for ever.
  const time = `Checked on ${readableTime(Date.now())} by the file itself: whoever changes a file can also change this check. A saved or printed copy does not repeat it.`
  setText(byId('verdict-time', HTMLElement), time)
}

/** The signers that the reader has named last. */
let latestRules: ReaderRules | undefined
const stampReader = { subtle: crypto.subtle, roots: stampRoots(), takeTurn: takeTurns() }

/** Shows since when the prices are certain. For a year, this takes some seconds. */
async function showStamps(file: HtmlPrices, rulesAt: ReaderRules): Promise<void> {
  const any = firstPrice(file)
  if (any === undefined || rulesAt === latestRules) return
  latestRules = rulesAt
  const line = byId('stamps', HTMLElement)
  setText(line, '')
  const dated = await datePrices(file, dayRules(any.statement, rulesAt), stampReader)
  if (rulesAt === latestRules) setText(line, stampSentences(dated))
}

const trust = byId('trust', HTMLElement)
// Browsers print only what is open.
addEventListener('beforeprint', () => document.querySelector('.expert')?.setAttribute('open', ''))
try {
  const file = readHtmlFile(document.documentElement.outerHTML)
  if (file === undefined) throw new RangeError('it is incomplete')
  requireReadable(file.signed)
  if (file.kind === 'price') showLocalTime(file.price.statement.observedAt)
  const list = byId('list', HTMLTextAreaElement)
  const minimum = document.getElementById('minimum')
  const update = (): void => {
    const minimumSigners = minimum instanceof HTMLInputElement ? minimum.valueAsNumber || 1 : 1
    const known = readTrust(list.value, minimumSigners, file)
    const verdict = file.kind === 'price' ? comparePrice(file.price, known) : compareList(file.list, known)
    show(known.mistake ?? verdict)
    void showStamps(file, known.rulesAt)
    // Only a fingerprint confirms names.
    byId('claim', HTMLElement).hidden = verdict.state === 'good' && known.listed === 'member'
  }
  trust.hidden = false
  trust.addEventListener('input', update)
  update()
} catch (error) {
  trust.hidden = true
  const fault = error instanceof RangeError ? error.message : 'it is incomplete'
  const text = `This file was changed or damaged: ${fault}.`
  show({ state: 'bad', title: '✕ Invalid: do not rely on this price', text })
}
