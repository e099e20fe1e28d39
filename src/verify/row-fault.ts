import { printable } from '../lib/text.ts'
import type { PriceFault } from '../protocol/price-rules.ts'
import type { SignatureFault } from '../protocol/signature.ts'
import type { RowClash, RowName } from './rows.ts'

/** What can be false about a row. */
export type RowFaultCode =
  | PriceFault['code']
  | RowClash['code']
  | 'id-format'
  | 'price-format'
  | 'proposer-format'
  | 'network-format'
  | 'pair-format'
  | 'round-format'
  | 'source-format'
  | 'time-format'
  | 'writing-time'
  | 'unknown-network'
  | 'wrong-id'
  | 'sign-data'
  | 'signer-format'
  | 'signature-format'
  | 'wrong-signer'
  | 'signer-order'
  | 'wrong-count'
  | 'other-price'

/** One thing that is false about a row. */
export interface RowFault {
  readonly code: RowFaultCode
  /** In words, in one line; whatever the row holds, it moves no cursor. */
  readonly message: string
}

/** A row, and all that was found to be false about it. */
export interface FalseRow {
  readonly row: RowName
  /** At least one. */
  readonly faults: readonly RowFault[]
}

/** Whether the content of the row is not the one that its id and signatures are of, whomever a reader trusts. */
export function isChanged({ faults }: FalseRow): boolean {
  return faults.some(({ code }) => code === 'wrong-id' || code === 'wrong-signer' || code.endsWith('-format'))
}

export function describeClash({ row, code }: RowClash): FalseRow {
  return { row, faults: [{ code, message: CLASHES[code] }] }
}

const CLASHES: Readonly<Record<RowClash['code'], string>> = {
  'slot-taken': 'another row has the same network, pair, round and first_signer',
  'id-taken': 'another row of equivocations has the same id',
  undisputed: 'equivocations has it, and prices has no row of its slot that it could dispute',
  'committed-too': 'equivocations has it, and prices has the same id',
  hidden: 'excluded_statements has it, so that the views leave it out, and its slot is not disputed',
  'not-hidden': 'its slot is disputed, and excluded_statements does not have it, so that the views show it',
}

export const SIGNATURE_FAULTS: Readonly<Record<SignatureFault | 'unrecoverable', string>> = {
  'signature-length': 'is not of 65 bytes',
  'signature-v': 'ends with a v that is neither 27 nor 28',
  'signature-range': 'has an r or s that is out of range',
  'high-s': 'has its s in the upper half of the order, so that it is a copy of another spelling',
  unrecoverable: 'is one that no key can make',
}

const LONGEST_SHOWN = 80

/** A value of a column, for a sentence: quoted, cut, and without anything that a terminal would obey. */
export function shown(value: unknown): string {
  if (value === null || value === undefined) return 'NULL'
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const cut = text.length > LONGEST_SHOWN ? `${text.slice(0, LONGEST_SHOWN)}…` : text
  return printable(JSON.stringify(cut))
}
