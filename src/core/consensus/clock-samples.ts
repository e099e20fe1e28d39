import type { Instant } from '../../lib/clock.ts'
import { STATUS_INTERVAL_MS } from '../../protocol/status.ts'

/**
 * The number of recent samples that determine the offset. More samples would tolerate a longer overload, but we want to detect
 * a wrong clock within a minute, and statuses are up to 21 s apart in the largest networks.
 */
const OFFSET_SAMPLES = 3
/** The latest samples can agree by chance, so the jitter is also measured over a longer period. */
const JITTER_SAMPLES = 8
/** Statuses that arrive closer together, such as a backlog after the event loop was blocked, count as one sample. */
export const SAMPLE_SPACING_MS: number = STATUS_INTERVAL_MS / 2
/** The delay of statuses varies by this much on a healthy network. */
const NORMAL_JITTER_MS = 200
/**
 * Even the fastest of a few statuses may have been delayed. We estimate that delay as at most this many times the amount by
 * which the jitter exceeds {@link NORMAL_JITTER_MS}.
 */
const DELAY_PER_JITTER = 10
/** A status counts as punctual if its timestamp is this close to the local wall clock when it arrives. */
const PUNCTUAL_MS = 1_000

interface Sample {
  /** On the local monotonic clock. */
  readonly receivedAtMs: number
  /** The signer's wall clock minus the local monotonic clock, which stays valid when the local wall clock is set. */
  readonly wallMinusMonoMs: number
  readonly wasPunctual: boolean
  /** The most that the reading can have been delayed: the round trip of a request, or Infinity for a status. */
  readonly maxDelayMs: number
}

/** How far the local clock is ahead of a signer's clock. Negative values mean that it is behind. */
export interface OffsetRange {
  /** The offset according to the least delayed status. Delay can only increase a reading, so the true offset is no larger. */
  readonly atMostMs: number
  /** The part of the offset that delay is unlikely to explain. It is -Infinity until there is a response, or enough statuses. */
  readonly atLeastMs: number
}

/**
 * The recent readings of one signer's clock, taken from its status messages. Each reading is the sum of the clock offset and
 * the message's delay. The two can be told apart because the offset is the same in every status, while the delay on an
 * overloaded machine keeps changing.
 */
export class ClockSamples {
  /** Oldest first. */
  #samples: readonly Sample[] = []

  /**
   * @param sentAtMs - the timestamp in the status or response, which comes from the signer's wall clock
   * @param maxDelayMs - for a response, the time since the request was sent
   */
  add(sentAtMs: number, receivedAt: Instant, maxDelayMs: number = Number.POSITIVE_INFINITY): void {
    const receivedAtMs = receivedAt.monoMs
    const wasPunctual = Math.abs(receivedAt.wallMs - sentAtMs) < PUNCTUAL_MS
    const reading = { wallMinusMonoMs: sentAtMs - receivedAtMs, wasPunctual, maxDelayMs }
    const latest = this.#samples.at(-1)

    if (latest === undefined || receivedAtMs - latest.receivedAtMs >= SAMPLE_SPACING_MS) {
      this.#samples = [...this.#samples, { receivedAtMs, ...reading }].slice(-JITTER_SAMPLES)
    } else if (reading.wallMinusMonoMs > latest.wallMinusMonoMs) {
      // Statuses this close together count as one sample. Keep this status's reading, because it was delayed less.
      this.#samples = [...this.#samples.slice(0, -1), { ...latest, ...reading }]
    }
  }

  /** @param localWallMinusMonoMs - the local wall clock minus the local monotonic clock, right now */
  estimateOffset(localWallMinusMonoMs: number): OffsetRange {
    const latest = this.#samples.slice(-OFFSET_SAMPLES)
    const offsets = latest.map(({ wallMinusMonoMs }) => localWallMinusMonoMs - wallMinusMonoMs)
    const atMostMs = Math.min(...offsets)

    // A punctual status was not delayed. If it shows an offset now, the local clock has been set since it arrived.
    if (latest.some(({ wasPunctual }) => wasPunctual)) return { atMostMs, atLeastMs: atMostMs }

    // A signer reads its clock after the request was sent, so one response proves the part of an offset that exceeds its round trip.
    const provenOffsets = latest.map((sample) => localWallMinusMonoMs - sample.wallMinusMonoMs - sample.maxDelayMs)
    const provenMs = Math.min(atMostMs, Math.max(...provenOffsets))
    if (latest.length < OFFSET_SAMPLES) return { atMostMs, atLeastMs: provenMs }

    const spreadMs = Math.max(...offsets) - atMostMs
    const jitterMs = Math.max(spreadMs, this.#measureTypicalJitterMs())
    const possibleDelayMs = DELAY_PER_JITTER * Math.max(0, jitterMs - NORMAL_JITTER_MS)
    return { atMostMs, atLeastMs: Math.max(provenMs, atMostMs - possibleDelayMs) }
  }

  /** Returns the median change between consecutive samples. A median is not affected by a single jump of the clock. */
  #measureTypicalJitterMs(): number {
    const readings = this.#samples.map(({ wallMinusMonoMs }) => wallMinusMonoMs)
    const changes = readings.slice(1).map((reading, index) => Math.abs(reading - (readings[index] ?? reading)))
    return changes.toSorted((a, b) => a - b)[Math.floor(changes.length / 2)] ?? 0
  }
}
