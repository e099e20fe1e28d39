import type { EngineEvent } from '../../src/core/consensus/engine.ts'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import { getCollectWindowEndMs } from '../../src/core/consensus/timing.ts'
import type { Instant } from '../../src/lib/clock.ts'
import type { Err } from '../../src/lib/result.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { NetworkSettings, SettingsByRound } from '../../src/protocol/network.ts'
import type { Attestation, SignatureSet, StatementId } from '../../src/protocol/statement.ts'
import type { Invariant } from './violation.ts'

/** Timers are rounded to whole microseconds but clocks are not, so a timer can seem to fire slightly early. */
const EARLY_TOLERANCE_MS = 0.01
/** Computation takes no virtual time, so a commit may only be this much late. */
const LATE_TOLERANCE_MS = 5
/** However many late signatures arrive, a row must be committed within this many quiet periods after its quorum. */
const MAX_QUIET_PERIODS = 3
/** Old statements are pruned whenever the number of tracked statements reaches a multiple of this. */
const PRUNE_PERIOD = 256

/** When a process saw a statement, each of its signatures, and its quorum, on the process's monotonic clock. */
interface StatementTimes {
  readonly firstSeenMs: number
  /** The settings of the statement's round when the process first saw it. */
  readonly settings: NetworkSettings
  readonly signatureTimesMs: Map<Address, number>
  quorumMs: number | undefined
}

/**
 * Records when one process received each statement and each signature. It does so independently of the consensus
 * engine, so that it can check the engine's timing: a row must be committed exactly one quiet period after its last
 * signature.
 */
export class ProcessTimeline {
  readonly #settings: SettingsByRound
  readonly #statements = new Map<StatementId, StatementTimes>()
  /** For each statement that reached the database, the wall-clock time until which its round accepts signatures. */
  readonly #collectWindowEndsMs = new Map<StatementId, number>()
  /** The latest time that the wall clock has shown. It differs from the current time after the clock jumps back. */
  #latestWallMs = Number.NEGATIVE_INFINITY
  /** When the process restored its waiting rows. The quiet period of those that it has left on disk began then too. */
  #restoredAtMs: number | undefined

  constructor(settings: SettingsByRound) {
    this.#settings = settings
  }

