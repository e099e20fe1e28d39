import type { ApiJson } from '../../api/schemas.ts'
import { counted } from '../../lib/text.ts'
import { errorText, fetchJson, pathOf } from './api-client.ts'
import type { TimeWindow } from './chart-data.ts'
import { factList, receiptLink } from './dialog.ts'
import { el, setText } from './dom.ts'
import { MONTH, formatWindow } from './format.ts'
import type { PageState } from './page-state.ts'
import { decimalsOf, displayPrice } from './price-text.ts'

export type Day = ApiJson<'Days'>['days'][number]

/** What the squares of the calendar mean, by their state. */
const STATES = {
  signed: 'signed',
  waiting: 'not signed yet',
  unsigned: 'not signed',
} as const

/** Loaded at once. */
const MONTHS = 6

/** From midnight to midnight in the time zone of this browser. */
export function windowOfDay(day: string): TimeWindow {
  const [from, to] = [new Date(`${day}T00:00`), new Date(`${day}T00:00`)]
  to.setDate(to.getDate() + 1)
  return { fromMs: from.getTime(), toMs: to.getTime() }
}

/** Whether the signers have signed all prices of a day together, or still can. */
export function stateOfDay(
  { day, signed, final }: Day,
  { network, signedDays, overdueDay }: Pick<PageState, 'network' | 'signedDays' | 'overdueDay'>,
): keyof typeof STATES {
  if (signed) return 'signed'
  const ends = [signedDays[0], overdueDay].map((each) => Date.parse(each?.endTime ?? ''))
  const isPast = ends.some((endMs) => windowOfDay(day).toMs <= endMs)
  return final && (isPast || network?.signers === null) ? 'unsigned' : 'waiting'
}

/**
 * A square for each day, newest month first, and the prices of the selected day.
 *
 * @param onShow - called to show a day in the chart
 */
export async function dayCalendar(
  state: PageState,
  onShow: (window: TimeWindow) => void,
): Promise<readonly HTMLElement[]> {
  const pair = state.pair ?? ''
  const selected = el('div', { class: 'day', 'aria-live': 'polite' })
  const months = el('div', { class: 'months' })
  const earlier = el('button', { type: 'button' }, 'Earlier months')
  const buttons = new Map<string, HTMLButtonElement>()

  function select(day: Day): void {
    for (const [name, button] of buttons) {
      button.ariaPressed = String(name === day.day)
      button.tabIndex = name === day.day ? 0 : -1
    }
    selected.replaceChildren(...dayParts(day, state, onShow))
  }

  /** @returns the newest day with prices of those that were loaded */
  async function load(): Promise<Day | undefined> {
    const oldest = [...buttons.keys()].at(-1)
    const start = oldest === undefined ? new Date() : new Date(`${oldest}T00:00`)
    start.setMonth(start.getMonth() - (oldest === undefined ? MONTHS - 1 : MONTHS), 1)
    const from = start.toLocaleDateString('sv')
    const timezone = Intl.DateTimeFormat().resolvedOptions().timeZone
    const path = pathOf('/v1/prices/daily', { pair, timezone, from, to: oldest })
    const { days: found } = await fetchJson<ApiJson<'Days'>>(path)
    const first = found.at(-1)
    // There may be earlier ones if the range is full.
    earlier.hidden = first?.day !== from
    // On the first day of the network, rounds before its first price are not missing.
    const days = earlier.hidden && first !== undefined ? [...found.slice(0, -1), { ...first, missing: 0 }] : found
    for (const ofMonth of Map.groupBy(days, ({ day }) => day.slice(0, 7)).values()) {
      const squares = ofMonth.toReversed().map((day) => {
        const button = dayButton(day, state)
        button.addEventListener('click', () => select(day))
        return button
      })
      // Weeks begin on Monday.
      const begin = new Date(`${ofMonth.at(-1)?.day}T00:00`)
      squares[0]?.style.setProperty('grid-column', String(((begin.getDay() + 6) % 7) + 1))
      ofMonth.forEach(({ day }, index) => buttons.set(day, squares.at(-1 - index) as HTMLButtonElement))
      months.append(el('section', {}, el('h3', {}, MONTH.format(begin)), el('div', { class: 'squares' }, ...squares)))
    }
    return days.find(({ rounds }) => rounds > 0)
  }

  earlier.addEventListener('click', () => {
    earlier.disabled = true
    const showFault = (error: unknown): void =>
      setText(earlier, `Earlier months could not be loaded: ${errorText(error)}`)
    void load()
      .catch(showFault)
      .finally(() => (earlier.disabled = false))
  })
  months.addEventListener('keydown', (event) => {
    const days = [...buttons.values()]
    const step = { ArrowLeft: 1, ArrowRight: -1, ArrowUp: 7, ArrowDown: -7 }[event.key]
    const next = days[days.indexOf(event.target as HTMLButtonElement) + (step ?? 0)]
    if (step === undefined) return
    event.preventDefault()
    next?.focus()
  })
  const newest = await load()
  if (newest !== undefined) select(newest)
  const legend = [...Object.entries(STATES), ['missing', 'some prices missing'] as const].map(([name, text]) => {
    const square = el('span', { class: `square ${name}`, 'data-state': name })
    return el('li', {}, square, text)
  })
  return [selected, el('ul', { class: 'legend' }, ...legend), months, earlier]
}

function dayButton(day: Day, state: PageState): HTMLButtonElement {
  const name = stateOfDay(day, state)
  const missing = day.missing === 0 ? '' : `, ${counted(day.missing, 'price')} missing`
  return el(
    'button',
    {
      type: 'button',
      tabindex: -1,
      class: day.missing > 0 ? 'square missing' : 'square',
      'data-state': name,
      'aria-pressed': 'false',
      'aria-label': `${formatWindow(windowOfDay(day.day))}: ${STATES[name]}${missing}`,
    },
    String(Number(day.day.slice(8))),
  )
}

/** The prices of a day, and what can be done with them. */
function dayParts(day: Day, state: PageState, onShow: (window: TimeWindow) => void): readonly HTMLElement[] {
  const window = windowOfDay(day.day)
  const { open, high, low, close, rounds, missing, closeId } = day
  const prices = [open, high, low, close].filter((price) => price !== null)
  const decimals = decimalsOf(prices)
  const facts = prices.map(
    (price, at) => [['Open', 'High', 'Low', 'Close'][at] ?? '', displayPrice(price, decimals)] as const,
  )
  const show = el('button', { type: 'button' }, 'Show in the chart')
  show.addEventListener('click', () => onShow(window))
  const receipt = closeId === null ? [] : [receiptLink(closeId, 'Receipt of the close')]
  const count = `${counted(rounds, 'price')}${missing === 0 ? '' : `, ${missing.toLocaleString('en')} missing`}`
  return [
    el('h3', {}, `${formatWindow(window)}: ${STATES[stateOfDay(day, state)]}, ${count}`),
    factList(facts),
    el('p', { class: 'actions' }, show, ...receipt),
  ]
}
