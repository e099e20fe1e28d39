import type { ComputedPrice } from '../../chain/pool-reader.ts'
import type { PriceOptions, PricesOfDay, VerifiedPrice } from '../../client/client.d.ts'
import { PriceError, pricesWithProof } from '../../client/index.ts'
import { type Err, type Result, isErr } from '../../lib/result.ts'
import { DAY_MS } from '../../lib/time.ts'
import type { Range } from '../../lib/ranges.ts'
import { formatUtcTime } from '../../lib/text.ts'
import { computeFinalTimeMs } from '../../protocol/finality.ts'
import { type Price, formatPrice, computeMeanPrice } from '../../protocol/price.ts'
import { MAX_PRICE_AGE_ROUNDS, type MomentRule, getCandidateRounds } from '../../protocol/proofs/verify-moments.ts'
import { findComputedRoundStartMs } from '../../protocol/uniswap-v3.ts'
import type { ValuationRule } from '../mapping/mapping.ts'
import type { Payment } from '../mapping/apply-mapping.ts'

/** The price that counts at a moment or for a day. */
export interface PaymentPrice {
  /** Times 10^18. */
  readonly value: bigint
  /** Exact decimal text. */
  readonly price: string
  /** Undefined for a mean, and if it is computed. */
  readonly verifiedPrice?: VerifiedPrice
  /** The rounds that show that no other price counts. */
  readonly rounds: Range
  /** Of its last round, if nobody has signed it. */
  readonly computed?: ComputedPrice
}

/** Computes prices of rounds from a chain. */
export interface ChainPrices {
  /** Returns the round length to use. The argument is the network's, or undefined if no network has prices of the pair. */
  chooseIntervalMs(networkIntervalMs: number | undefined): number
  compute(starts: readonly number[]): Promise<ReadonlyMap<number, ComputedPrice>>
}

/** Where prices come from. */
export interface PaymentPriceSource {
  readonly pair: string
  /** Without nodes if only the chain has prices. */
  readonly client: PriceOptions
  /** For those that the network lacks. */
  readonly chain?: ChainPrices | undefined
}

/** `isLacking`: the network has no price, as far as the nodes know. */
type NoPrice = Err & { readonly isMissing?: boolean }

function isMissingPriceError(error: unknown): boolean {
  return error instanceof PriceError && (error.code === 'no-price' || error.code === 'too-old')
}

/** What counts for a payment. */
export function toMomentRule({ timeMs, day }: Payment, rule: ValuationRule): MomentRule {
  return rule === 'moment' ? { at: timeMs } : { day, rule }
}

/**
 * Finds the day of a round by a binary search. An index of all rounds would take several megabytes per year.
 *
 * @param days - in ascending order
 */
export function findDayOfRound(days: readonly PricesOfDay[], round: number): PricesOfDay | undefined {
  const day = findFirstSorted(days, ({ end, intervalMs }) => end.getTime() > round * intervalMs)
  return day !== undefined && day.start.getTime() <= round * day.intervalMs ? day : undefined
}

function findRoundPrice(days: readonly PricesOfDay[], round: number): VerifiedPrice | undefined {
  const price = findFirstSorted(findDayOfRound(days, round)?.prices ?? [], (each) => each.round >= round)
  return price?.round === round ? price : undefined
}

/** Returns the first item that passes a test, provided that all later items pass it too. */
function findFirstSorted<Item>(items: readonly Item[], test: (item: Item) => boolean): Item | undefined {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (test(items[middle] as Item)) high = middle
    else low = middle + 1
  }
  return items[low]
}

/** The prices of the days that some moments need. */
interface DayPrices {
  readonly days: readonly PricesOfDay[]
  /** The price that counts, or why there is none. */
  readonly find: (rule: MomentRule) => Result<PaymentPrice>
}

