import type { PriceOptions, PricesOfDay, VerifiedPrice } from '../client/client.d.ts'
import { pricesWithProof } from '../client/index.ts'
import type { Fault } from '../lib/fault.ts'
import { DAY_MS } from '../lib/moment.ts'
import { utcText } from '../lib/text.ts'
import { type Price, formatPrice, meanPrice } from '../protocol/price.ts'
import { MOST_ROUNDS, type MomentRounds, type MomentRule, roundsOf } from '../protocol/proofs/verify-moments.ts'
import type { Payment, Rule } from './payments.ts'

/** The price that counts at a moment or for a day. */
export interface FoundPrice {
  /** Times 10^18. */
  readonly value: bigint
  /** Exact decimal text. */
  readonly price: string
  /** Undefined for a mean. */
  readonly single: VerifiedPrice | undefined
  /** The rounds that show that no other price counts. */
  readonly rounds: MomentRounds
}

/** What counts for a payment. */
export function momentRule({ timeMs, day }: Payment, rule: Rule): MomentRule {
  return rule === 'moment' ? { at: timeMs } : { day, rule }
}

/** The prices of the days that some moments need. */
export class DayPrices {
  readonly days: readonly PricesOfDay[]
  readonly #timeZone: string
  readonly #prices: ReadonlyMap<number, VerifiedPrice>

  private constructor(days: readonly PricesOfDay[], timeZone: string) {
    this.days = days
    this.#timeZone = timeZone
    this.#prices = new Map(days.flatMap(({ prices }) => prices.map((price) => [price.round, price])))
  }

  /** @throws {PriceError} when no node or archive has prices */
  static async read(
    pair: string,
    rules: readonly MomentRule[],
    options: PriceOptions & { readonly timeZone: string },
  ): Promise<DayPrices> {
    const moments = rules.map((rule) => (rule.rule === undefined ? new Date(rule.at) : rule.day))
    return new DayPrices(await pricesWithProof(pair, moments, options), options.timeZone)
  }

  /** The price that counts, or why there is none. */
  find(rule: MomentRule): FoundPrice | Fault {
    const intervalMs = this.days[0]?.intervalMs ?? DAY_MS
    const range = roundsOf(rule, { intervalMs, timeZone: this.#timeZone })
    const isAtMoment = rule.rule === undefined
    // Until then, later proposals can change the price of the last round, and next year the value would be another one.
    const finalMs = (range.last + 2) * intervalMs
    if (finalMs > Date.now()) {
      const reason = isAtMoment ? 'its price can still change' : 'the day has not ended'
      return { fault: `${reason}: try again after ${utcText(finalMs)}` }
    }
    const [start, end] = [range.first, range.last + 1].map((round) => new Date(round * intervalMs)) as [Date, Date]
    const { error } = this.days.find((day) => day.until < day.end && day.until < end && day.end > start) ?? {}
    if (error !== undefined) return { fault: error.message }

    const prices: VerifiedPrice[] = []
    for (let round = range.first; round <= range.last; round++) {
      const price = this.#prices.get(round)
      if (price !== undefined && !(isAtMoment && price.time.getTime() > rule.at)) prices.push(price)
    }
    const last = prices.at(-1)
    const oldestMs = isAtMoment ? rule.at - MOST_ROUNDS * intervalMs : 0
    if (last === undefined || last.time.getTime() < oldestMs) {
      return {
        fault: isAtMoment ? `no price from ${utcText(oldestMs)} to ${utcText(rule.at)}` : 'the day has no price',
      }
    }
    if (rule.rule !== 'mean') {
      const { value, price } = last
      return { value, price, single: last, rounds: { first: last.round, last: range.last } }
    }
    const value = meanPrice(prices.map((price) => price.value)) as Price
    return { value, price: formatPrice(value), single: undefined, rounds: range }
  }
}
