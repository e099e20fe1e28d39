import type { Components } from '../../lib/components.ts'
import type { Instant } from '../../lib/clock.ts'
import type { Address } from '../../protocol/address.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import { roundAt } from '../../protocol/statement.ts'
import type { SignedStatus } from '../../protocol/status.ts'
import { coSignWindow } from './timing.ts'

/** One signer alone cannot tell whose clock is wrong. */
const FEWEST_SAMPLES = 2
/** Clocks that are further away are ignored, unless too few are near, milliseconds. */
const NEAR_MS = 600_000
/** Statuses travel for less than this: a larger offset is the clock's, milliseconds. */
const WARN_MS = 1_000
const CORRECT_AGAIN_MS = 500

interface ClockMonitorOptions {
  /** The signer of this node, if it has one: its own statuses are no second opinion. Without one, nothing is logged. */
  readonly own: Address | undefined
  readonly constants: ConstantsByRound
  /** How long a status counts, milliseconds. */
  readonly lifetimeMs: () => number
}

export interface Offset {
  /** Milliseconds; above 0 when this machine is ahead. */
  readonly ms: number
  /** The number of signers it is measured by. */
  readonly signers: number
}

interface Sample {
  readonly sequence: number
  /** The signer's wall clock minus our monotonic one: it does not change when our wall clock is set. */
  readonly wallMinusMonoMs: number
  readonly receivedAtMs: number
}

/**
 * Compares the wall clock of this machine with the newest status of every other signer, and warns when it differs. The time a
 * status travels makes its signer look late: tens of milliseconds as a rule, at most a second or two. In an open network, where
 * anybody can create signers, nothing is measured.
 */
export class ClockMonitor {
  readonly #components: Pick<Components, 'clock' | 'counters' | 'logger'>
  readonly #options: ClockMonitorOptions
  /** Kept for good, so that an older status that is replayed later never counts; at most one for each signer. */
  readonly #samples = new Map<Address, Sample>()
  /** The offset in the last warning, milliseconds; undefined while the clock is correct. */
  #warnedMs: number | undefined
  #warnedUseless = false

  constructor(components: Pick<Components, 'clock' | 'counters' | 'logger'>, options: ClockMonitorOptions) {
    this.#components = components
    this.#options = options
  }

  /** @param signed - a status of an allowed signer whose signature was verified; `at`: when it arrived */
  update(signed: Pick<SignedStatus, 'signer' | 'status'>, at: Instant): void {
    const found = this.take(signed, at) && this.#options.own !== undefined ? this.offset() : undefined
    if (found === undefined) return
    if (Math.abs(found.ms) >= WARN_MS) this.#warn(found)
    else if (Math.abs(found.ms) < CORRECT_AGAIN_MS) this.#correctAgain(found)
  }

  /** @returns whether the status is the newest of its signer */
  take({ signer, status }: Pick<SignedStatus, 'signer' | 'status'>, at: Instant): boolean {
    const { own, constants } = this.#options
    if (constants.signers.open || signer === own) return false
    const { sequence, sentAt } = status
    const known = this.#samples.get(signer)
    if (known !== undefined && known.sequence >= sequence) return false
    this.#samples.set(signer, { sequence, wallMinusMonoMs: sentAt - at.monoMs, receivedAtMs: at.monoMs })
    return true
  }

  /** How far this machine's clock is off now; undefined while too few statuses arrive. */
  offset(): Offset | undefined {
    const { constants } = this.#options
    const round = roundAt(this.#components.clock.now().wallMs, constants.intervalMs)
    const { minimumSigners } = constants.at(round)
    const offsets = this.#offsets()
    // With enough signers near for a quorum, those who are far away are no reason to doubt the clock.
    const near = offsets.filter((ms) => Math.abs(ms) <= NEAR_MS)
    const counted = near.length >= Math.max(1, minimumSigners - 1) ? near : offsets
    // As many as make a quorum, or all others in a smaller network.
    const needed = Math.min(minimumSigners, constants.signers.sizeAt(round) - 1)
    if (counted.length < Math.max(FEWEST_SAMPLES, needed)) return undefined
    return { ms: medianWithOwn(counted), signers: counted.length }
  }

  /** How far ahead this machine is of each signer, milliseconds. */
  #offsets(): number[] {
    const { wallMs, monoMs } = this.#components.clock.now()
    const oldestMs = monoMs - this.#options.lifetimeMs()
    const fresh = [...this.#samples.values()].filter(({ receivedAtMs }) => receivedAtMs >= oldestMs)
    return fresh.map(({ wallMinusMonoMs }) => wallMs - monoMs - wallMinusMonoMs)
  }

  /** How far the others' clocks are ahead, milliseconds: this sign is reported and shown. Undefined when it is not known. */
  othersAheadMs(): number | undefined {
    const found = this.offset()
    return found && 0 - found.ms
  }

  /**
   * Why others would not sign what was observed at `observedAtMs` of this machine's clock; undefined when they would, as far
   * as is known.
   */
  fault(observedAtMs: number = this.#components.clock.now().wallMs): string | undefined {
    const found = this.offset()
    if (found === undefined || !this.#isUseless(found, observedAtMs)) return undefined
    return `${describe(found)}: nobody would sign what this node proposes`
  }

  #warn(found: Offset): void {
    const { clock, counters, logger } = this.#components
    const useless = this.#isUseless(found, clock.now().wallMs)
    const hasChanged =
      this.#warnedMs === undefined ||
      Math.abs(found.ms - this.#warnedMs) >= Math.max(WARN_MS, Math.abs(this.#warnedMs) / 2)
    if (!hasChanged && (!useless || this.#warnedUseless)) return
    this.#warnedMs = found.ms
    this.#warnedUseless ||= useless
    counters.add('gp_clock_warnings_total')
    const consequence = useless
      ? 'Until it is correct this node proposes nothing, since nobody would sign it'
      : 'Prices observed by a clock that is 10 s ahead or 60 s behind are not signed'
    logger.warn(`${describe(found)}: check its time synchronisation. ${consequence}`, {
      clockOffsetMs: Math.round(0 - found.ms),
    })
  }

  #correctAgain(found: Offset): void {
    if (this.#warnedMs === undefined) return
    this.#warnedMs = undefined
    this.#warnedUseless = false
    const message = `the clock of this machine is correct again, by the median of ${found.signers} signers`
    this.#components.logger.info(message, { clockOffsetMs: Math.round(0 - found.ms) })
  }

  #isUseless({ ms }: Offset, observedAtMs: number): boolean {
    return coSignWindow(observedAtMs, this.#components.clock.now().wallMs - ms) !== 'open'
  }
}

/** Our own clock, with offset 0, makes an even number odd: it takes more than half of the others to contradict it. */
function medianWithOwn(offsets: readonly number[]): number {
  const sorted = (offsets.length % 2 === 0 ? [...offsets, 0] : [...offsets]).toSorted((a, b) => a - b)
  return sorted[(sorted.length - 1) / 2] ?? 0
}

function describe({ ms, signers }: Offset): string {
  return `the clock of this machine is ${duration(Math.abs(ms))} ${ms > 0 ? 'ahead of' : 'behind'} the median of ${signers} signers`
}

function duration(ms: number): string {
  if (ms < 120_000) return `${(ms / 1_000).toFixed(1)} s`
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}
