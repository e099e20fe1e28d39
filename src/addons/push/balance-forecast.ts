import { DAY_MS } from '../../lib/time.ts'

/** The components of an update's fee, except for the base fee. */
export interface UpdateCost {
  readonly gas: bigint
  /** In wei per unit of gas. */
  readonly tip: bigint
  /** A rollup's L1 fee, in wei. */
  readonly rollupFee: bigint
}

interface Update extends UpdateCost {
  readonly nonce: bigint
  /** On the monotonic clock. */
  readonly atMs: number
}

interface ForecastInput {
  /** In wei. */
  readonly balance: bigint
  /** The newest block's base fee, and the tip that an update would offer, in wei per unit of gas. */
  readonly baseFee: bigint
  readonly suggestedTip: bigint
  readonly heartbeatsPerDay: number
  /** On the monotonic clock. */
  readonly nowMs: number
}

/** Stands in for the gas of an update until the first one, which a backup process may never send. */
const TYPICAL_GAS = 50_000n
/** The median of this many updates ignores one that was sent during a fee spike, and soon follows a lasting change. */
const COST_SAMPLES = 3
/** The samples are at least this far apart, so that a short fee spike affects only one of them. */
const SAMPLE_SPACING_MS = 300_000

/**
 * Predicts how long an account's balance will last. It uses the current base fee and not the one that the last update
 * paid, so that a fee spike affects the forecast only while it lasts.
 */
export class BalanceForecast {
  /** The account's price updates, oldest first. */
  #updates: readonly Update[] = []

  get hasUpdates(): boolean {
    return this.#updates.length > 0
  }

  /** Records a price update. A later call for the same nonce corrects it, because the chain executes only one of them. */
  record(nonce: bigint, cost: UpdateCost, nowMs: number): void {
    const updates = [...this.#updates.filter((update) => update.nonce !== nonce), { ...cost, nonce, atMs: nowMs }]
    const samples = selectSamples(updates)
    this.#updates = updates.filter((update) => update.atMs > nowMs - DAY_MS || samples.includes(update))
  }

  /**
   * Returns the days that the balance will last with as many updates as in the last day, but at least the heartbeats.
   * It returns undefined if updates seem to be free.
   */
  getDays({ balance, baseFee, suggestedTip, heartbeatsPerDay, nowMs }: ForecastInput): number | undefined {
    if (balance === 0n) return 0

    const samples = selectSamples(this.#updates)
    const costs = samples.length > 0 ? samples : [{ gas: TYPICAL_GAS, tip: suggestedTip, rollupFee: 0n }]
    const fees = costs.map(({ gas, tip, rollupFee }) => gas * (baseFee + tip) + rollupFee)
    const medianFee = fees.toSorted((a, b) => Number(a - b))[Math.floor((fees.length - 1) / 2)] ?? 0n
    if (medianFee === 0n) return undefined

    const recentUpdates = this.#updates.filter(({ atMs }) => atMs > nowMs - DAY_MS)
    return Number(balance / medianFee) / Math.max(heartbeatsPerDay, recentUpdates.length)
  }
}

/** Returns the recent updates whose cost stands for that of future ones, newest first. */
function selectSamples(updates: readonly Update[]): readonly Update[] {
  const samples: Update[] = []
  for (const update of updates.toReversed()) {
    const laterMs = samples.at(-1)?.atMs ?? Infinity
    if (update.atMs <= laterMs - SAMPLE_SPACING_MS) samples.push(update)
    if (samples.length === COST_SAMPLES) break
  }
  return samples
}
