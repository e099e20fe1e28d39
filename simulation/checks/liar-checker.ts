import type { EngineEvent } from '../../src/core/consensus/engine.ts'
import type { JoinedNetwork } from '../../src/node/pipeline/peers.ts'
import type { Address } from '../../src/protocol/address.ts'
import { type Observation, formatPrice } from '../../src/protocol/price.ts'
import { type PriceStatement, type Round, getRoundAt } from '../../src/protocol/statement.ts'
import type { SignedStatus } from '../../src/protocol/status.ts'
import { isLiarPeer } from '../liar/liar.ts'
import type { MachineResources, NodeProcess, ProcessObserver } from '../machine/node-process.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { isSigner } from '../scenario.ts'
import type { World } from '../world.ts'
import { ContentCheck } from './content-check.ts'
import { isOutsideRange } from './honest-range-check.ts'
import { InvariantChecker } from './invariant-checker.ts'
import { PeerTreatmentCheck } from './peer-treatment-check.ts'
import { SignedRangeCheck } from './signed-range-check.ts'
import type { Invariant } from './violation.ts'
import { findViolationInWarning } from './warning-check.ts'

/** A node is on time for a round if it has been running for this long when the round starts. */
const STARTUP_MS = 5_000
/** A round has to get a price only if the honest proposals are within 1% (1/100) of each other. */
const DEVIATION_DIVISOR = 100n

/** A price may be dated 10 seconds ahead, and the honest signers need a moment to give the round a price. */
const LATE_AFTER_MS = 15_000

/** When one process of a machine ran, in true time. */
interface Uptime {
  readonly process: NodeProcess
  readonly fromMs: number
  untilMs: number
}

/** When the liar controls gossip, in true time. */
interface Interference {
  readonly fromMs: number
  readonly untilMs: number
  /** Whether it also pauses the nodes and delays their requests, which makes them late. */
  readonly controlsDelays: boolean
}

/** Adds the invariants that only hold if the liar is the only fault, apart from restarts. violation.ts lists them. */
export class LiarChecker extends InvariantChecker implements ProcessObserver {
  /** The number of the liar's messages that honest nodes have accepted. */
  acceptedCount = 0
  readonly #world: World
  readonly #isOutsider: boolean
  readonly #content: ContentCheck
  readonly #treatmentChecks = new WeakMap<NodeProcess, PeerTreatmentCheck>()
  readonly #expectedPrices: { readonly signer: MachineResources; readonly pair: string; readonly round: Round }[] = []
  readonly #uptimes: Uptime[] = []
  readonly #range: SignedRangeCheck
  /** Has an entry for each honest signer that has stored a status of another honest signer. */
  readonly #acquaintances = new Set<string>()
  #interference: Interference | undefined
  /** The first improper warning since the interference began. It is reported at the end, so that it can't hide a false price. */
  #improperWarning: { readonly invariant: Invariant; readonly message: string } | undefined

  /** @param options.isOutsider - whether the liar has no signer's key */
  constructor(world: World, { isOutsider }: { readonly isOutsider: boolean }) {
    super(world)
    this.#world = world
    this.#isOutsider = isOutsider
    this.#content = new ContentCheck(world)
    this.#range = new SignedRangeCheck(world.scenario.settings.minimumSigners)
  }

  /** Whether every honest signer has stored a status of each of the others. */
  get haveSignersMet(): boolean {
    const { length } = this.#honestSigners
    return this.#acquaintances.size === length * (length - 1)
  }

  /** Call this when the liar takes control of gossip. Rounds need no price until that ends, but their prices must be in range. */
  recordInterference(durationMs: number, { controlsDelays }: { readonly controlsDelays: boolean }): void {
    this.#interference = { fromMs: this.#nowMs, untilMs: this.#nowMs + durationMs, controlsDelays }
  }

