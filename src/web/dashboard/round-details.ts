import type { ApiJson } from '../../api/schemas.ts'
import { asSentence, counted, utcText } from '../../lib/text.ts'
import { sourceText } from '../../exchanges/exchanges.ts'
import { errorText, fetchJson, pathOf } from './api-client.ts'
import type { PriceJson, RoundJson } from './api-types.ts'
import { copyBlock, copyButton, factList, paragraph, receiptLink } from './dialog.ts'
import { el } from './dom.ts'
import { type SignerNames, formatDate, localText } from './format.ts'
import { linkedTime } from './page-link.ts'
import type { PageState } from './page-state.ts'
import { decimalsOf, displayPrice } from './price-text.ts'
import { type RowCheck, type RowChecker, rowOf, rowOfPrice } from './row-checker.ts'
import { finalityText } from './signed-days.ts'
import { signerCell } from './table-view.ts'

/** Of a request whose result somebody waits for. */
const ATTEMPTS = 2
/** More than the largest networks have. */
const PROPOSALS_LIMIT = 500

/** The price of a round. */
export type PriceOfRound = Pick<RoundJson, 'pair' | 'round' | 'price' | 'id' | 'time' | 'final' | 'unstored'>

/**
 * The price of a round, its proposals and their proofs, all verified.
 *
 * @param link - to this price
 */
export async function roundDetails(
  round: PriceOfRound,
  { checker, state, link }: { readonly checker: RowChecker; readonly state: PageState; readonly link: string },
): Promise<readonly HTMLElement[]> {
  const { pair, unstored } = round
  const { names, constants } = state.network ?? {}
  const [from, to] = [round.round, round.round + 1].map((each) => utcText(each * (constants?.intervalMs ?? 0)))
  const path = pathOf('/v1/prices', { pair, from, to, limit: PROPOSALS_LIMIT })
  const [own, prices] = await Promise.all([
    checker.checkNow(rowOf(round)),
    unstored ?? fetchJson<{ readonly prices: PriceJson[] }>(path).then((answer) => answer.prices),
  ])
  const rows = prices
    .filter((price) => price.round === round.round)
    .toSorted((a, b) => Number(a.price) - Number(b.price))
  const decimals = decimalsOf(rows.map(({ price }) => price))
  const proposal = async (price: PriceJson): Promise<HTMLElement> => {
    const check = await checker.checkNow(rowOfPrice(price))
    const result = check.kind === 'checked' ? check.result : undefined
    const [isValid, isChosen] = [result !== undefined && result.fault === undefined, price.id === round.id]
    const signers = result && isValid ? `✓ ${counted(result.signers.length, 'signature')}` : '✕ not verified'
    const summary = el(
      'summary',
      {},
      el('strong', {}, displayPrice(price.price, decimals)),
      signerCell(price.proposer, names),
      el('span', { class: isValid ? 'good' : 'bad' }, signers),
      el('span', { class: 'soft' }, price.disputed ? 'disputed' : isChosen ? 'price of the round' : ''),
    )
    // The fault and the receipt of the price itself are above all proposals.
    const faults = isChosen || result?.fault === undefined ? [] : [paragraph(result.fault)]
    const saved = isValid && !isChosen && isStored(price) ? [receiptLink(price.id)] : []
    return el('details', { open: isChosen }, summary, ...faults, ...priceDetails(check, names), ...saved)
  }
  const chosen = rows.length > 1 ? 'the middle one' : 'that one'
  const isFalse = own.kind === 'checked' && own.result.fault !== undefined
  const receipt = isFalse || unstored !== undefined ? [] : [receiptLink(round.id)]
  const address = el('span', { class: 'visually-hidden' }, link)
  return [
    el('p', { class: 'actions' }, ...receipt, copyButton(address, 'Copy link'), address),
    ...resultParts(own, checker, state),
    paragraph(
      `Enough signers agreed to ${counted(rows.length, 'proposal')} of this round. The price of the round is ${chosen}${round.final ? '' : '; it can still change while others are signed'}.`,
    ),
    ...(unstored === undefined ? [] : [paragraph('It is not in the database yet. There is a receipt once it is.')]),
    ...(await Promise.all(rows.map(proposal))),
  ]
}

