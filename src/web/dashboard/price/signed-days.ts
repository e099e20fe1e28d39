import { getDayOfRound, getDayStartMs } from '../../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import type { Round as RoundNumber } from '../../../protocol/statement.ts'
import type { RoundJson, SignedDaysJson } from '../state/api-types.ts'
import { MINUTE_MS, formatTimeOfDay, localizeMessage, formatRoundTime } from '../ui/format.ts'
import type { Page, PageState } from '../state/page-state.ts'
import { type RowCheck, roundToRow } from '../verification/row-checker.ts'

/**
 * Whether the signers have signed all prices of the last day together, by one of its prices. The text is empty until that is
 * verified, and without a proof.
 */
export function getSignedDayStatus(page: Page): {
  readonly text: string
  readonly isWell?: true
  readonly falsePrice?: RoundJson
} {
  const [newest] = page.signedDays
  if (newest === undefined) return { text: '' }
  const [startMs, endMs] = [Date.parse(newest.startTime), Date.parse(newest.endTime)]
  const price = page.rounds.find(({ startTime }) => Date.parse(startTime) >= startMs && Date.parse(startTime) < endMs)
  const { fault, role } = (price && page.checker.check(roundToRow(price)).result) ?? {}
  const overdue = findOverdueDay(page)
  if (price !== undefined && fault !== undefined)
    return { text: '✕ A signed day contains an invalid price', falsePrice: price }
  if (overdue !== null) return { text: `Prices since ${formatDayBoundary(overdue.startTime, page)} can still change` }
  if (role !== 'price') return { text: '' }
  return { text: `✓ Prices before ${formatDayBoundary(newest.endTime, page)} cannot change`, isWell: true }
}

/** The local time at which a period begins or ends: as everywhere on the page, though signed days are those of UTC. */
function formatDayBoundary(time: string, { nowMs }: PageState): string {
  return formatRoundTime(Date.parse(time), MINUTE_MS, nowMs)
}

/** Null also in a network that has never signed a day: its nodes may be of earlier versions. */
function findOverdueDay({ overdueDay, signedDays }: PageState): SignedDaysJson['overdue'] {
  return signedDays.length === 0 ? null : overdueDay
}

/** Whether a verified price can still change, a sentence; empty in a network that signs no days. */
export function describeFinality(
  { row: { network, round }, result: { role } }: Extract<RowCheck, { kind: 'checked' }>,
  state: PageState,
): string {
  const [newest] = state.signedDays
  const { intervalMs } = state.network?.constants ?? {}
  // In an open network, anybody could have signed it.
  if (state.network?.signers === null) return ''
  const day = isSimulatedNetwork(network) ? 'this simulated day (60 rounds)' : 'this day'
  if (role !== undefined) {
    const other = role === 'price' ? '' : ' This is one of the proposals, not the price of its round.'
    return `The signers have signed a record of all prices of ${day}, so nobody can add, remove or change a price.${other}`
  }
  if (newest === undefined || intervalMs === undefined) return ''
  const constants = { network, intervalMs }
  const endMs = getDayStartMs(getDayOfRound(round as RoundNumber, constants) + 1, constants)
  const overdue = findOverdueDay(state)
  if (overdue !== null && endMs === Date.parse(overdue.endTime)) {
    return `The signed record of this day is overdue: ${localizeMessage(overdue.reason)}`
  }
  return endMs > Date.parse(newest.endTime)
    ? `The signers will sign a record of all prices of ${day}, usually within an hour after ${formatTimeOfDay(endMs)}. Until then, the day's prices can still change.`
    : 'The signers have not signed a record of this day.'
}

/** Says why the last day has not been signed in time. Empty if no day is overdue. */
export function describeOverdueDay(state: PageState): string {
  const overdue = findOverdueDay(state)
  if (overdue === null) return ''
  return `The record of the prices since ${formatDayBoundary(overdue.startTime, state)} has not been signed yet: ${localizeMessage(overdue.reason)}`
}
