import type { EngineEffect, EngineEvent } from '../../src/core/consensus/engine.ts'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import { NON_SIGNER_TURNS, TURN_STAGGER_MS } from '../../src/core/consensus/timing.ts'
import type { Instant } from '../../src/lib/clock.ts'
import { getTopicNames } from '../../src/core/gossip/topics.ts'
import { PriceMessage, parseWireAttestation } from '../../src/core/gossip/price-message.ts'
import { isErr } from '../../src/lib/result.ts'
import { recoverSigner } from '../../src/protocol/signature.ts'
import { type SignatureSet, type StatementId, getSlotKey } from '../../src/protocol/statement.ts'
import type { SignedStatus } from '../../src/protocol/status.ts'
import { computeStatementId } from '../../src/protocol/typed-data.ts'
import type { SimulatedDatabase } from '../database/database.ts'
import { HonestRangeCheck } from './honest-range-check.ts'
import { ProcessTimeline, ReceivedStatuses } from './process-timeline.ts'
import type { NodeProcess, ProcessObserver } from '../machine/node-process.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { Violation } from './violation.ts'
import type { World } from '../world.ts'

/** Totals of a run, for the report. */
export interface RunCounters {
  quorums: number
  rows: number
  disputes: number
  refusals: number
  equivocations: number
  honestDisconnects: number
  /** Pairs and rounds with a price, and how many of them the guarantee of the honest range covers. */
  pricedRounds: number
  coveredRounds: number
}

/** Observes all nodes and reports violations of the invariants. */
export class InvariantChecker implements ProcessObserver {
  readonly tally: RunCounters = {
    quorums: 0,
    rows: 0,
    disputes: 0,
    refusals: 0,
    equivocations: 0,
    honestDisconnects: 0,
    pricedRounds: 0,
    coveredRounds: 0,
  }
  /** Rows that an honest node stored at quorum: in the end they must be in the table. */
  readonly storedRows = new Map<StatementId, PriceRow>()
  /** Statements of nodes whose clock was ahead: others accept them later. */
  readonly futureStatements = new Set<StatementId>()
  readonly #honestRange: HonestRangeCheck
  readonly #world: World
  readonly #records = new WeakMap<NodeProcess, ProcessTimeline>()
  readonly #received = new WeakMap<NodeProcess, ReceivedStatuses>()
  /** The statement that a signer signed, by signer and slot. */
  readonly #signed = new Map<string, StatementId>()
  readonly #rowOfSlot = new Map<string, StatementId>()
  /** Statements in any database. */
  readonly #committed = new Set<StatementId>()
  /** Rows that engines committed. */
  readonly #readyRows = new WeakSet<PriceRow>()
  readonly #atQuorum = new Set<StatementId>()
  readonly #honestPeers: ReadonlySet<string>
  readonly #honestSigners: ReadonlySet<string>
  readonly #fail: (violation: Violation) => void

  constructor(
    world: World,
    options: {
      readonly honestPeers: ReadonlySet<string>
      readonly honestSigners: ReadonlySet<string>
      readonly fail: (violation: Violation) => void
    },
  ) {
    this.#world = world
    this.#honestPeers = options.honestPeers
    this.#honestSigners = options.honestSigners
    this.#fail = options.fail
    this.#honestRange = new HonestRangeCheck(world.scenario, options.honestSigners)
  }

