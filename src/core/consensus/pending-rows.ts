import type { Components } from '../../lib/components.ts'
import { DAY_MS } from '../../lib/time.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import { type StatementId, isQuorum, getRoundAt } from '../../protocol/statement.ts'
import { computeStatementId } from '../../protocol/typed-data.ts'
import type { PriceRow, WriteOutcome } from './price-rows.ts'

/** How long nodes keep the rows that the table has, in case that it loses them, milliseconds before the newest one. */
export const ROW_RETENTION_MS = 14 * DAY_MS

/**
 * The statements that this node knows at quorum: those that the table has not answered for yet, and those of the last two
 * weeks that it has. On the node's own disk, so that they survive a restart, and the loss of the database.
 */
export interface PendingRowStore {
  /** Rows to write, of any network, in order of observation. */
  loadWaiting(): PriceRow[]
  /** The first `limit` rows of a time that the table has answered for, and that are not among `present`, oldest first. */
  findLost(time: ObservedTimeRange, present: ReadonlySet<StatementId>, limit: number): PriceRow[]
  /** The number of rows that the database refused for good or that cannot be read: kept with the reason, never retried. */
  countParked(): number
  /**
   * All changes or none; on disk when it returns.
   *
   * @throws when the disk fails: everything is then as it was
   */
  write(changes: PendingRowChanges): void
}

/** When the statements of a network were observed: from `fromMs` on and before `untilMs`, milliseconds since the Unix epoch. */
export interface ObservedTimeRange {
  readonly network: string
  readonly fromMs: number
  readonly untilMs: number
}

/** `release` and `park` may name rows that are kept at the same time. */
export interface PendingRowChanges {
  /** Rows to write; one that is there already takes the new signatures. */
  readonly keep: readonly PriceRow[]
  /** Rows that the table has. They wait no more, and are kept for {@link ROW_RETENTION_MS}. */
  readonly release: readonly PriceRow[]
  /** Rows that the database refused for good, with its reason. */
  readonly park: ReadonlyMap<StatementId, string>
}

interface PendingRowsComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly store: PendingRowStore
}

/** Further signatures of a stored row gather for so long, milliseconds, unless they are sent before. */
export const STORE_DELAY_MS = 500
/** The same for rows that the table has: there are thousands when this node first reads them. */
export const RELEASE_DELAY_MS = 1_000
/** A failed write is repeated after this time, and with the next change, milliseconds. */
export const RETRY_MS = 5_000
const REMINDER_MS = 60_000

/** A table that has lost more gets them back in several steps. */
export const MAX_LOST_ROWS_PER_QUERY = 2_000

/**
 * Stores rows on this node's disk, so that a quorum survives a restart, and for two weeks the loss of the database. Changes
 * that come together share one write. Rows are written to the table even if the disk fails; that is logged and retried.
 */
export class PendingRows {
  readonly #components: PendingRowsComponents
  #keep = new Map<StatementId, PriceRow>()
  #release = new Map<StatementId, PriceRow>()
  #park = new Map<StatementId, string>()
  /** Rows that wait for the table, without those that were there at the start. */
  readonly #waiting = new Set<StatementId>()
  readonly #writing: ScheduledTask
  /** Whether there are changes that no write was tried for. */
  #isChanged = false
  #failureLoggedAtMs: number | undefined
  #stopped = false

  constructor(components: PendingRowsComponents) {
    this.#components = components
    this.#writing = new ScheduledTask(components, () => this.#write())
  }

  /** The rows that waited when the node ended, as far as the constants allow them now. */
  restore(constants: ConstantsByRound): readonly PriceRow[] {
    const { store, counters, logger } = this.#components
    const checked = store.loadWaiting().map((row) => revalidatePendingRow(row, constants))
    const rows = checked.filter((each) => typeof each !== 'string')
    const faults = checked.filter((each) => typeof each === 'string')
    if (rows.length > 0) {
      counters.add('gp_outbox_restored_total', {}, rows.length)
      logger.info('rows that waited for Postgres when this node ended are written after a quiet period', {
        rows: rows.length,
      })
    }
    for (const [why, those] of Map.groupBy(faults, (each) => each)) {
      logger.warn(`rows on the disk of this node are not written, and stay there: ${why}`, { rows: those.length })
    }
    const parked = store.countParked()
    if (parked > 0) {
      const message =
        'the disk of this node holds rows that the database refused for good, or that cannot be read; report their reasons'
      logger.warn(message, { rows: parked })
    }
    return rows
  }

  /** Stores a row, or its new signatures; {@link flush} waits for the disk. */
  keep(row: PriceRow): void {
    const { id } = row.attestation
    this.#release.delete(id)
    this.#keep.set(id, row)
    this.#schedule(this.#waiting.has(id) ? STORE_DELAY_MS : 0)
    this.#waiting.add(id)
  }

