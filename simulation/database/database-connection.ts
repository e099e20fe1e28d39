import { type PriceRow, type PriceTable, TableUnavailableError } from '../../src/core/consensus/price-rows.ts'
import type { Random } from '../../src/lib/clock.ts'
import type { SimulatedDatabase, WriteOutcomes } from './database.ts'
import type { Scheduler } from '../runtime/scheduler.ts'

/** One way to the database and back, milliseconds. */
const TRIP_MS = { from: 0.5, to: 5 }
/** A lost connection is detected within this time, as in src/db. */
const UNNOTICED_MS = 40_000

export interface ConnectionComponents {
  readonly scheduler: Scheduler
  readonly random: Random
  readonly database: SimulatedDatabase
  readonly isAlive: () => boolean
  /** Index of the node. */
  readonly writer: number
  /** Called when rows are sent to the database. */
  readonly onWrite: (rows: readonly PriceRow[]) => void
}

/** A process's connection to the table. A write can succeed although its response is lost. */
export function createSimulatedTable(components: ConnectionComponents): PriceTable {
  const { scheduler, random, database, isAlive, writer, onWrite } = components

  /** Runs `work` in the database and returns its result, unless the connection is lost before or after. */
  function ask<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!isAlive()) return
      const fail = (afterMs: number): void => {
        scheduler.after(afterMs * 1_000, () => {
          if (isAlive()) reject(new TableUnavailableError('unreachable', 'The simulated database does not answer.'))
        })
      }
      const thereMs = tripMs() + random() * database.extraLatencyMs
      scheduler.after(thereMs * 1_000, () => {
        if (!database.isUp) {
          fail(random() < 0.8 ? tripMs() : random() * UNNOTICED_MS)
          return
        }
        const answer = work()
        if (random() < database.responseLoss) {
          fail(random() < 0.5 ? tripMs() : random() * UNNOTICED_MS)
          return
        }
        scheduler.after(tripMs() * 1_000, () => {
          if (isAlive()) resolve(answer)
        })
      })
    })
  }

  function tripMs(): number {
    return TRIP_MS.from + random() * (TRIP_MS.to - TRIP_MS.from)
  }

  /** As `PriceTable` does: another server can take over between two statements. */
  async function insertOrExplain(rows: readonly PriceRow[], outcomes: WriteOutcomes): Promise<readonly PriceRow[]> {
    if (rows.length === 0) return []
    const inserted = new Set(await ask(() => database.insert(rows, writer)))
    for (const id of inserted) outcomes.set(id, { kind: 'written' })
    const rest = rows.filter(({ attestation }) => !inserted.has(attestation.id))
    if (rest.length === 0) return []
    const holders = await ask(() => database.findSlotHolders(rest))
    for (const [id, holder] of holders) outcomes.set(id, { kind: holder === id ? 'present' : 'slot-taken' })
    const losing = rest.filter(({ attestation: { id } }) => outcomes.get(id)?.kind === 'slot-taken')
    if (losing.length > 0) await ask(() => database.insertEquivocations(losing, writer))
    return rest.filter(({ attestation }) => !holders.has(attestation.id))
  }

  return {
    async write(rows) {
      const outcomes: WriteOutcomes = new Map()
      onWrite(rows)
      const lost = await insertOrExplain(rows, outcomes)
      for (const { attestation } of await insertOrExplain(lost, outcomes)) {
        outcomes.set(attestation.id, { kind: 'refused', reason: 'the id belongs to a row of another slot' })
      }
      return outcomes
    },
    readContents: (rounds) => ask(() => database.readContents(rounds)),
  }
}
