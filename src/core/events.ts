import type { EngineEffect, EngineEvent } from './consensus/engine.ts'
import type { PriceRow, WriteOutcome } from './consensus/price-rows.ts'
import type { Emitter } from '../lib/emitter.ts'
import type { Address } from '../protocol/address.ts'
import type { Observation } from '../protocol/price.ts'
import type { Attestation, Round, StatementId } from '../protocol/statement.ts'
import type { SignedStatus } from '../protocol/status.ts'

/**
 * What happens in a node. Views, metrics and reports subscribe to it; nothing that the node does depends on them.
 *
 * - `observed`: the price source gave a price of this round
 * - `engine`: the engine handled an event, and its effects are under way
 * - `not-proposed`: this node proposes no price of a pair in a round, at least for now
 * - `row`: the table has answered for a row of this node, perhaps while the node was stopping
 * - `late-signature`: a signature came after the set of its statement had closed; once for each statement and signer
 * - `status`: a valid status; `listed`: whether its signer is in the signer set
 * - `table`: see {@link TableEvent}
 */
export type NodeActivity =
  | { readonly kind: 'observed'; readonly observation: Observation }
  | { readonly kind: 'engine'; readonly event: EngineEvent; readonly effects: readonly EngineEffect[] }
  | { readonly kind: 'not-proposed'; readonly pair: string; readonly round: Round; readonly reason: string }
  | { readonly kind: 'row'; readonly attestation: Attestation; readonly outcome: WriteOutcome }
  | { readonly kind: 'late-signature'; readonly id: StatementId; readonly signer: Address; readonly atMs: number }
  | { readonly kind: 'status'; readonly signed: SignedStatus; readonly listed: boolean }
  | { readonly kind: 'table'; readonly event: TableEvent }

export type NodeEvents = Emitter<NodeActivity>

/** A row that is known to be in the table, or to have lost its slot there. */
export interface KnownRow {
  readonly id: StatementId
  /** Undefined for a row of another node that this node has not received. */
  readonly attestation: Attestation | undefined
}

/**
 * What a node learns about its table, also about rows that others wrote:
 * - `server`: the table answered for the first time, or another server than before, so that it may have other rows
 * - `committed`: rows are in the table; each is reported once
 * - `disputed`: statements whose slots other rows hold; each is reported once
 * - `unanswered`: a write got no answer, so that its rows may be in the table or not
 */
export type TableEvent =
  | { readonly kind: 'server' }
  | { readonly kind: 'committed' | 'disputed'; readonly rows: readonly KnownRow[] }
  | { readonly kind: 'unanswered'; readonly rows: readonly PriceRow[] }
