import type { NetworkConstants } from './network.ts'

/** The source `uniswap-v3`, as docs/protocol.md defines it. Another pool or window needs another name. */
export const UNISWAP = {
  source: 'uniswap-v3',
  pair: 'ETH-USDC',
  chainId: 1n,
  /** USDC/WETH with a fee of 0.05 %. */
  pool: '0x88e6A0c2dDD26FEEb64F039a2c41296FcB3f5640',
  /** The pool was created in block 12,376,729, at 2021-05-05T21:42:11Z. */
  createdMs: 1_620_250_931_000,
  /** The price of a round is a mean over this time before its start. */
  windowMs: 300_000,
  /** It counts when a block is this long after the start: three blocks in a row are hardly ever replaced. */
  confirmationMs: 36_000,
  /** Nodes usually have it by then: the next block takes up to 12 s, and some more to reach a server. */
  delayMs: 52_000,
  minIntervalMs: 60_000,
  /** Marks a price that a command has computed itself. */
  computedLabel: 'computed, not signed',
} as const

/**
 * Returns the start of the round whose computed price applies at a time. A signed price applies from when it was observed, so a
 * computed price applies from when nodes usually observe it, and both give the same result.
 */
export function findComputedRoundStartMs(timeMs: number, intervalMs: number): number {
  return Math.floor((timeMs - UNISWAP.delayMs) / intervalMs) * intervalMs
}

/** The decimal places of powers: enough that no valid price differs from the exact one. */
const ONE = 10n ** 90n

/** floor(10^30 / 1.0001^tick), a count of 10^-18 USDC. */
export function computePriceAtTick(tick: number): bigint {
  let power = ONE
  let factor = (ONE * 10_001n) / 10_000n
  for (let left = Math.abs(tick); left > 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) power = (power * factor) / ONE
    factor = (factor * factor) / ONE
  }
  return tick > 0 ? (10n ** 30n * ONE) / power : (10n ** 30n * power) / ONE
}

/** What a network with this source needs, and these constants lack. @returns texts that follow "expected" */
export function findUniswapProblems({
  pairs = [],
  intervalMs = Infinity,
}: Partial<Pick<NetworkConstants, 'pairs' | 'intervalMs'>>): readonly {
  readonly key: 'pairs' | 'intervalMs'
  readonly expected: string
}[] {
  const { source, pair, minIntervalMs: shortestRoundMs } = UNISWAP
  const onlyPair = `only the pair ${pair}, since ${source} has no other: its prices are in USDC, not in dollars`
  const longer = `rounds of at least ${shortestRoundMs / 1_000} s, since a price of ${source} takes almost that long`
  return [
    ...(pairs.some((each) => each !== pair) ? [{ key: 'pairs', expected: onlyPair } as const] : []),
    ...(intervalMs < shortestRoundMs ? [{ key: 'intervalMs', expected: longer } as const] : []),
  ]
}