  get #trueMs(): number {
    return SIMULATION_START_MS + this.#world.scheduler.nowUs / 1_000
  }

  getTimeline(process: NodeProcess): ProcessTimeline {
    let record = this.#records.get(process)
    if (record === undefined) {
      record = new ProcessTimeline(this.#world.scenario.constants)
      this.#records.set(process, record)
    }
    return record
  }

  onEvent(
    process: NodeProcess,
    event: EngineEvent,
    { now, effects }: { readonly now: Instant; readonly effects: readonly EngineEffect[] },
  ): void {
    const record = this.getTimeline(process)
    const { name } = process.machine
    if (event.kind === 'signed') {
      this.#sign(process.machine.key.address, { id: event.id, slot: getSlotKey(event.statement) })
      if (event.statement.observedAt > this.#trueMs + AHEAD_MS) this.futureStatements.add(event.id)
    }
    this.#honestRange.record(process, effects, now)
    const created = record.recordEvent(event, { now, setOf: (id) => openSetOf(process, id) })
    for (const effect of effects) {
      if (effect.kind === 'refused') this.tally.refusals += 1
      if (effect.kind === 'equivocation') {
        this.tally.equivocations += 1
        if (this.#honestSigners.has(effect.equivocation.signer)) {
          this.#fail(
            new Violation(
              'signed-once',
              `${name} holds proof that an honest signer, ${effect.equivocation.signer}, signed two statements of ${slotOfEquivocation(effect)}`,
            ),
          )
        }
      }
      if (effect.kind === 'moved') {
        if (effect.to === 'quorum') {
          record.recordQuorum(effect.id, now.monoMs)
          if (!this.#atQuorum.has(effect.id)) this.tally.quorums += 1
          this.#atQuorum.add(effect.id)
        }
        if (['committed', 'disputed', 'parked', 'expired'].includes(effect.to)) record.forget(effect.id)
        if (effect.to === 'committed' || effect.to === 'disputed') record.recordSettled(effect.held)
        if (effect.to === 'parked')
          this.#fail(new Violation('no-internal-error', `${name}: the table refused ${effect.id}`))
      }
      if (effect.kind === 'commit') {
        const fault = record.timingFault(effect.row, now.monoMs)
        if (fault !== undefined)
          this.#fail(new Violation(fault.invariant, `${name}, ${describeRow(effect.row)}: ${fault.message}`))
        this.#readyRows.add(effect.row)
        this.#expectRow(process, effect.row)
      }
    }
    if (created === undefined) return
    this.#checkMemory(process)
    if (record.isSettled(created))
      this.#fail(new Violation('collected-once', `${name}: ${created} begins again, and the table has answered for it`))
  }

  onPublish(process: NodeProcess, topic: string, data: Uint8Array): void {
    const { scenario, trace, curve } = this.#world
    trace.record(process.machine.name, `sends ${data.length} bytes on ${topic}`)
    if (topic !== getTopicNames(scenario.constants.network).prices) return
    for (const wire of PriceMessage.decode(data).attestations) {
      const shaped = parseWireAttestation(wire, scenario.constants)
      if (isErr(shaped)) {
        this.#fail(
          new Violation(
            'no-internal-error',
            `${process.machine.name} publishes a statement that is not in shape: ${shaped.error}`,
          ),
        )
        return
      }
      const id = computeStatementId(shaped.statement)
      const { address } = process.machine.key
      for (const signature of shaped.signatures) {
        const recovered = recoverSigner(curve, { id, signature })
        if ('signer' in recovered && recovered.signer === address) {
          this.#sign(address, { id, slot: getSlotKey(shaped.statement) })
        }
      }
    }
  }

  onStored(_life: NodeProcess, row: PriceRow): void {
    this.storedRows.set(row.attestation.id, row)
  }

  onWrite(process: NodeProcess, rows: readonly PriceRow[]): void {
    const record = this.getTimeline(process)
    for (const row of rows) {
      // Rows from the history of a peer had their quiet period there.
      if (!this.#readyRows.has(row) && this.#committed.has(row.attestation.id)) continue
      const message = record.earlyWriteFault(row, process.clock.monoMs)
      if (message === undefined) continue
      this.#fail(new Violation('not-before-quiet', `${process.machine.name}, ${describeRow(row)}: ${message}`))
    }
  }

  onStatus(process: NodeProcess, signed: SignedStatus): void {
    const received = this.#received.get(process) ?? new ReceivedStatuses()
    this.#received.set(process, received)
    const message = received.take(signed, process.clock.monoMs)
    if (message !== undefined) this.#fail(new Violation('newest-status', `${process.machine.name} ${message}`))
  }

  onDisconnect(process: NodeProcess, peerId: string): void {
    this.#world.trace.record(process.machine.name, `disconnects ${peerId}`)
    if (this.#honestPeers.has(peerId)) this.tally.honestDisconnects += 1
  }

  onExit(process: NodeProcess): void {
    this.#records.delete(process)
  }

  onInternalError(process: NodeProcess, what: string, error?: unknown): void {
    this.#fail(new Violation('no-internal-error', `${process.machine.name}: ${what}`, { cause: error }))
  }

  /** Called for each row or equivocation that a database stores. */
  onRow(row: PriceRow, where: 'prices' | 'equivocations', writer: number): void {
    const { id, statement } = row.attestation
    this.#world.trace.record('table', `${where} ${id} of n${writer}`)
    const fault = this.#rowFault(row)
    if (fault !== undefined) this.#fail(new Violation('valid-row', `n${writer}, ${describeRow(row)}: ${fault}`))
    if (!this.#committed.has(id)) this.tally[where === 'prices' ? 'rows' : 'disputes'] += 1
    this.#committed.add(id)
    const slot = getSlotKey(statement)
    const other = this.#rowOfSlot.get(slot)
    if (other === undefined) this.#rowOfSlot.set(slot, id)
    else if (other !== id && !this.#mayDispute(statement.proposer)) {
      this.#fail(new Violation('one-row-a-slot', `${slot} has two statements at quorum, ${other} and ${id}`))
    }
  }

  /** Called at the end of the run, because a late honest proposal can still widen the range. */
  checkHonestRange(): void {
    const { pricedRounds, coveredRounds, violation } = this.#honestRange.evaluate()
    Object.assign(this.tally, { pricedRounds, coveredRounds })
    if (violation !== undefined) this.#fail(violation)
  }

  isCommitted(id: StatementId): boolean {
    return this.#committed.has(id)
  }

  /** Two quorums share at least 2m − n signers, and honest ones sign only one of the two. */
  #mayDispute(proposer: string): boolean {
    const { constants, nodes, dishonest } = this.#world.scenario
    return !this.#honestSigners.has(proposer) && 2 * constants.minimumSigners - nodes <= dishonest
  }

  #sign(signer: string, { id, slot }: { readonly id: StatementId; readonly slot: string }): void {
    const key = `${signer} ${slot}`
    const before = this.#signed.get(key)
    if (before === undefined) this.#signed.set(key, id)
    else if (before !== id) {
      this.#fail(new Violation('signed-once', `${signer} signed ${before} and ${id}, both of ${slot}`))
    }
  }

  #rowFault({ attestation: { id, statement, signatures } }: PriceRow): string | undefined {
    const { curve, scenario } = this.#world
    const { signers, minimumSigners } = scenario.constants
    if (computeStatementId(statement) !== id) return 'the id is not that of its content'
    for (const [signer, signature] of signatures) {
      const recovered = recoverSigner(curve, { id, signature })
      if (!('signer' in recovered) || recovered.signer !== signer) return `${signer} did not sign it`
      if (!signers.allows(signer, statement.round)) return `${signer} may not sign`
    }
    if (signatures.size < minimumSigners) return `${signatures.size} signers of ${minimumSigners}`
    return signatures.has(statement.proposer) ? undefined : 'its proposer did not sign it'
  }

  /** Without faults of the database, it has the row after all write turns. */
  #expectRow(process: NodeProcess, row: PriceRow): void {
    const { scheduler } = this.#world
    const { database } = process.machine
    const { id, signatures } = row.attestation
    const { faultChanges } = database
    const recoveryMs = Math.max(0, (database.faultChangedAtUs - scheduler.nowUs) / 1_000 + RECOVERY_MS)
    const graceMs = (signatures.size + NON_SIGNER_TURNS) * TURN_STAGGER_MS + ROW_SLACK_MS + recoveryMs
    scheduler.after(graceMs * 1_000, () => {
      if (!process.isAlive || database.contains(id) || database.faultChanges !== faultChanges || !isHealthy(database))
        return
      this.#fail(
        new Violation(
          'not-too-late',
          `${process.machine.name}, ${describeRow(row)}: ${graceMs} ms after its quiet period the row is not there, and nothing was wrong with the table`,
        ),
      )
    })
  }

  #checkMemory(process: NodeProcess): void {
    const { engine } = process
    if (engine === undefined) return
    const { nodes, constants } = this.#world.scenario
    const { quorum, closed, ...others } = engine.pool.countByPhase()
    const held = Object.values(others).reduce((sum, count) => sum + count, 0)
    const bound = nodes * constants.pairs.length * ROUNDS_IN_WINDOW * STATEMENTS_A_SLOT
    const waiting = process.machine.disk.image.outbox.size + bound
    if (held > bound)
      this.#fail(
        new Violation('bounded-memory', `${process.machine.name} holds ${held} statements, ${bound} are the most`),
      )
    if (quorum + closed > waiting) {
      this.#fail(
        new Violation(
          'bounded-memory',
          `${process.machine.name} holds ${quorum + closed} statements at quorum, ${waiting} are the most`,
        ),
      )
    }
  }
}

