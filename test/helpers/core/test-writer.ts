import type {
  PriceRow,
  PriceTable,
  RoundRange,
  TableContents,
  WriteOutcome,
  WriteResult,
} from '../../../src/core/consensus/price-rows.ts'
import type { TableEvent } from '../../../src/core/events.ts'
import { PendingRows } from '../../../src/core/consensus/pending-rows.ts'
import { TableWriter, type TableWriterOptions } from '../../../src/core/write/table-writer.ts'
import { ANY_SIGNER_RULES } from '../../../src/protocol/price-rules.ts'
import type { Attestation, StatementId } from '../../../src/protocol/statement.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { ManualClock } from '../manual-clock.ts'
import { PendingRowsInMemory } from './pending-rows-in-memory.ts'
import { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { INTERVAL_MS } from '../protocol/statements.ts'
import { NO_VERSION_CHECK } from '../no-guards.ts'

export const getRowIds = (priceRows: readonly PriceRow[]): StatementId[] =>
  priceRows.map(({ attestation }) => attestation.id)

/** A table with scripted results, which records its calls. */
export class ScriptedTable implements PriceTable {
  readonly writes: (readonly StatementId[])[] = []
  readonly reads: RoundRange[] = []
  /** The statements that the table contains, in all rounds. Written rows are added. */
  readonly committed = new Set<StatementId>()
  readonly disputed = new Set<StatementId>()
  server: Hex = '0x01'
  removals = ''
  insertions = 0
  /** The error that every write throws, if set. */
  failure: Error | undefined
  readonly outcomes = new Map<StatementId, WriteResult>()
  /** Every write waits for this promise. */
  gate: Promise<void> = Promise.resolve()
  loseConnection = (): void => undefined

  get callCount(): number {
    return this.writes.length + this.reads.length
  }

  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>> {
    this.writes.push(getRowIds(rows))
    await this.gate
    if (this.failure !== undefined) throw this.failure
    return new Map(
      getRowIds(rows).map((id) => {
        const outcome = this.outcomes.get(id) ?? { kind: this.committed.has(id) ? 'present' : 'written' }
        if (outcome.kind === 'written' || outcome.kind === 'present') this.committed.add(id)
        if (outcome.kind === 'slot-taken') this.disputed.add(id)
        return [id, outcome]
      }),
    )
  }

  async readContents(rounds: RoundRange): Promise<TableContents> {
    this.reads.push(rounds)
    await this.gate
    if (this.failure !== undefined) throw this.failure
    const { server, removals, insertions } = this
    return { committed: new Set(this.committed), disputed: new Set(this.disputed), server, removals, insertions }
  }

  watch(onLost: () => void): void {
    this.loseConnection = onLost
  }
}

/** A writer and its components. */
export interface TestWriter {
  readonly table: ScriptedTable
  readonly clock: ManualClock
  readonly logger: RecordingLogger
  readonly counters: RecordingCounters
  readonly outcomes: [StatementId, WriteOutcome][]
  readonly unloadedIds: StatementId[]
  readonly events: TableEvent[]
  readonly fatal: Error[]
  /** The node's disk, including the rows that the table has confirmed. */
  readonly store: PendingRowsInMemory
  readonly pendingRows: PendingRows
  readonly writer: TableWriter
}

export interface TestWriterOptions {
  readonly settings?: TableWriterOptions['settings']
  readonly turnDelayMs?: (attestation: Attestation) => number
  readonly getRowsPerRound?: () => number
  readonly random?: () => number
}

export function createTestWriter(options: TestWriterOptions = {}): TestWriter {
  const outcomes: [StatementId, WriteOutcome][] = []
  const unloadedIds: StatementId[] = []
  const events: TableEvent[] = []
  const fatal: Error[] = []
  const parts = {
    table: new ScriptedTable(),
    clock: new ManualClock(),
    logger: new RecordingLogger(),
    counters: new RecordingCounters(),
  }
  const store = new PendingRowsInMemory()
  const pendingRows = new PendingRows({ ...parts, store, rowRules: () => ANY_SIGNER_RULES })
  const writer = new TableWriter({
    ...NO_VERSION_CHECK,
    ...parts,
    settings: { network: 'test-network', intervalMs: INTERVAL_MS },
    writtenRows: pendingRows,
    waitingRows: pendingRows,
    random: () => 0,
    onSettled(row, outcome) {
      pendingRows.settle(row, outcome)
      outcomes.push([row.attestation.id, outcome])
    },
    onUnloaded: (id) => unloadedIds.push(id),
    onEvent: (event) => events.push(event),
    onFatal: (error) => fatal.push(error),
    ...options,
  })
  return { ...parts, store, pendingRows, writer, outcomes, unloadedIds, events, fatal }
}
