import type { Instant } from '../../lib/clock.ts'
import type { Address } from '../../protocol/address.ts'
import type { ConstantsByRound, NetworkConstants } from '../../protocol/network.ts'
import type { SignedRefusal } from '../../protocol/refusal.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type Signature,
  type SignatureSet,
  type StatementId,
  isQuorum,
} from '../../protocol/statement.ts'
import type { SignedStatement } from './equivocation.ts'
import { type LeftOutReason, type RangeRules, type RoundProposals, findLeftOutReason } from './honest-range.ts'
import type { PriceRow } from './price-rows.ts'

/** The constants of its round that decide what becomes of a statement. */
export type StatementRules = RangeRules & Pick<NetworkConstants, 'quietPeriodMs' | 'maximumSigners'>

/** The rules of a network that decide which statements are held, and what becomes of them. */
export interface EngineRules {
  readonly intervalMs: number
  /** Distinct signers whose signatures and refusals are kept in one round; Infinity where a signer set limits them. */
  readonly signersPerRound: number
  at(round: Round): StatementRules
}

/**
 * The phases of a statement. `committed`, `disputed` and `parked` are the table's answers; a statement stays in them until
 * its collect window ends, so that it is not taken for a new one.
 */
export type Phase = 'collecting' | 'quorum' | 'closed' | 'committed' | 'disputed' | 'parked' | 'expired'

/** Why a signature was not added. */
export type NotAddedReason = 'stale' | 'early' | 'settled' | 'late' | 'slot-full' | 'round-full'

/** All that is held of one statement. */
export interface StatementSnapshot extends Attestation {
  readonly phase: Phase
  /** When each signature was added, wall clock in milliseconds; restored ones are missing. */
  readonly signedAtMs: ReadonlyMap<Address, number>
  /** Signatures that came after the set had closed. */
  readonly setAside: SignatureSet
  readonly refusals: ReadonlyMap<Address, SignedRefusal>
  /** Until the row is due unless somebody signs meanwhile; undefined without a quorum, or when it is in the table. */
  readonly quietEndsInMs: number | undefined
  /** Until the set takes no more signatures; likewise. */
  readonly closesInMs: number | undefined
  /** Set if the statement has no quorum for a normal reason, in a round that has a price. */
  readonly leftOut: LeftOutReason | undefined
}

/** In an open network keys cost nothing: the first so many signers are kept in a round. */
export const MAX_OPEN_NETWORK_SIGNERS = 64

export function createEngineRules(constants: ConstantsByRound): EngineRules {
  return {
    intervalMs: constants.intervalMs,
    signersPerRound: constants.signers.open ? MAX_OPEN_NETWORK_SIGNERS : Number.POSITIVE_INFINITY,
    at: (round) => constants.at(round),
  }
}

/** Below quorum, a published statement is published again this long after the first time, milliseconds. */
export const REPEAT_AFTER_MS: readonly number[] = [5_000, 15_000, 45_000]

/** A statement as everybody but the engine uses it: for reading. */
export type StatementView = Pick<
  StatementState,
  | 'statement'
  | 'phase'
  | 'signatures'
  | 'setAside'
  | 'refusals'
  | 'roomForRefusals'
  | 'isOpen'
  | 'isSettled'
  | 'findSignedBy'
  | 'toAttestation'
  | 'snapshot'
>

interface NewStatement extends Pick<Attestation, 'id' | 'statement'> {
  readonly now: Instant
  /** The live set of all statements for the same pair and round, to which the caller adds the new one. */
  readonly siblings: ReadonlySet<StatementState>
}

/** One statement: the only place where its signatures and its phase change. */
export class StatementState {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly #rules: StatementRules
  readonly #siblings: ReadonlySet<StatementState>
  readonly #heldSinceMs: number
  readonly #signatures = new Map<Address, Signature>()
  readonly #signedAtMs = new Map<Address, number>()
  readonly #setAside = new Map<Address, Signature>()
  readonly #refusals = new Map<Address, SignedRefusal>()
  /** It was held before a restart: nobody knows since when. */
  isRestored = false
  #phase: Phase = 'collecting'
  #lastAdded: Instant
  #quorumAtMs = Number.POSITIVE_INFINITY
  #handedOut = false
  #published: { readonly firstAtMs: number; repeats: number } | undefined

  constructor(rules: StatementRules, { id, statement, now, siblings }: NewStatement) {
    this.#rules = rules
    this.#siblings = siblings
    this.id = id
    this.statement = statement
    this.#heldSinceMs = now.monoMs
    this.#lastAdded = now
  }

  get phase(): Phase {
    return this.#phase
  }

  get signatures(): SignatureSet {
    return this.#signatures
  }

  /** Signatures that came after the set had closed; they can still prove an equivocation. */
  get setAside(): SignatureSet {
    return this.#setAside
  }

  get refusals(): ReadonlyMap<Address, SignedRefusal> {
    return this.#refusals
  }

  /** Whether the set takes signatures. */
  get isOpen(): boolean {
    return this.#phase === 'collecting' || this.#phase === 'quorum'
  }

  /** At quorum, and not in the table yet. */
  get hasQuorum(): boolean {
    return this.#phase === 'quorum' || this.#phase === 'closed'
  }

  get isSettled(): boolean {
    return !this.isOpen && this.#phase !== 'closed'
  }

  /** As many refusals as there may be signatures are enough to explain a missing quorum. */
  get roomForRefusals(): number {
    return this.#rules.maximumSigners - this.#refusals.size
  }

  /** Undefined after a restart. */
  getAgeMs(now: Instant): number | undefined {
    return this.isRestored ? undefined : now.monoMs - this.#heldSinceMs
  }

