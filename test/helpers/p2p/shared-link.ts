import type { Clock } from '../../../src/lib/clock.ts'

const STEP_MS = 100

/** A link whose bandwidth is shared equally by the messages that are on their way. */
export class SharedLink {
  readonly #clock: Clock
  readonly #bytesPerStep: number
  #messageCount = 0

  constructor(clock: Clock, bitsPerSecond: number) {
    this.#clock = clock
    this.#bytesPerStep = (bitsPerSecond / 8) * (STEP_MS / 1_000)
  }

  async transfer(message: Uint8Array, signal: AbortSignal): Promise<void> {
    this.#messageCount += 1
    try {
      for (let remainingBytes = message.length; remainingBytes > 0;) {
        await this.#clock.sleep(STEP_MS, signal)
        remainingBytes -= this.#bytesPerStep / this.#messageCount
      }
    } finally {
      this.#messageCount -= 1
    }
  }
}
