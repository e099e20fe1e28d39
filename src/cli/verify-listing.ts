import { counted, printable } from '../lib/text.ts'
import { isStatementId } from '../protocol/statement.ts'
import type { FalseRow } from '../verify/row-fault.ts'
import type { RowName, RowRange } from '../verify/rows.ts'
import type { ValidationData } from '../verify/validation-data.ts'
import type { VerificationResult } from '../verify/verify-tables.ts'
import { type VerifiedDays, daysJson, daysNotes } from './day-listing.ts'
import { jsonLine, wrapToWidth } from './terminal.ts'

/** A verification that has come to its end. */
export interface Verified {
  readonly result: VerificationResult
  /** What to do about the findings. */
  readonly advice: readonly string[]
  readonly days: VerifiedDays
  /** With `--rpc`: how many rows were computed again, and why not all. */
  readonly chain?: { readonly compared: number; readonly fault: string | undefined } | undefined
  readonly expected: ValidationData
  readonly range: RowRange
  readonly seconds: number
}

const ID_WIDTH = 66
const TABLE_WIDTH = 'equivocations'.length
const LONGEST_ID = 80

/**
 * The widths are fixed: a line is printed when its row is found, whatever comes after.
 *
 * @param width - cells of the terminal, where what is false stands below each row; or Infinity
 */
export function falseRowsHeading(width: number): string {
  if (width < Infinity) return 'False rows, with id, table and reasons:\n'
  return `${'row'.padEnd(ID_WIDTH)}  ${'table'.padEnd(TABLE_WIDTH)}  reason\n`
}

/**
 * A line for everything that is false about a row; below the row's name where lines have no room for both.
 *
 * @param width - cells of the terminal, or Infinity
 */
export function falseRowLines({ row, faults }: FalseRow, width: number): string {
  const name = `${nameOfRow(row).padEnd(ID_WIDTH)}  ${row.table.padEnd(TABLE_WIDTH)}`
  if (width < Infinity) {
    const words = faults.flatMap(({ message }) => wrapToWidth(`  ${message}`, { width, indent: '    ' }))
    return [name.trimEnd(), ...words].map((line) => `${line}\n`).join('')
  }
  return faults.map(({ message }) => `${name}  ${message}\n`).join('')
}

export function falseRowJson({ row, faults }: FalseRow): string {
  return jsonLine({ kind: 'false-row', ...row, faults })
}

export function summaryJson({ result, days, chain, expected, range, seconds }: Verified): string {
  const { rows, falseRows } = result
  const { fromMs, toMs, network } = range
  const { signers, minimumSigners, versions } = expected
  return jsonLine({
    kind: 'summary',
    true: falseRows + days.faults === 0,
    rows,
    falseRows,
    dayFaults: days.faults,
    signedDays: daysJson(days),
    ...(chain !== undefined && { computedRows: chain.compared, computeFault: chain.fault }),
    ...(fromMs !== undefined && { from: new Date(fromMs).toISOString() }),
    ...(toMs !== undefined && { to: new Date(toMs).toISOString() }),
    ...(network !== undefined && { network }),
    signersChecked: (signers ?? versions) !== undefined,
    thresholdChecked: (minimumSigners ?? versions) !== undefined,
    ...(versions !== undefined && { version: versions.at(-1)?.id }),
    seconds: Math.round(seconds * 1_000) / 1_000,
  })
}

export function summaryText({ result, advice, days, chain, expected, seconds }: Verified, width: number): string {
  const { rows, falseRows, clashesCut } = result
  const disputes = rows.equivocations === 0 ? '' : ` and ${rows.equivocations.toLocaleString('en')} of equivocations`
  const all = `${counted(rows.prices, 'row')} of prices${disputes}`
  const time = `${seconds.toFixed(1)} s`
  const findings = falseRows + days.faults
  if (rows.prices + rows.equivocations + findings === 0) return 'no rows: nothing was verified\n'
  const verdict =
    findings === 0
      ? `${all} verified in ${time}: all are valid`
      : `${all} verified in ${time}: ${counted(findings, 'finding')} above`
  const more = clashesCut ? ['more rows contradict each other than are listed'] : []
  const computed = chain && (chain.fault ?? `${counted(chain.compared, 'row')} computed again from the chain`)
  return [
    verdict,
    ...(computed === undefined ? [] : [computed]),
    ...more,
    ...advice,
    ...unchecked(expected),
    ...daysNotes(days),
  ]
    .flatMap((line) => wrapToWidth(line, { width, indent: '  ' }))
    .map((line) => `${line}\n`)
    .join('')
}

/** What a reader might take for checked, and was not. */
function unchecked({ signers, minimumSigners, versions }: ValidationData): readonly string[] {
  const newest = versions?.at(-1)
  if (newest !== undefined) {
    return [`checked by the signed versions of ${newest.version.network}, of which this is the newest: ${newest.id}`]
  }
  const set =
    'the signer set was not checked: name the trusted signers with --signers, or the fingerprint, if gossip-price members prints one, with --pin'
  const quorum = 'the number of signers was not checked: set the quorum with --threshold'
  return [...(signers === undefined ? [set] : []), ...(minimumSigners === undefined ? [quorum] : [])]
}

/** Its id, cut where it is longer than any can be, and with its place where that is not enough. */
function nameOfRow({ id, place }: RowName): string {
  if (id !== null && isStatementId(id)) return id
  return id === null ? `without an id, at ${place}` : `${printable(id.slice(0, LONGEST_ID))} at ${place}`
}
