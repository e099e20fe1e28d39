import type { EngineEffect, EngineEvent } from '../../src/core/consensus/engine.ts'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import type { Instant } from '../../src/lib/clock.ts'
import type { StatementId } from '../../src/protocol/statement.ts'
import { checkNoLostRows } from '../checks/final-checks.ts'
import { InvariantChecker, formatRow } from '../checks/invariant-checker.ts'
import { LateRowCheck } from '../checks/late-row-check.ts'
import type { SimulatedDatabase } from '../database/database.ts'
import type { Cluster } from '../fault-plan.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import type { World } from '../world.ts'
import type { LearningDelays } from './learning-delays.ts'

interface StoredRow {
  readonly row: PriceRow
  readonly writerIndex: number
  /** Whether its writer may be excused if the row turns out to be invalid. */
  readonly isBlameless: boolean
}

/**
 * Applies the usual invariants to a network whose nodes learn of a change at different times. A repeat can still move the start of the
 * change, so rows are judged at the end of the run, by the version that has won.
 *
 * It excuses one kind of invalid row: a node has collected the row, waited for its quiet period and sent it to the database, all before
 * it got the change. The row must be valid under that node's settings, and faults must have kept the change from the node. Another
 * node may copy that row on the same conditions.
 */
export class ChangeChecker extends InvariantChecker {
  readonly #learningDelays: LearningDelays
  readonly #lateRows: LateRowCheck
  readonly #databases: SimulatedDatabase[] = []
  /** In the order in which the databases have stored them. */
  readonly #storedRows: StoredRow[] = []
  /** The rows that any node has saved to its disk. Copies of one row can differ in their signatures. */
  readonly #savedRows: PriceRow[] = []
  /** The rows that were valid for their writer when it last sent them, at a time when it can't be expected to know better. */
  readonly #blamelessRows = new WeakSet<PriceRow>()

  constructor(world: World, learningDelays: LearningDelays) {
    super(world)
    this.#learningDelays = learningDelays
    this.#lateRows = new LateRowCheck(world.settings, () => this.#databases)
  }

  override onEvent(
    process: NodeProcess,
    event: EngineEvent,
    outcome: { readonly now: Instant; readonly effects: readonly EngineEffect[] },
  ): void {
    super.onEvent(process, event, outcome)
    this.#lateRows.recordEvent(event)
  }

  override onStored({ machine }: NodeProcess, row: PriceRow): void {
    this.#savedRows.push(row)
    if (this.validateRow(row) === undefined) this.#lateRows.recordHolder(row.attestation, machine.key.address)
  }

  override onWrite(process: NodeProcess, rows: readonly PriceRow[]): void {
    super.onWrite(process, rows)
    const isOverdue = this.#learningDelays.isOverdue(process)
    for (const row of rows) {
      if (!isOverdue && this.validateRow(row, process.settings) === undefined) this.#blamelessRows.add(row)
      else this.#blamelessRows.delete(row)
    }
  }

  onWarning({ machine }: NodeProcess, message: string): void {
    // All members are honest, so no version is invalid.
    const isFalseAlarm = message.includes('a late row has') && this.#lateRows.lateRows.length === 0
    if (isFalseAlarm || message.includes('invalid network versions'))
      this.fail('not-blamed', `${machine.name}: ${message}`)
  }

  override createDatabase(index: number): SimulatedDatabase {
    const database = super.createDatabase(index)
    this.#databases.push(database)
    return database
  }

  /**
   * Call this at the end of the run.
   *
   * @returns the number of invalid rows that were excused
   */
  checkRows(cluster: Cluster): number {
    const excusedIds = new Set<StatementId>()
    for (const { row, writerIndex, isBlameless } of this.#storedRows) {
      if (isBlameless && this.#isExcused(row, cluster)) excusedIds.add(row.attestation.id)
      else super.checkRow(row, writerIndex)
    }

    for (const attestation of this.#lateRows.listAvoidable()) {
      const row = { attestation, lastSignedAtMs: 0 }
      if (this.validateRow(row) === undefined) this.fail('no-late-row', `${formatRow(row)} arrived in a final round`)
    }

    for (const row of this.#savedRows) {
      if (this.validateRow(row) === undefined) this.storedRows.set(row.attestation.id, row)
    }
    checkNoLostRows(cluster, this)
    this.#checkSameRows(excusedIds)
    return excusedIds.size
  }

  protected override checkRow(row: PriceRow, writerIndex: number): void {
    this.#storedRows.push({ row, writerIndex, isBlameless: this.#blamelessRows.has(row) })
    const database = this.#databases[writerIndex % this.#databases.length] as SimulatedDatabase
    this.#lateRows.recordRow(row.attestation, database)
  }

  /** Nodes that know the change don't copy an invalid row, so the histories may differ in the excused rows. */
  #checkSameRows(excusedIds: ReadonlySet<StatementId>): void {
    for (const { row } of this.#storedRows) {
      const { id } = row.attestation
      if (excusedIds.has(id) || this.#databases.every((database) => database.contains(id))) continue
      this.fail('same-history', `${formatRow(row)} is missing from a database`)
    }
  }

  /** The invariant `not-before-quiet` shows that a row which the node has collected has had its quiet period. */
  #isExcused(row: PriceRow, { machines }: Cluster): boolean {
    if (this.validateRow(row) === undefined) return false
    if (row.suppliedBy === undefined) return true

    // Two nodes that have both missed the change can copy such a row from each other.
    const supplier = machines.find(({ peerId }) => peerId === row.suppliedBy)
    const original = supplier?.database.rows.get(row.attestation.id)
    return original !== undefined && this.validateRow(original) !== undefined
  }
}