  /** Takes the table's answer for a row; one that the database refuses for good is kept with the reason. */
  settle(row: PriceRow, outcome: WriteOutcome): void {
    const { id } = row.attestation
    if (outcome.kind === 'refused') {
      // It may be one that the table had before.
      this.#keep.set(id, row)
      this.#park.set(id, outcome.reason)
      this.#components.counters.add('gp_outbox_parked_total')
    } else {
      this.#release.set(id, row)
    }
    this.#waiting.delete(id)
    this.#schedule(outcome.kind === 'refused' ? 0 : RELEASE_DELAY_MS)
  }

  /** Rows of a time that the table had, as this node knows, and that are not among those that it has now. */
  findLost(time: ObservedTimeRange, present: ReadonlySet<StatementId>): readonly PriceRow[] {
    const rows = this.#components.store.findLost(time, present, MAX_LOST_ROWS_PER_QUERY)
    // The disk may be damaged, and does not know yet what was refused just now.
    return rows.filter(
      ({ attestation: { id, statement } }) => computeStatementId(statement) === id && !this.#park.has(id),
    )
  }

  /** Writes pending changes now. */
  flush(): void {
    if (this.#isChanged) this.#write()
  }

  /** Writes what is left, and logs what cannot be written. Idempotent. */
  stop(): void {
    if (this.#stopped) return
    this.#write()
    this.#stopped = true
    this.#writing.cancel()
    const rows = this.#keep.size
    if (rows === 0) return
    this.#components.logger.error(
      'stopped with rows that are neither in the table nor on disk; another node writes them if it holds them, too',
      { rows },
    )
  }

  #schedule(delayMs: number): void {
    if (this.#stopped) return
    this.#isChanged = true
    this.#writing.runWithin(delayMs)
  }

  #write(): void {
    const { store, counters } = this.#components
    this.#writing.cancel()
    this.#isChanged = false
    try {
      store.write({ keep: [...this.#keep.values()], release: [...this.#release.values()], park: this.#park })
    } catch (error) {
      counters.add('gp_outbox_failures_total')
      // The table has them, and memory is limited.
      for (const id of this.#release.keys()) this.#keep.delete(id)
      if (this.#keep.size > 0) this.#logFailure(error)
      this.#writing.runWithin(RETRY_MS)
      return
    }
    // Without rows to keep, a write also succeeds on a full disk: it proves nothing.
    if (this.#keep.size > 0 && this.#failureLoggedAtMs !== undefined) {
      this.#failureLoggedAtMs = undefined
      this.#components.logger.info('GP_DATADIR can be written again')
    }
    this.#keep = new Map()
    this.#release = new Map()
    this.#park = new Map()
  }

  #logFailure(error: unknown): void {
    const { clock, logger } = this.#components
    const nowMs = clock.now().monoMs
    if (this.#failureLoggedAtMs !== undefined && nowMs - this.#failureLoggedAtMs < REMINDER_MS) return
    this.#failureLoggedAtMs = nowMs
    logger.error(
      'rows that wait for Postgres are only in memory: writing to GP_DATADIR failed; free disk space or repair the directory before the node ends',
      { error, rows: this.#keep.size },
    )
  }
}

/**
 * Validates a row of the store under the present configuration.
 *
 * @returns the row without signatures of signers that are no longer allowed, or why such rows cannot be written
 */
export function revalidatePendingRow(
  { attestation: { id, statement, signatures }, lastSignedAtMs }: PriceRow,
  constants: ConstantsByRound,
): PriceRow | string {
  const { network, intervalMs, signers } = constants
  const { proposer, round } = statement
  const { pairs, source, minimumSigners } = constants.at(round)
  if (statement.network !== network) return 'they belong to another GP_NETWORK'
  if (!pairs.includes(statement.pair)) return 'their pair is not in GP_PAIRS any more'
  if (statement.source !== source) return 'they have another GP_SOURCE'
  if (getRoundAt(statement.observedAt, intervalMs) !== round)
    return 'their rounds have another length than GP_FETCHPRICEINTERVAL'
  if (computeStatementId(statement) !== id)
    return 'they differ from what was signed; check the disk, and please report this'
  const allowed = new Map(
    [...signatures]
      .filter(([signer]) => signers.allows(signer, round))
      // The proposer first: a maximum that was lowered since must not leave it out.
      .toSorted(([a], [b]) => Number(b === proposer) - Number(a === proposer)),
  )
  if (!isQuorum(allowed, statement, minimumSigners))
    return 'they have no quorum under the present GP_SIGNERS and GP_MINIMUMSIGNERCOUNT'
  return { attestation: { id, statement, signatures: allowed }, lastSignedAtMs }
}
