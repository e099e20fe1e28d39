import { dayOf, startOfDay } from '../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../protocol/network.ts'
import type { Round as RoundNumber } from '../../protocol/statement.ts'
import type { RoundJson, SignedDaysJson } from './api-types.ts'
import { dayCalendar } from './day-calendar.ts'
import { type DialogContent, paragraph } from './dialog.ts'
import { MINUTE, formatClock, localText, timeText } from './format.ts'
import type { Page, PageState } from './page-state.ts'
import { type RowCheck, rowOf } from './row-checker.ts'

/**
 * Whether the signers have signed all prices of the last day together, by one of its prices. The text is empty until that is
 * verified, and without a proof.
 */
export function signedDayState(page: Page): {
  readonly text: string
  readonly isWell?: true
  readonly falsePrice?: RoundJson
} {
  const [newest] = page.signedDays
  if (newest === undefined) return { text: '' }
  const [startMs, endMs] = [Date.parse(newest.startTime), Date.parse(newest.endTime)]
  const price = page.rounds.find(({ startTime }) => Date.parse(startTime) >= startMs && Date.parse(startTime) < endMs)
  const { fault, role } = (price && page.checker.check(rowOf(price)).result) ?? {}
  const overdue = overdueOf(page)
  if (price !== undefined && fault !== undefined) return { text: '✕ a signed day has a false price', falsePrice: price }
  if (overdue !== null) return { text: `prices since ${clockText(overdue.startTime, page)} can still change` }
  if (role !== 'price') return { text: '' }
  return { text: `✓ prices before ${clockText(newest.endTime, page)} cannot change`, isWell: true }
}

/** The local time at which a period begins or ends: as everywhere on the page, though signed days are those of UTC. */
function clockText(time: string, { nowMs }: PageState): string {
  return timeText(Date.parse(time), MINUTE, nowMs)
}

/** Null also in a network that has never signed a day: its nodes may be of earlier versions. */
function overdueOf({ overdueDay, signedDays }: PageState): SignedDaysJson['overdue'] {
  return signedDays.length === 0 ? null : overdueDay
}

/** Whether a verified price can still change, a sentence; empty in a network that signs no days. */
export function finalityText(
  { row: { network, round }, result: { role } }: Extract<RowCheck, { kind: 'checked' }>,
  state: PageState,
): string {
  const [newest] = state.signedDays
  const { intervalMs } = state.network?.constants ?? {}
  // In an open network, anybody could have signed it.
  if (state.network?.signers === null) return ''
  const day = isSimulatedNetwork(network) ? 'this simulated day (60 rounds)' : 'this day'
  if (role !== undefined) {
    const other = role === 'price' ? '' : ' This one was a proposal, and not the price of its round.'
    return `The signers have signed all prices of ${day} together: nobody can add, remove or change one any more.${other}`
  }
  if (newest === undefined || intervalMs === undefined) return ''
  const constants = { network, intervalMs }
  const endMs = startOfDay(dayOf(round as RoundNumber, constants) + 1, constants)
  const overdue = overdueOf(state)
  if (overdue !== null && endMs === Date.parse(overdue.endTime)) {
    return `The signers have not signed this day, which is overdue: ${localText(overdue.reason)}`
  }
  return endMs > Date.parse(newest.endTime)
    ? `The signers sign all prices of ${day} together, usually within an hour after ${formatClock(endMs)}. Until then, they can change.`
    : 'The signers have not signed this day.'
}

/** All days: their prices, which are signed, and what that means. */
export function daysContent(page: Page): DialogContent {
  const overdue = overdueOf(page)
  const period = page.network?.simulated === true ? 'every 60 rounds' : 'each day (UTC)'
  const rule = `After ${period}, the signers sign all prices of that time together. From then on, nobody can add, remove or change one.`
  const fault =
    overdue && `The prices since ${clockText(overdue.startTime, page)} are not signed yet: ${localText(overdue.reason)}`
  return {
    title: `${page.pair ?? ''} by day`,
    parts: fault && paragraph(fault, 'bad'),
    load: async () => [await dayCalendar(page), page.network?.signers !== null && paragraph(rule, 'soft')],
  }
}
