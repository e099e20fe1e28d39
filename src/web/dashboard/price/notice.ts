import type { LiveRound } from '../round/live-round.ts'
import { describeMissingQuorum, getPriceProblems } from '../signers/signer-status.ts'
import { findFailedRound } from '../state/missing-rounds.ts'
import { describeClockOffset } from '../state/network-time.ts'
import { type Page, hasTooFewPricesForChart } from '../state/page-state.ts'
import { describeDatabaseOutage } from '../state/unstored-rounds.ts'
import { localizeMessage } from '../ui/format.ts'
import { formatTimeToMinute } from '../ui/time-format.ts'

/**
 * Returns the warning below the latest price. It reports a wrong clock, a database outage, or the reason why there is no new
 * price. It is empty if nothing is wrong.
 */
export function getNotice(page: Page, round: LiveRound): string {
  // Without a connection, the page can't tell what else is wrong.
  if (page.connection === 'lost') return ''
  const problem = describeDatabaseOutage(page) || describeMissingPrice(page, round)
  return `${describeClockOffset()} ${problem}`.trim()
}

function describeMissingPrice(page: Page, { phase }: LiveRound): string {
  // The round is blocked if too few signers are online. The node's health report is not used for this, because it lags
  // behind: signatures arrive before the node notices that their signers are back online.
  if (phase === 'blocked') {
    // If there is no chart yet, its placeholder already shows this message.
    if (hasTooFewPricesForChart(page)) return ''
    return describeMissingQuorum(page)
  }

  const failedRound = findFailedRound(page)
  const reason = failedRound === undefined ? '' : page.getFailureReason(failedRound)
  if (reason !== '') {
    const since = formatTimeToMinute(Date.parse(page.rounds[0]?.time ?? ''), page.nowMs)
    return `No new price since ${since}: ${localizeMessage(reason)}.`
  }

  // The node can report an overdue price before the page shows the round as missing, and also if the pair has never had a price.
  const pair = page.pair ?? ''
  const overdue = getPriceProblems(page).find(({ code, pairs }) => code === 'overdue' && pairs.includes(pair))
  if (overdue === undefined) return ''
  return localizeMessage(overdue.sentence, page.nowMs)
}
