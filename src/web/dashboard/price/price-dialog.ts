import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { toSentence, formatCount, formatUtcTime } from '../../../lib/text.ts'
import { formatSource } from '../../../sources/exchanges.ts'
import { formatError, fetchJson, buildPath } from '../state/api-client.ts'
import type { PriceJson, RoundPrice } from '../state/api-types.ts'
import {
  type DialogContent,
  createButton,
  createCopyBlock,
  createCopyButton,
  createFactList,
  createParagraph,
  createReceiptLink,
} from '../ui/dialog.ts'
import { type Content, el } from '../ui/dom.ts'
import { formatDateTime, localizeMessage } from '../ui/format.ts'
import { loadExplanation } from '../state/missing-rounds.ts'
import { buildPageUrl, formatLinkTime } from '../state/page-link.ts'
import { type Page, getConstants, getVisibleRounds } from '../state/page-state.ts'
import {
  chooseDecimalsForRounds,
  chooseDecimals,
  formatDisplayPrice,
  formatPriceWithSymbol,
} from '../ui/price-format.ts'
import { type CompletedCheck, getCheckState, roundToRow, priceToRow } from '../verification/row-checker.ts'
import { describeFinality } from './signed-days.ts'
import { getSignersAt } from '../signers/signer-status.ts'
import { createSignerCell } from '../ui/table.ts'

/** Of a request whose result somebody waits for. */
const MAX_ATTEMPTS = 2
/** More than the largest networks have. */
const MAX_PROPOSALS = 500
const FEWER_PROPOSALS_NOTE =
  'A round has fewer proposals than signers if a signer is offline, or if a proposal is left out. That is normal for late proposals, and for the highest and the lowest if they are more than 0.1% from the others. It keeps any single signer from choosing the price.'

export function openPriceDialog({ openDialog: open }: Page, round: RoundPrice | undefined): void {
  open((page) => round && getPriceDialog(page, round))
}

/** Shows the price of a round, or why it has none. */
export function openRoundByNumber(page: Page, number: number): void {
  const round = getVisibleRounds(page).find((each) => each.round === number)
  const title = `A round without a price\n${formatDateTime(number * getConstants(page).intervalMs)}`
  if (round !== undefined) openPriceDialog(page, round)
  else page.openDialog(() => ({ title, load: () => loadExplanation(`/v1/rounds/${number}/why`) }))
}

/** Shows the price that the pair had at a moment; or why it had none, with links to those before and after it. */
export function openPriceAtTime({ pair, openDialog: open, navigate: choose }: Page, ms: number): void {
  let found: RoundPrice | undefined
  const linkToPrice = (label: string, time: string | null = null): Content =>
    time &&
    createButton(`${label}: ${formatDateTime(Date.parse(time))}`, () =>
      choose({ at: formatLinkTime(Date.parse(time)) }),
    )
  const load = async (): Promise<Content> => {
    try {
      found = await fetchJson<ApiJson<'PriceAt'>>(
        buildPath('/v1/prices/at', { pair, time: formatLinkTime(ms) }),
        MAX_ATTEMPTS,
      )
      return createParagraph('Loading…')
    } catch (error) {
      const { before, after } = ((error as Error).cause ?? {}) as Partial<ApiJson<'Problem'>>
      const links = [linkToPrice('Last price before', before), linkToPrice('First price after', after)]
      return [createParagraph(toSentence(localizeMessage(formatError(error)))), el('p', { class: 'actions' }, links)]
    }
  }
  open((page) =>
    found === undefined ? { title: `${pair}\n${formatDateTime(ms)}`, load } : getPriceDialog(page, found, ms),
  )
}

/** A price, and below it the date and time at which it was observed. */
function formatDialogTitle(
  price: Parameters<typeof formatPriceWithSymbol>[0],
  time: string,
  decimals?: number,
): string {
  return `${price.pair}: ${formatPriceWithSymbol(price, decimals)}\n${formatDateTime(Date.parse(time))}`
}

/** @param askedMs - the moment whose price it is */
function getPriceDialog(page: Page, round: RoundPrice, askedMs = Date.parse(round.time)): DialogContent {
  const link = buildPageUrl({ pair: round.pair, at: formatLinkTime(askedMs), range: null, from: null, to: null })
  link.hash = ''
  const asked = `This was the latest price at ${formatDateTime(askedMs)}.`
  return {
    title: formatDialogTitle(round, round.time, chooseDecimalsForRounds(page.rounds)),
    body: askedMs !== Date.parse(round.time) && createParagraph(asked),
    load: () => loadRoundDetails(page, round, link.href),
    version: round.id,
  }
}

