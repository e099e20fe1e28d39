import { createTimeSlice } from './async.ts'
import { systemClock } from './clock.ts'

/** Browsers wait some milliseconds between two turns. */
const TURN_MS = 50

/** Keeps long calculations from blocking the page, and from letting connections be closed. */
export function takeTurns(): () => Promise<void> {
  return createTimeSlice(systemClock, () => systemClock.sleep(0), TURN_MS)
}
