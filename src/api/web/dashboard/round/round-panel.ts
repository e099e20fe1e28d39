import { formatCount } from '../../../../lib/text.ts'
import { el, getElement, patchChildren, setAttributes, setText } from '../../site/ui/dom.ts'
import { createButton, createParagraph } from '../../site/ui/elements.ts'
import { formatSigner } from '../../site/ui/format.ts'
import {
  formatCountdown,
  formatDateTime,
  formatDuration,
  formatInterval,
  formatRoundTime,
} from '../../site/ui/time-format.ts'
import { openSignerDialog } from '../signers/signer-dialog.ts'
import { describeBlockedRound } from '../signers/signer-status.ts'
import { type Page, type PageState, getSettings } from '../state/page-state.ts'
import type { DialogContent } from '../ui/dialog.ts'
import { loadExplanation } from './explanation.ts'
import {
  type RoundStep,
  describePhase,
  getRoundTitle,
  hasBegun,
  listSteps,
  summarizeSigner,
} from './live-round-labels.ts'
import { type LiveRound, getLiveRound } from './live-round.ts'
import { initMesh, renderMesh } from './mesh-view.ts'

const CONNECTION_LOST_MESSAGE = 'This page has lost its connection to the node.'

/** Adds the listeners of the round panel. */
export function initRoundPanel(getPage: () => Page): void {
  initMesh()
  getElement('round-details').addEventListener('click', () => getPage().openDialog(getRoundDialog))
}

/** Renders the panel next to the price, which shows the live round: the mesh of signers, the round's steps, and a countdown. */
export function renderRoundPanel(page: Page, round: LiveRound): void {
  const isLost = page.connection === 'lost'
  const { intervalMs } = getSettings(page)
  const startMs = round.number * intervalMs
  setAttributes(getElement('round'), {
    'data-phase': isLost ? 'unknown' : round.phase,
    'data-stalled': isStalled(round),
  })
  setText(getElement('round-name'), getRoundTitle(round, page))
  setText(getElement('round-time'), `at ${formatRoundTime(startMs, intervalMs, page.nowMs)}`)
  if (isLost) {
    setText(getElement('round-next'), 'No connection')
    setText(getElement('round-caption'), CONNECTION_LOST_MESSAGE)
  } else {
    setText(getElement('round-next'), describeCountdown(round, page))
    setText(getElement('round-caption'), describePhase(round, page))
  }
  renderMesh(page, round)
  patchChildren(getElement('round-steps'), listSteps(round, page).map(drawStep))
}

/** Whether the round will not produce a price unless something changes. */
function isStalled({ phase, signers }: LiveRound): boolean {
  if (phase === 'waiting') return signers.some(({ status }) => status === 'no-proposal')
  // Only a proposal with the status `proposed` is still collecting signatures.
  if (phase === 'proposed' || phase === 'signing') return signers.every(({ status }) => status !== 'proposed')
  return phase === 'blocked' || phase === 'rejected'
}

function describeCountdown(round: LiveRound, state: PageState): string {
  const { phase, quietLeftMs, nextRoundInMs } = round
  if (!hasBegun(round, state)) return `Starts in ${formatCountdown(nextRoundInMs)}`
  if (phase === 'quiet') return `New price in ${formatCountdown(quietLeftMs)}`
  if (nextRoundInMs > 0) return `Next round in ${formatCountdown(nextRoundInMs)}`
  return 'Next round starting'
}

function drawStep({ name, value, state }: RoundStep): HTMLElement {
  return el('li', { 'data-state': state, 'aria-current': state === 'current' && 'step' }, [
    el('span', { class: 'step-name' }, name),
    el('span', { class: 'step-value' }, value),
    state === 'done' && el('span', { class: 'visually-hidden' }, 'completed'),
  ])
}

/** Returns the dialog that explains the live round, with the status of every signer and the node's own explanation. */
function getRoundDialog(page: Page): DialogContent | undefined {
  const round = getLiveRound(page)
  if (round === null) return undefined
  const { number, phase, proposalCount, signatureCount } = round
  const signers = round.signers.map((signer) => {
    const { address } = signer
    const button = createButton(formatSigner(address, page.network?.names), () => openSignerDialog(page, address))
    // The id lets the button keep the focus when the dialog updates.
    button.id = `signer-${address}`
    return el('li', {}, button, ' ', summarizeSigner(signer, page))
  })
  return {
    title: `Round ${number}\n${formatDateTime(number * getSettings(page).intervalMs)}`,
    body: [
      createParagraph(describeProgress(round, page), 'strong'),
      createParagraph(describeSettings(page)),
      el('h3', {}, 'Signers'),
      el('ul', { class: 'round-signers' }, signers),
    ],
    load: () => loadExplanation(`/v1/rounds/${number}/why`),
    version: [number, page.connection, phase, proposalCount, signatureCount].join(),
  }
}

function describeProgress(round: LiveRound, state: PageState): string {
  if (state.connection === 'lost') return CONNECTION_LOST_MESSAGE
  if (round.phase === 'blocked') return describeBlockedRound(state)
  return `${describePhase(round, state)} Signed by ${round.signatureCount} of ${round.signers.length}.`
}

function describeSettings(state: PageState): string {
  const { intervalMs, quietPeriodMs, minimumSigners } = getSettings(state)
  return [
    `Every ${formatInterval(intervalMs)}, each signer fetches the price and sends it to the others as a proposal.`,
    'A signer co-signs a proposal if it is close to its own price and within the range of the other proposals.',
    `A proposal with ${formatCount(minimumSigners, 'signature')} has a quorum.`,
    `It is written to the database after a quiet period of ${formatDuration(quietPeriodMs)} without a new signature.`,
    'The price of the round is the median of the written proposals.',
  ].join(' ')
}
