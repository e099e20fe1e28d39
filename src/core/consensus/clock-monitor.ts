import type { Components } from '../../lib/components.ts'
import type { Instant } from '../../lib/clock.ts'
import type { Address } from '../../protocol/address.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { SignedStatus } from '../../protocol/status.ts'
import { ClockSamples, type OffsetRange } from './clock-samples.ts'
import { getCoSignWindowState } from './timing.ts'

/** A comparison with a single signer can't show which of the two clocks is wrong. */
const MIN_COMPARED_SIGNERS = 2
/** Clocks that are further away are ignored, unless too few are near. */
const NEAR_MS = 600_000
/** Smaller offsets are harmless, and can't be told from the normal delay of a status. */
const WARN_MS = 1_000
const CORRECT_AGAIN_MS = 500

interface ClockMonitorOptions {
  /** The signer of this node, whose statuses are ignored. A node without a signer logs nothing. */
  readonly localSigner: Address | undefined
  readonly constants: ConstantsByRound
  /** How long a signer's samples count after its latest status. */
  readonly lifetimeMs: () => number
}

export interface ClockOffset {
  /** Positive when this machine is ahead. */
  readonly ms: number
  /** The number of signers that the clock was compared with. */
  readonly signers: number
}

interface SignerClock {
  /** The sequence number of the latest status. */
  readonly sequence: number
  /** When the latest status arrived, on the monotonic clock. */
  readonly receivedAtMs: number
  readonly samples: ClockSamples
}

/**
 * Compares the wall clock of this machine with the statuses of the other signers, and warns when it differs.
 *
 * A delayed status makes the local clock look ahead, but never behind. A clock that is behind is therefore reported
 * immediately, and one that is ahead only when the statuses of several intervals agree (see {@link ClockSamples}). Nothing
 * is measured in an open network, where anybody can create signers.
 */
export class ClockMonitor {
  readonly #components: Pick<Components, 'clock' | 'counters' | 'logger'>
  readonly #options: ClockMonitorOptions
  /** Entries are never removed, so that a replay of an older status is always recognized. */
  readonly #signerClocks = new Map<Address, SignerClock>()
  /** The offset in the last warning; undefined while the clock is correct. */
  #warnedMs: number | undefined
  #hasWarnedOfStop = false

  constructor(components: Pick<Components, 'clock' | 'counters' | 'logger'>, options: ClockMonitorOptions) {
    this.#components = components
    this.#options = options
  }

