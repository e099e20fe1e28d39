/**
 * Tells the user whether prices can still change. After each day, the signers sign a record of all its prices. That makes it a
 * signed day, whose prices are final.
 */

import { getDayOfRound, getDayStartMs } from '../../../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../../../protocol/network.ts'
import type { Round } from '../../../../protocol/statement.ts'
import type { RoundJson, SignedDaysJson } from '../../site/api-types.ts'
import { localizeMessage } from '../../site/ui/format.ts'
import { MINUTE_MS, formatRoundTime, formatTimeOfDay } from '../../site/ui/time-format.ts'
import type { Page, PageState } from '../state/page-state.ts'
import { type RowCheck, roundToRow } from '../verification/row-checker.ts'

interface SignedDayStatus {
  readonly text: string
  readonly isHealthy: boolean
  /** The round whose price turned out to be invalid, if any. */
  readonly invalidRound?: RoundJson
}

/**
 * Returns the status of the newest signed day. Instead of trusting the node, the page verifies the day's last price, whose proof
 * contains the signed record.
 *
 * @returns undefined until that price has been verified, or if its proof contains no record
 */
export function findSignedDayStatus(page: Page): SignedDayStatus | undefined {
  const [newestDay] = page.signedDays
  if (newestDay === undefined) return undefined

  const dayStartMs = Date.parse(newestDay.startTime)
  const dayEndMs = Date.parse(newestDay.endTime)
  const lastRound = page.rounds.find(({ startTime }) => {
    const roundStartMs = Date.parse(startTime)
    return roundStartMs >= dayStartMs && roundStartMs < dayEndMs
  })
  const result = lastRound && page.checker.check(roundToRow(lastRound)).result
  if (lastRound !== undefined && result?.invalidReason !== undefined) {
    return { text: '✕ A signed day contains an invalid price', isHealthy: false, invalidRound: lastRound }
  }

  const overdueDay = findOverdueDay(page)
  if (overdueDay !== null) {
    return { text: `Prices since ${formatDayBoundary(overdueDay.startTime, page)} can still change`, isHealthy: false }
  }
  // The role is `price` only if the proof contains a trusted record that lists this price.
  if (result?.role !== 'price') return undefined
  return { text: `✓ Prices before ${formatDayBoundary(newestDay.endTime, page)} cannot change`, isHealthy: true }
}

/** Formats the start or end of a signed day. Signed days are UTC days, but the result is in local time like all times on the page. */
function formatDayBoundary(time: string, { nowMs }: PageState): string {
  return formatRoundTime(Date.parse(time), MINUTE_MS, nowMs)
}

/**
 * Returns the day whose record is late, or null. A network that has never signed a day is never late, because its nodes may
 * run a release that can't sign days.
 */
function findOverdueDay({ overdueDay, signedDays }: PageState): SignedDaysJson['overdue'] {
  if (signedDays.length === 0) return null
  return overdueDay
}

/** Explains whether a verified price can still change. Returns an empty string in a network that doesn't sign days. */
export function describeFinality({ row, result }: Extract<RowCheck, { kind: 'checked' }>, state: PageState): string {
  // In an open network, a record proves nothing, because anyone could have signed it.
  if (state.network?.signers === null) return ''

  const day = isSimulatedNetwork(row.network) ? 'this simulated day (60 rounds)' : 'this day'
  // `role` is set if the row's proof contains the signed record of its day.
  if (result.role !== undefined) {
    const finality = `The signers have signed a record of all prices of ${day}, so nobody can add, remove or change a price.`
    if (result.role === 'price') return finality
    return `${finality} This is one of the proposals, not the price of its round.`
  }

  const [newestSignedDay] = state.signedDays
  const intervalMs = state.network?.constants?.intervalMs
  if (newestSignedDay === undefined || intervalMs === undefined) return ''
  const settings = { network: row.network, intervalMs }
  const dayNumber = getDayOfRound(row.round as Round, settings)
  const dayEndMs = getDayStartMs(dayNumber + 1, settings)

  const overdueDay = findOverdueDay(state)
  if (overdueDay !== null && dayEndMs === Date.parse(overdueDay.endTime)) {
    return `The signed record of this day is overdue: ${localizeMessage(overdueDay.reason)}`
  }
  if (dayEndMs > Date.parse(newestSignedDay.endTime)) {
    return `The signers will sign a record of all prices of ${day}, usually within an hour after ${formatTimeOfDay(dayEndMs)}. Until then, the day's prices can still change.`
  }
  return 'The signers have not signed a record of this day.'
}

/** Explains why the last day has not been signed in time. Returns an empty string if no day is overdue. */
export function describeOverdueDay(state: PageState): string {
  const overdueDay = findOverdueDay(state)
  if (overdueDay === null) return ''
  const since = formatDayBoundary(overdueDay.startTime, state)
  return `The record of the prices since ${since} has not been signed yet: ${localizeMessage(overdueDay.reason)}`
}
