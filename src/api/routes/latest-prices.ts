// Keeps stale prices out of the responses of `/v1/prices/latest`.

import type { JsonObject } from '../../lib/json.ts'
import { formatList } from '../../lib/text.ts'
import { HttpProblem } from '../problem.ts'

interface LastPrice extends JsonObject {
  readonly pair: string
  readonly time: string
}

interface LatestPrices {
  readonly current: readonly LastPrice[]
  /** These have only a pair and a time. */
  readonly stale: readonly LastPrice[]
}

/**
 * @param oldestMs - a price that was observed before this time is stale
 * @throws {HttpProblem} with status 404 if all prices are stale
 */
export function separateStalePrices(prices: readonly LastPrice[], oldestMs: number): LatestPrices {
  const isCurrent = ({ time }: LastPrice): boolean => Date.parse(time) >= oldestMs
  const current = prices.filter(isCurrent)
  const stale = prices.filter((price) => !isCurrent(price)).map(({ pair, time }) => ({ pair, time }))
  if (current.length > 0 || stale.length === 0) return { current, stale }

  const lastTimes = formatList(stale.map(({ pair, time }) => `${pair} at ${time}`))
  const detail = `There is no current price. Last observed: ${lastTimes}. To allow older prices, pass maxAgeMs.`
  throw new HttpProblem(404, detail, { extraFields: { stale } })
}
