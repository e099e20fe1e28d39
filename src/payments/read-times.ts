import type { Fault } from '../lib/fault.ts'
import { DATE_ORDERS, type DateOrder, hasClock, isDate, readClock, readTime } from './dates.ts'
import type { PaymentSheet } from './payment-columns.ts'
import type { Payment, PaymentTable } from './payments.ts'
import type { Line } from './read-lines.ts'
import { type Cell, nameOf, rowsText, textOf } from './table.ts'
import { clockText, momentOf, readZone, zoneIn } from './zones.ts'

interface ReadTimes extends Pick<PaymentTable, 'rule' | 'timeZone'> {
  /** When a line was paid, or why that is not known. */
  readonly timeOf: (line: Line) => Omit<Payment, 'row' | 'amount'> | Fault
}

/** Finds out how a table writes the times of some lines. What it leaves open is asked for. */
export function readTimes(lines: readonly Line[], sheet: PaymentSheet): ReadTimes {
  const { table, headingRow, time, clock, zone: zones, nowMs, answers, questions, notes } = sheet
  const nowYear = new Date(nowMs).getUTCFullYear()
  const order = answers.dates ?? findDateOrder(sheet, nowYear)
  // Programs write dates as midnight, too.
  const isMidnight = (cell: Cell): boolean =>
    answers.rule !== 'moment' && /[ T]0?0:00(?::00[.0]*Z)?$/.test(textOf(cell))
  const areDates = time.cells.length > 1 && time.cells.every(({ cell }) => isMidnight(cell))
  const hasTimes = clock !== undefined || (!areDates && time.cells.some(({ cell }) => hasClock(cell)))
  const { rule = 'moment' } = answers
  if (!hasTimes && rule === 'moment' && time.cells.some(({ cell }) => isDate(cell))) {
    const text = `"${time.name}" has dates without a time. Does the last price of the day count, or its mean`
    questions.push({ option: 'rule', text, answers: ['close', 'mean'] })
  }
  // Others write them as noon, which is the same day in most time zones.
  if (answers.rule === undefined && time.cells.length > 2 && time.cells.every(({ cell }) => isNoon(cell))) {
    const text = `"${time.name}" has 12:00 in each line. Is that the time of the payments, or does the last price of the day count, or its mean`
    questions.push({ option: 'rule', text, answers: ['moment', 'close', 'mean'] })
  }
  const isInUtc = time.role === 'utc'
  const titles = table.rows.slice(0, Math.max(0, headingRow)).flat()
  // A title with a date says when the file was made.
  const undated = titles.map(textOf).filter((title) => !/\d{4}|\d:\d\d:/.test(title))
  const ofTitle = zones ? undefined : undated.map(zoneIn).find((found) => found?.zone)
  const ofHeading = zoneIn(time.name) ?? (clock && zoneIn(clock.name)) ?? (isInUtc ? { zone: '+00:00' } : ofTitle)
  const ownZone = ofHeading?.zone
  const timeZone = answers.timezone ?? (ownZone === undefined || /^[+-]/.test(ownZone) ? 'UTC' : ownZone)
  if (hasTimes && ownZone !== undefined && (isInUtc || ofHeading === ofTitle || answers.timezone !== undefined)) {
    notes.push(`its own times are in ${ownZone.replace(/^(?=[+-])/, 'UTC').replace('+00:00', '')}`)
  }
  const dates = withDatesAbove(lines, sheet)
  const exchange = findExchange(sheet, (cell) => readTime(cell, order, nowYear)?.day)
  let isZoneAsked = false
  return {
    rule,
    timeZone,
    timeOf({ row, cells }) {
      const cell = dates.get(row) ?? null
      const read = readTime(cell, order, nowYear)
      if (read === undefined) return { fault: textOf(cell) === '' ? 'no time' : `"${textOf(cell)}" is no time` }
      const day = cell instanceof Date ? exchange(read.day) : read.day
      if (typeof day !== 'string') return day
      // AM and PM can have a column of their own.
      const half = clock && /^[AP]M$/i.exec(textOf(cells[clock.place + 1]))?.[0]
      const ofClock =
        clock && (half ? `${textOf(cells[clock.place]).replace(/^\d{4}\S+ /, '')} ${half}` : cells[clock.place])
      const written = { ...read, ...(clock && { time: undefined, ...readClock(ofClock) }), day }
      // Spreadsheets have a date without a time as midnight.
      const canBeDate = cell instanceof Date ? answers.rule !== 'moment' : isMidnight(cell)
      if (!hasTimes || written.time === undefined || (!clock && canBeDate && !hasClock(cell))) {
        if (rule !== 'moment') return { day, timeMs: Date.parse(day), hasTime: false }
        const midnight = hasTimes && written.time ? ', or --rule moment for midnight' : ''
        return { fault: `a date without a time: add it, or choose --rule close or --rule mean${midnight}` }
      }
      const zoneText = zones === undefined || ofHeading !== undefined ? '' : textOf(cells[zones.place])
      const ofLine = ofHeading ?? readZone(zoneText)
      if (ofLine === undefined && !/^(?:local.*)?$/i.test(zoneText) && written.offset === undefined) {
        return { fault: `"${zoneText}" is no time zone: write one as Europe/Berlin, or an offset as +01:00` }
      }
      const zone = ofLine?.zone ?? answers.timezone
      const timeMs = momentOf({ ...written, zoneName: written.zoneName ?? ofLine?.zoneName }, zone)
      if (typeof timeMs === 'number') return { timeMs, hasTime: true, day: clockText(timeMs, timeZone).slice(0, 10) }
      if (zone === undefined && written.offset === undefined && !isZoneAsked) {
        const text = `"${time.name}" has no time zone. Exports often use UTC, and times entered by hand are usually local. Specify the zone`
        questions.push({ option: 'timezone', text, answers: ['UTC', 'Europe/Berlin'], kind: 'examples' })
        isZoneAsked = true
      }
      return timeMs
    },
  }
}

