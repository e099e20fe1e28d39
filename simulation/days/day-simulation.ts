import type { Announcement } from '../../src/days/day-agreement.ts'
import type { Random } from '../../src/lib/clock.ts'
import {
  type DayNumber,
  HISTORY_DELAY_DAYS,
  type UnsignedDay,
  getAnnouncementDataToSign,
  hasEnoughCurrentSigners,
  getConfirmationDataToSign,
  getDayOfRound,
  getFirstRoundOfDay,
  computeRecordId,
} from '../../src/protocol/days/day-record.ts'
import { type Hex, fromHex, toHex } from '../../src/protocol/hex.ts'
import { type ConstantsByRound, createFixedConstants } from '../../src/protocol/network.ts'
import { type SignerEntry, createSignerSet } from '../../src/protocol/signer-set.ts'
import { type Round, type StatementId, getRoundAt } from '../../src/protocol/statement.ts'
import { createKeyedHashCurve } from '../../test/helpers/keys/keyed-hash-curve.ts'
import { DayNode } from './day-node.ts'
import { SimulatedDayTable } from './day-table.ts'
import { createMemoizedCurve } from '../runtime/memoized-curve.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { drawOne, drawSome, drawInteger } from '../runtime/random-streams.ts'
import { type Fault, getSimulatedKeys } from '../scenario.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import { Violation } from '../checks/violation.ts'

/** A day of a network with simulated prices has 60 rounds: here, an hour. */
const INTERVAL_MS = 60_000
const DAY_MS = 60 * INTERVAL_MS
const CONTENT = { pair: 'ETH-USD', source: 'made-up' }
/** The longest time for which nodes are away, milliseconds. */
const AWAY_MS = 2 * DAY_MS
/** Announcements and records that dishonest signers remember. */
const SEEN_LIMIT = 64
/** Without faults at the end, until all nodes have signed what they can. */
const QUIET_DAYS = 2

/** Each node exchanges messages with each other one. */
export const MAX_DAY_SIGNERS = 9

export interface DaySimulationOptions {
  readonly days: number
  /** How many signers the network has at a time. */
  readonly signers: number
  /** How many of them are dishonest. */
  readonly dishonest: number
  /** `loss`, `crash`, `restart`, `partition`, `table` and `failover` are simulated. With any, signers are replaced, too. */
  readonly faults: readonly Fault[]
}

export interface DaySimulationResult {
  readonly days: number
  /** Days that never got a record. */
  readonly unsigned: number
}

interface Seen {
  readonly announcements: readonly Pick<Announcement, 'day' | 'id'>[]
  readonly incomplete: readonly Pick<UnsignedDay, 'record' | 'historyDays'>[]
}

/**
 * Simulates nodes that sign the record of each day. Messages are lost, nodes and databases are away, processes end at any
 * moment, tables lose rows, signers are replaced, and dishonest ones announce and sign whatever they have seen.
 *
 * @throws {Violation} when a day gets two records, or a record counts for some nodes only
 */
export async function simulateDays(random: Random, options: DaySimulationOptions): Promise<DaySimulationResult> {
  const network = new DaysNetwork(random, options)
  await network.run()
  return { days: options.days, unsigned: network.unsigned() }
}

class DaysNetwork {
  readonly #random: Random
  readonly #options: DaySimulationOptions
  readonly #scheduler = new Scheduler()
  readonly #curve = createMemoizedCurve(createKeyedHashCurve())
  readonly #constants: ConstantsByRound
  readonly #nodes: readonly DayNode[]
  readonly #tables: readonly SimulatedDayTable[]
  readonly #firstDay: DayNumber
  /** When tables of new signers lose the records of former ones, if all were replaced at once. */
  readonly #renewedAt: Round | undefined
  /** All statements with a quorum: nodes copy what their table lacks. */
  readonly #statements = new Map<Round, StatementId[]>()
  /** What makes nodes return, by node. */
  readonly #away = new Map<DayNode, () => void>()
  readonly #records = new Map<DayNumber, string>()
  /** What dishonest signers have received last. */
  #seen: Seen = { announcements: [], incomplete: [] }
  #faults: ReadonlySet<Fault>