  onJoined(process: NodeProcess, network: JoinedNetwork): void {
    this.#uptimes.push({ process, fromMs: this.#nowMs, untilMs: Infinity })
    const check = new PeerTreatmentCheck(this.#world, process, {
      fail: (invariant, message) => this.fail(invariant, message),
      onAccepted: () => (this.acceptedCount += 1),
    })
    check.watch(network)
    this.#treatmentChecks.set(process, check)
  }

  override onStatus(process: NodeProcess, signed: SignedStatus): void {
    super.onStatus(process, signed)
    if (isSigner(this.#world.scenario, signed.signer)) this.#treatmentChecks.get(process)?.recordLearned()

    const receiver = process.machine.key.address
    const areBothHonest = [receiver, signed.signer].every((signer) => this.#honestSigners.includes(signer))
    if (areBothHonest && receiver !== signed.signer) this.#acquaintances.add(`${receiver} ${signed.signer}`)
  }

  override onFetched(process: NodeProcess, observations: readonly Observation[], requestedAtMs: number): void {
    super.onFetched(process, observations, requestedAtMs)
    this.#content.recordFetched(process, observations, requestedAtMs)
  }

  onWarning(process: NodeProcess, message: string): void {
    const hasHadOutage = this.#uptimes.some(({ untilMs }) => untilMs !== Infinity)
    const hasLostGossip = this.#interference !== undefined
    const hasLostRequests = this.#interference?.controlsDelays === true
    const circumstances = { isOutsider: this.#isOutsider, hasHadOutage, hasLostGossip, hasLostRequests }
    const invariant = findViolationInWarning(message, this.#world, circumstances)
    if (invariant === undefined) return

    const description = `${process.machine.name} warns: ${message}`
    if (hasLostGossip) this.#improperWarning ??= { invariant, message: description }
    else this.fail(invariant, description)
  }

  override onExit(process: NodeProcess): void {
    super.onExit(process)
    const uptime = this.#uptimes.find((other) => other.process === process)
    if (uptime !== undefined) uptime.untilMs = this.#nowMs
  }

  override onDisconnect(process: NodeProcess, peerId: string): void {
    super.onDisconnect(process, peerId)
    if (!isLiarPeer(peerId)) this.fail('not-banned', `${process.machine.name} disconnects the honest peer ${peerId}`)
  }

  override onEvent(process: NodeProcess, event: EngineEvent, outcome: Parameters<ProcessObserver['onEvent']>[2]): void {
    super.onEvent(process, event, outcome)
    const invalid = this.#content.validateEvent(process, event)
    if (invalid) this.fail(invalid.invariant, `${process.machine.name} ${invalid.error}`)
    const hasLearned = outcome.effects.some(({ kind }) => kind === 'signature' || kind === 'refused')
    if (hasLearned) this.#treatmentChecks.get(process)?.recordLearned()

    if (event.kind !== 'signed') return
    const { id, statement } = event
    const signer = process.machine.key.address
    if (statement.proposer === signer) this.#range.recordProposal(statement)
    else if (this.#areAllOnTime(statement.round)) this.#range.recordCoSignature(id, statement, signer)
  }

  /**
   * Checks the signatures and the tables at the end of a run, for the rounds in which all honest signers were running.
   *
   * @returns the number of rounds whose tables were checked. Each pair counts separately
   */
  checkRounds(signers: readonly MachineResources[]): number {
    const outlier = this.#range.validate()
    if (outlier !== undefined) this.fail(outlier.invariant, outlier.error)
    if (this.#improperWarning !== undefined) this.fail(this.#improperWarning.invariant, this.#improperWarning.message)

    const { rounds, settings } = this.#world.scenario
    const firstRound = getRoundAt(SIMULATION_START_MS, settings.intervalMs) + 1
    const allRounds = Array.from({ length: rounds }, (_, index) => (firstRound + index) as Round)
    const dueRounds = allRounds.filter(
      (round) => !this.#isDisturbed(round) && signers.every((signer) => this.#ranThroughout(signer, round)),
    )
    for (const round of dueRounds) {
      for (const pair of settings.pairs) this.#checkRound(signers, pair, round)
    }
    return dueRounds.length * settings.pairs.length
  }

  #checkRound(signers: readonly MachineResources[], pair: string, round: Round): void {
    const proposals = this.#range.getHonestProposals(pair, round)
    const prices = proposals.map(({ price }) => price)
    const doSignersAgree = prices.every((a) => prices.every((b) => (a - b) * DEVIATION_DIVISOR <= b))
    const lateFromMs = Math.max(...proposals.map(({ observedAt }) => observedAt)) + LATE_AFTER_MS
    const context = `${pair} in round ${round}, for which the honest signers proposed ${prices.map((price) => formatPrice(price)).join(', ')}`

    const statements = signers.flatMap((signer) => readStatements(signer, pair, round))
    for (const { price, observedAt } of statements) {
      if (isOutsideRange(price, prices)) this.fail('proposal-range', `a table has ${formatPrice(price)} for ${context}`)
      if (doSignersAgree && observedAt > lateFromMs) this.fail('signs-valid', `a table has a late row for ${context}`)
    }

    if (!doSignersAgree) return
    if (statements.length === 0) this.fail('has-price', `there is no price for ${context}`)
    for (const signer of signers) this.#expectedPrices.push({ signer, pair, round })
  }

  /**
   * Describes a price that {@link checkRounds} found in one table, and that another table is still missing. The liar can fill a
   * statement at a single node, and the other nodes then only get the row through sync.
   */
  findMissingPrice(): string | undefined {
    const missing = this.#expectedPrices.find(
      ({ signer, pair, round }) => readStatements(signer, pair, round).length === 0,
    )
    return missing && `${missing.signer.name} has not caught up on ${missing.pair} in round ${missing.round}`
  }

  #ranThroughout(signer: MachineResources, round: Round): boolean {
    const { intervalMs } = this.#world.settings
    const startMs = round * intervalMs
    return this.#uptimes.some(
      ({ process, fromMs, untilMs }) =>
        process.machine === signer && fromMs <= startMs - STARTUP_MS && untilMs >= startMs + intervalMs,
    )
  }

  /** Whether the liar controlled gossip at any time in a round. */
  #isDisturbed(round: Round): boolean {
    if (this.#interference === undefined) return false
    const { intervalMs } = this.#world.settings
    const { fromMs, untilMs, controlsDelays } = this.#interference
    // Signers must be on time for as long as a proposal can be signed, which is until the end of the next round.
    const lastRound = controlsDelays ? round + 1 : round
    return round * intervalMs < untilMs && (lastRound + 1) * intervalMs > fromMs
  }

  /**
   * Whether all honest signers have been running from before a round until now, and the liar controls at most their gossip. Nothing
   * else excuses a signature outside the range of the honest proposals.
   */
  #areAllOnTime(round: Round): boolean {
    if (this.#interference?.controlsDelays === true && this.#isDisturbed(round)) return false
    const latestStartMs = round * this.#world.settings.intervalMs - STARTUP_MS
    const running = this.#uptimes.filter(
      ({ process, fromMs }) => process.isAlive && !process.isStopping && fromMs <= latestStartMs,
    )
    return this.#honestSigners.every((signer) => running.some(({ process }) => process.machine.key.address === signer))
  }

  get #honestSigners(): readonly Address[] {
    const { keys, nodes, dishonest } = this.#world.scenario
    return keys.slice(0, nodes - dishonest).map(({ address }) => address)
  }

  get #nowMs(): number {
    return SIMULATION_START_MS + this.#world.scheduler.nowUs / 1_000
  }
}

function readStatements({ database }: MachineResources, pair: string, round: Round): readonly PriceStatement[] {
  const statements = Array.from(database.rows.values(), ({ attestation }) => attestation.statement)
  return statements.filter((statement) => statement.pair === pair && statement.round === round)
}
