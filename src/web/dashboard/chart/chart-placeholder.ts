import { formatCount } from '../../../lib/text.ts'
import { getElement, setText } from '../ui/dom.ts'
import { MINUTE_MS, formatDuration } from '../ui/format.ts'
import type { LiveRound } from '../round/live-round.ts'
import { getNextRound } from '../state/missing-rounds.ts'
import { type PageState, getConstants, hasTooFewPricesForChart } from '../state/page-state.ts'
import { describeMissingQuorum } from '../signers/signer-status.ts'

/** While there are too few prices for a chart, shows when the next one is expected instead. */
export function renderChartPlaceholder(state: PageState, round: LiveRound): void {
  const isNeeded = hasTooFewPricesForChart(state)
  getElement('chart').hidden = isNeeded
  getElement('chart-tools').hidden = isNeeded
  getElement('few').hidden = !isNeeded || state.connection === 'lost'
  if (!isNeeded) return
  const isBlocked = round.phase === 'blocked'
  setText(getElement('few-next'), isBlocked ? describeMissingQuorum(state) : describeNextPrice(state, round))
  // Tips for getting started would distract from the problem.
  getElement('few-help').hidden = isBlocked
  getElement('few-slow').hidden = getConstants(state).intervalMs <= MINUTE_MS
}

function describeNextPrice(state: PageState, { phase, signatureCount, quietLeftMs }: LiveRound): string {
  if (phase === 'proposed' || phase === 'signing') {
    return `The next price needs ${formatCount(getConstants(state).minimumSigners - signatureCount, 'more signature')}.`
  }
  if (phase === 'writing') return 'The next price is being written to the database.'
  const leftMs = phase === 'quiet' ? quietLeftMs : (getNextRound(state)?.expectedMs ?? 0) - state.nowMs
  // Rounded up, like the countdown.
  return `The next price is expected in ${formatDuration(leftMs + 999)}.`
}
