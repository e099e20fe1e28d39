import type { Instant } from '../../lib/clock.ts'
import type { Components } from '../../lib/components.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../lib/time.ts'
import type { Address } from '../../protocol/address.ts'
import { type SettingsByRound, getSettingsAtTime } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { SignedStatus } from '../../protocol/status.ts'
import { countRespondingOthers } from '../../protocol/trust/thresholds.ts'
import { ClockSamples, type OffsetRange, SAMPLE_SPACING_MS } from './clock-samples.ts'
import { MAX_CLOCK_SKEW_MS, getCoSignWindowState } from './timing.ts'

/** A comparison with a single signer can't show which of the two clocks is wrong. */
export const MIN_COMPARED_SIGNERS = 2
/** A signer's clock is ignored if it differs from the local one by more than this, unless too few signers would be left. */
const MAX_PLAUSIBLE_OFFSET_MS = 600_000
/** Smaller offsets are harmless, and can't be distinguished from the normal delay of a status. */
const WARNING_THRESHOLD_MS = 1_000
/** This is lower than the warning threshold, so that an offset near the threshold doesn't flood the log. */
const RECOVERY_THRESHOLD_MS = 500

interface ClockMonitorOptions {
  /** This node's signer, whose statuses are ignored. A node without a signer logs no warnings. */
  readonly localSigner: Address | undefined
  readonly settings: SettingsByRound
  /** How long a signer's samples remain valid after its latest status. */
  readonly lifetimeMs: () => number
  /** Asks a peer for its wall clock, without using gossip. Resolves with undefined if the peer doesn't report it. */
  readonly readClock: ((peerId: string) => Promise<number | undefined>) | undefined
}

export interface ClockOffset {
  /** Positive if the local clock is ahead. */
  readonly ms: number
  /** The number of signers that the clock was compared with. */
  readonly signers: number
}

type VerifiedStatus = Pick<SignedStatus, 'signer' | 'status'>

/** The time that a signer's node has just reported in response to a request. */
interface ClockResponse {
  readonly reportedMs: number
  readonly requestedAt: Instant
}

interface SignerClock {
  /** The sequence number of the latest status, or -1 if there has been none. */
  readonly sequence: number
  /** When the latest status or response arrived, on the monotonic clock. */
  readonly receivedAtMs: number
  readonly samples: ClockSamples
}

/**
 * Compares the local wall clock with the timestamps in other signers' status messages, and warns when it is wrong.
 *
 * A delayed status makes the local clock look ahead, but never behind. A clock that is behind is therefore reported
 * immediately, and a clock that is ahead only when a response proves it, or several consecutive statuses agree (see
 * {@link ClockSamples}). Nothing is measured in an open network, where anybody can create signers.
 *
 * A peer that steadily delays statuses would look exactly like a clock that is ahead. This node would then stop proposing, and the
 * other signers would take it to be down. So if a status seems late, its author is asked for the time, and the response counts instead.
 *
 * There is no wait for further statuses if the clock has just been set, or is more than ten minutes ahead, because delay
 * can't be the cause.
 */
export class ClockMonitor {
  readonly #components: Pick<Components, 'clock' | 'counters' | 'logger'>
  readonly #options: ClockMonitorOptions
  /** Entries are never removed, so that a replay of an older status is always recognized. */
  readonly #signerClocks = new Map<Address, SignerClock>()
  /** When each signer was last asked for the time, on the monotonic clock. */
  readonly #askedAtMs = new Map<Address, number>()
  /** The offset that the last warning reported, or undefined while the clock is correct. */
  #warnedOffsetMs: number | undefined
  #hasWarnedOfSuspendedProposals = false

  constructor(components: Pick<Components, 'clock' | 'counters' | 'logger'>, options: ClockMonitorOptions) {
    this.#components = components
    this.#options = options
  }