/** Nodes accept statements of clocks that are ahead by less than this soon enough. */
const AHEAD_MS = 5_000
const ROW_SLACK_MS = 2_000
/** After a fault of the database: until a broken connection is detected, and until the next attempt. */
const RECOVERY_MS = 60_000
/** The current and the previous round, and the next one if the clock is behind. */
const ROUNDS_IN_WINDOW = 3
const STATEMENTS_A_SLOT = 2

function isHealthy({ isUp, extraLatencyMs, responseLoss }: SimulatedDatabase): boolean {
  return isUp && extraLatencyMs === 0 && responseLoss === 0
}

/** The signatures of a statement that is not committed yet. */
function openSetOf({ engine }: NodeProcess, id: StatementId): SignatureSet | undefined {
  const phase = engine?.pool.get(id)?.phase
  return phase === 'collecting' || phase === 'quorum' || phase === 'closed'
    ? engine?.pool.get(id)?.signatures
    : undefined
}

export function describeRow({ attestation: { id, statement, signatures } }: PriceRow): string {
  return `round ${statement.round}, ${statement.pair} by ${statement.proposer}, ${id} with ${signatures.size} signatures`
}

function slotOfEquivocation({ equivocation }: Extract<EngineEffect, { kind: 'equivocation' }>): string {
  return getSlotKey(equivocation.statements[0].statement)
}
