import { STRAGGLER_MS } from '../../src/core/consensus/honest-range.ts'
import { MAX_CO_SIGN_AGE_MS } from '../../src/core/consensus/timing.ts'
import type { FinalityReport } from '../../src/core/finality/finality-table.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import { WRITE_MARGIN_MS, computeFinalTimeMs } from '../../src/protocol/finality.ts'
import type { Attestation, Round, StatementId } from '../../src/protocol/statement.ts'
import { DatabaseFinality } from '../database/database-finality.ts'
import type { SimulatedDatabase } from '../database/database.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import type { World } from '../world.ts'

/** Nodes extrapolate the database's clock with their own, which can run fast. */
const CLOCK_MARGIN_MS = 1_000

/**
 * Checks the invariant `no-row-after-closing`. A node that reports a round before any deadline can have passed claims that the round is
 * closed or complete. Its table must then contain every row of that round that any database has, or will ever get.
 *
 * A dishonest signer can withhold its signature, so only rows with an honest proposer and an honest quorum count.
 */
export class EarlyFinalityCheck {
  /** The rounds that were reported early although they weren't complete. */
  readonly closedRounds = new Set<Round>()
  readonly #world: World
  readonly #honestSigners: ReadonlySet<string>
  readonly #onViolation: (message: string) => void
  /** The rows of all databases. */
  readonly #writtenIds = new Map<Round, Set<StatementId>>()
  /** The rows that were in the table at every early report. */
  readonly #reportedIds = new Map<Round, ReadonlySet<StatementId>>()

  constructor(world: World, onViolation: (message: string) => void) {
    const { keys, nodes, dishonest } = world.scenario
    this.#world = world
    this.#honestSigners = new Set(keys.slice(0, nodes - dishonest).map(({ address }) => address))
    this.#onViolation = onViolation
  }

  /** Creates a cursor for a database, whose reports are checked. */
  createCursor(database: SimulatedDatabase): DatabaseFinality {
    return new DatabaseFinality(
      () => this.#getNowMs(),
      (report) => this.#recordReport(report, database),
    )
  }

  recordRow({ id, statement: { round, proposer }, signatures }: Attestation): void {
    const honestCount = [...signatures.keys()].filter((signer) => this.#honestSigners.has(signer)).length
    if (!this.#honestSigners.has(proposer) || honestCount < this.#world.settings.at(round).minimumSigners) return
    getOrInsert(this.#writtenIds, round, () => new Set()).add(id)
    this.#check(round)
  }

  #getNowMs(): number {
    return SIMULATION_START_MS + this.#world.scheduler.nowUs / 1_000
  }

  #recordReport({ overdueBefore, settledBefore }: FinalityReport, database: SimulatedDatabase): void {
    const { settings } = this.#world
    for (let round = overdueBefore; round < settledBefore; round++) {
      const rows = database.listRows(round).map(({ attestation }) => attestation)
      if (this.#getNowMs() + CLOCK_MARGIN_MS >= this.#getEarliestDeadlineMs(round, rows)) continue

      const slotCount = settings.at(round).pairs.length * settings.signers.getSizeAt(round)
      if (rows.length < slotCount) this.closedRounds.add(round)
      const earlierIds = this.#reportedIds.get(round)
      const ids = rows.map(({ id }) => id).filter((id) => earlierIds?.has(id) ?? true)
      this.#reportedIds.set(round, new Set(ids))
      this.#check(round)
    }
  }

  #getEarliestDeadlineMs(round: Round, rows: readonly Attestation[]): number {
    const { pairs, intervalMs, quietPeriodMs } = this.#world.settings.at(round)
    const longDeadlineMs = computeFinalTimeMs(round, intervalMs, quietPeriodMs)
    const shortDeadlineMs = round * intervalMs + STRAGGLER_MS + MAX_CO_SIGN_AGE_MS + quietPeriodMs + WRITE_MARGIN_MS
    const hasAllPrices = pairs.every((pair) => rows.some(({ statement }) => statement.pair === pair))
    if (hasAllPrices) return Math.min(shortDeadlineMs, longDeadlineMs)
    const hasSoleSigner = this.#world.settings.signers.getSizeAt(round) === 1
    return hasSoleSigner ? Math.min(shortDeadlineMs + intervalMs, longDeadlineMs) : longDeadlineMs
  }

  #check(round: Round): void {
    const reportedIds = this.#reportedIds.get(round)
    if (reportedIds === undefined) return
    const missingId = [...(this.#writtenIds.get(round) ?? [])].find((id) => !reportedIds.has(id))
    if (missingId !== undefined)
      this.#onViolation(`round ${round} was reported as final before its deadline, without the row ${missingId}`)
  }
}
