import { InvalidDataError } from '../lib/errors.ts'
import { isObject } from '../lib/json.ts'
import { isErr } from '../lib/result.ts'
import { tryParseJson, escapeUnprintable } from '../lib/text.ts'
import { type Address, isAddress } from '../protocol/address.ts'
import { type Hex, fromHex } from '../protocol/hex.ts'
import { parsePrice } from '../protocol/price.ts'
import { type PriceProblem, type PriceRules, findInvalidFields, findPriceProblems } from '../protocol/price-rules.ts'
import { type Secp256k1, type SignatureFault, recoverSigner } from '../protocol/signature.ts'
import { type Attestation, type PriceStatement, type StatementId, isStatementId } from '../protocol/statement.ts'
import { computeStatementId } from '../protocol/typed-data.ts'
import type { ROW_CONFLICTS, RawRow, RowLocation } from './row-sql.ts'

/** Values that can be malformed. */
type RowValue = 'id' | 'price' | 'proposer' | 'network' | 'pair' | 'round' | 'source' | 'time' | 'signer' | 'signature'

/** What can be false about a row. */
export type RowProblemCode =
  | PriceProblem['code']
  | keyof typeof ROW_CONFLICTS
  | `${RowValue}-format`
  | 'wrong-id'
  | 'wrong-signer'
  | 'wrong-count'
  | 'writing-time'
  | 'unknown-network'
  | 'sign-data'
  | 'signer-order'
  | 'other-price'

/** One thing that is false about a row. */
interface RowProblem {
  readonly code: RowProblemCode
  /** In words, in one line; whatever the row holds, it moves no cursor. */
  readonly message: string
}

/** A row, and all that was found to be false about it. */
export interface InvalidRow {
  readonly row: RowLocation
  /** At least one. */
  readonly faults: readonly RowProblem[]
}

/** Whether the content of the row is not the one that its id and signatures are of, whomever a reader trusts. */
export function isTampered({ faults }: InvalidRow): boolean {
  return faults.some(({ code }) => code === 'wrong-id' || code === 'wrong-signer' || code.endsWith('-format'))
}

interface RowOptions {
  readonly curve: Secp256k1
  /** Without it a row only has to prove who signed it. */
  readonly expected?: ExpectedRules | undefined
}

/** What a reader knows about a price; undefined for one of another network. */
export type ExpectedRules = (statement: PriceStatement) => PriceRules | undefined

/** Validates rows, and returns the false ones in their order. */
export function findInvalidRows(rows: readonly RawRow[], options: RowOptions): readonly InvalidRow[] {
  return rows.flatMap((row) => {
    const faults = findRowProblems(row, options)
    const { table, place, id } = row
    return faults.length === 0 ? [] : [{ row: { table, place, id }, faults }]
  })
}

type Note = (code: RowProblemCode, message: string) => void

/**
 * All that is false about a row by itself, without trusting the types and constraints of the table: none when every signed
 * column, the id, and each signature with its signer fit together.
 *
 * Nobody signs `lastsigned_time` and `created_time`, and nothing shows that a signature was left out: neither can be
 * found out.
 */
export function findRowProblems(row: RawRow, { curve, expected }: RowOptions): readonly RowProblem[] {
  const faults: RowProblem[] = []
  const note: Note = (code, message) => faults.push({ code, message })
  const id = readId(row, note)
  const statement = readColumns(row, note)
  if (!Number.isFinite(Number.parseFloat(row.lastSignedMs ?? ''))) note('writing-time', 'lastsigned_time is no moment')
  if (row.createdFinite !== 'true') note('writing-time', 'created_time is no moment')
  const entries = readSignData(row, note)
  if (entries !== undefined) {
    faults.push(...signatureFaults(curve, entries, { id, digest: statement && computeStatementId(statement) }))
    checkSigners(entries, row, note)
  }
  if (statement === undefined) return faults
  const rules = rulesOf(row, expected?.(statement) ?? {}, note)
  const signers = entries?.map(({ signer }) => signer).filter(isAddress)
  for (const { code, message } of findPriceProblems(statement, signers, rules)) {
    // Noted above, and also for rows that have no statement.
    if (code !== 'proposer-missing') note(code, message)
  }
  return faults
}