  /**
   * Records a status, and logs it if the local clock has become wrong or correct.
   *
   * @param signed - a status of an allowed signer whose signature was verified
   * @param receivedAt - when the status arrived, before it waited for validation
   */
  update(signed: Pick<SignedStatus, 'signer' | 'status'>, receivedAt: Instant): void {
    if (!this.recordStatus(signed, receivedAt) || this.#options.localSigner === undefined) return
    const offset = this.getOffset()
    if (offset === undefined) return
    if (Math.abs(offset.ms) >= WARN_MS) this.#warn(offset)
    else if (Math.abs(offset.ms) < CORRECT_AGAIN_MS) this.#logRecovery(offset)
  }

  /** @returns whether the status was recorded, which requires that it is the newest of its signer */
  recordStatus({ signer, status }: Pick<SignedStatus, 'signer' | 'status'>, receivedAt: Instant): boolean {
    const { localSigner: own, constants } = this.#options
    if (constants.signers.open || signer === own) return false
    const { sequence, sentAt } = status
    const known = this.#signerClocks.get(signer)
    if (known !== undefined && known.sequence >= sequence) return false
    const samples = known !== undefined && this.#isFresh(known, receivedAt) ? known.samples : new ClockSamples()
    samples.add(sentAt, receivedAt)
    this.#signerClocks.set(signer, { sequence, receivedAtMs: receivedAt.monoMs, samples })
    return true
  }

  /** The current offset of the local clock. It is undefined while too few statuses arrive, or delay could explain it. */
  getOffset(): ClockOffset | undefined {
    const ranges = this.#selectRanges()
    if (ranges === undefined) return undefined
    const signers = ranges.length
    const atMostMs = computeMedianWithLocalClock(ranges.map((range) => range.atMostMs))
    if (atMostMs < WARN_MS) return { ms: atMostMs, signers }
    // No overload delays statuses this long, and waiting is costly: a signer that has proposed for a round far in the
    // future refuses the current rounds after its clock is corrected.
    if (atMostMs > NEAR_MS) return { ms: atMostMs, signers }
    const atLeastMs = computeMedianWithLocalClock(ranges.map((range) => range.atLeastMs))
    return atLeastMs >= WARN_MS ? { ms: atLeastMs, signers } : undefined
  }

  /** How far the others' clocks are ahead, which is the sign that statuses, metrics and the API use. */
  getOthersAheadMs(): number | undefined {
    const offset = this.getOffset()
    return offset && 0 - offset.ms
  }

  /**
   * Why the others would not sign a price that was observed at `observedAtMs` on the local clock. It is undefined if they
   * would, or if the offset is unknown.
   */
  getProblem(observedAtMs: number = this.#components.clock.now().wallMs): string | undefined {
    const offset = this.getOffset()
    if (offset === undefined || !this.#wouldBeRefused(offset, observedAtMs)) return undefined
    return `${describeOffset(offset)}: nobody would sign what this node proposes`
  }

  /** The offsets from the signers that the clock is compared with; undefined if there are too few. */
  #selectRanges(): readonly OffsetRange[] | undefined {
    const { constants } = this.#options
    const now = this.#components.clock.now()
    const round = getRoundAt(now.wallMs, constants.intervalMs)
    const { minimumSigners } = constants.at(round)
    const ranges = [...this.#signerClocks.values()]
      .filter((signerClock) => this.#isFresh(signerClock, now))
      .map(({ samples }) => samples.estimateOffset(now.wallMs - now.monoMs))
    // With enough signers near for a quorum, those who are far away are no reason to doubt the clock.
    const near = ranges.filter(({ atMostMs }) => Math.abs(atMostMs) <= NEAR_MS)
    const selected = near.length >= Math.max(1, minimumSigners - 1) ? near : ranges
    // Require a quorum of other signers, but not so many that dishonest ones could disable the check by staying silent.
    const otherSigners = constants.signers.getSizeAt(round) - 1
    const required = Math.min(minimumSigners, otherSigners - Math.floor(otherSigners / 3))
    return selected.length >= Math.max(MIN_COMPARED_SIGNERS, required) ? selected : undefined
  }

  #isFresh({ receivedAtMs }: SignerClock, now: Instant): boolean {
    return now.monoMs - receivedAtMs <= this.#options.lifetimeMs()
  }

  #warn(offset: ClockOffset): void {
    const { clock, counters, logger } = this.#components
    const stopsProposing = this.#wouldBeRefused(offset, clock.now().wallMs)
    const hasChanged =
      this.#warnedMs === undefined ||
      Math.abs(offset.ms - this.#warnedMs) >= Math.max(WARN_MS, Math.abs(this.#warnedMs) / 2)
    if (!hasChanged && (!stopsProposing || this.#hasWarnedOfStop)) return
    this.#warnedMs = offset.ms
    this.#hasWarnedOfStop ||= stopsProposing
    counters.add('gp_clock_warnings_total')
    const consequence = stopsProposing
      ? 'Until it is correct this node proposes nothing, since nobody would sign it'
      : 'Prices observed by a clock that is 10 s ahead or 60 s behind are not signed'
    logger.warn(`${describeOffset(offset)}: check its time synchronisation. ${consequence}`, {
      clockOffsetMs: Math.round(0 - offset.ms),
    })
  }

  #logRecovery(offset: ClockOffset): void {
    if (this.#warnedMs === undefined) return
    this.#warnedMs = undefined
    this.#hasWarnedOfStop = false
    const message = `the clock of this machine is correct again, by the median of ${offset.signers} signers`
    this.#components.logger.info(message, { clockOffsetMs: Math.round(0 - offset.ms) })
  }

  #wouldBeRefused({ ms }: ClockOffset, observedAtMs: number): boolean {
    return getCoSignWindowState(observedAtMs, this.#components.clock.now().wallMs - ms) !== 'open'
  }
}

/** The local clock, with offset 0, breaks a tie, so it takes more than half of the other signers to contradict it. */
function computeMedianWithLocalClock(offsets: readonly number[]): number {
  const sorted = (offsets.length % 2 === 0 ? [...offsets, 0] : offsets).toSorted((a, b) => a - b)
  return sorted[(sorted.length - 1) / 2] ?? 0
}

function describeOffset({ ms, signers }: ClockOffset): string {
  const direction = ms > 0 ? 'ahead of' : 'behind'
  return `the clock of this machine is ${formatDuration(Math.abs(ms))} ${direction} the median of ${signers} signers`
}

function formatDuration(ms: number): string {
  if (ms < 120_000) return `${(ms / 1_000).toFixed(1)} s`
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}
