/** Validates a single row of the table `prices` or `equivocations`, without trusting the table's column types or constraints. */
import * as v from 'valibot'
import { InvalidDataError } from '../../lib/errors.ts'
import { isObject } from '../../lib/json.ts'
import { isErr } from '../../lib/result.ts'
import { escapeUnprintable, tryParseJson } from '../../lib/text.ts'
import { type Address, isAddress } from '../../protocol/address.ts'
import { type Hex, fromHex } from '../../protocol/hex.ts'
import {
  ANY_SIGNER_RULES,
  type PriceProblem,
  type PriceRules,
  type PriceRulesLookup,
  findInvalidFields,
} from '../../protocol/price-rules.ts'
import { parsePrice } from '../../protocol/price.ts'
import { type RowPolicy, findBrokenRules } from '../../protocol/row-validity.ts'
import { type Secp256k1, type SignatureError, recoverSigner } from '../../protocol/signature.ts'
import { type Attestation, type PriceStatement, type StatementId, isStatementId } from '../../protocol/statement.ts'
import { computeStatementId } from '../../protocol/typed-data.ts'
import type { RawRow, RowLocation } from '../write/raw-row.ts'
import type { ROW_CONFLICTS } from './row-sql.ts'

/** The values in a row that can be malformed. */
type RowValue = 'id' | 'price' | 'proposer' | 'network' | 'pair' | 'round' | 'source' | 'time' | 'signer' | 'signature'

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

interface RowProblem {
  readonly code: RowProblemCode
  /** A one-line description. Values from the row are escaped, so it is safe to print to a terminal. */
  readonly message: string
}

export interface InvalidRow {
  readonly row: RowLocation
  /** The row's problems, of which there is at least one. The field has this name in the output of `verify --json` too. */
  readonly faults: readonly RowProblem[]
}

export interface RowOptions {
  readonly curve: Secp256k1
  /** A table can hold several networks. A row of one that has no rules only has to be consistent and correctly signed. */
  readonly expected: PriceRulesLookup
  /** Defaults to `none`. */
  readonly extraSignatures?: RowPolicy['extraSignatures']
  /** Looks up {@link RowPolicy.acceptedSigners}. It is only called for a row that would otherwise be invalid. */
  readonly findAcceptedSigners?: (row: RawRow) => RowPolicy['acceptedSigners']
}

type ReportProblem = (code: RowProblemCode, message: string) => void

/** Returns whether a row's content differs from what its id and signatures cover. That doesn't depend on who is trusted. */
export function isTampered({ faults }: InvalidRow): boolean {
  return faults.some(({ code }) => code === 'wrong-id' || code === 'wrong-signer' || code.endsWith('-format'))
}

/** Returns whether a row would be valid if all its signers were trusted. The list of signers may then be what is wrong. */
export function hasOnlyUnlistedSigners({ faults }: InvalidRow): boolean {
  // Leaving out the unlisted signers can also leave the row without a quorum.
  const causes = faults.filter(({ code }) => code !== 'below-threshold')
  return causes.length > 0 && causes.every(({ code }) => code === 'signer-not-allowed')
}

/** Returns whether a row would be valid with a lower quorum. */
export function hasOnlyTooFewSigners({ faults }: InvalidRow): boolean {
  return faults.every(({ code }) => code === 'below-threshold')
}

/** Validates rows, and returns the invalid ones in the same order. */
export function findInvalidRows(rows: readonly RawRow[], options: RowOptions): readonly InvalidRow[] {
  const invalidRows: InvalidRow[] = []
  for (const row of rows) {
    const problems = findRowProblems(row, options)
    const { table, place, id } = row
    if (problems.length > 0) invalidRows.push({ row: { table, place, id }, faults: problems })
  }
  return invalidRows
}

/**
 * Returns every problem that can be found in a row without looking at other rows. A row has no problems if its signed columns,
 * its id, its signatures and their signers all match.
 *
 * Some changes can't be detected: `lastsigned_time` and `created_time` are not signed, and nothing shows that a signature was
 * removed.
 */
