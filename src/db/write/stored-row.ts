import type { PriceRow } from '../../core/consensus/price-rows.ts'
import { MAX_DATE_MS, escapeUnprintable } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { fromHex } from '../../protocol/hex.ts'
import { formatPrice, isPriceParseError, parsePrice } from '../../protocol/price.ts'
import { type ListedSignature, type Round, type StatementId, listSignatures } from '../../protocol/statement.ts'

/** A row of `prices`: the whole attestation, which can be checked without trusting the database. */
export interface StoredRow extends PriceRow {
  /** When the row was written, on the clock of the database, milliseconds since the Unix epoch. */
  readonly createdAtMs: number
}

/** The rows as the arrays $2 to $10 of the statements in price-sql.ts. */
export function toRowParameters(rows: readonly PriceRow[]): readonly (readonly string[])[] {
  const column = (textOf: (row: PriceRow) => string): string[] => rows.map(textOf)
  return [
    column(({ attestation }) => attestation.id),
    column(({ attestation }) => formatPrice(attestation.statement.price)),
    column(({ attestation }) => attestation.statement.proposer),
    column(({ attestation }) => JSON.stringify(listSignatures(attestation.signatures))),
    column(({ lastSignedAtMs }) => String(Math.floor(lastSignedAtMs))),
    column(({ attestation }) => attestation.statement.pair),
    column(({ attestation }) => String(attestation.statement.round)),
    column(({ attestation }) => attestation.statement.source),
    column(({ attestation }) => String(attestation.statement.observedAt)),
  ]
}

/** The columns STORED_COLUMNS of a row; numbers come as text. */
export interface RowColumns {
  readonly id: StatementId
  readonly price: string
  readonly first_signer: Address
  readonly sign_data: readonly ListedSignature[]
  readonly lastsigned_ms: string
  readonly created_ms: string
  readonly network: string
  readonly pair: string
  readonly round: string
  readonly source: string
  readonly observed_ms: string
}

/** Undefined for a row that only a table without its constraints can have, after `onFault` was called with a sentence. */
export function parseStoredRow(record: RowColumns, onFault?: (message: string) => void): StoredRow | undefined {
  try {
    const { id, network, pair, source, first_signer: proposer } = record
    const price = parsePrice(record.price)
    const observedAt = Number(record.observed_ms)
    if (isPriceParseError(price) || observedAt !== clampToDateRange(observedAt)) throw new RangeError('no statement')
    const statement = { network, pair, price, round: Number(record.round) as Round, observedAt, source, proposer }
    const signatures = new Map(record.sign_data.map(({ signer, signature }) => [signer, fromHex(signature)]))
    return {
      attestation: { id, statement, signatures },
      // Nobody signed these: whatever they are, the price can be proved.
      lastSignedAtMs: clampToDateRange(Number(record.lastsigned_ms)),
      createdAtMs: clampToDateRange(Number(record.created_ms)),
    }
  } catch {
    onFault?.(
      `the row ${escapeUnprintable(record.id)} of the table is no price: gossip-price verify says what is false about it`,
    )
    return undefined
  }
}

/** Postgres has times beyond those of a `Date`, and infinite ones. */
function clampToDateRange(ms: number): number {
  return Math.min(MAX_DATE_MS, Math.max(-MAX_DATE_MS, ms))
}
