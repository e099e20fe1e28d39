import { UNISWAP } from '../../../protocol/uniswap-v3.ts'
import type { SecretValue } from '../../../lib/secret-value.ts'
import { formatUtcTime } from '../../../lib/text.ts'
import { type Price, formatPrice, parsePrice } from '../../../protocol/price.ts'
import { type Round, inferIntervalSeconds } from '../../../protocol/statement.ts'
import type { RawRow, RowLocation } from '../../../verify/row-sql.ts'
import type { InvalidRow } from '../../../verify/validate-row.ts'
import { computeChainPrices } from '../../connect/chain-prices.ts'

/** A row of the source `uniswap-v3`. */
export interface ChainRow {
  readonly row: RowLocation
  readonly isOfPair: boolean
  readonly startMs: number
  readonly price: Price
}

/** Nothing for a row of another source, or a malformed one, which is reported as such. */
export function toChainRows({ table, place, id, ...raw }: RawRow): readonly ChainRow[] {
  if (raw.source !== UNISWAP.source) return []
  const [round, price] = [Number(raw.round) as Round, parsePrice(raw.price ?? '')]
  // Nobody signs the table `networks`, which only very long rounds need.
  const [shortest, longest] = inferIntervalSeconds(round, Number(raw.observedMs))
  const startMs = round * (shortest === longest ? 1_000 * shortest : Number.parseInt(raw.intervalMs ?? ''))
  if (typeof price !== 'bigint' || !Number.isSafeInteger(startMs) || startMs < 0) return []
  return [{ row: { table, place, id }, isOfPair: raw.pair === UNISWAP.pair, startMs, price }]
}

/** Computes the price of each row again. @returns `fault`: why not all are compared */
export async function compareWithChain(
  rows: readonly ChainRow[],
  rpc: SecretValue<string>,
): Promise<{
  readonly compared: number
  readonly differing: readonly InvalidRow[]
  readonly fault: string | undefined
}> {
  const { prices, fault } = await computeChainPrices(
    rpc,
    rows.map(({ startMs }) => startMs),
  )
  const compared = rows.filter(({ startMs }) => prices.has(startMs))
  const differing = compared.flatMap(({ row, isOfPair, startMs, price }): readonly InvalidRow[] => {
    const { price: computed, block } = prices.get(startMs) ?? {}
    if (isOfPair && computed === price) return []
    const other = isOfPair && computed !== undefined ? formatPrice(computed) : 'no price of its pair'
    const message = `it has ${formatPrice(price)} for the round at ${formatUtcTime(startMs)}, and the chain ${other} (block ${block})`
    return [{ row, faults: [{ code: 'other-price', message }] }]
  })
  const none = rows.length === 0 ? `--rpc computes rows of the source ${UNISWAP.source}, and there are none` : undefined
  const early = compared.length < rows.length ? 'the chain has not confirmed the newest rows yet: try again' : undefined
  return { compared: compared.length, differing, fault: fault ?? none ?? early }
}
