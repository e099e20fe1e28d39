import type { NetworkSettings } from './network.ts'

/**
 * The parameters of the price source `uniswap-v3`, which docs/protocol.md specifies. Signed prices include the name of their
 * source, so a different pool or window would need a new name.
 */
export const UNISWAP = {
  source: 'uniswap-v3',
  pair: 'ETH-USDC',
  chainId: 1n,
  /** The USDC/WETH pool with a fee of 0.05%. */
  pool: '0x88e6A0c2dDD26FEEb64F039a2c41296FcB3f5640',
  /** The pool was created in block 12,376,729, at 2021-05-05T21:42:11Z. */
  createdMs: 1_620_250_931_000,
  /** The price of a round is the time-weighted average over a window of this length, which ends when the round starts. */
  windowMs: 300_000,
  /** A price is confirmed once there is a block from this long after the round's start. Reorgs of three blocks are very rare. */
  confirmationMs: 36_000,
  /**
   * The usual delay between the start of a round and the moment when nodes get its price. The confirming block can come up to
   * 12 s after `confirmationMs`, and takes a few more seconds to reach the RPC endpoint.
   */
  delayMs: 52_000,
  minIntervalMs: 60_000,
  /** The label for a price that a command computed from the chain itself. */
  computedLabel: 'computed, not signed',
} as const

/**
 * For prices that a command computes from the chain: returns the start of the round whose price applies at a given time. A signed
 * price applies from when a node observed it. To match that, a computed price applies from `delayMs` after its round starts.
 */
export function findComputedRoundStartMs(timeMs: number, intervalMs: number): number {
  return Math.floor((timeMs - UNISWAP.delayMs) / intervalMs) * intervalMs
}

/** The number 1 in fixed point with 90 decimals. With that many, rounding errors never affect a valid price. */
const ONE = 10n ** 90n

/**
 * Converts a tick, which is Uniswap's logarithmic unit for prices, to the price of one ether in USDC with 18 decimals. The
 * formula is floor(10^30 / 1.0001^tick).
 */
export function computePriceAtTick(tick: number): bigint {
  // Compute 1.0001^|tick| by repeated squaring.
  let power = ONE
  let base = (ONE * 10_001n) / 10_000n
  for (let exponent = Math.abs(tick); exponent > 0; exponent = Math.floor(exponent / 2)) {
    if (exponent % 2 === 1) power = (power * base) / ONE
    base = (base * base) / ONE
  }

  if (tick > 0) return (10n ** 30n * ONE) / power
  return (10n ** 30n * power) / ONE
}

interface UniswapProblem {
  /** The setting that has to change. */
  readonly key: 'pairs' | 'intervalMs'
  /** A phrase that can follow the word "expected". */
  readonly expected: string
}

/** Returns the settings of a network that are incompatible with this source. Settings that are left out are not checked. */
export function findUniswapProblems(
  settings: Partial<Pick<NetworkSettings, 'pairs' | 'intervalMs'>>,
): readonly UniswapProblem[] {
  const { pairs = [], intervalMs = Infinity } = settings
  const { source, pair: supportedPair, minIntervalMs } = UNISWAP
  const problems: UniswapProblem[] = []
  if (pairs.some((pair) => pair !== supportedPair)) {
    const expected = `only the pair ${supportedPair}, because ${source} supports no other: its prices are in USDC, not in dollars`
    problems.push({ key: 'pairs', expected })
  }
  if (intervalMs < minIntervalMs) {
    const expected = `rounds of at least ${minIntervalMs / 1_000} s, because a price from ${source} takes almost that long to confirm`
    problems.push({ key: 'intervalMs', expected })
  }
  return problems
}