/**
 * The attestation that a row is.
 *
 * @param row - one in which {@link findRowProblems} finds no fault
 * @throws {InvalidDataError} for another
 */
export function rowToAttestation(row: RawRow): Attestation {
  const [id, statement, entries] = [readId(row, refuse), readColumns(row, refuse), readSignData(row, refuse)]
  if (id === undefined || statement === undefined || entries === undefined) throw new InvalidDataError('no such row')
  const signatures = entries.map(({ signer, signature }) => [signer as Address, fromHex(signature)] as const)
  return { id, statement, signatures: new Map(signatures) }
}

const refuse: Note = (_, message) => {
  throw new InvalidDataError(message)
}

/** As Postgres prints a numeric with 18 decimals. */
const PRICE = /^(?:0|[1-9]\d*)\.\d{18}$/
const INTEGER = /^(?:0|[1-9]\d{0,15})$/

/** Each member of a statement: its column, and what is said about one that is invalid. */
const COLUMNS: Readonly<Record<keyof PriceStatement, readonly [keyof RawRow, RowProblemCode, string]>> = {
  price: ['price', 'price-format', 'price is not a number above 0 and below 10^18 with 18 decimals'],
  proposer: ['firstSigner', 'proposer-format', 'first_signer is no lower-case address'],
  network: ['network', 'network-format', 'network is no name of one'],
  pair: ['pair', 'pair-format', 'pair is not BASE-QUOTE'],
  round: ['round', 'round-format', 'round is no whole number from 0 to 2^53'],
  source: ['source', 'source-format', 'source is no name of one'],
  observedAt: ['observedMs', 'time-format', 'observed_time is no whole number of milliseconds since 1970'],
}

function readId({ id }: RawRow, note: Note): StatementId | undefined {
  if (id !== null && isStatementId(id)) return id
  note('id-format', `id is not 0x and 64 lower-case hexadecimal digits: ${shown(id)}`)
  return undefined
}

/** The statement in the columns; undefined when one of them cannot be part of any. */
function readColumns(row: RawRow, note: Note): PriceStatement | undefined {
  const { network, pair, source, firstSigner: proposer } = row
  const price = PRICE.test(row.price ?? '') ? parsePrice(row.price ?? '') : undefined
  const [round, observedAt] = [integer(row.round), integer(row.observedMs)]
  const members = { network, pair, price, round, observedAt, source, proposer }
  const invalid = findInvalidFields(members)
  for (const member of invalid) {
    const [column, code, expected] = COLUMNS[member]
    note(code, `${expected}: ${shown(row[column])}`)
  }
  return invalid.length === 0 ? (members as PriceStatement) : undefined
}

/** A whole number as Postgres prints it. */
function integer(text: string | null): number | undefined {
  return INTEGER.test(text ?? '') ? Number(text) : undefined
}

/** An element of sign_data whose members are texts, still to be validated. */
interface SignDataEntry {
  readonly signer: string
  readonly signature: string
}

function readSignData({ signData }: RawRow, note: Note): readonly SignDataEntry[] | undefined {
  const parsed = tryParseJson(signData ?? '')
  if (Array.isArray(parsed) && parsed.length > 0 && parsed.every(isEntry)) return parsed
  note('sign-data', `sign_data is no list of {signer, signature}: ${shown(signData)}`)
  return undefined
}

function isEntry(value: unknown): value is SignDataEntry {
  if (!isObject(value) || Object.keys(value).length !== 2) return false
  return typeof value['signer'] === 'string' && typeof value['signature'] === 'string'
}

/** What is expected of a row. The length of a round comes from the table `networks`, which may be false itself. */
function rulesOf({ intervalMs: text, network }: RawRow, rules: PriceRules, note: Note): PriceRules {
  const intervalMs = integer(text) ?? 0
  if (intervalMs > 0 && intervalMs === (rules.intervalMs ?? intervalMs)) return { ...rules, intervalMs }
  const found = text === null ? 'has no row for it' : `says ${shown(text)} milliseconds`
  const known = rules.intervalMs === undefined ? 'not known' : `${rules.intervalMs} milliseconds`
  note('unknown-network', `the interval of network ${network} is ${known}: the table networks ${found}`)
  return rules
}

