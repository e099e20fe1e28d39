import { type EngineEffect, type EngineEvent, Engine } from '../../../src/core/consensus/engine.ts'
import type { Equivocation } from '../../../src/core/consensus/equivocation.ts'
import type { PriceRow, WriteOutcome } from '../../../src/core/consensus/price-rows.ts'
import type { EngineSettings, StatementSettings } from '../../../src/core/consensus/statement-state.ts'
import type { Price } from '../../../src/protocol/price.ts'
import type { RefusalReason, SignedRefusal } from '../../../src/protocol/refusal.ts'
import { ANYONE } from '../../../src/protocol/signer-set.ts'
import type { Attestation, StatementId } from '../../../src/protocol/statement.ts'
import { createKeyedHashCurve } from './keys/keyed-hash-curve.ts'
import { ManualClock } from '../manual-clock.ts'
import { INTERVAL_MS, type TestSigner, attestBy } from '../protocol/statements.ts'

/** Settings that are the same in every round. */
export type FixedSettings = StatementSettings & Omit<EngineSettings, 'at'>

/** The default settings: 10 minutes, 30 seconds, 3 to 16 signers. */
export const ENGINE_SETTINGS: FixedSettings = {
  intervalMs: INTERVAL_MS,
  quietPeriodMs: 30_000,
  minimumSigners: 3,
  maximumSigners: 16,
  maxDeviation: 10_000_000n,
  signers: ANYONE,
  signersPerRound: Number.POSITIVE_INFINITY,
  allowsStatement: () => true,
}

/** Creates the settings of an engine from {@link ENGINE_SETTINGS} and `changes`. */
export function createEngineSettings(changes: Partial<FixedSettings> = {}): EngineSettings {
  const settings = { ...ENGINE_SETTINGS, ...changes }
  return { ...settings, at: () => settings }
}

/** The engine does not verify signatures, so fake ones suffice. */
export const attestFake = attestBy(createKeyedHashCurve())

/** A refusal as a validator returns it, with an invalid signature, which the engine does not check. */
export function createSignedRefusal(
  id: StatementId,
  {
    signer,
    reason,
    ownPrice,
  }: { readonly signer: TestSigner; readonly reason: RefusalReason; readonly ownPrice?: Price },
): SignedRefusal {
  const refusal = { network: 'test-network', statement: id, reason, ownPrice, signedInstead: undefined, refusedAt: 0 }
  return { refusal, signer: signer.address, signature: new Uint8Array(65) }
}

/** An engine with its timer. All effects are recorded with their time. */
export class TestEngine {
  readonly clock = new ManualClock()
  readonly engine: Engine
  readonly effects: { readonly atMs: number; readonly effect: EngineEffect }[] = []
  /** The number of timer events. */
  wakes = 0
  readonly #startMs: number
  #cancelWake: (() => void) | undefined

  constructor(settings: Partial<FixedSettings> = {}) {
    this.engine = new Engine(createEngineSettings(settings))
    this.#startMs = this.clock.now().monoMs
  }

  /** @returns the effects, except the purely informational ones */
  handle(event: EngineEvent): EngineEffect[] {
    const effects = this.engine.handle(event, this.clock.now())
    const atMs = this.clock.now().monoMs - this.#startMs
    for (const effect of effects) this.effects.push({ atMs, effect })
    this.#cancelWake?.()
    const delayMs = this.engine.getNextTickDelayMs(this.clock.now())
    this.#cancelWake = delayMs === undefined ? undefined : this.clock.after(delayMs, () => this.#wake())
    return effects.filter(({ kind }) => kind !== 'added' && kind !== 'signature')
  }

  receive(attestation: Attestation, { reemit = false } = {}): EngineEffect[] {
    return this.handle({ kind: 'received', attestation, reemit })
  }

  /** Adds the signature of this node. */
  sign({ id, statement }: Attestation, signer: TestSigner): EngineEffect[] {
    const signature = attestFake(statement, signer).signatures.get(signer.address)
    if (signature === undefined) throw new RangeError('nothing was signed')
    return this.handle({ kind: 'signed', id, statement, signer: signer.address, signature })
  }

  settle(id: StatementId, outcome: WriteOutcome = { kind: 'written' }): EngineEffect[] {
    return this.handle({ kind: 'outcome', id, outcome })
  }

  /** Advances to `atMs` milliseconds after the start. */
  async until(atMs: number): Promise<void> {
    await this.clock.advance(this.#startMs + atMs - this.clock.now().monoMs)
  }

  /** Returns a statement's transitions with their times, for example `quorum@0`. */
  getTransitions(id: StatementId): string[] {
    return this.effects.flatMap(({ atMs, effect }) =>
      effect.kind === 'moved' && effect.id === id ? [`${effect.to}@${atMs}`] : [],
    )
  }

  /** Returns a statement's publications with attempt and time, for example `0@5000`. */
  getPublications(id: StatementId): string[] {
    return this.effects.flatMap(({ atMs, effect }) =>
      effect.kind === 'publish' && effect.id === id ? [`${effect.attempt}@${atMs}`] : [],
    )
  }

  getCommits(): { readonly atMs: number; readonly row: PriceRow }[] {
    return this.effects.flatMap(({ atMs, effect }) => (effect.kind === 'commit' ? [{ atMs, row: effect.row }] : []))
  }

  /** The effects that require a write to disk, with their times. */
  getDiskWrites(): { readonly atMs: number; readonly row: PriceRow }[] {
    return this.effects.flatMap(({ atMs, effect }) => (effect.kind === 'keep' ? [{ atMs, row: effect.row }] : []))
  }

  /** Restores a row that was pending when the node stopped. */
  restorePendingRow(attestation: Attestation, lastSignedAtMs = this.clock.now().wallMs): EngineEffect[] {
    return this.handle({ kind: 'pending-row', row: { attestation, lastSignedAtMs } })
  }

  /** The detected equivocations. */
  getEquivocations(): Equivocation[] {
    return this.effects.flatMap(({ effect }) => (effect.kind === 'equivocation' ? [effect.equivocation] : []))
  }

  /** Handles a refusal of a signer. */
  refuse(id: StatementId, signer: TestSigner, reason: RefusalReason = 'feed-down'): EngineEffect[] {
    return this.handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer, reason }) })
  }

  /** The statements that were passed to the co-sign policy. */
  getConsideredIds(): StatementId[] {
    return this.effects.flatMap(({ effect }) => (effect.kind === 'consider' ? [effect.id] : []))
  }

  #wake(): void {
    this.wakes += 1
    this.handle({ kind: 'tick' })
  }
}
