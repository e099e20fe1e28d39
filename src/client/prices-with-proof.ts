import { inParallel } from '../lib/async.ts'
import { DAY_MS } from '../lib/moment.ts'
import { roundsOf } from '../protocol/proofs/verify-moments.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import type * as Api from './client.d.ts'
import { askForStamps } from './day-files.ts'
import { isDay, readMoment } from './moments.ts'
import { PriceError } from './price-error.ts'
import { openRounds, outsideArchive, readRounds, requireUntil } from './rounds.ts'
import { readSettings } from './settings.ts'

export const pricesWithProof: typeof Api.pricesWithProof = async (pair, moments, options) => {
  /** By day. As text, since a year has millions of small values. */
  const proofs = new Map<number, string>()
  const leaves = new Map<number, Uint8Array>()
  const settings = readSettings(pair, options)
  settings.onSignedDay = (day, signed, ofRounds) => {
    proofs.set(day.record.day, JSON.stringify({ ...day, signed }))
    const joined = new Uint8Array(32 * ofRounds.length)
    ofRounds.forEach((leaf, index) => joined.set(leaf, 32 * index))
    leaves.set(day.record.day, joined)
  }
  const { timeZone, signal, onProgress } = settings
  const times = moments.map((moment) => readMoment(moment, settings))
  const newestMs = times.reduce((newest, timeMs) => Math.max(newest, timeMs), 0)
  const fromMs = newestMs - (newestMs % DAY_MS)
  const rounds = await openRounds(settings, { fromMs, toMs: fromMs + DAY_MS })
  const { intervalMs, newest, signedDays } = rounds
  const needed = moments.map((moment, index) =>
    roundsOf(isDay(moment) ? { day: moment, rule: 'close' } : { at: times[index] ?? 0 }, { intervalMs, timeZone }),
  )
  await signedDays.read(needed, onProgress)

  const days = signedDays.wholeDays(needed)
  const stamps = await askForStamps(settings, [...proofs.keys()] as DayNumber[])
  for (const [day, stamp] of stamps) proofs.set(day, JSON.stringify({ ...JSON.parse(proofs.get(day) ?? ''), stamp }))
  const found: Api.PricesOfDay[] = Array.from({ length: days.length })
  let lost: PriceError | undefined
  await inParallel(days, async ({ day, first, last }, index) => {
    const [start, known, end] = [first, Math.max(first, newest + 1), last + 1].map(
      (round) => new Date(round * intervalMs),
    ) as [Date, Date, Date]
    let prices: readonly Api.VerifiedPrice[] = []
    let until = start
    let error: PriceError | undefined
    try {
      const missing = lost ?? outsideArchive(rounds, start.getTime())
      if (missing !== undefined) throw missing
      prices = await readRounds(rounds, { first, last })
      until = known
      await requireUntil(rounds, { fromMs: start.getTime(), toMs: Math.min(end.getTime(), Date.now()) })
      until = end
    } catch (fault) {
      signal?.throwIfAborted()
      if (!(fault instanceof PriceError)) throw fault
      error = fault
      // Requests for other days would take as long.
      if (fault.code === 'unreachable') lost = fault
    }
    found[index] = { start, end, until, intervalMs, prices, proof: proofs.get(day), leaves: leaves.get(day), error }
  })
  return found
}
