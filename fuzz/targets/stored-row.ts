import { isDeepStrictEqual } from 'node:util'
import * as v from 'valibot'
import { type RowColumns, type StoredRow, toRowParameters, parseStoredRow } from '../../src/db/write/stored-row.ts'
import { tryParseJson } from '../../src/lib/text.ts'
import { attest, statement, testSigners } from '../../test/helpers/protocol/statements.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

/** The pg driver returns 64-bit integers as strings. */
const IntegerColumn = v.pipe(v.string(), v.regex(/^-?\d{1,15}$/), v.notValue('-0'))

/** What the column types guarantee about a row, even in a table without any constraints. */
const RowSchema = v.object({
  id: v.string(),
  price: v.string(),
  first_signer: v.string(),
  network: v.string(),
  pair: v.string(),
  source: v.string(),
  round: IntegerColumn,
  observed_ms: IntegerColumn,
  created_ms: IntegerColumn,
  lastsigned_ms: IntegerColumn,
  sign_data: v.array(v.object({ signer: v.string(), signature: v.string() })),
})

/** Rows of the `prices` table, written as JSON, from a database whose constraints have been removed. */
export const storedRows: Target = {
  name: 'stored-price',
  description: 'rows of the prices table',
  format: 'json',
  words: ['"0x"', '"signer"', '"signature"', '[]', '0x00', '0xAB', 'sign_data', 'price', 'round', '1b', '.000'],
  seeds: () =>
    [1, 2, 3].map((signerCount) => {
      const attestation = attest(statement({ observedAt: Date.UTC(2025, 1, signerCount) }), ...testSigners(signerCount))
      const columns = toColumns({ attestation, lastSignedAtMs: 1_735_689_600_123.5 })
      return encodeUtf8(JSON.stringify(columns))
    }),
  createDecoder: () => (input) => {
    const json = tryParseJson(decodeUtf8(input))
    if (!v.is(RowSchema, json)) return 'not a row'
    const row = parseStoredRow(json as unknown as RowColumns)
    if (row === undefined) return 'rejected'

    const reparsed = parseStoredRow({ ...toColumns(row), created_ms: json.created_ms, network: json.network })
    const isUnchanged = reparsed !== undefined && isDeepStrictEqual(sortSignatures(reparsed), sortSignatures(row))
    assertRule(isUnchanged, 'the row survives a round trip')
    return 'valid'
  },
}

function sortSignatures(row: StoredRow): unknown {
  const signatures = [...row.attestation.signatures].toSorted(([a], [b]) => (a < b ? -1 : 1))
  return { ...row, attestation: { ...row.attestation, signatures } }
}

/** Returns the columns that a query would read after the row has been written. */
function toColumns(row: Pick<StoredRow, 'attestation' | 'lastSignedAtMs'>): RowColumns {
  // Each query parameter is an array with one value per row, and there is only one row here.
  const values = toRowParameters([row]).map(([value = '']) => value)
  const [id, price, firstSigner, signData, lastSignedMs, pair, round, source, observedMs] = values
  return {
    id,
    price,
    first_signer: firstSigner,
    sign_data: JSON.parse(signData ?? '[]'),
    lastsigned_ms: lastSignedMs,
    created_ms: '0',
    network: statement().network,
    pair,
    round,
    source,
    observed_ms: observedMs,
  } as RowColumns
}
