import type { ApiJson } from '../../api/schemas.ts'
import { asSentence, counted, utcText } from '../../lib/text.ts'
import { sourceText } from '../../exchanges/exchanges.ts'
import { errorText, fetchJson, pathOf } from './api-client.ts'
import type { PriceJson, PriceOfRound } from './api-types.ts'
import { type DialogContent, button, copyBlock, copyButton, factList, paragraph, receiptLink } from './dialog.ts'
import { type Content, el } from './dom.ts'
import { formatDate, localText } from './format.ts'
import { explain } from './missing-rounds.ts'
import { linkTo, linkedTime } from './page-link.ts'
import { type Page, constantsOf, shownRounds } from './page-state.ts'
import { decimalsIn, decimalsOf, displayPrice, priceWithSign } from './price-text.ts'
import { type Checked, checkState, rowOf, rowOfPrice } from './row-checker.ts'
import { finalityText } from './signed-days.ts'
import { signersAt } from './signers.ts'
import { signerCell } from './table-view.ts'

/** Of a request whose result somebody waits for. */
const ATTEMPTS = 2
/** More than the largest networks have. */
const PROPOSALS_LIMIT = 500
const FEWER_PROPOSALS =
  'A round has fewer proposals than signers if a signer is offline, or if a proposal is left out. That is normal for late proposals, and for the highest and the lowest if they are more than 0.1% from the others. It keeps any single signer from choosing the price.'

export function openRound({ open }: Page, round: PriceOfRound | undefined): void {
  open((page) => round && roundContent(page, round))
}

/** Shows the price of a round, or why it has none. */
export function openRoundNumber(page: Page, number: number): void {
  const round = shownRounds(page).find((each) => each.round === number)
  const title = `A round without a price\n${formatDate(number * constantsOf(page).intervalMs)}`
  if (round !== undefined) openRound(page, round)
  else page.open(() => ({ title, load: () => explain(`/v1/rounds/${number}/why`) }))
}

/** Shows the price that the pair had at a moment; or why it had none, with links to those before and after it. */
export function openMoment({ pair, open, choose }: Page, ms: number): void {
  let found: PriceOfRound | undefined
  const linkToPrice = (label: string, time: string | null = null): Content =>
    time && button(`${label}: ${formatDate(Date.parse(time))}`, () => choose({ at: linkedTime(Date.parse(time)) }))
  const load = async (): Promise<Content> => {
    try {
      found = await fetchJson<ApiJson<'PriceAt'>>(pathOf('/v1/prices/at', { pair, time: linkedTime(ms) }), ATTEMPTS)
      return paragraph('Loading…')
    } catch (error) {
      const { before, after } = ((error as Error).cause ?? {}) as Partial<ApiJson<'Problem'>>
      const links = [linkToPrice('Last price before', before), linkToPrice('First price after', after)]
      return [paragraph(asSentence(localText(errorText(error)))), el('p', { class: 'actions' }, links)]
    }
  }
  open((page) => (found === undefined ? { title: `${pair}\n${formatDate(ms)}`, load } : roundContent(page, found, ms)))
}

/** A price, and below it the date and time at which it was observed. */
function titleOf(price: Parameters<typeof priceWithSign>[0], time: string, decimals?: number): string {
  return `${price.pair}: ${priceWithSign(price, decimals)}\n${formatDate(Date.parse(time))}`
}

/** @param askedMs - the moment whose price it is */
function roundContent(page: Page, round: PriceOfRound, askedMs = Date.parse(round.time)): DialogContent {
  const link = linkTo({ pair: round.pair, at: linkedTime(askedMs), range: null, from: null, to: null })
  link.hash = ''
  const asked = `This was the latest price at ${formatDate(askedMs)}.`
  return {
    title: titleOf(round, round.time, decimalsIn(page.rounds)),
    parts: askedMs !== Date.parse(round.time) && paragraph(asked),
    load: () => roundDetails(page, round, link.href),
    version: round.id,
  }
}

