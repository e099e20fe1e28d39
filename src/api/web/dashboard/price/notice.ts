import { localizeMessage } from '../../site/ui/format.ts'
import { formatTimeToMinute } from '../../site/ui/time-format.ts'
import type { LiveRound } from '../round/live-round.ts'
import { describeBlockedRound, getPriceProblems } from '../signers/signer-status.ts'
import { findLatestMissedRound } from '../state/missing-rounds.ts'
import { describeClockOffset } from '../state/network-time.ts'
import { type Page, hasTooFewPricesForChart } from '../state/page-state.ts'
import { describeDatabaseOutage } from '../state/unstored-rounds.ts'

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
  // The round is blocked if too few signers are online. This doesn't use the node's health report, which is slower to recover:
  // signatures arrive before the node notices that their signers are back online.
  if (phase === 'blocked') {
    // If there is no chart yet, its placeholder already shows this message.
    if (hasTooFewPricesForChart(page)) return ''
    return describeBlockedRound(page)
  }

  const missedRound = findLatestMissedRound(page)
  const reason = missedRound === undefined ? '' : page.getFailureReason(missedRound)
  if (reason !== '') {
    const since = formatTimeToMinute(Date.parse(page.rounds[0]?.time ?? ''), page.nowMs)
    return `No new price since ${since}: ${localizeMessage(reason)}.`
  }

  // Fall back to the node's health report, which can notice an overdue price earlier, and also covers a pair without any price.
  const pair = page.pair ?? ''
  const overdue = getPriceProblems(page).find(({ code, pairs }) => code === 'overdue' && pairs.includes(pair))
  if (overdue === undefined) return ''
  return localizeMessage(overdue.sentence, page.nowMs)
}
