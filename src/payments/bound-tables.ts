import { gcm } from '@noble/ciphers/aes.js'
import { base32nopad } from '@scure/base'
import { fromUnits, toBytes } from './encoding.ts'
import { type Cell, textOf } from './table.ts'

/**
 * A proof has a list of the payments, encrypted with a key that only their tables have: each row has it in a code, after the number
 * of the row in the list. So whoever has both files sees what was changed, and nobody learns amounts from the proof alone.
 */
export interface BoundTable {
  /** The columns that were read, that with the times first. */
  readonly read: readonly { readonly name: string; readonly place: number }[]
  /** Headings of those that were added after the code. */
  readonly added: readonly string[]
  readonly rows: BoundRow[]
}

/**
 * The place of its moment in the proof, -1 without one; its amount; and what the columns of the table have. Of the added ones, it
 * lacks those that follow from the moment.
 */
export type BoundRow = readonly [moment: number, amount: string, read: readonly string[], added: readonly string[]]

export const CODE_HEADING = 'Proof code'
/** In the place of the id of a price. */
export const MEAN_ID = 'mean of the day'
/** Price, value, time of the price and its id follow from the moment. */
export const PROVEN_COLUMNS = 4
/** Each key encrypts one list. */
const NONCE = new Uint8Array(12)

/** With a new key. `codeOf` gives the code of a row by its number in the list, and `seal`, once, what the proof has. */
export function createBinding(): { codeOf(row: number): string; seal(tables: readonly BoundTable[]): string } {
  const key = crypto.getRandomValues(new Uint8Array(16))
  const code = base32nopad.encode(key)
  return {
    codeOf: (row) => `${row + 1}-${code}`,
    seal: (tables) => btoa(fromUnits(gcm(key, NONCE).encrypt(new TextEncoder().encode(JSON.stringify(tables))))),
  }
}

/** Undefined if a cell has no code. */
export function readCode(cell: Cell | undefined): { readonly row: number; readonly key: string } | undefined {
  const [, number, key] = /^(\d+)-([A-Z2-7]{26})$/.exec(textOf(cell)) ?? []
  return key === undefined ? undefined : { row: Number(number) - 1, key }
}

/** Undefined if it is the key of another proof. */
export function openTables(sealed: string, key: string): readonly BoundTable[] | undefined {
  try {
    const text = gcm(base32nopad.decode(key), NONCE).decrypt(toBytes(atob(sealed)))
    return JSON.parse(new TextDecoder().decode(text)) as readonly BoundTable[]
  } catch {
    return undefined
  }
}
