import { counted } from '../../lib/text.ts'
import { byId, setText } from './dom.ts'
import { MINUTE, duration } from './format.ts'
import type { LiveRound } from './live-round.ts'
import { nextRound } from './missing-rounds.ts'
import { type PageState, constantsOf, hasFewPrices } from './page-state.ts'
import { absenceText } from './signers.ts'

/** While there are too few prices for a chart, shows when the next one is expected instead. */
export function renderChartPlaceholder(state: PageState, round: LiveRound): void {
  const isNeeded = hasFewPrices(state)
  byId('chart').hidden = isNeeded
  byId('chart-tools').hidden = isNeeded
  byId('few').hidden = !isNeeded || state.connection === 'lost'
  if (!isNeeded) return
  const isBlocked = round.phase === 'blocked'
  setText(byId('few-next'), isBlocked ? absenceText(state) : describeNextPrice(state, round))
  // Tips for getting started would distract from the problem.
  byId('few-help').hidden = isBlocked
  byId('few-slow').hidden = constantsOf(state).intervalMs <= MINUTE
}

function describeNextPrice(state: PageState, { phase, signatureCount, quietLeftMs }: LiveRound): string {
  if (phase === 'proposed' || phase === 'signing') {
    return `The next price needs ${counted(constantsOf(state).minimumSigners - signatureCount, 'more signature')}.`
  }
  if (phase === 'writing') return 'The next price is being written to the database.'
  const leftMs = phase === 'quiet' ? quietLeftMs : (nextRound(state)?.expectedMs ?? 0) - state.nowMs
  // Rounded up, like the countdown.
  return `The next price is expected in ${duration(leftMs + 999)}.`
}