  /**
   * Records the signatures that an engine event added.
   *
   * @param findSignatures - returns the signatures of an uncommitted statement, after the engine has handled the event
   * @returns the id of the event's statement, if that statement is new to this process
   */
  recordEvent(
    event: EngineEvent,
    now: Instant,
    findSignatures: (id: StatementId) => SignatureSet | undefined,
  ): StatementId | undefined {
    this.#latestWallMs = Math.max(this.#latestWallMs, now.wallMs)
    if (event.kind === 'pending-row') this.#restoredAtMs ??= now.monoMs
    const subject = findStatement(event)
    if (subject === undefined) return undefined
    const { id, statement } = subject
    const signatures = findSignatures(id)
    if (signatures === undefined) return undefined

    const knownTimes = this.#statements.get(id)
    const settings = this.#settings.at(statement.round)
    const times = knownTimes ?? { firstSeenMs: now.monoMs, settings, signatureTimesMs: new Map(), quorumMs: undefined }
    recordNewSignatures(times, signatures, now.monoMs)
    if (knownTimes !== undefined) return undefined

    this.#statements.set(id, times)
    if (this.#statements.size % PRUNE_PERIOD === 0) this.#prune(now.monoMs, settings)
    return id
  }

  /** Records that a change has cost a statement its quorum. The late signatures that it had set aside count from now on. */
  recordReopened({ id, signatures }: Attestation, nowMs: number): void {
    const times = this.#statements.get(id)
    if (times !== undefined) recordNewSignatures(times, signatures, nowMs)
  }

  recordQuorum(id: StatementId, nowMs: number): void {
    const times = this.#statements.get(id)
    if (times !== undefined) times.quorumMs ??= nowMs
  }

  /** Records that the database has confirmed a statement, either as a row or as disputed. */
  recordSettled({ id, statement }: Pick<Attestation, 'id' | 'statement'>): void {
    for (const [settledId, untilMs] of this.#collectWindowEndsMs) {
      if (untilMs <= this.#latestWallMs) this.#collectWindowEndsMs.delete(settledId)
    }
    this.#collectWindowEndsMs.set(id, getCollectWindowEndMs(statement.round, this.#settings.intervalMs))
  }

  forget(id: StatementId): void {
    this.#statements.delete(id)
  }

  /** Returns true if the database has confirmed the statement, and its round still accepts signatures. */
  isSettled(id: StatementId): boolean {
    const untilMs = this.#collectWindowEndsMs.get(id)
    return untilMs !== undefined && untilMs > this.#latestWallMs
  }

  /** Checks that the engine commits a row neither too early nor too late. */
  validateCommitTime(row: PriceRow, nowMs: number): (Err & { readonly invariant: Invariant }) | undefined {
    const times = this.#statements.get(row.attestation.id)
    const lastSignatureMs = this.#findLastSignatureMs(row)
    if (times === undefined || lastSignatureMs === undefined) {
      return { invariant: 'not-before-quiet', error: 'committed without having been received' }
    }

    const quietPeriodMs = this.#getQuietPeriodMs(row)
    // A change that the process learns of late can give a statement its quorum at any time.
    const hasSameSettings = times.settings === this.#settings.at(row.attestation.statement.round)
    const waitedMs = nowMs - lastSignatureMs
    const isEarly = waitedMs < quietPeriodMs - EARLY_TOLERANCE_MS
    const isLate = hasSameSettings && waitedMs > quietPeriodMs + LATE_TOLERANCE_MS
    if (isEarly || isLate) {
      return {
        invariant: isEarly ? 'not-before-quiet' : 'not-too-late',
        error: `committed ${waitedMs} ms after its last signature, but the quiet period is ${quietPeriodMs} ms`,
      }
    }

    const sinceQuorumMs = nowMs - (times.quorumMs ?? nowMs)
    const limitMs = MAX_QUIET_PERIODS * quietPeriodMs
    if (hasSameSettings && sinceQuorumMs > limitMs + LATE_TOLERANCE_MS) {
      const error = `committed ${sinceQuorumMs} ms after reaching a quorum, but the limit is ${limitMs} ms`
      return { invariant: 'not-too-late', error }
    }
    return undefined
  }

  /** Checks that a row is not sent to the database before its quiet period is over. */
  validateWriteTime(row: PriceRow, nowMs: number, { isOnDisk }: { readonly isOnDisk: boolean }): Err | undefined {
    const isFromBacklog = isOnDisk && !this.#statements.has(row.attestation.id)
    const lastSignatureMs = isFromBacklog ? this.#restoredAtMs : this.#findLastSignatureMs(row)
    if (lastSignatureMs === undefined) return { error: 'written by a process that never collected it' }

    const quietPeriodMs = this.#getQuietPeriodMs(row)
    const waitedMs = nowMs - lastSignatureMs
    if (waitedMs >= quietPeriodMs - EARLY_TOLERANCE_MS) return undefined
    return { error: `written ${waitedMs} ms after its last signature, but the quiet period is ${quietPeriodMs} ms` }
  }

  /** If the quiet period has changed while the process held the statement, the shorter one is enough. */
  #getQuietPeriodMs({ attestation: { id, statement } }: PriceRow): number {
    const earlierMs = this.#statements.get(id)?.settings.quietPeriodMs ?? Infinity
    return Math.min(earlierMs, this.#settings.at(statement.round).quietPeriodMs)
  }

  /** Returns undefined if the process never received one of the row's signatures. */
  #findLastSignatureMs({ attestation: { id, signatures } }: PriceRow): number | undefined {
    const times = this.#statements.get(id)
    if (times === undefined) return undefined

    let lastMs = Number.NEGATIVE_INFINITY
    for (const signer of signatures.keys()) {
      const receivedMs = times.signatureTimesMs.get(signer)
      if (receivedMs === undefined) return undefined
      lastMs = Math.max(lastMs, receivedMs)
    }
    return lastMs
  }

  /** Removes old statements that never reached a quorum, such as those for which only late signatures arrived. */
  #prune(nowMs: number, { intervalMs, quietPeriodMs }: NetworkSettings): void {
    // The cutoff is generous, so that no statement that is still collecting signatures is removed.
    const cutoffMs = nowMs - 3 * intervalMs - 4 * quietPeriodMs
    for (const [id, { firstSeenMs, quorumMs }] of this.#statements) {
      if (firstSeenMs < cutoffMs && quorumMs === undefined) this.#statements.delete(id)
    }
  }
}

function recordNewSignatures({ signatureTimesMs }: StatementTimes, signatures: SignatureSet, nowMs: number): void {
  for (const signer of signatures.keys()) {
    if (!signatureTimesMs.has(signer)) signatureTimesMs.set(signer, nowMs)
  }
}

/** Returns the statement to which an event may add signatures. */
function findStatement(event: EngineEvent): Pick<Attestation, 'id' | 'statement'> | undefined {
  switch (event.kind) {
    case 'received':
    case 'restored':
      return event.attestation
    case 'pending-row':
      return event.row.attestation
    case 'signed':
      return event
    case 'refused':
    case 'outcome':
    case 'unloaded':
    case 'tick':
      return undefined
  }
}
