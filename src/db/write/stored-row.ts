import type { PriceRow } from '../../core/consensus/price-rows.ts'
import { MAX_DATE_MS } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { fromHex } from '../../protocol/hex.ts'
import { formatPrice, isPriceParseError, parsePrice } from '../../protocol/price.ts'
import { type ListedSignature, type Round, type StatementId, listSignatures } from '../../protocol/statement.ts'

/** A row of the table `prices`. It contains the statement and its signatures, so it can be verified without trusting the database. */
export interface StoredRow extends PriceRow {
  /** When the row was written, as a Unix timestamp on the database's clock. */
  readonly createdAtMs: number
}

/** Converts rows to one array per column, which the insert statements in price-sql.ts take as the parameters $2 to $10. */
export function toRowParameters(rows: readonly PriceRow[]): readonly (readonly string[])[] {
  return [
    rows.map(({ attestation }) => attestation.id),
    rows.map(({ attestation }) => formatPrice(attestation.statement.price)),
    rows.map(({ attestation }) => attestation.statement.proposer),
    rows.map(({ attestation }) => JSON.stringify(listSignatures(attestation.signatures))),
    rows.map(({ lastSignedAtMs }) => String(Math.floor(lastSignedAtMs))),
    rows.map(({ attestation }) => attestation.statement.pair),
    rows.map(({ attestation }) => String(attestation.statement.round)),
    rows.map(({ attestation }) => attestation.statement.source),
    rows.map(({ attestation }) => String(attestation.statement.observedAt)),
  ]
}

/** The result of selecting `STORED_COLUMNS`. `pg` returns bigint and numeric values as strings. */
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

/** Parses a row from the database. Returns undefined if it is malformed, which is only possible if the constraints were dropped. */
export function parseStoredRow(record: RowColumns): StoredRow | undefined {
  try {
    const { id, network, pair, source, first_signer: proposer } = record
    const price = parsePrice(record.price)
    const observedAt = Number(record.observed_ms)
    const isValidTime = observedAt === clampToDateRange(observedAt)
    if (isPriceParseError(price) || !isValidTime) return undefined

    const statement = { network, pair, price, round: Number(record.round) as Round, observedAt, source, proposer }
    const signatures = new Map(record.sign_data.map(({ signer, signature }) => [signer, fromHex(signature)]))
    return {
      attestation: { id, statement, signatures },
      // These two times aren't signed, so the price can be proven even if they are out of range.
      lastSignedAtMs: clampToDateRange(Number(record.lastsigned_ms)),
      createdAtMs: clampToDateRange(Number(record.created_ms)),
    }
  } catch {
    // `sign_data` is not a list of signatures.
    return undefined
  }
}

/** Postgres supports a wider range of times than `Date`, including infinite ones. */
function clampToDateRange(ms: number): number {
  return Math.min(MAX_DATE_MS, Math.max(-MAX_DATE_MS, ms))
}
