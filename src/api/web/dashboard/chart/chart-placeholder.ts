import { formatCount } from '../../../../lib/text.ts'
import { getElement, setText } from '../../site/ui/dom.ts'
import { formatDurationRoundedUp } from '../../site/ui/time-format.ts'
import type { LiveRound } from '../round/live-round.ts'
import { describeMissingQuorum, isIsolated } from '../signers/signer-status.ts'
import { getNextRound } from '../state/missing-rounds.ts'
import { type PageState, getSettings, hasTooFewPricesForChart } from '../state/page-state.ts'
import { renderIsolationAdvice } from './isolation-advice.ts'

/** Shows a message about the next price instead of the chart, while there are too few prices to draw a line. */
export function renderChartPlaceholder(state: PageState, round: LiveRound): void {
  const showsPlaceholder = hasTooFewPricesForChart(state)
  getElement('chart').hidden = showsPlaceholder
  getElement('chart-tools').hidden = showsPlaceholder
  getElement('placeholder').hidden = !showsPlaceholder || state.connection === 'lost'
  if (!showsPlaceholder) return

  // A round is blocked if too few signers are online for a quorum.
  const isBlocked = round.phase === 'blocked'
  const message = isBlocked ? describeMissingQuorum(state) : describeNextPrice(state, round)
  setText(getElement('placeholder-message'), message)
  getElement('placeholder-help').hidden = isBlocked
  renderIsolationAdvice(state, isBlocked && isIsolated(state))
}

function describeNextPrice(state: PageState, { phase, signatureCount, quietLeftMs }: LiveRound): string {
  if (phase === 'proposed' || phase === 'signing') {
    const missingSignatures = getSettings(state).minimumSigners - signatureCount
    return `The next price needs ${formatCount(missingSignatures, 'more signature')}.`
  }
  if (phase === 'writing') return 'The next price is being written to the database.'
  if (phase === 'rejected') return "The database rejected the latest price. The node's log says why."

  let remainingMs = quietLeftMs
  if (phase !== 'quiet') {
    const expectedMs = getNextRound(state)?.expectedMs ?? 0
    remainingMs = expectedMs - state.nowMs
  }
  // Round up to match the countdown in the round panel.
  return `The next price is expected in ${formatDurationRoundedUp(remainingMs)}.`
}
