/** Compares rows of the source `uniswap-v3` with prices that were recomputed from Uniswap's pool, for `verify --rpc`. */

import type { ComputedPrice } from '../../core/sources/chain/pool-reader.ts'
import { formatUtcTime } from '../../lib/text.ts'
import { type Price, formatPrice, parsePrice } from '../../protocol/price.ts'
import { type Round, inferIntervalSeconds } from '../../protocol/statement.ts'
import { UNISWAP } from '../../protocol/uniswap-v3.ts'
import type { RawRow, RowLocation } from '../write/raw-row.ts'
import type { InvalidRow } from './validate-row.ts'

/** What the comparison needs to know about a row. */
export interface ChainRow {
  readonly row: RowLocation
  /** The pool has prices of only one pair, so a row of any other pair is invalid. */
  readonly isPoolPair: boolean
  /** When the row's round starts. */
  readonly startMs: number
  readonly price: Price
}

export interface ChainComparison {
  readonly comparedCount: number
  readonly differingRows: readonly InvalidRow[]
}

/** Returns undefined for a row of another source, and for a malformed row, which the normal validation reports. */
export function toChainRow(row: RawRow): ChainRow | undefined {
  if (row.source !== UNISWAP.source) return undefined

  const round = Number(row.round) as Round
  const price = parsePrice(row.price ?? '')
  // The round length can usually be inferred from the signed round and time. That is ambiguous for very long rounds, for which we
  // fall back on the unsigned value in the table `networks`.
  const [minSeconds, maxSeconds] = inferIntervalSeconds(round, Number(row.observedMs))
  const intervalMs = minSeconds === maxSeconds ? 1_000 * minSeconds : Number.parseInt(row.intervalMs ?? '')
  const startMs = round * intervalMs
  if (typeof price !== 'bigint' || !Number.isSafeInteger(startMs) || startMs < 0) return undefined

  const { table, place, id } = row
  return { row: { table, place, id }, isPoolPair: row.pair === UNISWAP.pair, startMs, price }
}

/** @param computedPrices - keyed by the start of the round. Rows whose round is missing here are skipped. */
export function compareWithChain(
  rows: readonly ChainRow[],
  computedPrices: ReadonlyMap<number, ComputedPrice>,
): ChainComparison {
  let comparedCount = 0
  const differingRows: InvalidRow[] = []
  for (const { row, isPoolPair, startMs, price } of rows) {
    const computed = computedPrices.get(startMs)
    if (computed === undefined) continue
    comparedCount++

    const chainPrice = isPoolPair ? computed.price : undefined
    if (chainPrice === price) continue
    const onChain = chainPrice === undefined ? 'no price for its pair' : formatPrice(chainPrice)
    const message = `it has ${formatPrice(price)} for the round at ${formatUtcTime(startMs)}, but the chain has ${onChain} (block ${computed.block})`
    differingRows.push({ row, faults: [{ code: 'other-price', message }] })
  }
  return { comparedCount, differingRows }
}
