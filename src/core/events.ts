import type { Emitter } from '../lib/emitter.ts'
import type { Address } from '../protocol/address.ts'
import type { Observation } from '../protocol/price.ts'
import type { Attestation, Round, StatementId } from '../protocol/statement.ts'
import type { SignedStatus } from '../protocol/status.ts'
import type { EngineEffect, EngineEvent } from './consensus/engine.ts'
import type { PriceRow, WriteOutcome } from './consensus/price-rows.ts'
import type { HoldReason } from './consensus/proposal-hold.ts'

/** An event that a node emits. Views, metrics and logs subscribe to these events, and the core never depends on them. */
export type NodeActivity =
  /** The price source returned a price for the current round. */
  | { readonly kind: 'observed'; readonly observation: Observation }
  /** The engine handled an event, and its effects have been started. */
  | { readonly kind: 'engine'; readonly event: EngineEvent; readonly effects: readonly EngineEffect[] }
  /** This node could not propose a price for a pair. It may still succeed later in the round. */
  | { readonly kind: 'not-proposed'; readonly pair: string; readonly round: Round; readonly reason: string }
  /** This node is holding a proposal of the round. A `not-proposed` event follows. */
  | { readonly kind: 'proposal-held'; readonly round: Round; readonly reason: HoldReason }
  /** The database reported the outcome for a row that this node was waiting to write. This can happen during shutdown. */
  | { readonly kind: 'row'; readonly attestation: Attestation; readonly outcome: WriteOutcome }
  /** A signature arrived after its statement had closed. Emitted once per statement and signer. */
  | { readonly kind: 'late-signature'; readonly id: StatementId; readonly signer: Address }
  /** A valid status arrived. `listed` is true if its signer is in the network's signer set. */
  | { readonly kind: 'status'; readonly signed: SignedStatus; readonly listed: boolean }
  | { readonly kind: 'table'; readonly event: TableEvent }

export type NodeEvents = Emitter<NodeActivity>

/**
 * A statement that is known to be stored in the database. It is either *committed* to the table `prices`, or *disputed*: a
 * different statement already occupied its slot there, so it was stored in the table `equivocations` instead.
 */
export interface KnownRow {
  readonly id: StatementId
  /** Undefined if another node wrote the row and this node never received its statement. */
  readonly attestation: Attestation | undefined
}

/** What a node learns about its database table, including rows that other nodes wrote. */
export type TableEvent =
  /**
   * Anything that the node has cached about the table must be read again. Emitted after the database's first response, and
   * whenever the database may have lost rows, for example in a failover.
   */
  | { readonly kind: 'invalidated' }
  /** These statements are now known to be committed or disputed (see {@link KnownRow}). Each is reported once. */
  | { readonly kind: 'committed' | 'disputed'; readonly rows: readonly KnownRow[] }
  /** A write got no response, so its rows may or may not be in the table. */
  | { readonly kind: 'unanswered'; readonly rows: readonly PriceRow[] }
