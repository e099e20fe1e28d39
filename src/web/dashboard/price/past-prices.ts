import { createDayCalendar } from './day-calendar.ts'
import { createParagraph } from '../ui/dialog.ts'
import { type Content, el } from '../ui/dom.ts'
import { MINUTE_MS, formatTimeZone } from '../ui/format.ts'
import { formatLinkTime } from '../state/page-link.ts'
import { type Page, getConstants } from '../state/page-state.ts'
import { describeOverdueDay } from './signed-days.ts'

/** Opens the dialog for finding a past price, either by entering a time or by picking a day in the calendar. */
export function openPastPrices(page: Page): void {
  // The dialog's content is computed at every render, so the form is created here to keep what the user has typed.
  const input = createTimeInput(page)
  const form = createForm(page, input)
  const setDay = (day: string): void => {
    input.value = `${day}T${input.value.split('T')[1] ?? '00:00'}`
  }
  const load = async (): Promise<Content> => [await createDayCalendar(page, setDay), explainSignedDays(page)]
  page.openDialog((current) => {
    const overdue = describeOverdueDay(current)
    return {
      title: `Past prices of ${page.pair ?? ''}`,
      body: [form, overdue && createParagraph(overdue, 'bad')],
      load,
    }
  })
}

/** The field starts at the current time, so that the user only changes the part that differs. */
function createTimeInput(page: Page): HTMLInputElement {
  // Rounds that aren't whole minutes have prices between the minutes.
  const hasSeconds = getConstants(page).intervalMs % MINUTE_MS !== 0
  // The Swedish locale formats local times like ISO 8601.
  const now = new Date(page.nowMs).toLocaleString('sv').replace(' ', 'T')
  return el('input', {
    type: 'datetime-local',
    id: 'at',
    max: '9999-12-31T23:59',
    step: hasSeconds ? 1 : 60,
    value: hasSeconds ? now : now.slice(0, -':00'.length),
    required: true,
    'aria-describedby': 'at-zone',
  })
}

function createForm({ navigate: choose, nowMs }: Page, input: HTMLInputElement): HTMLElement {
  const form = el('form', { id: 'at-form' }, [
    el('label', { for: 'at', class: 'strong' }, 'Price at'),
    input,
    el('button', { type: 'submit' }, 'Show price'),
    el('span', { id: 'at-zone', class: 'soft' }, `Your time zone: ${formatTimeZone(nowMs)}`),
  ])
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    choose({ at: formatLinkTime(new Date(input.value).getTime()) })
  })
  return form
}

/** Open networks don't sign days. */
function explainSignedDays({ network }: Page): Content {
  if (network === null || network.signers === null) return null
  const period = network.simulated ? 'every 60 rounds' : 'each day (UTC)'
  const rule = `After ${period}, the signers sign a record of all prices in that period. From then on, nobody can add, remove or change a price.`
  return createParagraph(rule, 'soft')
}