export function findRowProblems(row: RawRow, options: RowOptions): readonly RowProblem[] {
  const { curve, expected, extraSignatures = 'none', findAcceptedSigners } = options
  const problems: RowProblem[] = []
  const report: ReportProblem = (code, message) => problems.push({ code, message })

  const id = parseId(row, report)
  const statement = parseStatementColumns(row, report)
  checkUnsignedTimes(row, report)

  const entries = parseSignData(row, report)
  if (entries !== undefined) {
    const digest = statement && computeStatementId(statement)
    problems.push(...findSignatureProblems(curve, entries, id, digest))
    checkSignerList(entries, row, report)
  }
  if (statement === undefined) return problems

  const rules = applyTableInterval(row, expected(statement) ?? ANY_SIGNER_RULES, report)
  const signers = entries?.map(({ signer }) => signer).filter(isAddress)
  let brokenRules = findBrokenRules(statement, signers, rules, { extraSignatures })
  if (brokenRules.length > 0 && findAcceptedSigners !== undefined) {
    const acceptedSigners = findAcceptedSigners(row)
    brokenRules = findBrokenRules(statement, signers, rules, { extraSignatures, acceptedSigners })
  }
  for (const { code, message } of brokenRules) {
    // `checkSignerList` has already reported this problem, because it also applies to rows whose statement is malformed.
    if (code !== 'proposer-missing') report(code, message)
  }
  return problems
}

/**
 * Converts a valid row to an attestation. It does not verify the signatures again.
 *
 * @param row - a row in which {@link findRowProblems} found no problems
 * @throws {InvalidDataError} if the row is malformed
 */
export function rowToAttestation(row: RawRow): Attestation {
  const id = parseId(row, throwProblem)
  const statement = parseStatementColumns(row, throwProblem)
  const entries = parseSignData(row, throwProblem)
  if (id === undefined || statement === undefined || entries === undefined) {
    throw new InvalidDataError('the row is malformed')
  }

  const signatures = new Map(entries.map(({ signer, signature }) => [signer as Address, fromHex(signature)]))
  return { id, statement, signatures }
}

function throwProblem(_code: RowProblemCode, message: string): never {
  throw new InvalidDataError(message)
}

// These patterns accept only the way in which Postgres prints the intended column types.
const PRICE_PATTERN = /^(?:0|[1-9]\d*)\.\d{18}$/
const INTEGER_PATTERN = /^(?:0|[1-9]\d{0,15})$/

interface StatementColumn extends RowProblem {
  readonly column: keyof RawRow
}

/** For each field of a statement: the column that stores it, and the problem to report if that column is malformed. */
const STATEMENT_COLUMNS: Readonly<Record<keyof PriceStatement, StatementColumn>> = {
  price: {
    column: 'price',
    code: 'price-format',
    message: 'price is not a number above 0 and below 10^18 with 18 decimals',
  },
  proposer: { column: 'firstSigner', code: 'proposer-format', message: 'first_signer is not a lowercase address' },
  network: { column: 'network', code: 'network-format', message: 'network is not a valid name' },
  pair: { column: 'pair', code: 'pair-format', message: 'pair is not BASE-QUOTE' },
  round: { column: 'round', code: 'round-format', message: 'round is not an integer from 0 to 2^53' },
  source: { column: 'source', code: 'source-format', message: 'source is not a valid name' },
  observedAt: {
    column: 'observedMs',
    code: 'time-format',
    message: 'observed_time is not a whole number of milliseconds since 1970',
  },
}

function parseId({ id }: RawRow, report: ReportProblem): StatementId | undefined {
  if (id !== null && isStatementId(id)) return id
  report('id-format', `id is not 0x and 64 lowercase hexadecimal digits: ${quoteValue(id)}`)
  return undefined
}

