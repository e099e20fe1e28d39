/**
 * The quiet period is how long a statement must go without a new signature before its row is written. This value is assumed for
 * a network whose settings are unknown, and is the default of GP_QUIETPERIOD.
 */
export const ASSUMED_QUIET_PERIOD_MS = 30_000

/** How long a row may take to reach the table after its quiet period. Nodes take turns to write, and their clocks differ. */
export const WRITE_MARGIN_MS = 60_000

/**
 * Returns a round's deadline, in milliseconds since the Unix epoch. A signature can arrive until the next round ends, and the row is
 * written one quiet period later. core/finality/finality-rule.ts makes most rounds final sooner, and waits longer while rows may be missing.
 */
export function computeFinalTimeMs(
  round: number,
  intervalMs: number,
  quietPeriodMs: number = ASSUMED_QUIET_PERIOD_MS,
): number {
  const endOfNextRoundMs = (round + 2) * intervalMs
  return endOfNextRoundMs + quietPeriodMs + WRITE_MARGIN_MS
}
