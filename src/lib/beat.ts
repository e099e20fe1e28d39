import type { Clock } from './clock.ts'

/**
 * Periodic work that isn't urgent runs on a shared *beat*. A process that has slept finds the processor's caches cold, so one wakeup
 * with ten tasks costs far less than ten wakeups. The beat follows the wall clock, so it is the same on all nodes.
 */
export const BEAT_INTERVAL_MS = 15_000
/** Keeps the beat away from the start of a round. */
const BEAT_OFFSET_MS = 7_000
/** A timer can fire slightly early, and its task must not run twice on the same beat. */
const MIN_DELAY_MS = 1_000

/** Returns the time until the first beat that is at least `minDelayMs` away. */
export function getBeatDelayMs(clock: Clock, minDelayMs = MIN_DELAY_MS): number {
  const earliestMs = clock.now().wallMs + minDelayMs
  const beatMs = Math.ceil((earliestMs - BEAT_OFFSET_MS) / BEAT_INTERVAL_MS) * BEAT_INTERVAL_MS + BEAT_OFFSET_MS
  return minDelayMs + beatMs - earliestMs
}
