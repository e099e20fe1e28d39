import type { Random } from '../../src/lib/clock.ts'
import {
  type DayNumber,
  ANCESTOR_DELAY_DAYS,
  getDayOfRound,
  getFirstRoundOfDay,
} from '../../src/protocol/days/day-record.ts'
import { type SettingsByRound, createFixedSettings } from '../../src/protocol/network.ts'
import { type SignerEntry, createSignerSet } from '../../src/protocol/signer-set.ts'
import { type Round, type StatementId, getRoundAt } from '../../src/protocol/statement.ts'
import { createKeyedHashCurve } from '../../test/helpers/core/keys/keyed-hash-curve.ts'
import { ExchangeLiar } from '../exchange/exchange-liar.ts'
import { ExchangePeer, MAIN_PARTITION } from '../exchange/exchange-peer.ts'
import { createNewcomerTap } from '../exchange/newcomer-tap.ts'
import { createMemoizedCurve } from '../runtime/memoized-curve.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { drawInteger, drawOne, drawSome, drawWeighted } from '../runtime/random-streams.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import { type Fault, MAX_DEVIATION, getSimulatedKeys } from '../scenario.ts'
import { DayChecker } from './day-checker.ts'
import { DayNode } from './day-node.ts'
import { SimulatedDayTable } from './day-table.ts'
import { decodeDaysAsNewcomer, describeDaysProtocol } from './days-protocol.ts'

/** Every node exchanges messages with every other node, so larger networks would be slow to simulate. */
export const MAX_DAY_SIGNERS = 9

/** In a network whose name ends in `-simulated`, a "day" has 60 rounds. With one-minute rounds, it lasts one hour. */
const NETWORK = 'days-simulated'
const ROUNDS_PER_DAY = 60
const INTERVAL_MS = 60_000
const FIRST_ROUND = getRoundAt(SIMULATION_START_MS, INTERVAL_MS)
const PAIR = 'ETH-USD'

const MAX_OUTAGE_MS = 2 * ROUNDS_PER_DAY * INTERVAL_MS
/** The run ends with this many days without faults, so that the nodes can sign the days that are still open. */
const RECOVERY_DAYS = 2
/** The probability that a lie comes with a withheld statement. */
const LATE_STATEMENT_RATE = 0.05
const SYNC_PERIOD_ROUNDS = 5
const CHECK_PERIOD_ROUNDS = 10
/** How many out of 1,000 rounds have each kind of incident, provided that its fault is enabled. */
const INCIDENT_WEIGHTS = { restartOne: 20, restartAll: 2, dataLoss: 2, outage: 10, none: 966 }

export interface DaySimulationOptions {
  readonly days: number
  /** The number of signers that the network has at any one time. */
  readonly signers: number
  /** How many of the signers are dishonest. */
  readonly dishonest: number
  /**
   * This simulation supports `loss`, `crash`, `restart`, `partition`, `table` and `failover`. If any fault is enabled,
   * signers may also be replaced during the run.
   */
  readonly faults: readonly Fault[]
}

export interface DaySimulationResult {
  readonly days: number
  /** The number of days that never got a signed record. */
  readonly unsignedDays: number
}

/**
 * Simulates signers that agree on a record of each day's prices. Messages are lost, nodes and databases go down,
 * processes crash, tables lose rows, signers are replaced, and each dishonest signer is a generic liar.
 *
 * The signing of prices is not simulated here: each round simply adds one statement to the tables.
 *
 * @throws {Violation} if a day gets two records, or if the nodes end up with different signed days
 */
export async function simulateDays(random: Random, options: DaySimulationOptions): Promise<DaySimulationResult> {
  const simulation = new DaySimulation(random, options)
  await simulation.run()
  return { days: options.days, unsignedDays: simulation.countUnsignedDays() }
}

