import type * as Api from './client.d.ts'
import { type NodeResult, groupByRound } from './node-result.ts'
import { PriceError, toPriceError } from './price-error.ts'
import { computeMaxPages } from './price-pages.ts'
import { queryNodes } from './query-nodes.ts'
import { computeRoundPrices } from './round-prices.ts'
import { type Settings, parseSettings } from './settings.ts'

/** Returns the newest verified price of a pair. client.d.ts has the documentation for users. */
export const latestPrice: typeof Api.latestPrice = async (pair, options) => {
  const settings = parseSettings(pair, options)
  const { prices, problems } = computeRoundPrices(await queryNewestRounds(settings), settings)
  settings.signal?.throwIfAborted()
  for (const problem of problems) settings.onProblem?.(problem)

  const newest = prices.at(-1)
  if (newest === undefined) throw toPriceError(problems)
  if (newest.time.getTime() < Date.now() - settings.maxAgeMs) {
    const message =
      `the newest price for ${pair} is older than maxAgeMs: it is from ${newest.time.toISOString()}, ` +
      `and this device's clock shows ${new Date().toISOString()}`
    throw new PriceError('too-old', message, problems)
  }
  return newest
}

/** Fetches the newest settled round, which is the newest round that half of the nodes have reached. */
export async function queryNewestRounds(settings: Settings): Promise<readonly NodeResult[]> {
  const results = await queryNodes(settings)
  const { prices, settledRound, unsettledRound } = computeRoundPrices(results, settings)
  if (settledRound === Infinity) return results

  const hasSettledPrice = prices.at(-1)?.round === settledRound
  if (hasSettledPrice && unsettledRound === undefined) return results

  // Either some nodes are ahead and only returned a later round, or all statements of the settled round are disputed.
  // Fetching from the round before it solves both cases.
  const firstRound = settledRound - 1
  const [newestRound = settledRound] = groupByRound(results).at(-1) ?? []
  return queryNodes(settings, { firstRound, maxPages: computeMaxPages(newestRound + 1 - firstRound) })
}