/** @throws {PriceError} when no node or archive has prices */
export async function fetchDayPrices(
  rules: readonly MomentRule[],
  timeZone: string,
  { pair, client, chain }: PaymentPriceSource,
): Promise<DayPrices> {
  const moments = rules.map((rule) => (rule.rule === undefined ? new Date(rule.at) : rule.day))
  const asked =
    client.nodes.length === 0 ? Promise.resolve([]) : pricesWithProof(pair, moments, { ...client, timeZone })
  const days = await asked.catch((error: unknown) => {
    if (chain === undefined || !isMissingPriceError(error)) throw error
    return []
  })
  const networkIntervalMs = days[0]?.intervalMs
  const intervalMs = chain?.chooseIntervalMs(networkIntervalMs) ?? networkIntervalMs ?? DAY_MS
  const incomplete = days.filter(({ until, end }) => until < end)

  function findSigned(rule: MomentRule): PaymentPrice | NoPrice {
    const range = getCandidateRounds(rule, { intervalMs, timeZone })
    const isAtMoment = rule.rule === undefined
    // Until then, a late row can change the price of the last round, and an audit would later find a different value.
    const lastDay = days.findLast((day) => day.start.getTime() <= range.last * intervalMs)
    const finalMs = computeFinalTimeMs(range.last, intervalMs, lastDay?.quietPeriodMs)
    if (finalMs > Date.now()) {
      const reason = isAtMoment ? 'its price can still change' : 'the day has not ended'
      return { error: `${reason}: try again after ${formatUtcTime(finalMs)}` }
    }
    const [start, end] = [new Date(range.first * intervalMs), new Date((range.last + 1) * intervalMs)]
    const { error } = incomplete.find((day) => day.until < end && day.end > start) ?? {}
    if (error !== undefined) return { error: error.message, isMissing: isMissingPriceError(error) }

    const prices: VerifiedPrice[] = []
    for (let round = range.first; round <= range.last; round++) {
      const price = findRoundPrice(days, round)
      if (price !== undefined && !(isAtMoment && price.time.getTime() > rule.at)) prices.push(price)
    }
    const last = prices.at(-1)
    const oldestMs = isAtMoment ? rule.at - MAX_PRICE_AGE_ROUNDS * intervalMs : 0
    if (last === undefined || last.time.getTime() < oldestMs) {
      const fault = isAtMoment
        ? `no price from ${formatUtcTime(oldestMs)} to ${formatUtcTime(rule.at)}`
        : 'the day has no price'
      return { error: fault, isMissing: true }
    }
    if (rule.rule !== 'mean') {
      const { value, price } = last
      return { value, price, verifiedPrice: last, rounds: { first: last.round, last: range.last } }
    }
    const value = computeMeanPrice(prices.map((price) => price.value)) as Price
    return { value, price: formatPrice(value), rounds: range }
  }
  if (chain === undefined) return { days, find: findSigned }

  /** Of the rounds that a computed price needs; none unless the network lacks the price. */
  function startsOf(rule: MomentRule, signed: PaymentPrice | NoPrice): readonly number[] {
    if (!isErr(signed) || signed.isMissing !== true) return []
    if (rule.rule === undefined) return [findComputedRoundStartMs(rule.at, intervalMs)]
    const { first, last } = getCandidateRounds(rule, { intervalMs, timeZone })
    const length = rule.rule === 'mean' ? last + 1 - first : 1
    return Array.from({ length }, (_, index) => (last + 1 - length + index) * intervalMs)
  }
  const ofChain = await chain.compute(rules.flatMap((rule) => startsOf(rule, findSigned(rule))))

  function find(rule: MomentRule): Result<PaymentPrice> {
    const signed = findSigned(rule)
    const rounds = startsOf(rule, signed).map((startMs) => ofChain.get(startMs))
    const prices = rounds.flatMap((round) => round?.price ?? [])
    const [value, computed] = [computeMeanPrice(prices), rounds.at(-1)]
    if (value === undefined || computed === undefined || prices.length < rounds.length) return signed
    return { value, price: formatPrice(value), rounds: { first: 0, last: -1 }, computed }
  }
  return { days, find }
}