class DaySimulation {
  readonly #random: Random
  readonly #options: DaySimulationOptions
  readonly #scheduler = new Scheduler()
  readonly #settings: SettingsByRound
  /** The original signers' nodes, followed by those of their replacements. All of them run from the start. */
  readonly #nodes: readonly DayNode[]
  readonly #tables: readonly SimulatedDayTable[]
  readonly #checker: DayChecker
  /** If all signers are replaced at once, some of the new ones lose all of their records in this round. */
  readonly #recordLossRound: Round | undefined
  /** Every statement that has reached a quorum, whether or not a given table has it. */
  readonly #statementIdsByRound = new Map<Round, StatementId[]>()
  /** The function that ends each node's current outage. */
  readonly #outages = new Map<DayNode, () => void>()
  #enabledFaults: ReadonlySet<Fault>

  constructor(random: Random, options: DaySimulationOptions) {
    const { signers, faults } = options
    this.#random = random
    this.#options = options
    this.#enabledFaults = new Set(faults)

    const signerEntries = drawSignerEntries(random, options)
    this.#settings = createSettings(signerEntries, signers)
    this.#recordLossRound = drawRecordLossRound(random, signerEntries.slice(0, signers))
    this.#nodes = this.#createNodes(signerEntries.length)
    this.#tables = [...new Set(this.#nodes.map(({ table }) => table))]
    this.#checker = new DayChecker(this.#nodes, this.#settings)
  }

