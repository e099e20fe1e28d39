import { queryNodes } from './query-nodes.ts'
import type * as Api from './client.d.ts'
import { PriceError, toPriceError } from './price-error.ts'
import { computeRoundPrices } from './round-prices.ts'
import { parseSettings } from './settings.ts'

export const latestPrice: typeof Api.latestPrice = async (pair, options) => {
  const settings = parseSettings(pair, options)
  let found = computeRoundPrices(await queryNodes(settings), settings)
  const { settledRound, unsettledRound } = found
  // Some nodes returned a later round only, or all statements of this one are disputed.
  if (settledRound < Infinity && (unsettledRound !== undefined || found.prices.at(-1)?.round !== settledRound)) {
    found = computeRoundPrices(await queryNodes(settings, { firstRound: settledRound - 1 }), settings)
  }
  settings.signal?.throwIfAborted()
  const { prices, problems } = found
  for (const problem of problems) settings.onProblem?.(problem)
  const newest = prices.at(-1)
  if (newest === undefined) throw toPriceError(problems)
  if (newest.time.getTime() < Date.now() - settings.maxAgeMs) {
    const [time, now] = [newest.time, new Date()].map((each) => each.toISOString())
    const message = `the newest price of ${pair} is from ${time}, which is older than maxAgeMs: this device shows ${now}`
    throw new PriceError('too-old', message, problems)
  }
  return newest
}