/**
 * Whether each signature is by the signer beside it. They are taken for signatures over the columns or over the id,
 * whichever has more of them right, so that one false column is one fault, and the message can say where it is.
 */
function signatureFaults(
  curve: Secp256k1,
  entries: readonly SignDataEntry[],
  { id, digest }: Readonly<Record<'id' | 'digest', StatementId | undefined>>,
): readonly RowProblem[] {
  const over = (signed: Hex): readonly RowProblem[] => entries.flatMap((entry) => entryFaults(curve, entry, signed))
  const overId = id && over(id)
  if (digest === undefined || id === digest) return overId ?? []
  const overColumns = over(digest)
  if (overId === undefined) return overColumns
  const columnsHold = overColumns.length < overId.length
  let hint = ''
  if (columnsHold) hint = ', and the signatures are over the columns: the id was changed'
  if (overId.length < overColumns.length) hint = ', over which the signatures are: a signed column was changed'
  const message = `the columns have the digest ${digest}, which is not the id${hint}`
  return [{ code: 'wrong-id', message }, ...(columnsHold ? overColumns : overId)]
}

function entryFaults(curve: Secp256k1, { signer, signature }: SignDataEntry, signed: Hex): readonly RowProblem[] {
  const faults: RowProblem[] = isAddress(signer)
    ? []
    : [{ code: 'signer-format', message: `a signer is no lower-case address: ${shown(signer)}` }]
  if (!/^0x(?:[0-9a-f]{2})*$/.test(signature)) {
    const message = `the signature of ${shown(signer)} is not in lower-case hexadecimal digits: ${shown(signature)}`
    return [...faults, { code: 'signature-format', message }]
  }
  const recovered = recoverSigner(curve, { id: signed, signature: fromHex(signature) })
  if (isErr(recovered)) {
    const message = `the signature of ${shown(signer)} ${SIGNATURE_FAULTS[recovered.error]}`
    return [...faults, { code: 'signature-format', message }]
  }
  if (recovered.signer === signer || !isAddress(signer)) return faults
  return [{ code: 'wrong-signer', message: `the signature of ${signer} is not by it, but by ${recovered.signer}` }]
}

/** The signers together: each once, in order, so many as the row says, the proposer among them. */
function checkSigners(entries: readonly SignDataEntry[], row: RawRow, note: Note): void {
  for (const [index, { signer }] of entries.entries()) {
    const before = entries[index - 1]?.signer
    if (before === undefined || before < signer) continue
    const problem = before === signer ? 'is there twice' : 'is not in ascending order'
    note('signer-order', `signer ${shown(signer)} ${problem}`)
  }
  if (!entries.some(({ signer }) => signer === row.firstSigner)) {
    note('proposer-missing', `first_signer ${shown(row.firstSigner)} is not among the signers`)
  }
  if (row.signerCount !== `${entries.length}`) {
    note('wrong-count', `signer_count is ${shown(row.signerCount)}, and sign_data has ${entries.length}`)
  }
}

const SIGNATURE_FAULTS: Readonly<Record<SignatureFault | 'unrecoverable', string>> = {
  'signature-length': 'is not of 65 bytes',
  'signature-v': 'ends with a v that is neither 27 nor 28',
  'signature-range': 'has an r or s that is out of range',
  'high-s': 'has its s in the upper half of the order, so that it is a copy of another spelling',
  unrecoverable: 'is one that no key can make',
}

const LONGEST_SHOWN = 80

/** A value of a column, for a sentence: quoted, cut, and without anything that a terminal would obey. */
function shown(value: unknown): string {
  if (value === null || value === undefined) return 'NULL'
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const cut = text.length > LONGEST_SHOWN ? `${text.slice(0, LONGEST_SHOWN)}…` : text
  return escapeUnprintable(JSON.stringify(cut))
}
