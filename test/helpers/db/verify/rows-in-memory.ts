import { TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import type { ChangesQuery, RowChanges } from '../../../../src/db/verify/row-reader.ts'
import type { InvalidRow } from '../../../../src/db/verify/validate-row.ts'
import type { RawRow, RowTable } from '../../../../src/db/write/raw-row.ts'

/** Tables in memory, with some rows per block. */
export class RowsInMemory {
  readonly #blocks: Record<RowTable, RawRow[][]> = { prices: [], equivocations: [] }
  /** The queries so far, for example `changes`, `read prices 0-2` or `clashes`. */
  readonly queries: string[] = []
  /** Whether the database is unavailable. */
  away = false
  failure: TableUnavailableError | undefined
  clashing: readonly InvalidRow[] = []
  /** Identifies the server and the tables. */
  origin = 'one'
  #version = 0
  readonly #versions = new WeakMap<RawRow, number>()

  /** Adds a block of rows, and sets their positions. */
  add(...rows: readonly RawRow[]): readonly RawRow[] {
    const table = rows[0]?.table ?? 'prices'
    const block = this.#blocks[table].length
    const placed = rows.map((row, item) => Object.assign({}, row, { place: `(${block},${item + 1})` }))
    this.#blocks[table].push(placed)
    for (const row of placed) this.#versions.set(row, ++this.#version)
    return placed
  }

  /** Adds a row to the last block. */
  fill(row: RawRow): void {
    this.#blocks[row.table].at(-1)?.push(row)
    this.#versions.set(row, ++this.#version)
  }

  /** Changes a row in place. */
  change(row: RawRow, changes: Partial<RawRow>): void {
    const changed = { ...row, ...changes }
    this.#versions.set(changed, ++this.#version)
    for (const block of this.#blocks[row.table]) {
      const item = block.indexOf(row)
      if (item >= 0) block[item] = changed
    }
  }

  clear(): void {
    this.#blocks.prices = []
  }

  async blocks(): Promise<Record<RowTable, number>> {
    this.#note('blocks')
    return { prices: this.#blocks.prices.length, equivocations: this.#blocks.equivocations.length }
  }

  async read(
    table: RowTable,
    { from, to }: { from: number; to: number },
    { since, limit }: Partial<Pick<ChangesQuery, 'since' | 'limit'>>,
  ): Promise<readonly RawRow[]> {
    this.#note(`read ${since === undefined ? '' : 'changed '}${table} ${from}-${to}`)
    const rows = this.#blocks[table].slice(from, to).flat()
    return rows.filter((row) => (this.#versions.get(row) ?? 0) > Number(since ?? -1)).slice(0, limit)
  }

  async findConflicts(): Promise<readonly InvalidRow[]> {
    this.#note('clashes')
    return this.clashing
  }

  async findChanges({ since, from, limit }: ChangesQuery): Promise<RowChanges> {
    this.#note('changes')
    const sinceVersion = since === undefined ? Number.POSITIVE_INFINITY : Number(since)
    const getVersion = (row: RawRow): number => this.#versions.get(row) ?? 0
    const rows = (['prices', 'equivocations'] as const).flatMap((table) =>
      this.#blocks[table]
        .slice(from[table])
        .flat()
        .filter((row) => getVersion(row) > sinceVersion)
        .toSorted((a, b) => getVersion(b) - getVersion(a))
        .slice(0, limit),
    )
    const { prices, equivocations } = this.#blocks
    return {
      mark: `${this.#version}`,
      origin: this.origin,
      blocks: { prices: prices.length, equivocations: equivocations.length },
      rows,
    }
  }

  #note(what: string): void {
    if (this.failure !== undefined) throw this.failure
    if (this.away) throw new TableUnavailableError('unreachable', 'away')
    this.queries.push(what)
  }
}
