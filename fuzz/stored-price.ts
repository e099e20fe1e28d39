import { isDeepStrictEqual } from 'node:util'
import { type RowColumns, type StoredRow, toRowParameters, parseStoredRow } from '../src/db/write/stored-row.ts'
import { attest, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { type Target, bytesOf, rule, textOf } from './target.ts'

/** Rows of a database without constraints: only the types of the columns are correct. */
export const storedRows: Target = {
  name: 'stored-price',
  about: 'rows of the table of prices',
  form: 'json',
  words: ['"0x"', '"signer"', '"signature"', '[]', '0x00', '0xAB', 'sign_data', 'price', 'round', '1b', '.000'],
  seeds: () => {
    const [alice, ...others] = testSigners(4)
    return others.map((_, count) => {
      const one = attest(
        statement({ observedAt: Date.UTC(2025, 1, count + 1) }),
        ...(alice ? [alice] : []),
        ...others.slice(0, count),
      )
      return bytesOf(
        JSON.stringify(recordOf(toRowParameters([{ attestation: one, lastSignedAtMs: 1_735_689_600_123.5 }]))),
      )
    })
  },
  open: () => (input) => {
    const record = readRecord(textOf(input))
    if (record === undefined) return 'no row'
    const stored = parseStoredRow(record)
    if (stored === undefined) return 'refused'
    const again = parseStoredRow({
      ...recordOf(toRowParameters([stored])),
      created_ms: record.created_ms,
      network: record.network,
    })
    rule(
      again !== undefined && isDeepStrictEqual(sorted(again), sorted(stored)),
      'reading the written row returns the same',
    )
    return 'a price'
  },
}

function sorted(stored: StoredRow): unknown {
  const signatures = [...stored.attestation.signatures].toSorted(([a], [b]) => (a < b ? -1 : 1))
  return { ...stored, attestation: { ...stored.attestation, signatures } }
}

/** The row that is written with these query parameters. */
function recordOf(columns: readonly (readonly string[])[]): RowColumns {
  const [id, price, firstSigner, signData, lastSigned, pair, round, source, observed] = columns.map(
    ([cell = '']) => cell,
  )
  return {
    id,
    price,
    first_signer: firstSigner,
    sign_data: JSON.parse(signData ?? '[]'),
    lastsigned_ms: lastSigned,
    created_ms: '0',
    network: statement().network,
    pair,
    round,
    source,
    observed_ms: observed,
  } as RowColumns
}

/** Parses a row; undefined if a column has the wrong type. */
function readRecord(text: string): RowColumns | undefined {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    return undefined
  }
  if (!isRecord(parsed)) return undefined
  const texts = ['id', 'price', 'first_signer', 'network', 'pair', 'source'].every(
    (name) => typeof parsed[name] === 'string',
  )
  const numbers = ['round', 'observed_ms', 'created_ms', 'lastsigned_ms'].every((name) => {
    const cell = parsed[name]
    return typeof cell === 'string' && /^-?\d{1,15}$/.test(cell) && cell !== '-0'
  })
  const data = parsed['sign_data']
  const signatures =
    Array.isArray(data) &&
    data.every((one) => isRecord(one) && typeof one['signer'] === 'string' && typeof one['signature'] === 'string')
  return texts && numbers && signatures ? (parsed as unknown as RowColumns) : undefined
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
