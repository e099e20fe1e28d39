import type { PriceRow } from './consensus/price-rows.ts'
import { RecentMap } from '../lib/recent-map.ts'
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

/** More than the table has of the last rounds, which it is asked for again and again: about two megabytes. */
const KNOWN_LIMIT = 16_384

/** Reports what a node learns about its table: each row once. */
export class TableReports {
  #onEvent: ((event: TableEvent) => void) | undefined
  readonly #known = new RecentMap<StatementId, 'committed' | 'disputed'>({ limit: KNOWN_LIMIT })

  constructor({ onEvent }: { readonly onEvent?: ((event: TableEvent) => void) | undefined }) {
    this.#onEvent = onEvent
  }

  has(id: StatementId): boolean {
    return this.#known.has(id)
  }

  /** Another server answers. */
  forget(): void {
    this.#known.clear()
    this.emit({ kind: 'server' })
  }

  report(kind: 'committed' | 'disputed', rows: readonly KnownRow[]): void {
    const news = rows.filter(({ id }) => this.#known.get(id) !== kind)
    for (const { id } of news) this.#known.set(id, kind)
    if (news.length > 0) this.emit({ kind, rows: news })
  }

  emit(event: TableEvent): void {
    this.#onEvent?.(event)
  }

  /** Nothing is reported any more. */
  stop(): void {
    this.#onEvent = undefined
  }
}
