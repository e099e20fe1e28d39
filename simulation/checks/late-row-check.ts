import type { EngineEvent } from '../../src/core/consensus/engine.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import type { Address } from '../../src/protocol/address.ts'
import { MAX_ROUND } from '../../src/protocol/days/day-record.ts'
import type { SettingsByRound } from '../../src/protocol/network.ts'
import type { Attestation, Round, StatementId } from '../../src/protocol/statement.ts'
import type { SimulatedDatabase } from '../database/database.ts'

/** Checks the promise in docs/finality.md that a reader which follows the cursor misses no row. */
export class LateRowCheck {
  /** The rows that a reader has missed, because they were written after its cursor had passed their round. */
  readonly lateRows: Attestation[] = []
  readonly #settings: SettingsByRound
  readonly #getDatabases: () => readonly SimulatedDatabase[]
  /** The keys of the machines that had stored a row before its round was final in any database. */
  readonly #holders = new Map<StatementId, Set<Address>>()
  readonly #coSignedLate = new Set<StatementId>()

  constructor(settings: SettingsByRound, getDatabases: () => readonly SimulatedDatabase[]) {
    this.#settings = settings
    this.#getDatabases = getDatabases
  }

  recordEvent(event: EngineEvent): void {
    const isCoSignature = event.kind === 'signed' && event.signer !== event.statement.proposer
    if (isCoSignature && this.#isFinalAnywhere(event.statement.round)) this.#coSignedLate.add(event.id)
  }

  /** Call this when a machine saves a row to its disk. */
  recordHolder({ id, statement }: Attestation, holder: Address): void {
    if (!this.#isFinalAnywhere(statement.round)) getOrInsert(this.#holders, id, () => new Set()).add(holder)
  }

  /** Call this when a database stores a row. */
  recordRow(row: Attestation, { finality }: SimulatedDatabase): void {
    if (row.statement.round < (finality?.firstOpenRound ?? 0)) this.lateRows.push(row)
  }

  /** Lists the late rows that the promise covers: they were signed late, or more signers had them in time than a quorum leaves out. */
  listAvoidable(): readonly Attestation[] {
    return this.lateRows.filter(({ id, statement }) => {
      // A node compares a round with the signers of the time at which it does so.
      const isHeld = this.#isHeldInEveryQuorum(id, statement.round) && this.#isHeldInEveryQuorum(id, MAX_ROUND)
      return isHeld || this.#coSignedLate.has(id)
    })
  }

  #isHeldInEveryQuorum(id: StatementId, round: Round): boolean {
    const { signers, minimumSigners } = this.#settings.at(round)
    const withoutRow = signers.getSignersAt(round).filter((signer) => this.#holders.get(id)?.has(signer) !== true)
    return withoutRow.length < minimumSigners
  }

  #isFinalAnywhere(round: Round): boolean {
    return this.#getDatabases().some(({ finality }) => round < (finality?.firstOpenRound ?? 0))
  }
}