/** The price of a round, its proposals and their proofs, all verified. @param link - to this price */
async function roundDetails(page: Page, round: PriceOfRound, link: string): Promise<Content> {
  const { pair, unstored } = round
  const [from, to] = [round.round, round.round + 1].map((each) => utcText(each * constantsOf(page).intervalMs))
  const path = pathOf('/v1/prices', { pair, from, to, limit: PROPOSALS_LIMIT })
  const [own, prices] = await Promise.all([
    page.checker.checkNow(rowOf(round)),
    unstored ?? fetchJson<{ readonly prices: PriceJson[] }>(path).then((answer) => answer.prices),
  ])
  const rows = prices
    .filter((price) => price.round === round.round)
    .toSorted((a, b) => Number(a.price) - Number(b.price))
  const decimals = decimalsOf(rows.map(({ price }) => price))
  const proposal = async (price: PriceJson): Promise<HTMLElement> => {
    const check = await page.checker.checkNow(rowOfPrice(price))
    const { fault, signers = [] } = check.result ?? {}
    const [isValid, isChosen] = [checkState(check) === 'true', price.id === round.id]
    const verdict = isValid ? `✓ ${counted(signers.length, 'signature')}` : '✕ not verified'
    const summary = el(
      'summary',
      {},
      el('strong', {}, displayPrice(price.price, decimals)),
      signerCell(price.proposer, page.network?.names),
      el('span', { class: isValid ? 'good' : 'bad' }, verdict),
      el('span', { class: 'soft' }, price.disputed ? 'disputed' : isChosen && 'price of the round'),
    )
    // The fault and the receipt of the price itself are above all proposals.
    const receipt = !isChosen && isValid && isStored(price) && receiptLink(price.id)
    const faultText = !isChosen && fault && paragraph(fault)
    return el('details', { open: isChosen }, summary, faultText, priceDetails(page, check), receipt)
  }
  const signerCount = signersAt(page, Date.parse(round.time))?.length ?? 0
  const overview =
    rows.length > 1
      ? `This price is the median of the ${rows.length} proposals that reached a quorum in this round.`
      : 'This is the only proposal that reached a quorum in this round.'
  const receipt = checkState(own) !== 'false' && unstored === undefined && receiptLink(round.id)
  const address = el('span', { class: 'visually-hidden' }, link)
  return [
    el('p', { class: 'actions' }, receipt, copyButton(address, 'Copy link'), address),
    resultParts(page, own),
    paragraph(round.final ? overview : `${overview} The round is not final yet, so its price can still change.`),
    rows.length < signerCount && paragraph(FEWER_PROPOSALS),
    unstored && paragraph('This price is not in the database yet. You can save a receipt once it has been written.'),
    await Promise.all(rows.map(proposal)),
  ]
}

/** Receipts are made from the database. */
function isStored({ createdTime }: PriceJson): boolean {
  return createdTime !== ''
}

/** What a statement waits for; once it is committed, the result of its verification, its fields and its proof. */
export function statementContent(page: Page, id: string): DialogContent | undefined {
  const price = page.prices.find((each) => each.id === id)
  const pending = page.statements.find((each) => each.id === id)
  if (price === undefined) {
    const load = (): Promise<Content> => explain(`/v1/statements/${encodeURIComponent(id)}/why`)
    const version = [pending?.phase, pending?.signers.length, pending?.refusals.length, pending?.leftOut].join()
    return pending && { title: titleOf(pending, pending.observedTime), load, version }
  }
  const load = async (): Promise<Content> => {
    const check = await page.checker.checkNow(rowOfPrice(price))
    const details = check.kind === 'checked' && priceDetails(page, check)
    return [checkState(check) === 'true' && receiptLink(id), resultParts(page, check), details]
  }
  return { title: titleOf(price, price.observedTime), load, version: 'committed' }
}

function priceDetails({ network }: Page, check: Checked): Content {
  if (check.kind === 'failed') return paragraph(check.reason)
  const { row, result } = check
  const facts = factList({
    Price: row.price,
    Observed: formatDate(Date.parse(row.observedTime)),
    Source: sourceText(row.source),
    Proposer: [network?.names[row.proposer] ?? [], row.proposer].flat().join(', '),
    'Statement id': row.id,
    Written: isStored(row) ? formatDate(Date.parse(row.createdTime)) : 'not yet',
    Disputed: row.disputed ? 'The proposer also signed a different price for this round.' : null,
  })
  const signers = result.signers.map((each) =>
    el('li', { class: 'good' }, '✓ ', signerCell(each, network?.names, each)),
  )
  const signatures = result.fault === undefined && [el('h3', {}, 'Signatures'), el('ul', {}, signers)]
  return [facts, signatures, copyBlock('Proof (EIP-712)', JSON.stringify(row.proof, null, 2))]
}

function resultParts(page: Page, check: Checked): Content {
  if (check.kind === 'failed') return paragraph(check.reason)
  const { fault, signers, needsRecord = false, note } = check.result
  if (fault !== undefined) return [paragraph('✕ This price is invalid.', 'verification bad'), paragraph(fault)]
  return [
    paragraph(`✓ Verified in your browser: ${counted(signers.length, 'valid signature')}.`, 'verification good'),
    [signersText(page, needsRecord), finalityText(check, page), note].map((text) => text && paragraph(text)),
  ]
}

function signersText({ network, checker: { pin } }: Page, needsRecord: boolean): string {
  if (needsRecord) {
    return 'Some of the signers have left the network. The price still counts, because the current signers have signed the record of its day.'
  }
  if (pin !== null) return 'All signers are members of the network that you pinned.'
  return (network?.signers ?? null) === null
    ? 'This is an open network, so anyone can sign.'
    : "All signatures are from this node's list of signers."
}
