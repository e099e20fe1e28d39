import type { ApiJson } from '../../api/schemas.ts'
import { counted } from '../../lib/text.ts'
import { errorText, fetchJson, pathOf } from './api-client.ts'
import type { TimeWindow } from './chart-data.ts'
import { button, factList, list, receiptLink } from './dialog.ts'
import { type Content, byId, el, patch, setText } from './dom.ts'
import { MONTH, formatWindow } from './format.ts'
import { zoomChoices } from './page-link.ts'
import type { Page, PageState } from './page-state.ts'
import { decimalsOf, displayPrice } from './price-text.ts'

export type Day = ApiJson<'Days'>['days'][number]

/** What the squares of the calendar mean, by their state. */
const STATES = { signed: 'signed', waiting: 'not signed yet', unsigned: 'not signed' } as const

/** Loaded at once. */
const MONTHS = 6

/** From midnight to midnight in the time zone of this browser. */
export function windowOfDay(day: string): TimeWindow {
  const [from, to] = [new Date(`${day}T00:00`), new Date(`${day}T00:00`)]
  to.setDate(to.getDate() + 1)
  return { fromMs: from.getTime(), toMs: to.getTime() }
}

/** Whether the signers have signed all prices of a day together, or still can. */
export function stateOfDay({ day, signed, final }: Day, state: PageState): keyof typeof STATES {
  if (signed) return 'signed'
  const ends = [state.signedDays[0], state.overdueDay].map((each) => Date.parse(each?.endTime ?? ''))
  const isPast = ends.some((endMs) => windowOfDay(day).toMs <= endMs)
  return final && (isPast || state.network?.signers === null) ? 'unsigned' : 'waiting'
}

/**
 * A square for each day, newest month first, and the prices of the selected day.
 *
 * @param onPick - called with the date, as YYYY-MM-DD, whenever the user picks a day
 */
export async function dayCalendar(page: Page, onPick: (day: string) => void): Promise<Content> {
  const details = el('div', { class: 'day', 'aria-live': 'polite' })
  const months = el('div', { class: 'months' })
  const earlier = button('Show earlier months', () => {
    earlier.disabled = true
    void load()
      .catch((error: unknown) => setText(earlier, `Earlier months could not be loaded: ${errorText(error)}`))
      .finally(() => (earlier.disabled = false))
  })
  /** Newest first. */
  const days: Day[] = []
  let selected: Day | undefined

  function select(day: Day | undefined): void {
    // Screen readers would announce the same day again.
    if (day !== undefined && day !== selected) details.replaceChildren(...dayParts(day, page))
    selected = day
    const byMonth = Map.groupBy(days, (each) => each.day.slice(0, 7))
    patch(months, Array.from(byMonth, monthSection))
  }

  function pick(day: Day): void {
    select(day)
    onPick(day.day)
  }

  function monthSection([month, ofMonth]: readonly [string, readonly Day[]]): HTMLElement {
    const squares = ofMonth.toReversed().map((day) => dayButton(day, page, day === selected, () => pick(day)))
    const heading = el('h3', {}, MONTH.format(new Date(`${month}-01T00:00`)))
    return el('section', {}, heading, el('div', { class: 'squares' }, squares))
  }

  async function load(): Promise<void> {
    const oldest = days.at(-1)?.day
    const start = oldest === undefined ? new Date() : new Date(`${oldest}T00:00`)
    start.setMonth(start.getMonth() - (oldest === undefined ? MONTHS - 1 : MONTHS), 1)
    const from = start.toLocaleDateString('sv')
    const timezone = Intl.DateTimeFormat().resolvedOptions().timeZone
    const path = pathOf('/v1/prices/daily', { pair: page.pair, timezone, from, to: oldest })
    const { days: found } = await fetchJson<ApiJson<'Days'>>(path)
    const first = found.at(-1)
    // There may be earlier ones if the range is full.
    earlier.hidden = first?.day !== from
    // On the first day of the network, rounds before its first price are not missing.
    days.push(...(earlier.hidden && first !== undefined ? [...found.slice(0, -1), { ...first, missing: 0 }] : found))
    select(selected ?? days.find(({ rounds }) => rounds > 0))
  }

  months.addEventListener('keydown', (event) => {
    const step = { ArrowLeft: 1, ArrowRight: -1, ArrowUp: 7, ArrowDown: -7 }[event.key]
    if (step === undefined) return
    event.preventDefault()
    const next = days[days.findIndex(({ day }) => byId(day) === event.target) + step]
    if (next !== undefined) byId(next.day).focus()
  })
  await load()
  const legend = Object.entries({ ...STATES, missing: 'some prices missing' }).map(([name, text]) => {
    return [el('span', { class: ['square', name] }), text]
  })
  return [details, list(legend, 'legend'), months, earlier]
}

function dayButton(day: Day, state: PageState, isSelected: boolean, onclick: () => void): HTMLButtonElement {
  const [name, window] = [stateOfDay(day, state), windowOfDay(day.day)]
  const date = new Date(window.fromMs)
  const missing = day.missing === 0 ? '' : `, ${counted(day.missing, 'price')} missing`
  const texts = {
    'aria-pressed': String(isSelected),
    'aria-label': `${formatWindow(window)}: ${STATES[name]}${missing}`,
  }
  // Weeks begin on Monday.
  const looks = { class: ['square', name, day.missing > 0 && 'missing'], '--weekday': date.getDay() || 7 }
  const attributes = { type: 'button', id: day.day, tabindex: isSelected ? 0 : -1, onclick, ...texts, ...looks }
  return el('button', attributes, String(date.getDate()))
}

/** The prices of a day, and what can be done with them. */
function dayParts(day: Day, page: Page): readonly HTMLElement[] {
  const window = windowOfDay(day.day)
  const { open, high, low, close, rounds, missing, closeId } = day
  const decimals = decimalsOf([open, high, low, close].filter((price) => price !== null))
  const shown = (price: string | null): string | null => price && displayPrice(price, decimals)
  const show = button('Show in the chart', () => {
    page.choose(zoomChoices(window))
    // On phones it is further down.
    byId('chart').focus()
  })
  const count = `${counted(rounds, 'price')}${missing === 0 ? '' : `, ${missing.toLocaleString('en')} missing`}`
  return [
    el('h3', {}, `${formatWindow(window)}: ${STATES[stateOfDay(day, page)]}, ${count}`),
    factList({ Open: shown(open), High: shown(high), Low: shown(low), Close: shown(close) }),
    el('p', { class: 'actions' }, show, closeId && receiptLink(closeId, 'Save closing receipt')),
  ]
}
