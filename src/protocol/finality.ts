/** The quiet period to assume for a network whose settings are unknown. It is the default of GP_QUIETPERIOD. */
export const ASSUMED_QUIET_PERIOD_MS = 30_000

/** How long a row may take to reach the table after its quiet period. Nodes take turns to write, and their clocks differ. */
export const WRITE_MARGIN_MS = 60_000

/**
 * Returns the time, in milliseconds since the Unix epoch, from which a round is final, so that its price no longer changes. A
 * signature can arrive until the next round ends, and its row is written one quiet period later. The view `price_finality`
 * applies the same rule in SQL.
 */
export function computeFinalTimeMs(
  round: number,
  intervalMs: number,
  quietPeriodMs: number = ASSUMED_QUIET_PERIOD_MS,
): number {
  return (round + 2) * intervalMs + quietPeriodMs + WRITE_MARGIN_MS
}
