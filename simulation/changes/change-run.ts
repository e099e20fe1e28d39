// Runs signed changes and prices together. Each machine has its own network versions and the real agreement on them.

import { NO_DECISIONS } from '../../src/agreements/members/local-decisions.ts'
import type { SavedNetwork } from '../../src/agreements/members/saved-network.ts'
import type { PrivateKey } from '../../src/core/keys/keystore.ts'
import { computeFinalTimeMs } from '../../src/protocol/finality.ts'
import { fromHex } from '../../src/protocol/hex.ts'
import {
  type NetworkChange,
  applyChange,
  createConfiguredVersion,
  getVersionId,
  getVersionSettings,
} from '../../src/protocol/members/network-version.ts'
import { type VersionChain, isBetterChain } from '../../src/protocol/members/version-chain.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import type { Violation } from '../checks/violation.ts'
import type { SimulatedDatabase } from '../database/database.ts'
import { type Cluster, scheduleFaults } from '../fault-plan.ts'
import { type MachineMembership, createChainSettings } from '../machine/machine-agreement.ts'
import { Machine } from '../machine/machine.ts'
import { DRAFT_VERSION } from '../members/agreement-node.ts'
import { DEAD_CONNECTION_TIMEOUT_US } from '../network/gossip-network.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { createScenario, getSimulatedKey } from '../scenario.ts'
import { RECOVERY_MS, recordErrors } from '../simulation.ts'
import { type World, createWorld } from '../world.ts'
import { ChangeChecker } from './change-checker.ts'
import { APPROVAL_AT, type Absence, CHANGES, type ChangePlan, type PlannedSettings } from './change-plan.ts'

const DEFAULT_SETTINGS = { pairs: ['ETH-USD'], source: 'coinbase', quietPeriod: 30_000, deviation: 10_000_000 }
/** The number of rounds between the start of the run and the round in which an undisturbed change begins. */
const ROUNDS_BEFORE_CHANGE = 5
const SLOW_KEY_LATENCY_MS = 3_000
/** An operator whose node is down or can't save the approval tries again after this time. */
const APPROVAL_RETRY_MS = 10_000
const APPROVAL_GAP_MS = 500

export interface ChangeResult {
  readonly violation: Violation | undefined
  /** Whether the members have completed two versions of the change. */
  readonly wasRepeated: boolean
}

/** A violated invariant ends the run. It is returned, not thrown. */
export function simulateMissedChange(plan: ChangePlan, trace?: (line: string) => void): Promise<ChangeResult> {
  return new ChangeRun(plan, trace).run()
}

class ChangeRun implements Cluster {
  readonly world: World
  readonly machines: readonly Machine[]
  readonly databases: readonly SimulatedDatabase[]
  readonly #plan: ChangePlan
  readonly #checker: ChangeChecker
  /** The round in which the change begins if nothing disturbs it. The plan counts rounds from here. */
  readonly #changeRound: number
  readonly #initialChain: VersionChain
  /** The best chain that any machine has saved. */
  #trueChain: VersionChain
  readonly #completedIds = new Set<string>()
  readonly #away = new Map<number, Absence>()
  /** The absences that begin while their machine signs the change. */
  readonly #awaitingSignature = new Map<number, Absence>()

