import type { PriceRow } from './consensus/price-rows.ts'
import type { Attestation, StatementId } from '../protocol/statement.ts'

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
