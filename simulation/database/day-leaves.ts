import { createHash } from 'node:crypto'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import { type Hex, fromHex, toHex } from '../../src/protocol/hex.ts'
import type { StatementId } from '../../src/protocol/statement.ts'

/** A leaf is a statement's 32-byte id, followed by one byte that is 1 if its slot is disputed. */
const LEAF_BYTES = 33
const DISPUTED_FLAG_OFFSET = 32
const INITIAL_CAPACITY = 64

/** A statement in the database. */
export interface HistoryEntry {
  readonly id: StatementId
  readonly observedAt: number
  readonly slot: string
  readonly row: PriceRow
}

/**
 * The statements of one UTC day, sorted by id. Nodes compare their histories by the hash of each day's leaves, so the
 * leaves are also kept in one buffer, ready to be hashed.
 */
export class DayLeaves {
  readonly #entries: HistoryEntry[] = []
  #leaves = Buffer.alloc(INITIAL_CAPACITY * LEAF_BYTES)

  add(entry: HistoryEntry, { isDisputed }: { readonly isDisputed: boolean }): void {
    const usedBytes = this.#entries.length * LEAF_BYTES
    if (this.#leaves.length < usedBytes + LEAF_BYTES) {
      this.#leaves = Buffer.concat([this.#leaves, Buffer.alloc(this.#leaves.length)])
    }

    const index = this.#findInsertionIndex(entry.id)
    this.#entries.splice(index, 0, entry)

    const offset = index * LEAF_BYTES
    this.#leaves.copyWithin(offset + LEAF_BYTES, offset, usedBytes)
    this.#leaves.set(fromHex(entry.id), offset)
    this.#leaves[offset + DISPUTED_FLAG_OFFSET] = isDisputed ? 1 : 0
  }

  markDisputed(slot: string): void {
    for (const [index, entry] of this.#entries.entries()) {
      if (entry.slot === slot) this.#leaves[index * LEAF_BYTES + DISPUTED_FLAG_OFFSET] = 1
    }
  }

  /** Returns the entries that were observed before `untilMs`. */
  getEntriesBefore(untilMs: number): readonly HistoryEntry[] {
    return this.#entries.filter(({ observedAt }) => observedAt < untilMs)
  }

  /** Hashes the leaves of the statements that were observed before `untilMs`. `leaves` is the number of those leaves. */
  hashLeavesBefore(untilMs: number): { readonly hash: Hex; readonly leaves: number } {
    const hasher = createHash('sha256')
    let leafCount = 0
    // Few leaves are excluded, so each run of included leaves is hashed in one call. The loop goes one index past the
    // end in order to finish the last run.
    let runStart = 0
    for (let index = 0; index <= this.#entries.length; index++) {
      const entry = this.#entries[index]
      if (entry !== undefined && entry.observedAt < untilMs) continue

      if (index > runStart) hasher.update(this.#leaves.subarray(runStart * LEAF_BYTES, index * LEAF_BYTES))
      leafCount += index - runStart
      runStart = index + 1
    }
    return { hash: toHex(hasher.digest()), leaves: leafCount }
  }

  #findInsertionIndex(id: StatementId): number {
    let low = 0
    let high = this.#entries.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#entries[middle]?.id ?? '') < id) low = middle + 1
      else high = middle
    }
    return low
  }
}