  constructor(plan: ChangePlan, trace: ((line: string) => void) | undefined) {
    const { seed, faults, tables, intervalMs } = plan
    const { from, to } = CHANGES[plan.change]
    const nodes = Math.max(...from.members, ...to.members) + 1
    const scenario = createScenario({ seed, nodes, rounds: 1, faults, tables })
    const baseWorld = createWorld(scenario, { write: trace })
    const saved = createInitialNetwork(plan, baseWorld.curve)
    this.#plan = plan
    this.#changeRound = getRoundAt(SIMULATION_START_MS, intervalMs) + ROUNDS_BEFORE_CHANGE
    this.#initialChain = saved.chain
    this.#trueChain = saved.chain

    const settings = createChainSettings(saved.root, () => this.#trueChain)
    // The limit on a node's memory follows from these settings, so they have every pair that a change can add.
    const scenarioSettings = { ...settings.at(0 as Round), pairs: ['BTC-USD', 'ETH-USD'] }
    this.world = { ...baseWorld, settings, scenario: { ...scenario, settings: scenarioSettings } }
    this.world.network.faults.isPartitioned = (sender, receiver) => this.#getSite(sender) !== this.#getSite(receiver)
    this.#checker = new ChangeChecker(this.world)
    const databaseCount = tables === 'shared' ? 1 : nodes
    this.databases = Array.from({ length: databaseCount }, (_, index) => this.#checker.createDatabase(index))
    this.machines = scenario.keys.map((key, index) => this.#createMachine(key, index, saved))
    this.#checker.cutOffs.watch(this.machines)
  }

  async run(): Promise<ChangeResult> {
    const checker = this.#checker
    await recordErrors(checker, async () => {
      const faultsEndMs = this.#scheduleEvents()
      const pricedRound = await this.#recover(faultsEndMs)
      await this.#settle()
      checker.checkRows(this)
      this.#checkProgress(pricedRound)
    })
    return { violation: checker.violation, wasRepeated: this.#completedIds.size > 1 }
  }

  #createMachine(key: PrivateKey, index: number, saved: SavedNetwork): Machine {
    const database = this.databases[index % this.databases.length] as SimulatedDatabase
    const reliable = { aheadMs: 0, rate: 1, syncsWrites: true, losesSigningHistory: false }
    const machine = new Machine({ world: this.world, observer: this.#checker }, { ...reliable, index, key, database })
    const membership: MachineMembership = {
      saved,
      lostMessages: 'none',
      onSaved: () => this.#onSaved(index, membership),
    }
    machine.membership = membership
    if (this.#plan.slowKeys.includes(index)) machine.remoteKeyLatencyMs = SLOW_KEY_LATENCY_MS
    return machine
  }

  /** @returns when the last fault ends */
  #scheduleEvents(): number {
    const { absences, change } = this.#plan
    for (const machine of this.machines) machine.start()
    for (const absence of absences) {
      if (absence.from === 'signing') this.#awaitingSignature.set(absence.machine, absence)
      else this.#runAt(this.#toMs(absence.from), () => this.#leave(absence))
      this.#runAt(this.#toMs(absence.until), () => this.#comeBack(absence))
    }

    for (const index of CHANGES[change].from.members) {
      // The last operator to approve leads the attempt, and a leader can't keep the version to itself.
      const delayMs = this.#awaitingSignature.has(index) ? 0 : (index + 1) * APPROVAL_GAP_MS
      this.#runAt(this.#toMs(APPROVAL_AT) + delayMs, () => this.#approve(index))
    }

    const endMs = Math.max(this.#toMs(0), ...absences.map(({ until, lagMs }) => this.#toMs(until) + lagMs))
    scheduleFaults(this, { fromUs: toVirtualUs(this.#toMs(APPROVAL_AT)), untilUs: toVirtualUs(endMs) })
    return endMs
  }

  #approve(index: number): void {
    const { process } = this.#getMachine(index)
    const tryAgain = (): void => this.#runAt(this.#nowMs + APPROVAL_RETRY_MS, () => this.#approve(index))
    if (this.#trueChain.length > this.#initialChain.length && this.#awaitingSignature.size === 0) return
    if (process?.agreement === undefined || process.clock.isPaused) tryAgain()
    else process.agreement.approve(toChange(CHANGES[this.#plan.change].to)).catch(tryAgain)
  }

  #onSaved(index: number, membership: MachineMembership): void {
    const { chain, decisions } = membership.saved
    const isComplete = chain.length > this.#initialChain.length
    if (isComplete) this.#completedIds.add(chain.at(-1)?.id ?? '')
    if (isBetterChain(chain, this.#trueChain)) this.#trueChain = chain

    const absence = this.#awaitingSignature.get(index)
    if (absence === undefined) return
    if (decisions.signed !== undefined) membership.lostMessages = 'outgoing'
    if (isComplete) {
      this.#awaitingSignature.delete(index)
      this.#runAt(this.#nowMs, () => this.#leave(absence))
    }
  }

  #leave(absence: Absence): void {
    const { machine: index, way, until } = absence
    const machine = this.#getMachine(index)
    this.world.trace.record(machine.name, `is ${way}`)
    this.#away.set(index, absence)
    // A machine that has kept a version to itself passes it on within its site.
    if (absence.site !== undefined && machine.membership !== undefined) machine.membership.lostMessages = 'none'
    // Real nodes take a while to notice a dead connection.
    this.#runAt(this.#nowMs + DEAD_CONNECTION_TIMEOUT_US / 1_000, () => this.#disconnectIfAway(machine))
    if (way === 'restarted') machine.kill()
    if (way === 'suspended' || way === 'frozen') machine.pause((this.#toMs(until) - this.#nowMs) * 1_000)
  }

  #comeBack({ machine: index, way, lagMs }: Absence): void {
    const machine = this.#getMachine(index)
    const membership = machine.membership as MachineMembership
    this.world.trace.record(machine.name, 'is back')
    this.#awaitingSignature.delete(index)
    this.#away.delete(index)
    machine.start()
    membership.lostMessages = lagMs > 0 ? 'all' : 'none'
    if (lagMs === 0) return
    this.#runAt(this.#nowMs + lagMs, () => {
      membership.lostMessages = 'none'
      // A new connection starts an exchange. Otherwise the change would arrive only with a retry, often after the quiet period.
      if (way !== 'frozen') this.#disconnect(machine)
    })
  }

  #disconnectIfAway(machine: Machine): void {
    const way = this.#away.get(machine.index)?.way
    if (way !== undefined && way !== 'frozen') this.#disconnect(machine)
  }

  #disconnect({ process }: Machine): void {
    const peer = process?.peer
    if (peer === undefined) return
    for (const peerId of peer.connectedPeers()) this.world.network.disconnect(peer, peerId)
  }

  /** Runs until the nodes have had time to recover, and returns a round that must get a price. */
  async #recover(faultsEndMs: number): Promise<Round> {
    const { intervalMs } = this.#plan
    await this.#runUntil(faultsEndMs + RECOVERY_MS)
    const lastStart = this.#trueChain.at(-1)?.version.firstRound ?? 0
    const round = Math.max(getRoundAt(this.#nowMs, intervalMs) + 1, lastStart) as Round
    await this.#runUntil((round + 2) * intervalMs - 1_000)
    return round
  }

  /** Stops the price sources, and waits until the last round is final and its rows have been synchronized. */
  async #settle(): Promise<void> {
    const { intervalMs } = this.#plan
    for (const { sourceState } of this.machines) sourceState.isDown = true
    const lastRound = getRoundAt(this.#nowMs, intervalMs)
    await this.#runUntil(computeFinalTimeMs(lastRound, intervalMs, DEFAULT_SETTINGS.quietPeriod) + RECOVERY_MS)
  }

  #checkProgress(round: Round): void {
    const newest = this.#trueChain.length > this.#initialChain.length ? this.#trueChain.at(-1) : undefined
    for (const { name, membership, database } of this.machines) {
      const fail = (problem: string): void => this.#checker.fail('becomes-final', `${name} ${problem}`)
      if (newest === undefined || membership?.saved.chain.at(-1)?.id !== newest.id) fail('does not have the change')
      if (database.listRows(round).length + database.listRows((round + 1) as Round).length === 0) {
        fail(`has no price in round ${round} or the next one`)
      }
      if ((database.finality?.firstOpenRound ?? 0) <= round + 1) fail(`has not made round ${round + 1} final`)
    }
  }

  /** Only machines at the same site reach each other. */
  #getSite(index: number): string {
    const absence = this.#away.get(index)
    return absence === undefined ? 'main' : (absence.site ?? `only ${index}`)
  }

  #getMachine(index: number): Machine {
    return this.machines[index] as Machine
  }

  /** Converts a time of the plan to the wall clock. */
  #toMs(rounds: number): number {
    return Math.round((this.#changeRound + rounds) * this.#plan.intervalMs)
  }

  get #nowMs(): number {
    return SIMULATION_START_MS + this.world.scheduler.nowUs / 1_000
  }

  #runAt(wallMs: number, task: () => void): void {
    this.world.scheduler.after((wallMs - this.#nowMs) * 1_000, task)
  }

  #runUntil(wallMs: number): Promise<void> {
    return this.world.scheduler.run(toVirtualUs(wallMs), () => !this.#checker.hasFailed)
  }
}

function toVirtualUs(wallMs: number): number {
  return (wallMs - SIMULATION_START_MS) * 1_000
}

function toChange({ members: indexes, ...settings }: PlannedSettings): NetworkChange {
  const signers = indexes.map((index) => getSimulatedKey(index).address).toSorted()
  return { ...DEFAULT_SETTINGS, ...settings, members: signers.map((signer) => ({ signer, name: '' })) }
}

/** Returns the network.json with which every machine starts, including those that become members later. */
function createInitialNetwork({ change, isStatic, intervalMs }: ChangePlan, curve: Secp256k1): SavedNetwork {
  const { from } = CHANGES[change]
  const draft = { ...DRAFT_VERSION, interval: intervalMs }
  const version = applyChange(draft, toChange(from), { number: 1, firstRound: 1 as Round })
  const common = { network: version.network, name: '', addresses: [], networkKey: undefined, decisions: NO_DECISIONS }
  if (isStatic) {
    const root = { kind: 'configured', version: createConfiguredVersion(getVersionSettings(version)) } as const
    return { ...common, root, chain: [] }
  }

  const id = getVersionId(version)
  const keys = from.members.map((index) => getSimulatedKey(index))
  const signatures = new Map(
    keys.map(({ address, privateKey }) => [address, curve.sign(fromHex(id), privateKey.reveal())]),
  )
  return { ...common, root: { kind: 'version', id }, chain: [{ id, version, signatures }] }
}