  constructor(random: Random, options: DaySimulationOptions) {
    const { days, signers, dishonest, faults } = options
    this.#random = random
    this.#options = options
    this.#faults = new Set(faults)
    const firstRound = getRoundAt(SIMULATION_START_MS, INTERVAL_MS)
    const entries = drawSigners(random, { signers, firstRound, rounds: faults.length > 0 ? days * 60 : 0 })
    this.#constants = createFixedConstants({
      network: 'days-simulated',
      pairs: [CONTENT.pair],
      source: CONTENT.source,
      intervalMs: INTERVAL_MS,
      quietPeriodMs: 5_000,
      minimumSigners: Math.floor(signers / 2) + 1,
      maximumSigners: signers,
      maxDeviation: 10_000_000n,
      signers: createSignerSet(entries),
    })
    this.#firstDay = getDayOfRound(firstRound, this.#constants)
    const lastRounds = new Set(entries.slice(0, signers).map(({ toRound }) => toRound))
    const [lastRound] = lastRounds
    if (lastRound !== undefined && lastRounds.size === 1) {
      this.#renewedAt = (lastRound + drawInteger(random, 1, 3 * 60)) as Round
    }
    const shared = new SimulatedDayTable(CONTENT)
    const isShared = random() < 0.3
    this.#nodes = getSimulatedKeys(entries.length).map(
      (key) =>
        new DayNode({
          scheduler: this.#scheduler,
          random,
          curve: this.#curve,
          key,
          constants: this.#constants,
          table: isShared ? shared : new SimulatedDayTable(CONTENT),
          getNodes: () => this.#nodes,
          onMessage: (message, node) => {
            if (this.#nodes.indexOf(node) < dishonest) this.#remember(message, node)
          },
          shouldDropMessage: () => this.#faults.has('loss') && random() < 0.05,
          shouldCrash: () => this.#faults.has('crash') && random() < 0.02,
        }),
    )
    this.#tables = [...new Set(this.#nodes.map(({ table }) => table))]
  }

  async run(): Promise<void> {
    for (const node of this.#nodes) node.restart()
    const faultMinutes = this.#options.days * 60
    for (let minute = 0; minute < faultMinutes + QUIET_DAYS * 60; minute++) {
      if (minute === faultMinutes) {
        this.#faults = new Set()
        for (const comeBack of this.#away.values()) comeBack()
      }
      this.#addStatement(this.#round)
      if (minute % 5 === 0) for (const table of this.#tables) this.#copyStatements(table)
      this.#disturb()
      if (this.#round === this.#renewedAt && this.#faults.has('failover')) this.#loseFormerRecords()
      if (minute % 10 === 0) this.#check()
      await this.#scheduler.run(this.#scheduler.nowUs + INTERVAL_MS * 1_000)
    }
    this.#check()
    this.#compare()
    for (const node of this.#nodes) node.kill()
  }

  /** Days without a record. */
  unsigned(): number {
    const days = Array.from({ length: this.#options.days }, (_, index) => (this.#firstDay + index) as DayNumber)
    return days.filter((day) => !this.#records.has(day)).length
  }

  get #round(): Round {
    return getRoundAt(SIMULATION_START_MS + this.#scheduler.nowUs / 1_000, INTERVAL_MS)
  }

  get #today(): DayNumber {
    return getDayOfRound(this.#round, this.#constants)
  }

  #addStatement(round: Round): StatementId {
    const known = this.#statements.get(round) ?? []
    const id = `0x${round.toString(16).padStart(32, '0')}${known.length.toString(16).padStart(32, '0')}` as StatementId
    this.#statements.set(round, [...known, id])
    for (const { table, partition: part } of this.#nodes) if (part === 0 && !table.isDown) table.add(round, id)
    return id
  }

  /** What all nodes do with rows that a table lacks, also after it has lost them. */
  #copyStatements(table: SimulatedDayTable): void {
    if (table.isDown || this.#nodes.every((node) => node.table !== table || node.partition !== 0)) return
    for (
      let round = getFirstRoundOfDay(this.#today - 2 * HISTORY_DELAY_DAYS, this.#constants);
      round <= this.#round;
      round++
    ) {
      for (const id of this.#statements.get(round) ?? []) table.add(round, id)
    }
  }

  #disturb(): void {
    const random = this.#random
    const node = drawOne(random, this.#nodes)
    const chance = random()
    if (chance < 0.022) {
      if (this.#faults.has('restart')) for (const each of chance < 0.02 ? [node] : this.#nodes) each.restart()
    } else if (chance < 0.024) {
      if (this.#faults.has('failover')) this.#loseRows(node.table)
    } else if (chance < 0.034) this.#leave(node)
  }

  /** Fewer than a third of the signers are away at a time. */
  #leave(node: DayNode): void {
    const isShared = this.#tables.length === 1
    if (this.#away.has(node) || 3 * (this.#away.size + 1) >= this.#options.signers) return
    const fault = drawOne(this.#random, ['partition', 'restart', 'table'] as const)
    if (!this.#faults.has(fault)) return
    if (fault === 'partition') node.partition = 1 + this.#nodes.indexOf(node)
    else if (fault === 'restart') node.kill()
    else node.table.isDown = !isShared
    const comeBack = (): void => {
      this.#away.delete(node)
      node.partition = 0
      node.table.isDown = false
      if (fault === 'restart') node.restart()
      node.connectToPeers()
    }
    this.#away.set(node, comeBack)
    this.#scheduler.after(this.#random() * AWAY_MS * 1_000, () => this.#away.get(node) === comeBack && comeBack())
  }

  /** Then the processes that use the table begin again, or they would not notice. */
  #loseRows(table: SimulatedDayTable): void {
    const random = this.#random
    const days = table.getRecordedDays()
    if (days.length > 0 && random() < 0.7) table.loseRecord(drawOne(random, days))
    else table.loseSince((this.#round - drawInteger(random, 1, 60)) as Round, (this.#today - 1) as DayNumber)
    for (const node of this.#nodes) if (node.table === table && node.ledger !== undefined) node.restart()
  }

  /** Several new signers start with a table that has none. */
  #loseFormerRecords(): void {
    const { signers } = this.#options
    const count = drawInteger(this.#random, 1, signers)
    for (const node of drawSome(this.#random, this.#nodes.slice(signers), count)) {
      for (const day of node.table.getRecordedDays()) node.table.loseRecord(day)
      if (node.ledger !== undefined) node.restart()
    }
  }

  /** Announces and signs to one node what others have announced and signed, whatever it has signed before. */
  async #cheat({ key, partition: part }: DayNode): Promise<void> {
    const random = this.#random
    const target = drawOne(random, this.#nodes)
    if (random() < 0.1) {
      // A statement of an earlier day, which only one table has at first.
      const round = (this.#round - drawInteger(random, 1, 3 * 60)) as Round
      if (this.#statements.has(round)) target.table.add(round, this.#addStatement(round))
    }
    if (target.partition !== part || target.handler === undefined) return
    const { network } = this.#constants
    const signer = key.address
    const sign = (digest: string): Hex => toHex(this.#curve.sign(fromHex(digest), key.privateKey.reveal()))
    const { announcements, incomplete } = this.#seen
    const message = {
      network,
      has: [],
      needs: [],
      complete: [],
      announcements: drawSome(random, announcements, 4).map(({ day, id }) => {
        return { day, id, signer, signature: sign(getAnnouncementDataToSign(network, day, id).digest) }
      }),
      confirmations: drawSome(random, announcements, 4).map(({ day, id }) => {
        return { day, id, signer, signature: sign(getConfirmationDataToSign(network, day, id).digest) }
      }),
      incomplete: drawSome(random, incomplete, 2).map(({ record, historyDays }) => {
        return { record, historyDays, signatures: [{ signer, signature: sign(computeRecordId(record)) }] }
      }),
    }
    await target.handler(new TextEncoder().encode(JSON.stringify(message)), key.address)
  }

  /** A dishonest signer uses what it receives at once: honest ones soon agree. */
  #remember(message: Uint8Array, node: DayNode): void {
    const { announcements, incomplete } = JSON.parse(new TextDecoder().decode(message)) as Seen
    if (announcements.length + incomplete.length === 0) return
    this.#seen = {
      announcements: [...this.#seen.announcements, ...announcements].slice(-SEEN_LIMIT),
      incomplete: [...this.#seen.incomplete, ...incomplete].slice(-SEEN_LIMIT),
    }
    // A node does not answer while its database is away.
    const cheat = (): void => void this.#cheat(node).catch(() => undefined)
    if (this.#random() < 0.5) this.#scheduler.after(1_000, cheat)
  }

  #check(): void {
    for (const { key, ledger } of this.#nodes) {
      for (const { id, record } of ledger?.getSignedDays() ?? []) {
        const known = this.#records.get(record.day) ?? id
        if (known !== id)
          throw new Violation(
            'one-record-a-day',
            `day ${record.day} has two records: ${id} at ${key.address}, and ${known}`,
          )
        this.#records.set(record.day, id)
      }
    }
  }

  /**
   * Compares what counts for each node. While no later record could contain a day, a node that has lost its record does not
   * take it again if too few of its signers are still present.
   */
  #compare(): void {
    const known = this.#nodes.map(({ ledger }) => ledger?.getSignedDays() ?? [])
    const all = known.flat()
    const settled = Math.max(...all.map(({ record }) => record.day)) - HISTORY_DELAY_DAYS
    const present = getFirstRoundOfDay(this.#today, this.#constants)
    const lasting = all.filter(
      ({ record, signatures }) =>
        record.day <= settled || hasEnoughCurrentSigners(signatures.keys(), this.#constants, present),
    )
    const expected = new Set(lasting.map(({ record }) => record.day))
    const [first = '', ...others] = known.map((days) =>
      days
        .map(({ record }) => record.day)
        .filter((day) => expected.has(day))
        .toSorted((a, b) => a - b)
        .join(' '),
    )
    const other = others.find((days) => days !== first)
    if (other !== undefined) throw new Violation('same-days', `nodes have different signed days: ${first}; ${other}`)
  }
}

/** In some networks, signers are replaced: one at a time, or all at once. */
function drawSigners(
  random: Random,
  { signers, firstRound, rounds }: { readonly signers: number; readonly firstRound: Round; readonly rounds: number },
): readonly SignerEntry[] {
  const addresses = getSimulatedKeys(2 * signers).map(({ address }) => address)
  const first = addresses.slice(0, signers)
  const always = { fromRound: undefined, toRound: undefined }
  if (rounds === 0 || random() < 0.5) return first.map((address) => ({ address, ...always }))
  const replaced = random() < 0.2 ? signers : drawInteger(random, 1, signers)
  const isAtOnce = random() < 0.3
  const draw = (): Round => (firstRound + drawInteger(random, 60, rounds)) as Round
  const allAt = draw()
  const changes = Array.from({ length: replaced }, () => (isAtOnce ? allAt : draw()))
  const added = addresses.slice(signers, signers + replaced)
  return [
    ...first.map((address, index) => {
      const change = changes[index]
      return { address, fromRound: undefined, toRound: change && ((change - 1) as Round) }
    }),
    ...added.map((address, index) => ({ address, fromRound: changes[index], toRound: undefined })),
  ]
}