  /**
   * Records a status, and logs a message if the local clock has become wrong or has been corrected.
   *
   * @param signed - a verified status from an allowed signer
   * @param receivedAt - when the status arrived, before it was queued for validation
   */
  update(signed: VerifiedStatus, receivedAt: Instant): void {
    const { readClock } = this.#options
    const seemsLate = receivedAt.wallMs - signed.status.sentAt >= WARNING_THRESHOLD_MS
    if (!seemsLate || readClock === undefined) {
      this.#recordAndLog(signed, receivedAt)
      return
    }
    this.#askAuthor(signed, receivedAt, readClock).catch((error: unknown) =>
      this.#components.logger.bug("failed to read a signer's clock; please report this", { error }),
    )
  }

  /** Records the time that the author of a status reports. If it reports none, the status is the best sample there is. */
  async #askAuthor(
    { signer, status }: VerifiedStatus,
    receivedAt: Instant,
    readClock: NonNullable<ClockMonitorOptions['readClock']>,
  ): Promise<void> {
    // A signer can put any peer id into its statuses, so their number must not determine the number of requests.
    const sinceAskedMs = receivedAt.monoMs - (this.#askedAtMs.get(signer) ?? Number.NEGATIVE_INFINITY)
    if (sinceAskedMs < SAMPLE_SPACING_MS || !this.#isNewSample({ signer, status })) return
    this.#askedAtMs.set(signer, receivedAt.monoMs)

    const requestedAt = this.#components.clock.now()
    const reportedMs = await readClock(status.peerId)
    if (reportedMs === undefined) this.#recordAndLog({ signer, status }, receivedAt)
    else this.recordResponse(signer, { reportedMs, requestedAt }, status.sequence)
  }

  /**
   * Records the time that another listed signer has reported, and logs like {@link update}.
   *
   * @param sequence - the sequence number of the status that caused the request, if any
   */
  recordResponse(signer: Address, { reportedMs, requestedAt }: ClockResponse, sequence = -1): void {
    const receivedAt = this.#components.clock.now()
    this.#renewSamples(signer, sequence, receivedAt).add(reportedMs, receivedAt, receivedAt.monoMs - requestedAt.monoMs)
    this.#logChange()
  }

  #isNewSample({ signer, status }: VerifiedStatus): boolean {
    const { localSigner, settings } = this.#options
    if (settings.signers.open || signer === localSigner) return false
    const known = this.#signerClocks.get(signer)
    return known === undefined || status.sequence > known.sequence
  }

  #recordAndLog(signed: VerifiedStatus, receivedAt: Instant): void {
    const wasRecorded = this.recordStatus(signed, receivedAt)
    if (wasRecorded) this.#logChange()
  }

  #logChange(): void {
    if (this.#options.localSigner === undefined) return

    const offset = this.getOffset()
    if (offset === undefined) return
    if (Math.abs(offset.ms) >= WARNING_THRESHOLD_MS) this.#warn(offset)
    else if (Math.abs(offset.ms) < RECOVERY_THRESHOLD_MS) this.#logRecovery(offset)
  }

  /**
   * Records a status without logging anything.
   *
   * @returns false if the status was ignored, for example because a newer one from the same signer is known
   */
  recordStatus({ signer, status }: VerifiedStatus, receivedAt: Instant): boolean {
    if (!this.#isNewSample({ signer, status })) return false

    this.#renewSamples(signer, status.sequence, receivedAt).add(status.sentAt, receivedAt)
    return true
  }

  /** Marks a signer's samples as fresh and returns them. Samples that have already expired are dropped. */
  #renewSamples(signer: Address, sequence: number, receivedAt: Instant): ClockSamples {
    const known = this.#signerClocks.get(signer)
    const samples = known !== undefined && this.#isFresh(known, receivedAt) ? known.samples : new ClockSamples()
    const latestSequence = Math.max(sequence, known?.sequence ?? sequence)
    this.#signerClocks.set(signer, { sequence: latestSequence, receivedAtMs: receivedAt.monoMs, samples })
    return samples
  }

  /** Returns the offset of the local clock, or undefined if there are too few statuses or their delay could explain it. */
  getOffset(): ClockOffset | undefined {
    const ranges = this.#selectRanges()
    if (ranges === undefined) return undefined

    const signers = ranges.length
    const atMostMs = computeMedianWithLocalClock(ranges.map((range) => range.atMostMs))
    if (atMostMs < WARNING_THRESHOLD_MS) return { ms: atMostMs, signers }

    // An offset this large can't be network delay, so report it without waiting for more samples. Waiting is risky: once
    // a signer has proposed for a round far in the future, it refuses the current rounds after its clock is corrected.
    if (atMostMs > MAX_PLAUSIBLE_OFFSET_MS) return { ms: atMostMs, signers }

    const atLeastMs = computeMedianWithLocalClock(ranges.map((range) => range.atLeastMs))
    return atLeastMs >= WARNING_THRESHOLD_MS ? { ms: atLeastMs, signers } : undefined
  }

  /** Returns how far the other signers' clocks are ahead. Statuses, metrics and the API all report the offset this way. */
  getOthersAheadMs(): number | undefined {
    const offset = this.getOffset()
    if (offset === undefined) return undefined

    // Subtract from 0, because `-offset.ms` would turn an offset of 0 into -0.
    return 0 - offset.ms
  }

  /**
   * Explains why other signers would refuse a price that was observed at `observedAtMs` on the local clock. Returns
   * undefined if they would accept the timestamp, or if the offset is unknown.
   */
  getProblem(observedAtMs: number = this.#components.clock.now().wallMs): string | undefined {
    const offset = this.getOffset()
    if (offset === undefined || !this.#wouldBeRefused(offset, observedAtMs)) return undefined
    return `${describeOffset(offset)}: nobody would sign this node's proposals`
  }

  /**
   * Returns the latest time that the clocks of a quorum have reached, counting the local one and allowing for normal skew. Returns
   * undefined if too few signers have reported their time. Expired samples count too, because losing its peers doesn't correct a clock.
   */
  getQuorumNowMs(): number | undefined {
    const { wallMs, monoMs } = this.#components.clock.now()
    const { minimumSigners } = getSettingsAtTime(this.#options.settings, wallMs)
    const otherTimesMs = Array.from(
      this.#signerClocks.values(),
      ({ samples }) => wallMs - samples.estimateOffset(wallMs - monoMs).atMostMs + MAX_CLOCK_SKEW_MS,
    )
    const quorumTimesMs = [wallMs, ...otherTimesMs.toSorted((a, b) => b - a)].slice(0, minimumSigners)
    // Fewer signers than a large quorum can already show that the local clock is wrong.
    const hasEnoughTimes = otherTimesMs.length >= Math.min(minimumSigners - 1, MIN_COMPARED_SIGNERS)
    return hasEnoughTimes ? Math.min(...quorumTimesMs) : undefined
  }

  /** Returns one offset range for each signer that the clock is compared with, or undefined if there are too few. */
  #selectRanges(): readonly OffsetRange[] | undefined {
    const { settings } = this.#options
    const now = this.#components.clock.now()
    const round = getRoundAt(now.wallMs, settings.intervalMs)
    const { minimumSigners } = settings.at(round)
    const ranges = [...this.#signerClocks.values()]
      .filter((signerClock) => this.#isFresh(signerClock, now))
      .map(({ samples }) => samples.estimateOffset(now.wallMs - now.monoMs))

    // Ignore the signers whose clocks are far off, provided that the remaining signers and this node make up a quorum.
    const plausible = ranges.filter(({ atMostMs }) => Math.abs(atMostMs) <= MAX_PLAUSIBLE_OFFSET_MS)
    const othersNeededForQuorum = Math.max(1, minimumSigners - 1)
    const selected = plausible.length >= othersNeededForQuorum ? plausible : ranges

    // The number of signers that must have sent samples is the quorum size, capped at two thirds of the other signers. Without
    // the cap, dishonest signers could disable the check by staying silent.
    const required = Math.min(minimumSigners, countRespondingOthers(settings.signers.getSizeAt(round)))
    return selected.length >= Math.max(MIN_COMPARED_SIGNERS, required) ? selected : undefined
  }

  #isFresh({ receivedAtMs }: SignerClock, now: Instant): boolean {
    return now.monoMs - receivedAtMs <= this.#options.lifetimeMs()
  }

  #warn(offset: ClockOffset): void {
    const { clock, counters, logger } = this.#components
    const suspendsProposals = this.#wouldBeRefused(offset, clock.now().wallMs)
    const isNewlySuspended = suspendsProposals && !this.#hasWarnedOfSuspendedProposals
    if (!isNewlySuspended && !this.#differsFromLastWarning(offset)) return

    this.#warnedOffsetMs = offset.ms
    this.#hasWarnedOfSuspendedProposals ||= suspendsProposals
    counters.add('gp_clock_warnings_total')

    let consequence = 'Signers refuse prices from a clock that is 10 s ahead or 60 s behind'
    if (suspendsProposals) {
      consequence = 'This node proposes no prices until the clock is corrected, because nobody would sign them'
    }
    logger.warn(`${describeOffset(offset)}: check its time synchronization (NTP). ${consequence}`, {
      clockOffsetMs: Math.round(0 - offset.ms),
    })
  }

  #differsFromLastWarning({ ms }: ClockOffset): boolean {
    if (this.#warnedOffsetMs === undefined) return true
    const significantChangeMs = Math.max(WARNING_THRESHOLD_MS, Math.abs(this.#warnedOffsetMs) / 2)
    return Math.abs(ms - this.#warnedOffsetMs) >= significantChangeMs
  }

  #logRecovery(offset: ClockOffset): void {
    if (this.#warnedOffsetMs === undefined) return
    this.#warnedOffsetMs = undefined
    this.#hasWarnedOfSuspendedProposals = false
    const message = `the clock of this machine is correct again, according to the median of ${offset.signers} signers`
    this.#components.logger.info(message, { clockOffsetMs: Math.round(0 - offset.ms) })
  }

  #wouldBeRefused({ ms: offsetMs }: ClockOffset, observedAtMs: number): boolean {
    const othersWallMs = this.#components.clock.now().wallMs - offsetMs
    return getCoSignWindowState(observedAtMs, othersWallMs) !== 'open'
  }
}

/**
 * Computes the median offset. If the number of offsets is even, the local clock (offset 0) is added to break the tie. The
 * local clock is therefore considered wrong only if more than half of the other signers disagree with it.
 */
function computeMedianWithLocalClock(offsets: readonly number[]): number {
  const oddCountOffsets = offsets.length % 2 === 0 ? [...offsets, 0] : offsets
  const sorted = oddCountOffsets.toSorted((a, b) => a - b)
  return sorted[(sorted.length - 1) / 2] ?? 0
}

function describeOffset({ ms, signers }: ClockOffset): string {
  const direction = ms > 0 ? 'ahead of' : 'behind'
  return `the clock of this machine is ${formatDuration(Math.abs(ms))} ${direction} the median of ${signers} signers`
}

function formatDuration(ms: number): string {
  if (ms < 2 * MINUTE_MS) return `${(ms / 1_000).toFixed(1)} s`
  if (ms < 2 * HOUR_MS) return `${Math.round(ms / MINUTE_MS)} min`
  if (ms < 2 * DAY_MS) return `${Math.round(ms / HOUR_MS)} h`
  return `${Math.round(ms / DAY_MS)} days`
}
