import { dayOf, startOfDay } from '../../protocol/days/day-record.ts'
import { isSimulatedNetwork } from '../../protocol/network.ts'
import type { Round as RoundNumber } from '../../protocol/statement.ts'
import type { OverdueDayJson, RoundJson, SignedDayJson } from './api-types.ts'
import type { TimeWindow } from './chart-data.ts'
import { dayCalendar } from './day-calendar.ts'
import { type DialogContent, paragraph } from './dialog.ts'
import { byId, showText } from './dom.ts'
import { MINUTE, formatClock, localText } from './format.ts'
import { networkNow } from './network-time.ts'
import type { PageState } from './page-state.ts'
import { type RowCheck, type RowChecker, rowOf } from './row-checker.ts'
import { timeText } from './price-tables.ts'

/**
 * Shows whether the signers have signed all prices of the last day together.
 *
 * @param onOpen - called with a price of the newest signed day that is not valid, if there is one
 */
export function createSignedDaysView(checker: RowChecker, onOpen: (falsePrice: RoundJson | undefined) => void) {
  const button = byId('signed-days', HTMLButtonElement)
  let shown: string | undefined
  let falsePrice: RoundJson | undefined
  button.addEventListener('click', () => onOpen(falsePrice))
  return (state: PageState): void => {
    const { signedDays, rounds } = state
    const [newest] = signedDays
    if (newest !== undefined && newest.id !== shown) checker.forgetUnsigned(Date.parse(newest.endTime))
    shown = newest?.id
    const price = newest && rounds.find(({ startTime }) => isWithin(Date.parse(startTime), newest))
    const check = price && checker.check(rowOf(price))
    falsePrice = check?.kind === 'checked' && check.result.fault !== undefined ? price : undefined
    const overdue = falsePrice === undefined ? overdueOf(state) : undefined
    const text =
      overdue === undefined
        ? signedText(newest, check)
        : `prices since ${clockText(overdue.startTime)} can still change`
    button.dataset['well'] = String(overdue === undefined && falsePrice === undefined && text !== '')
    showText('signed-days', text)
  }
}

/** @param check - of a price of the newest signed day. Empty until it is done, and without a proof */
function signedText(newest: SignedDayJson | undefined, check: RowCheck | undefined): string {
  if (newest === undefined || check?.kind !== 'checked') return ''
  if (check.result.fault !== undefined) return '✕ a signed day has a false price'
  return check.result.role === 'price' ? `✓ prices before ${clockText(newest.endTime)} cannot change` : ''
}

function isWithin(ms: number, { startTime, endTime }: SignedDayJson): boolean {
  return ms >= Date.parse(startTime) && ms < Date.parse(endTime)
}

/** The local time at which a period begins or ends: as everywhere on the page, though signed days are those of UTC. */
function clockText(time: string): string {
  return timeText(Date.parse(time), MINUTE, networkNow())
}

/** Undefined also in a network that has never signed a day: its nodes may be of earlier versions. */
function overdueOf({ overdueDay, signedDays }: PageState): OverdueDayJson | undefined {
  return signedDays.length === 0 ? undefined : (overdueDay ?? undefined)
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
  if (overdue !== undefined && endMs === Date.parse(overdue.endTime)) {
    return `The signers have not signed this day, which is overdue: ${localText(overdue.reason)}`
  }
  return endMs > Date.parse(newest.endTime)
    ? `The signers sign all prices of ${day} together, usually within an hour after ${formatClock(endMs)}. Until then, they can change.`
    : 'The signers have not signed this day.'
}

/**
 * All days: their prices, which are signed, and what that means.
 *
 * @param onShow - called to show a day in the chart
 */
export function daysContent(state: PageState, onShow: (window: TimeWindow) => void): DialogContent {
  const overdue = overdueOf(state)
  const period = state.network?.simulated === true ? 'every 60 rounds' : 'each day (UTC)'
  const rule = `After ${period}, the signers sign all prices of that time together. From then on, nobody can add, remove or change one.`
  const fault =
    overdue && `The prices since ${clockText(overdue.startTime)} are not signed yet: ${localText(overdue.reason)}`
  return {
    title: `${state.pair ?? ''} by day`,
    parts: fault === undefined ? [] : [paragraph(fault, 'bad')],
    async load() {
      const calendar = await dayCalendar(state, onShow)
      return state.network?.signers === null ? calendar : [...calendar, paragraph(rule, 'soft')]
    },
  }
}