/** The order of day and month in a whole column. It is asked for if it follows from none of its dates, or they contradict each other. */
function findDateOrder({ time: { name, cells }, questions, notes }: PaymentSheet, nowYear: number): DateOrder {
  const texts = cells.filter(({ cell }) => typeof cell === 'string' && !/^\d{4}/.test(cell))
  const days = texts.map(({ cell }) => DATE_ORDERS.map((order) => readTime(cell, order, nowYear)?.day))
  /** For each order, the first date that only another one can read. */
  const faults = DATE_ORDERS.map((_, place) =>
    days.findIndex((read) => read[place] === undefined && read.some((day) => day !== undefined)),
  )
  const possible = DATE_ORDERS.filter((_, place) => faults[place] === -1)
  const [order = 'day-first'] = possible
  const places = possible.map((each) => DATE_ORDERS.indexOf(each))
  const open = texts.find((_, index) => new Set(places.map((place) => days[index]?.[place])).size > 1)
  const found = [...new Set(faults)].flatMap((place) => texts[place] ?? []).slice(0, 2)
  if (possible.length === 0) {
    const text = `"${name}" has dates in different orders, as ${found.map(nameOf).join(' and ')}`
    questions.push({ option: 'dates', text, answers: DATE_ORDERS.slice(0, 2) })
  } else if (open !== undefined) {
    const text = `"${name}" leaves open which number is the month, as in ${nameOf(open)}`
    questions.push({ option: 'dates', text, answers: possible })
  } else if (days.some(([dayFirst, monthFirst]) => dayFirst && monthFirst && dayFirst !== monthFirst)) {
    notes.push(`dates have the ${order.replace('-', ' ')}`)
  }
  return order
}

/**
 * The date of each row. Where a table has dates without a time only once, each also counts for the lines below it. A few empty
 * cells are dates that somebody has forgotten, and under "Paid on" they are open invoices.
 */
function withDatesAbove(lines: readonly Line[], { time, notes }: PaymentSheet): ReadonlyMap<number, Cell> {
  const { cells, plain } = time
  const dates = new Map(cells.map(({ row, cell }) => [row, cell]))
  const undated = lines.filter(({ row }) => !dates.has(row)).map(({ row }) => row)
  if (undated.length < Math.max(2, lines.length / 5) || /paid|bezahlt/.test(plain)) return dates
  if (cells.some(({ cell }, index) => hasClock(cell) || textOf(cell) === textOf(cells[index - 1]?.cell))) return dates
  for (const row of undated) {
    const above = cells.findLast((each) => each.row < row)
    if (above !== undefined) dates.set(row, above.cell)
  }
  notes.push(`the date above also counts for ${rowsText(undated)}`)
  return dates
}

const isNoon = (cell: Cell): boolean => /[ T]12:00(?::00[.0]*Z?)?(?: PM)?$/.test(textOf(cell))

const isLeftOver = (cell: Cell): boolean => {
  const [, first, second] = /^(\d\d?)[-/.](\d\d?)[-/.]\d/.exec(textOf(cell)) ?? []
  return Number(first) > 12 || Number(second) > 12
}

const exchanged = (day: string): string => `${day.slice(0, 4)}-${day.slice(8)}-${day.slice(5, 7)}`

/**
 * Excel leaves dates as text that its language cannot read, and exchanges day and month of the others. Since a date that somebody
 * has entered as text looks the same, the order of the rows decides.
 *
 * @returns what gives the day that was meant for one that a cell has as a date
 */
function findExchange(
  { time: { cells }, notes }: PaymentSheet,
  dayOf: (cell: Cell) => string | undefined,
): (day: string) => string | Fault {
  const dates = cells.flatMap(({ cell }) => (cell instanceof Date ? cell.getUTCDate() : []))
  if (dates.length === 0 || dates.some((date) => date > 12) || !cells.some(({ cell }) => isLeftOver(cell)))
    return (day) => day
  const [asTheyAre = 0, asExchanged = 0] = [false, true].map((isExchanged) => {
    const times = cells.flatMap(({ cell }) => {
      const day = dayOf(cell)
      return day === undefined ? [] : Date.parse(isExchanged && cell instanceof Date ? exchanged(day) : day)
    })
    return times.reduce((jumps, time, index) => jumps + Math.abs(time - (times[index - 1] ?? time)), 0)
  })
  if (asTheyAre * 1.5 < asExchanged) return (day) => day
  if (asExchanged < asTheyAre) {
    notes.push('day and month are exchanged back where Excel had exchanged them')
    return exchanged
  }
  return (day) =>
    day === exchanged(day)
      ? day
      : { fault: `Excel may have exchanged day and month: write '${day} or '${exchanged(day)}` }
}