/** Receipts are made from the database. */
function isStored({ createdTime }: PriceJson): boolean {
  return createdTime !== ''
}

/** The result of the verification of a committed statement, its fields and its proof. */
export function statementDetails(check: RowCheck, checker: RowChecker, state: PageState): readonly HTMLElement[] {
  const details = priceDetails(check, state.network?.names)
  if (check.kind !== 'checked') return details
  const receipt = check.result.fault === undefined ? [receiptLink(check.row.id)] : []
  return [...receipt, ...resultParts(check, checker, state), ...details]
}

function priceDetails(check: RowCheck, names: SignerNames = {}): readonly HTMLElement[] {
  if (check.kind !== 'checked') return [paragraph(check.kind === 'failed' ? check.reason : 'Not verified yet.')]
  const { row, result } = check
  const facts = factList([
    ['Price', row.price],
    ['Observed', formatDate(Date.parse(row.observedTime))],
    ['Source', sourceText(row.source)],
    ['Proposer', [names[row.proposer] ?? [], row.proposer].flat().join(', ')],
    ['Id', row.id],
    ['Stored', isStored(row) ? formatDate(Date.parse(row.createdTime)) : 'not yet'],
    ...(row.disputed ? [['Disputed', 'The proposer signed another price for this round too.'] as const] : []),
  ])
  const proof = copyBlock('Proof (EIP-712)', JSON.stringify(row.proof, null, 2))
  if (result.fault !== undefined) return [facts, proof]
  const signatures = result.signers.map((signer) => {
    const name = names[signer] === undefined ? [] : [el('bdi', {}, names[signer]), ' ']
    return el('li', { class: 'good' }, '✓ ', ...name, el('span', { class: 'address' }, signer))
  })
  return [facts, el('h3', {}, 'Signatures'), el('ul', {}, ...signatures), proof]
}

function resultParts(check: RowCheck, checker: RowChecker, state: PageState): readonly HTMLElement[] {
  if (check.kind !== 'checked') return [paragraph(check.kind === 'failed' ? check.reason : 'Not verified yet.')]
  const { fault, signers, needsRecord = false, note = '' } = check.result
  if (fault !== undefined) return [paragraph('✕ This price is invalid.', 'verification bad'), paragraph(fault)]
  return [
    paragraph(`✓ Verified in your browser: ${counted(signers.length, 'valid signature')}.`, 'verification good'),
    ...[signersText(checker.pin, state, needsRecord), finalityText(check, state), note]
      .filter(Boolean)
      .map((text) => paragraph(text)),
  ]
}

function signersText(pin: string | null, { network }: PageState, needsRecord: boolean): string {
  if (needsRecord) {
    return 'Not all of them are signers of the network now. The price counts because the present signers have signed its day.'
  }
  if (pin !== null) return 'All of them are members of the network, which follows from the version that you pinned.'
  return (network?.signers ?? null) === null
    ? 'This is an open network: anybody may sign.'
    : 'All of them are in the signer set that this node reports.'
}

/** The price that a pair had at a moment; or why it had none, with links to those before and after it. */
export async function findPrice(
  { pair, ms }: { readonly pair: string; readonly ms: number },
  onAsk: (ms: number) => void,
): Promise<ApiJson<'PriceAt'> | readonly HTMLElement[]> {
  try {
    return await fetchJson<ApiJson<'PriceAt'>>(pathOf('/v1/prices/at', { pair, time: linkedTime(ms) }), ATTEMPTS)
  } catch (error) {
    const { before = null, after = null } = ((error as Error).cause ?? {}) as Partial<ApiJson<'Problem'>>
    const buttons = [before, after].flatMap((time, index) => {
      if (time === null) return []
      const text = `${index === 0 ? 'Last price before' : 'First price after'}: ${formatDate(Date.parse(time))}`
      const button = el('button', { type: 'button' }, text)
      button.addEventListener('click', () => onAsk(Date.parse(time)))
      return [button]
    })
    return [paragraph(asSentence(localText(errorText(error)))), el('p', { class: 'actions' }, ...buttons)]
  }
}
