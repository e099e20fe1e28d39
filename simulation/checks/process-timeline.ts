import type { EngineEvent } from '../../src/core/consensus/engine.ts'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import { getCollectWindowEndMs } from '../../src/core/consensus/timing.ts'
import type { Instant } from '../../src/lib/clock.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { NetworkConstants } from '../../src/protocol/network.ts'
import type { Attestation, SignatureSet, StatementId } from '../../src/protocol/statement.ts'
import { STATUS_INTERVAL_MS, type SignedStatus } from '../../src/protocol/status.ts'
import type { Invariant } from './violation.ts'

/** Clocks have fractions of microseconds, timers do not. */
const EARLY_SLACK_MS = 0.01
/** Computing takes no time in the simulation. */
const LATE_SLACK_MS = 5

interface StatementRecord {
  /** When each signature was added; monotonic clock of the process. */
  readonly seen: Map<Address, number>
  quorumAtMs: number | undefined
  atMs: number
}

/** When a process received each statement and signature, recorded independently of the engine to check its timing. */
export class ProcessTimeline {
  readonly #constants: NetworkConstants
  readonly #statements = new Map<StatementId, StatementRecord>()
  /** Committed statements, with the end of their collect window. */
  readonly #settled = new Map<StatementId, number>()
  #latestWallMs = Number.NEGATIVE_INFINITY

  constructor(constants: NetworkConstants) {
    this.#constants = constants
  }

  /**
   * Records the signatures that an event added.
   *
   * @param after - `setOf`: the signatures of a statement after the engine has handled the event
   * @returns the statement if it is new
   */
  recordEvent(
    event: EngineEvent,
    after: { readonly now: Instant; readonly setOf: (id: StatementId) => SignatureSet | undefined },
  ): StatementId | undefined {
    this.#latestWallMs = Math.max(this.#latestWallMs, after.now.wallMs)
    const id = idIn(event)
    const signatures = id === undefined ? undefined : after.setOf(id)
    if (id === undefined || signatures === undefined) return undefined
    return this.#see({ id, signatures }, after.now.monoMs) ? id : undefined
  }

  recordQuorum(id: StatementId, nowMs: number): void {
    const record = this.#statements.get(id)
    if (record !== undefined) record.quorumAtMs ??= nowMs
  }

  forget(id: StatementId): void {
    this.#statements.delete(id)
  }

  recordSettled({ id, statement }: Pick<Attestation, 'id' | 'statement'>): void {
    for (const [old, endsAtMs] of this.#settled) if (endsAtMs <= this.#latestWallMs) this.#settled.delete(old)
    this.#settled.set(id, getCollectWindowEndMs(statement.round, this.#constants.intervalMs))
  }

  /** Whether a statement was committed and its collect window is still open. */
  isSettled(id: StatementId): boolean {
    return (this.#settled.get(id) ?? Number.NEGATIVE_INFINITY) > this.#latestWallMs
  }

  /** Why the engine must not commit a row now. */
  timingFault(row: PriceRow, nowMs: number): { readonly invariant: Invariant; readonly message: string } | undefined {
    const record = this.#statements.get(row.attestation.id)
    const lastMs = this.#lastSeenMs(row)
    if (record === undefined || lastMs === undefined)
      return { invariant: 'not-before-quiet', message: 'it was never received' }
    const { quietPeriodMs } = this.#constants
    const waitedMs = nowMs - lastMs
    if (waitedMs < quietPeriodMs - EARLY_SLACK_MS) {
      return {
        invariant: 'not-before-quiet',
        message: `its last signature came ${waitedMs} ms before, the quiet period is ${quietPeriodMs} ms`,
      }
    }
    if (waitedMs > quietPeriodMs + LATE_SLACK_MS) {
      return {
        invariant: 'not-too-late',
        message: `its last signature came ${waitedMs} ms before, the quiet period is ${quietPeriodMs} ms`,
      }
    }
    const sinceQuorumMs = nowMs - (record.quorumAtMs ?? nowMs)
    if (sinceQuorumMs > 3 * quietPeriodMs + LATE_SLACK_MS) {
      return {
        invariant: 'not-too-late',
        message: `quorum was ${sinceQuorumMs} ms before, three quiet periods are ${3 * quietPeriodMs} ms`,
      }
    }
    return undefined
  }

  /** Why a row must not be written now; `unknown` if this process never collected it. */
  earlyWriteFault(row: PriceRow, nowMs: number): string | undefined {
    const lastMs = this.#lastSeenMs(row)
    if (lastMs === undefined) return 'unknown'
    const waitedMs = nowMs - lastMs
    if (waitedMs >= this.#constants.quietPeriodMs - EARLY_SLACK_MS) return undefined
    return `it is sent ${waitedMs} ms after its last signature, the quiet period is ${this.#constants.quietPeriodMs} ms`
  }

  #lastSeenMs({ attestation: { id, signatures } }: PriceRow): number | undefined {
    const seen = this.#statements.get(id)?.seen
    if (seen === undefined) return undefined
    let lastMs = Number.NEGATIVE_INFINITY
    for (const signer of signatures.keys()) {
      const atMs = seen.get(signer)
      if (atMs === undefined) return undefined
      lastMs = Math.max(lastMs, atMs)
    }
    return lastMs
  }

  #see({ id, signatures }: { readonly id: StatementId; readonly signatures: SignatureSet }, nowMs: number): boolean {
    const known = this.#statements.get(id)
    const record = known ?? { seen: new Map<Address, number>(), quorumAtMs: undefined, atMs: nowMs }
    for (const signer of signatures.keys()) if (!record.seen.has(signer)) record.seen.set(signer, nowMs)
    if (known !== undefined) return false
    this.#statements.set(id, record)
    if (this.#statements.size % SWEEP_EVERY === 0) this.#sweep(nowMs)
    return true
  }

  /** Removes statements that received only late signatures. */
  #sweep(nowMs: number): void {
    const { intervalMs, quietPeriodMs } = this.#constants
    const oldestMs = nowMs - 3 * intervalMs - 4 * quietPeriodMs
    for (const [id, { atMs, quorumAtMs }] of this.#statements) {
      if (atMs < oldestMs && quorumAtMs === undefined) this.#statements.delete(id)
    }
  }
}

const SWEEP_EVERY = 256

/** The statement that an event is about. */
function idIn(event: EngineEvent): StatementId | undefined {
  switch (event.kind) {
    case 'received':
    case 'restored':
      return event.attestation.id
    case 'pending-row':
      return event.row.attestation.id
    case 'signed':
      return event.id
    case 'refused':
    case 'outcome':
    case 'tick':
      return undefined
  }
}

/** Without a status for this long, a node may have forgotten the last one. */
const KEPT_MS = 3 * STATUS_INTERVAL_MS

interface Heard {
  readonly sequence: number
  readonly atMs: number
}

/** The statuses that a process accepted. */
export class ReceivedStatuses {
  readonly #last = new Map<Address, Heard>()

  /** @returns why the status should have been ignored; undefined if it is valid */
  take({ signer, status: { sequence } }: SignedStatus, atMs: number): string | undefined {
    const last = this.#last.get(signer)
    this.#last.set(signer, { sequence, atMs })
    if (last === undefined) return undefined
    const afterMs = atMs - last.atMs
    if (afterMs < STATUS_INTERVAL_MS / 2) return `takes a status of ${signer} ${afterMs} ms after another`
    if (afterMs >= KEPT_MS || sequence > last.sequence) return undefined
    return `takes status ${sequence} of ${signer} ${afterMs} ms after ${last.sequence}`
  }
}
