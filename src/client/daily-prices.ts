import { dayOf, nextDay, startOfDay, timeOnDay } from '../lib/moment.ts'
import { formatPrice, meanPrice } from '../protocol/price.ts'
import type * as Api from './client.d.ts'
import { readPeriod } from './moments.ts'
import { openRounds, readRounds, reportStart, requireUntil } from './rounds.ts'
import { readSettings } from './settings.ts'

export const dailyPrices: typeof Api.dailyPrices = async (pair, start, end, options) => {
  const settings = readSettings(pair, options)
  const { timeZone, hours, onProgress } = settings
  const [startMs, lastMs] = readPeriod(start, end, settings)
  const endMs = Math.min(Date.now(), lastMs)
  const rounds = await openRounds(settings, { fromMs: startMs, toMs: endMs })
  const { intervalMs, signedDays } = rounds
  /** The first round that begins on a day, or in its hours, and the one after the last. */
  const roundsOf = (day: string): readonly [number, number] => {
    const bounds =
      hours?.map((time) => timeOnDay(day, time, timeZone)) ??
      [day, nextDay(day)].map((each) => startOfDay(each, timeZone))
    return bounds.map((ms) => Math.ceil(ms / intervalMs)) as [number, number]
  }

  const days: { readonly day: string; readonly first: number; readonly next: number }[] = []
  for (let day = dayOf(startMs, timeZone); startOfDay(day, timeZone) < endMs; day = nextDay(day)) {
    const [first, next] = roundsOf(day)
    days.push({ day, first, next })
  }
  // All of the last day counts, also if the period ends before it does.
  const [fromMs, toMs] = [days.at(0)?.first, days.at(-1)?.next].map((round = 0) => round * intervalMs) as [
    number,
    number,
  ]
  const known = await requireUntil(rounds, { fromMs, toMs: Math.min(Date.now(), toMs) })
  reportStart(rounds, startMs)
  const found = await readRounds(rounds, { first: fromMs / intervalMs, last: toMs / intervalMs - 1 }, onProgress)
  return days.map(({ day, first, next: after }) => {
    const next = Math.min(after, known + 1)
    const prices = found.filter(({ round }) => round >= first && round < next)
    const signed = first < next && signedDays.gapsIn({ first, last: next - 1 }).length === 0
    return summaryOf(prices, { day, signed, rounds: Math.max(0, next - first) })
  })
}

/** @param details - `rounds`: how many the day has, with or without a price */
function summaryOf(
  prices: readonly Api.VerifiedPrice[],
  { day, signed, rounds }: Pick<Api.DailyPrice, 'day' | 'signed' | 'rounds'>,
): Api.DailyPrice {
  const ascending = prices.toSorted((a, b) => (a.value < b.value ? -1 : 1))
  const mean = meanPrice(prices.map(({ value }) => value))
  return {
    day,
    open: prices.at(0)?.price,
    high: ascending.at(-1)?.price,
    low: ascending.at(0)?.price,
    close: prices.at(-1)?.price,
    closeId: prices.at(-1)?.id,
    mean: mean && formatPrice(mean),
    rounds: prices.length,
    missing: rounds - prices.length,
    signed,
  }
}
