import { counted } from '../../lib/text.ts'
import { type DialogContent, button, paragraph } from './dialog.ts'
import { byId, el, patch, setAttributes, setText } from './dom.ts'
import { countdown, duration, formatDate, formatInterval, signerText, timeText } from './format.ts'
import { type RoundStep, describePhase, listSteps, summarizeSigner } from './live-round-labels.ts'
import { type LiveRound, getLiveRound } from './live-round.ts'
import { initMesh, renderMesh } from './mesh-view.ts'
import { explain } from './missing-rounds.ts'
import { type Page, type PageState, constantsOf } from './page-state.ts'
import { openSigner } from './signer-dialog.ts'
import { absenceText } from './signers.ts'

const CONNECTION_LOST = 'This page has lost its connection to the node.'

export function initRoundPanel(getPage: () => Page): void {
  initMesh()
  byId('round-details').addEventListener('click', () => getPage().open(getRoundDialog))
}

/** Shows the live round beside the price: the mesh of signers, the steps of the round, and the countdown. */
export function renderRoundPanel(page: Page, round: LiveRound): void {
  const isLost = page.connection === 'lost'
  const { intervalMs } = constantsOf(page)
  const startMs = round.number * intervalMs
  setAttributes(byId('round'), { 'data-phase': isLost ? 'unknown' : round.phase, 'data-stalled': isStalled(round) })
  setText(byId('round-name'), round.phase === 'written' ? 'Latest round' : 'Live round')
  setText(byId('round-time'), `at ${timeText(startMs, intervalMs, page.nowMs)}`)
  setText(byId('round-next'), isLost ? 'No connection' : formatCountdown(round))
  setText(byId('round-caption'), isLost ? CONNECTION_LOST : describePhase(round, page))
  renderMesh(page, round)
  patch(byId('round-steps'), listSteps(round, page).map(drawStep))
}

/** Whether the round will not produce a price unless something changes. */
function isStalled({ phase, signers }: LiveRound): boolean {
  if (phase === 'waiting') return signers.some(({ status }) => status === 'no-proposal')
  if (phase === 'proposed' || phase === 'signing') return signers.every(({ status }) => status !== 'proposed')
  return phase === 'blocked'
}

function formatCountdown({ phase, quietLeftMs, nextRoundInMs }: LiveRound): string {
  if (phase === 'quiet') return `New price in ${countdown(quietLeftMs)}`
  return nextRoundInMs > 0 ? `Next round in ${countdown(nextRoundInMs)}` : 'Next round starting'
}

function drawStep({ name, value, state }: RoundStep): HTMLElement {
  return el('li', { 'data-state': state, 'aria-current': state === 'current' && 'step' }, [
    el('span', { class: 'step-name' }, name),
    el('span', { class: 'step-value' }, value),
    state === 'done' && el('span', { class: 'visually-hidden' }, 'completed'),
  ])
}

/** Explains the live round, with the status of every signer and the node's own account of the round. */
function getRoundDialog(page: Page): DialogContent | undefined {
  const round = getLiveRound(page)
  if (round === null) return undefined
  const { number, phase, proposalCount, signatureCount } = round
  const signers = round.signers.map((signer) => {
    const name = button(signerText(signer.address, page.network?.names), () => openSigner(page, signer.address))
    name.id = `signer-${signer.address}`
    return el('li', {}, name, ' ', summarizeSigner(signer, page))
  })
  return {
    title: `Round ${number}\n${formatDate(number * constantsOf(page).intervalMs)}`,
    parts: [
      paragraph(describeProgress(round, page), 'strong'),
      paragraph(describeRules(page)),
      el('h3', {}, 'Signers'),
      el('ul', { class: 'round-signers' }, signers),
    ],
    load: () => explain(`/v1/rounds/${number}/why`),
    version: [number, page.connection, phase, proposalCount, signatureCount].join(),
  }
}

function describeProgress(round: LiveRound, state: PageState): string {
  if (state.connection === 'lost') return CONNECTION_LOST
  if (round.phase === 'blocked') return absenceText(state)
  return `${describePhase(round, state)} Signed by ${round.signatureCount} of ${round.signers.length}.`
}

function describeRules(state: PageState): string {
  const { intervalMs, quietPeriodMs, minimumSigners } = constantsOf(state)
  return [
    `Every ${formatInterval(intervalMs)}, each signer fetches the price and sends it to the others as a proposal.`,
    'A signer co-signs a proposal if it is close to its own price and within the range of the other proposals.',
    `A proposal with ${counted(minimumSigners, 'signature')} has a quorum.`,
    `It is written to the database after a quiet period of ${duration(quietPeriodMs)} without a new signature.`,
    'The price of the round is the median of the written proposals.',
  ].join(' ')
}