  async run(): Promise<void> {
    for (const node of this.#nodes) node.restart()

    const faultRounds = this.#options.days * ROUNDS_PER_DAY
    const totalRounds = faultRounds + RECOVERY_DAYS * ROUNDS_PER_DAY
    for (let elapsedRounds = 0; elapsedRounds < totalRounds; elapsedRounds++) {
      if (elapsedRounds === faultRounds) this.#endAllFaults()
      this.#addStatement(this.#round)
      if (elapsedRounds % SYNC_PERIOD_ROUNDS === 0) this.#syncTables()

      this.#injectIncident()
      if (this.#round === this.#recordLossRound && this.#enabledFaults.has('failover')) this.#eraseRecordsOfNewSigners()
      if (elapsedRounds % CHECK_PERIOD_ROUNDS === 0) this.#checker.checkOneRecordPerDay()
      await this.#scheduler.run(this.#scheduler.nowUs + INTERVAL_MS * 1_000)
    }

    this.#checker.checkOneRecordPerDay()
    this.#checker.checkSameDays(this.#today)
    for (const node of this.#nodes) node.kill()
  }

  countUnsignedDays(): number {
    const firstDay = getDayOfRound(FIRST_ROUND, this.#settings)
    const days = Array.from({ length: this.#options.days }, (_, index) => (firstDay + index) as DayNumber)
    return days.filter((day) => !this.#checker.wasSigned(day)).length
  }

  get #round(): Round {
    return getRoundAt(SIMULATION_START_MS + this.#scheduler.nowUs / 1_000, INTERVAL_MS)
  }

  get #today(): DayNumber {
    return getDayOfRound(this.#round, this.#settings)
  }

  #createNodes(count: number): readonly DayNode[] {
    const random = this.#random
    const { dishonest } = this.#options
    const settings = this.#settings
    const curve = createMemoizedCurve(createKeyedHashCurve())
    const shared = { scheduler: this.#scheduler, random, curve }
    const sharedTable = random() < 0.3 ? new SimulatedDayTable(PAIR) : undefined
    const decodeAsNewcomer = (message: Uint8Array): Promise<void> => decodeDaysAsNewcomer(curve, message, settings)

    return getSimulatedKeys(count).map((key, index) => {
      const peer = new ExchangePeer({
        random,
        peerId: key.address,
        getPeers: () => this.#nodes.map((node) => node.peer),
        shouldDropMessage: () => this.#enabledFaults.has('loss') && random() < 0.05,
      })
      if (index < dishonest) {
        const onLie = (target: ExchangePeer): void => this.#maybeAddLateStatement(target)
        peer.tap = new ExchangeLiar({ ...shared, key, peer, protocol: describeDaysProtocol(NETWORK), onLie })
      } else if (dishonest > 0) {
        peer.tap = createNewcomerTap({ ...shared, name: key.address, decodeAsNewcomer })
      }

      return new DayNode({
        ...shared,
        key,
        peer,
        settings,
        table: sharedTable ?? new SimulatedDayTable(PAIR),
        shouldCrash: () => this.#enabledFaults.has('crash') && random() < 0.02,
      })
    })
  }

  /** Creates a statement, and writes it to the tables of all nodes that are connected and whose database is up. */
  #addStatement(round: Round): StatementId {
    const existingIds = this.#statementIdsByRound.get(round) ?? []
    const id = `0x${formatIdHalf(round)}${formatIdHalf(existingIds.length)}` as StatementId
    this.#statementIdsByRound.set(round, [...existingIds, id])
    for (const { table, peer } of this.#nodes) {
      if (peer.partition === MAIN_PARTITION && !table.isDown) table.addStatement(round, id)
    }
    return id
  }

  /** Sometimes adds a statement to a round in the last three days, so that the target may compute a different record than others. */
  #maybeAddLateStatement(target: ExchangePeer): void {
    if (this.#random() >= LATE_STATEMENT_RATE) return
    const round = (this.#round - drawInteger(this.#random, 1, 3 * ROUNDS_PER_DAY)) as Round
    if (!this.#statementIdsByRound.has(round)) return
    const id = this.#addStatement(round)
    this.#nodes.find(({ peer }) => peer === target)?.table.addStatement(round, id)
  }

  /** Stands in for history sync, by which real nodes copy the rows that their table has missed or lost. */
  #syncTables(): void {
    const firstRound = getFirstRoundOfDay(this.#today - 2 * ANCESTOR_DELAY_DAYS, this.#settings)
    const lastRound = this.#round
    for (const table of this.#tables) {
      const hasConnectedNode = this.#nodes.some(
        (node) => node.table === table && node.peer.partition === MAIN_PARTITION,
      )
      if (table.isDown || !hasConnectedNode) continue
      for (let round = firstRound; round <= lastRound; round++) {
        for (const id of this.#statementIdsByRound.get(round) ?? []) table.addStatement(round, id)
      }
    }
  }

  #injectIncident(): void {
    const node = drawOne(this.#random, this.#nodes)
    const incident = drawWeighted(this.#random, INCIDENT_WEIGHTS)
    const mayRestart = this.#enabledFaults.has('restart')

    if (incident === 'restartOne' && mayRestart) {
      node.restart()
    } else if (incident === 'restartAll' && mayRestart) {
      for (const anyNode of this.#nodes) anyNode.restart()
    } else if (incident === 'dataLoss' && this.#enabledFaults.has('failover')) {
      this.#loseData(node.table)
    } else if (incident === 'outage') {
      this.#startOutage(node)
    }
  }

  /** Cuts a node off, stops it, or takes its database down. Outages always affect fewer than a third of the signers. */
  #startOutage(node: DayNode): void {
    const wouldReachOneThird = 3 * (this.#outages.size + 1) >= this.#options.signers
    if (this.#outages.has(node) || wouldReachOneThird) return
    const fault = drawOne(this.#random, ['partition', 'restart', 'table'] as const)
    if (!this.#enabledFaults.has(fault)) return

    if (fault === 'partition') {
      // Each partitioned node gets a partition to itself.
      node.peer.partition = MAIN_PARTITION + 1 + this.#nodes.indexOf(node)
    } else if (fault === 'restart') {
      node.kill()
    } else {
      // A shared database stays up, because its outage would affect all signers.
      const isTableShared = this.#tables.length <= 1
      node.table.isDown = !isTableShared
    }

    const endOutage = (): void => {
      this.#outages.delete(node)
      node.peer.partition = MAIN_PARTITION
      node.table.isDown = false
      if (fault === 'restart') node.restart()
      node.peer.connect()
    }
    this.#outages.set(node, endOutage)
    this.#scheduler.after(this.#random() * MAX_OUTAGE_MS * 1_000, () => {
      const isStillOut = this.#outages.get(node) === endOutage
      if (isStillOut) endOutage()
    })
  }

  #endAllFaults(): void {
    this.#enabledFaults = new Set()
    for (const endOutage of this.#outages.values()) endOutage()
  }

  /** Makes a table lose either one record, or its newest statements and records. */
  #loseData(table: SimulatedDayTable): void {
    const random = this.#random
    const recordedDays = table.getRecordedDays()
    if (recordedDays.length > 0 && random() < 0.7) {
      table.loseRecord(drawOne(random, recordedDays))
    } else {
      const firstLostRound = (this.#round - drawInteger(random, 1, ROUNDS_PER_DAY)) as Round
      table.restoreBackup(firstLostRound, (this.#today - 1) as DayNumber)
    }

    // The processes that use the table wouldn't notice the loss without a restart.
    for (const node of this.#nodes) {
      if (node.table === table && node.driver !== undefined) node.restart()
    }
  }

  /** Simulates new signers that start with a database that has no records yet. */
  #eraseRecordsOfNewSigners(): void {
    const { signers } = this.#options
    const count = drawInteger(this.#random, 1, signers)
    for (const node of drawSome(this.#random, this.#nodes.slice(signers), count)) {
      for (const day of node.table.getRecordedDays()) node.table.loseRecord(day)
      if (node.driver !== undefined) node.restart()
    }
  }
}

function createSettings(signerEntries: readonly SignerEntry[], signers: number): SettingsByRound {
  return createFixedSettings({
    network: NETWORK,
    pairs: [PAIR],
    source: 'made-up',
    intervalMs: INTERVAL_MS,
    quietPeriodMs: 5_000,
    minimumSigners: Math.floor(signers / 2) + 1,
    maximumSigners: signers,
    maxDeviation: MAX_DEVIATION,
    signers: createSignerSet(signerEntries),
  })
}

/**
 * Decides who signs in which rounds. In half of the runs with faults, some or all signers are replaced, either one by
 * one or all at once.
 *
 * @returns the original signers, followed by their replacements
 */
function drawSignerEntries(random: Random, { signers, days, faults }: DaySimulationOptions): readonly SignerEntry[] {
  const addresses = getSimulatedKeys(2 * signers).map(({ address }) => address)
  const originals = addresses.slice(0, signers)
  const keepsSigners = faults.length === 0 || days === 0 || random() < 0.5
  if (keepsSigners) return originals.map((address) => ({ address, fromRound: undefined, toRound: undefined }))

  const replacedCount = random() < 0.2 ? signers : drawInteger(random, 1, signers)
  const isSimultaneous = random() < 0.3
  const drawRound = (): Round => (FIRST_ROUND + drawInteger(random, ROUNDS_PER_DAY, days * ROUNDS_PER_DAY)) as Round
  const simultaneousRound = drawRound()
  const handoverRounds = Array.from({ length: replacedCount }, () => (isSimultaneous ? simultaneousRound : drawRound()))

  const originalEntries = originals.map((address, index) => {
    const handoverRound = handoverRounds[index]
    const toRound = handoverRound === undefined ? undefined : ((handoverRound - 1) as Round)
    return { address, fromRound: undefined, toRound }
  })
  const replacementEntries = addresses
    .slice(signers, signers + replacedCount)
    .map((address, index) => ({ address, fromRound: handoverRounds[index], toRound: undefined }))
  return [...originalEntries, ...replacementEntries]
}

/**
 * If all original signers leave at once, draws the round in which some of their replacements lose their records. It is
 * up to three days after the handover.
 */
function drawRecordLossRound(random: Random, originalSigners: readonly SignerEntry[]): Round | undefined {
  const lastRounds = new Set(originalSigners.map(({ toRound }) => toRound))
  const [lastRound] = lastRounds
  if (lastRound === undefined || lastRounds.size > 1) return undefined
  return (lastRound + drawInteger(random, 1, 3 * ROUNDS_PER_DAY)) as Round
}

/** Formats a number as one half of a 32-byte statement id. */
function formatIdHalf(value: number): string {
  return value.toString(16).padStart(32, '0')
}