/** Returns the statement that a row's columns describe, or undefined if any of those columns is malformed. */
function parseStatementColumns(row: RawRow, report: ReportProblem): PriceStatement | undefined {
  const priceText = row.price ?? ''
  const fields = {
    network: row.network,
    pair: row.pair,
    price: PRICE_PATTERN.test(priceText) ? parsePrice(priceText) : undefined,
    round: parseInteger(row.round),
    observedAt: parseInteger(row.observedMs),
    source: row.source,
    proposer: row.firstSigner,
  }

  const invalidFields = findInvalidFields(fields)
  for (const field of invalidFields) {
    const { column, code, message } = STATEMENT_COLUMNS[field]
    report(code, `${message}: ${quoteValue(row[column])}`)
  }
  return invalidFields.length === 0 ? (fields as PriceStatement) : undefined
}

function parseInteger(text: string | null): number | undefined {
  return INTEGER_PATTERN.test(text ?? '') ? Number(text) : undefined
}

/** These times are not signed, so all that can be checked is that they are neither null nor infinite. */
function checkUnsignedTimes({ lastSignedMs, createdFinite }: RawRow, report: ReportProblem): void {
  const isLastSignedFinite = Number.isFinite(Number.parseFloat(lastSignedMs ?? ''))
  if (!isLastSignedFinite) report('writing-time', 'lastsigned_time is not a valid timestamp')
  if (createdFinite !== 'true') report('writing-time', 'created_time is not a valid timestamp')
}

const SignDataEntrySchema = v.pipe(
  // `v.strictObject` would overlook an extra key that every object inherits, such as `constructor`.
  v.custom<object>((entry) => isObject(entry) && Object.keys(entry).length === 2),
  v.object({ signer: v.string(), signature: v.string() }),
)
const SignDataSchema = v.pipe(v.array(SignDataEntrySchema), v.nonEmpty())

/** An element of the column `sign_data`. Its two strings have not been validated. */
type SignDataEntry = v.InferOutput<typeof SignDataEntrySchema>

function parseSignData({ signData }: RawRow, report: ReportProblem): readonly SignDataEntry[] | undefined {
  const result = v.safeParse(SignDataSchema, tryParseJson(signData ?? ''))
  if (result.success) return result.output
  report('sign-data', `sign_data is not a list of {signer, signature}: ${quoteValue(signData)}`)
  return undefined
}

/** Adds the round length from the table `networks` to the rules. A missing or wrong value is reported instead. */
function applyTableInterval(row: RawRow, rules: PriceRules, report: ReportProblem): PriceRules {
  const tableIntervalMs = parseInteger(row.intervalMs) ?? 0
  const matchesRules = rules.intervalMs === undefined || rules.intervalMs === tableIntervalMs
  if (tableIntervalMs > 0 && matchesRules) return { ...rules, intervalMs: tableIntervalMs }

  const expected = rules.intervalMs === undefined ? 'not known' : `${rules.intervalMs} milliseconds`
  const stored = row.intervalMs === null ? 'no row for it' : `an interval of ${quoteValue(row.intervalMs)} milliseconds`
  const conjunction = rules.intervalMs === undefined ? 'because' : 'but'
  report(
    'unknown-network',
    `the interval of network ${row.network} is ${expected}, ${conjunction} the "networks" table has ${stored}`,
  )
  return rules
}

/**
 * Verifies that each signature was made by the signer that is listed with it.
 *
 * If the id doesn't match the other columns, the signatures are verified twice: against the id, and against the hash of those
 * columns. The result with fewer problems is used. One changed column then causes just one problem, whose message tells whether
 * the id or another column was changed.
 *
 * @param id - the row's id, or undefined if that is malformed
 * @param digest - the id that follows from the row's other columns, or undefined if one of those is malformed
 */
