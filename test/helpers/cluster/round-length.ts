const SHORTEST_S = 360
/** The maximum duration of a test of one round, with a large margin. */
const LEFT_MS = 180_000

/**
 * Chooses a round length in whole seconds such that the current round lasts at least three more minutes, so that a test
 * does not cross a round boundary.
 */
export function chooseLongRoundLength(): number {
  const nowMs = Date.now()
  for (let seconds = SHORTEST_S; ; seconds++) {
    const lengthMs = seconds * 1_000
    if (lengthMs - (nowMs % lengthMs) >= LEFT_MS) return seconds
  }
}
