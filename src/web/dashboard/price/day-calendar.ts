import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { formatCount } from '../../../lib/text.ts'
import { formatError, fetchJson, buildPath } from '../state/api-client.ts'
import type { TimeWindow } from '../chart/chart-data.ts'
import { createButton, createFactList, createList, createReceiptLink } from '../ui/dialog.ts'
import { type Content, getElement, el, patchChildren, setText } from '../ui/dom.ts'
import { MONTH_FORMAT, formatWindow } from '../ui/format.ts'
import { toZoomChanges } from '../state/page-link.ts'
import type { Page, PageState } from '../state/page-state.ts'
import { chooseDecimals, formatDisplayPrice } from '../ui/price-format.ts'

export type Day = ApiJson<'Days'>['days'][number]

/** What the squares of the calendar mean, by their state. */
const DAY_STATE_LABELS = { signed: 'signed', waiting: 'not signed yet', unsigned: 'not signed' } as const

/** Loaded at once. */
const MONTHS_PER_REQUEST = 6

/** From midnight to midnight in the time zone of this browser. */
export function getDayWindow(day: string): TimeWindow {
  const [from, to] = [new Date(`${day}T00:00`), new Date(`${day}T00:00`)]
  to.setDate(to.getDate() + 1)
  return { fromMs: from.getTime(), toMs: to.getTime() }
}

/** Whether the signers have signed all prices of a day together, or still can. */
export function getDayState({ day, signed, final }: Day, state: PageState): keyof typeof DAY_STATE_LABELS {
  if (signed) return 'signed'
  const ends = [state.signedDays[0], state.overdueDay].map((each) => Date.parse(each?.endTime ?? ''))
  const isPast = ends.some((endMs) => getDayWindow(day).toMs <= endMs)
  return final && (isPast || state.network?.signers === null) ? 'unsigned' : 'waiting'
}

/**
 * A square for each day, newest month first, and the prices of the selected day.
 *
 * @param onPick - called with the date, as YYYY-MM-DD, whenever the user picks a day
 */
export async function createDayCalendar(page: Page, onPick: (day: string) => void): Promise<Content> {
  const details = el('div', { class: 'day', 'aria-live': 'polite' })
  const months = el('div', { class: 'months' })
  const earlier = createButton('Show earlier months', () => {
    earlier.disabled = true
    void load()
      .catch((error: unknown) => setText(earlier, `Earlier months could not be loaded: ${formatError(error)}`))
      .finally(() => (earlier.disabled = false))
  })
  /** Newest first. */
  const days: Day[] = []
  let selected: Day | undefined

  function select(day: Day | undefined): void {
    // Screen readers would announce the same day again.
    if (day !== undefined && day !== selected) details.replaceChildren(...createDayDetails(day, page))
    selected = day
    const byMonth = Map.groupBy(days, (each) => each.day.slice(0, 7))
    patchChildren(months, Array.from(byMonth, monthSection))
  }

  function pick(day: Day): void {
    select(day)
    onPick(day.day)
  }

  function monthSection([month, ofMonth]: readonly [string, readonly Day[]]): HTMLElement {
    const squares = ofMonth.toReversed().map((day) => createDayButton(day, page, day === selected, () => pick(day)))
    const heading = el('h3', {}, MONTH_FORMAT.format(new Date(`${month}-01T00:00`)))
    return el('section', {}, heading, el('div', { class: 'squares' }, squares))
  }

  async function load(): Promise<void> {
    const oldest = days.at(-1)?.day
    const start = oldest === undefined ? new Date() : new Date(`${oldest}T00:00`)
    start.setMonth(start.getMonth() - (oldest === undefined ? MONTHS_PER_REQUEST - 1 : MONTHS_PER_REQUEST), 1)
    const from = start.toLocaleDateString('sv')
    const timezone = Intl.DateTimeFormat().resolvedOptions().timeZone
    const path = buildPath('/v1/prices/daily', { pair: page.pair, timezone, from, to: oldest })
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
    const next = days[days.findIndex(({ day }) => getElement(day) === event.target) + step]
    if (next !== undefined) getElement(next.day).focus()
  })
  await load()
  const legend = Object.entries({ ...DAY_STATE_LABELS, missing: 'some prices missing' }).map(([name, text]) => {
    return [el('span', { class: ['square', name] }), text]
  })
  return [details, createList(legend, 'legend'), months, earlier]
}

function createDayButton(day: Day, state: PageState, isSelected: boolean, onclick: () => void): HTMLButtonElement {
  const [name, window] = [getDayState(day, state), getDayWindow(day.day)]
  const date = new Date(window.fromMs)
  const missing = day.missing === 0 ? '' : `, ${formatCount(day.missing, 'price')} missing`
  const texts = {
    'aria-pressed': String(isSelected),
    'aria-label': `${formatWindow(window)}: ${DAY_STATE_LABELS[name]}${missing}`,
  }
  // Weeks begin on Monday.
  const looks = { class: ['square', name, day.missing > 0 && 'missing'], '--weekday': date.getDay() || 7 }
  const attributes = { type: 'button', id: day.day, tabindex: isSelected ? 0 : -1, onclick, ...texts, ...looks }
  return el('button', attributes, String(date.getDate()))
}

/** The prices of a day, and what can be done with them. */
function createDayDetails(day: Day, page: Page): readonly HTMLElement[] {
  const window = getDayWindow(day.day)
  const { open, high, low, close, rounds, missing, closeId } = day
  const decimals = chooseDecimals([open, high, low, close].filter((price) => price !== null))
  const shown = (price: string | null): string | null => price && formatDisplayPrice(price, decimals)
  const show = createButton('Show in the chart', () => {
    page.navigate(toZoomChanges(window))
    // On phones it is further down.
    getElement('chart').focus()
  })
  const count = `${formatCount(rounds, 'price')}${missing === 0 ? '' : `, ${missing.toLocaleString('en')} missing`}`
  return [
    el('h3', {}, `${formatWindow(window)}: ${DAY_STATE_LABELS[getDayState(day, page)]}, ${count}`),
    createFactList({ Open: shown(open), High: shown(high), Low: shown(low), Close: shown(close) }),
    el('p', { class: 'actions' }, show, closeId && createReceiptLink(closeId, 'Save closing receipt')),
  ]
}