function findSignatureProblems(
  curve: Secp256k1,
  entries: readonly SignDataEntry[],
  id: StatementId | undefined,
  digest: StatementId | undefined,
): readonly RowProblem[] {
  const verifyAgainst = (hash: Hex): readonly RowProblem[] =>
    entries.flatMap((entry) => findEntryProblems(curve, entry, hash))

  if (id === undefined) return digest === undefined ? [] : verifyAgainst(digest)
  if (digest === undefined || digest === id) return verifyAgainst(id)

  const problemsWithId = verifyAgainst(id)
  const problemsWithColumns = verifyAgainst(digest)
  const mismatch = `the id does not match the columns, whose digest is ${digest}`
  if (problemsWithColumns.length < problemsWithId.length) {
    const message = `${mismatch}, and the signatures match the columns: the id was changed`
    return [{ code: 'wrong-id', message }, ...problemsWithColumns]
  }
  if (problemsWithId.length < problemsWithColumns.length) {
    const message = `${mismatch}, and the signatures match the id: a signed column was changed`
    return [{ code: 'wrong-id', message }, ...problemsWithId]
  }
  return [{ code: 'wrong-id', message: mismatch }, ...problemsWithId]
}

/** Each description follows the words "the signature of ADDRESS". */
const SIGNATURE_ERROR_DESCRIPTIONS: Readonly<Record<SignatureError, string>> = {
  'signature-length': 'is not 65 bytes long',
  'signature-v': 'has a v that is neither 27 nor 28',
  'signature-range': 'has an r or s that is out of range',
  'high-s': 'is not canonical (high s)',
  unrecoverable: 'cannot have been made by any key',
}

function findEntryProblems(curve: Secp256k1, { signer, signature }: SignDataEntry, digest: Hex): readonly RowProblem[] {
  const problems: RowProblem[] = []
  const isSignerValid = isAddress(signer)
  if (!isSignerValid) {
    problems.push({ code: 'signer-format', message: `a signer is not a lowercase address: ${quoteValue(signer)}` })
  }

  const isHex = /^0x(?:[0-9a-f]{2})*$/.test(signature)
  if (!isHex) {
    const message = `the signature of ${quoteValue(signer)} is not lowercase hexadecimal: ${quoteValue(signature)}`
    return [...problems, { code: 'signature-format', message }]
  }

  const recovered = recoverSigner(curve, { id: digest, signature: fromHex(signature) })
  if (isErr(recovered)) {
    const message = `the signature of ${quoteValue(signer)} ${SIGNATURE_ERROR_DESCRIPTIONS[recovered.error]}`
    return [...problems, { code: 'signature-format', message }]
  }

  if (isSignerValid && recovered.signer !== signer) {
    const message = `the signature listed for ${signer} was made by ${recovered.signer}`
    problems.push({ code: 'wrong-signer', message })
  }
  return problems
}

/** Checks that the signers are sorted and unique, that they include the proposer, and that `signer_count` is their number. */
function checkSignerList(entries: readonly SignDataEntry[], row: RawRow, report: ReportProblem): void {
  for (const [index, { signer }] of entries.entries()) {
    const previous = entries[index - 1]?.signer
    if (previous === undefined || previous < signer) continue
    const problem = previous === signer ? 'is listed twice' : 'is not in ascending order'
    report('signer-order', `signer ${quoteValue(signer)} ${problem}`)
  }

  if (!entries.some(({ signer }) => signer === row.firstSigner)) {
    report('proposer-missing', `first_signer ${quoteValue(row.firstSigner)} is not among the signers`)
  }
  if (row.signerCount !== `${entries.length}`) {
    report('wrong-count', `signer_count is ${quoteValue(row.signerCount)}, but sign_data has ${entries.length}`)
  }
}

const MAX_QUOTED_LENGTH = 80

/** Formats an untrusted value for a message. It is truncated and quoted, and any control characters are escaped. */
function quoteValue(value: unknown): string {
  if (value === null || value === undefined) return 'NULL'

  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const truncated = text.length > MAX_QUOTED_LENGTH ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text
  return escapeUnprintable(JSON.stringify(truncated))
}