/** The price of a round, its proposals and their proofs, all verified. @param link - to this price */
async function loadRoundDetails(page: Page, round: RoundPrice, link: string): Promise<Content> {
  const { pair, unstored } = round
  const [from, to] = [round.round, round.round + 1].map((each) => formatUtcTime(each * getConstants(page).intervalMs))
  const path = buildPath('/v1/prices', { pair, from, to, limit: MAX_PROPOSALS })
  const [own, prices] = await Promise.all([
    page.checker.checkNow(roundToRow(round)),
    unstored ?? fetchJson<{ readonly prices: PriceJson[] }>(path).then((answer) => answer.prices),
  ])
  const rows = prices
    .filter((price) => price.round === round.round)
    .toSorted((a, b) => Number(a.price) - Number(b.price))
  const decimals = chooseDecimals(rows.map(({ price }) => price))
  const proposal = async (price: PriceJson): Promise<HTMLElement> => {
    const check = await page.checker.checkNow(priceToRow(price))
    const { fault, signers = [] } = check.result ?? {}
    const [isValid, isChosen] = [getCheckState(check) === 'true', price.id === round.id]
    const verdict = isValid ? `✓ ${formatCount(signers.length, 'signature')}` : '✕ not verified'
    const summary = el(
      'summary',
      {},
      el('strong', {}, formatDisplayPrice(price.price, decimals)),
      createSignerCell(price.proposer, page.network?.names),
      el('span', { class: isValid ? 'good' : 'bad' }, verdict),
      el('span', { class: 'soft' }, price.disputed ? 'disputed' : isChosen && 'price of the round'),
    )
    // The fault and the receipt of the price itself are above all proposals.
    const receipt = !isChosen && isValid && isStored(price) && createReceiptLink(price.id)
    const faultText = !isChosen && fault && createParagraph(fault)
    return el('details', { open: isChosen }, summary, faultText, drawPriceDetails(page, check), receipt)
  }
  const signerCount = getSignersAt(page, Date.parse(round.time))?.length ?? 0
  const overview =
    rows.length > 1
      ? `This price is the median of the ${rows.length} proposals that reached a quorum in this round.`
      : 'This is the only proposal that reached a quorum in this round.'
  const receipt = getCheckState(own) !== 'false' && unstored === undefined && createReceiptLink(round.id)
  const address = el('span', { class: 'visually-hidden' }, link)
  return [
    el('p', { class: 'actions' }, receipt, createCopyButton(address, 'Copy link'), address),
    drawVerificationResult(page, own),
    createParagraph(round.final ? overview : `${overview} The round is not final yet, so its price can still change.`),
    rows.length < signerCount && createParagraph(FEWER_PROPOSALS_NOTE),
    unstored &&
      createParagraph('This price is not in the database yet. You can save a receipt once it has been written.'),
    await Promise.all(rows.map(proposal)),
  ]
}

/** Receipts are made from the database. */
function isStored({ createdTime }: PriceJson): boolean {
  return createdTime !== ''
}

/** What a statement waits for; once it is committed, the result of its verification, its fields and its proof. */
export function getStatementDialog(page: Page, id: string): DialogContent | undefined {
  const price = page.prices.find((each) => each.id === id)
  const pending = page.statements.find((each) => each.id === id)
  if (price === undefined) {
    const load = (): Promise<Content> => loadExplanation(`/v1/statements/${encodeURIComponent(id)}/why`)
    const version = [pending?.phase, pending?.signers.length, pending?.refusals.length, pending?.leftOut].join()
    return pending && { title: formatDialogTitle(pending, pending.observedTime), load, version }
  }
  const load = async (): Promise<Content> => {
    const check = await page.checker.checkNow(priceToRow(price))
    const details = check.kind === 'checked' && drawPriceDetails(page, check)
    return [getCheckState(check) === 'true' && createReceiptLink(id), drawVerificationResult(page, check), details]
  }
  return { title: formatDialogTitle(price, price.observedTime), load, version: 'committed' }
}

function drawPriceDetails({ network }: Page, check: CompletedCheck): Content {
  if (check.kind === 'failed') return createParagraph(check.reason)
  const { row, result } = check
  const facts = createFactList({
    Price: row.price,
    Observed: formatDateTime(Date.parse(row.observedTime)),
    Source: formatSource(row.source),
    Proposer: [network?.names[row.proposer] ?? [], row.proposer].flat().join(', '),
    'Statement id': row.id,
    Written: isStored(row) ? formatDateTime(Date.parse(row.createdTime)) : 'not yet',
    Disputed: row.disputed ? 'The proposer also signed a different price for this round.' : null,
  })
  const signers = result.signers.map((each) =>
    el('li', { class: 'good' }, '✓ ', createSignerCell(each, network?.names, each)),
  )
  const signatures = result.fault === undefined && [el('h3', {}, 'Signatures'), el('ul', {}, signers)]
  return [facts, signatures, createCopyBlock('Proof (EIP-712)', JSON.stringify(row.proof, null, 2))]
}

function drawVerificationResult(page: Page, check: CompletedCheck): Content {
  if (check.kind === 'failed') return createParagraph(check.reason)
  const { fault, signers, needsRecord = false, note } = check.result
  if (fault !== undefined)
    return [createParagraph('✕ This price is invalid.', 'verification bad'), createParagraph(fault)]
  return [
    createParagraph(
      `✓ Verified in your browser: ${formatCount(signers.length, 'valid signature')}.`,
      'verification good',
    ),
    [describeSignerTrust(page, needsRecord), describeFinality(check, page), note].map(
      (text) => text && createParagraph(text),
    ),
  ]
}

function describeSignerTrust({ network, checker: { pin } }: Page, needsRecord: boolean): string {
  if (needsRecord) {
    return 'Some of the signers have left the network. The price still counts, because the current signers have signed the record of its day.'
  }
  if (pin !== null) return 'All signers are members of the network that you pinned.'
  return (network?.signers ?? null) === null
    ? 'This is an open network, so anyone can sign.'
    : "All signatures are from this node's list of signers."
}