  /** Adds a verified signature: to the set, or beside it when it is closed. Undefined when it is there already. */
  add(signer: Address, signature: Signature, now: Instant): 'added' | 'late' | undefined {
    if (this.findSignedBy(signer) !== undefined) return undefined
    this.#refusals.delete(signer)
    if (!this.isOpen || this.#isFull()) {
      this.#setAside.set(signer, signature)
      return 'late'
    }
    this.#signatures.set(signer, signature)
    this.#lastAdded = now
    return 'added'
  }

  recordSignatureTime(signer: Address, wallMs: number): void {
    this.#signedAtMs.set(signer, wallMs)
  }

  /** This statement with the signature of `signer`, in the set or beside it. */
  findSignedBy(signer: Address): SignedStatement | undefined {
    const signature = this.#signatures.get(signer) ?? this.#setAside.get(signer)
    return signature && { id: this.id, statement: this.statement, signature }
  }

  /** Keeps the first refusal of a signer that has not signed, while there is room; false when it is not kept. */
  addRefusal(refusal: SignedRefusal): boolean {
    const { signer } = refusal
    if (this.roomForRefusals === 0 || this.#refusals.has(signer) || this.findSignedBy(signer) !== undefined)
      return false
    this.#refusals.set(signer, refusal)
    return true
  }

  /** Moves on after signatures were added; returns the phases entered, in order. */
  advance(now: Instant): Phase[] {
    const entered: Phase[] = []
    if (this.#phase === 'collecting' && isQuorum(this.#signatures, this.statement, this.#rules.minimumSigners)) {
      this.#phase = 'quorum'
      this.#quorumAtMs = now.monoMs
      entered.push('quorum')
    }
    if (this.#phase === 'quorum' && this.#isFull()) {
      this.#phase = 'closed'
      entered.push('closed')
    }
    return entered
  }

  /** Closes the set two quiet periods after quorum, or one after the last signature; whether it has closed just now. */
  closeIfDue(now: Instant): boolean {
    if (this.#phase !== 'quorum' || now.monoMs < Math.min(this.#closesAtMs(), this.#commitAtMs())) return false
    this.#phase = 'closed'
    return true
  }

  /** Whether the row is to be written now: once, one quiet period after the last signature. */
  startCommitIfDue(now: Instant): boolean {
    if (this.#phase !== 'closed' || now.monoMs < this.#commitAtMs()) return false
    this.#handedOut = true
    return true
  }

  recordPublished(now: Instant): void {
    this.#published ??= { firstAtMs: now.monoMs, repeats: 0 }
  }

  /** The number of the repeated publication that is due now, from 1; undefined when none is. */
  startRepeatIfDue(now: Instant): number | undefined {
    if (this.#published === undefined || now.monoMs < this.#repeatAtMs()) return undefined
    this.#published.repeats += 1
    return this.#published.repeats
  }

  settle(phase: 'committed' | 'disputed' | 'parked'): void {
    this.#phase = phase
    // Others may have written it before it had a quorum here.
    this.#handedOut = true
  }

  /** A copy of what is held now. */
  toAttestation(): Attestation {
    return { id: this.id, statement: this.statement, signatures: new Map(this.#signatures) }
  }

  /** The row as it would be written now. */
  toRow(): PriceRow {
    return { attestation: this.toAttestation(), lastSignedAtMs: this.#lastAdded.wallMs }
  }

  /** A copy of all that is held now. */
  snapshot(now: Instant): StatementSnapshot {
    return {
      ...this.toAttestation(),
      phase: this.#phase,
      signedAtMs: new Map(this.#signedAtMs),
      setAside: new Map(this.#setAside),
      refusals: new Map(this.#refusals),
      quietEndsInMs: this.hasQuorum ? Math.max(0, this.#commitAtMs() - now.monoMs) : undefined,
      closesInMs: this.hasQuorum ? (this.isOpen ? Math.max(0, this.#closesAtMs() - now.monoMs) : 0) : undefined,
      leftOut: this.#findLeftOutReason(),
    }
  }

  #findLeftOutReason(): LeftOutReason | undefined {
    if (this.#phase !== 'collecting') return undefined
    const wasRefusedForPrice = [...this.#refusals.values()].some(({ refusal }) => refusal.reason === 'deviation')
    return findLeftOutReason(
      { statement: this.statement, wasRefusedForPrice },
      toProposals(this.#siblings),
      this.#rules,
    )
  }

  /** The next monotonic time at which something is due, milliseconds; Infinity when nothing is. */
  getNextDeadlineMs(): number {
    if (this.#phase === 'collecting') return this.#repeatAtMs()
    if (this.#phase === 'quorum') return Math.min(this.#closesAtMs(), this.#commitAtMs())
    return this.#handedOut ? Number.POSITIVE_INFINITY : this.#commitAtMs()
  }

  #isFull(): boolean {
    return this.#signatures.size >= this.#rules.maximumSigners
  }

  #commitAtMs(): number {
    return this.#lastAdded.monoMs + this.#rules.quietPeriodMs
  }

  #closesAtMs(): number {
    return this.#quorumAtMs + 2 * this.#rules.quietPeriodMs
  }

  #repeatAtMs(): number {
    if (this.#phase !== 'collecting' || this.#published === undefined) return Number.POSITIVE_INFINITY
    const { firstAtMs, repeats } = this.#published
    return firstAtMs + (REPEAT_AFTER_MS[repeats] ?? Number.POSITIVE_INFINITY)
  }
}

/** @param states - all statements for one pair and round */
export function toProposals(states: Iterable<StatementState>): RoundProposals {
  const all: PriceStatement[] = []
  const withQuorum: PriceStatement[] = []
  for (const { statement, hasQuorum, phase } of states) {
    all.push(statement)
    if (hasQuorum || phase === 'committed') withQuorum.push(statement)
  }
  return { all, withQuorum }
}
