import type { EngineEvent } from '../../src/core/consensus/engine.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import type { JoinedNetwork } from '../../src/node/peers.ts'
import { type Price, formatPrice } from '../../src/protocol/price.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import { isLiarPeer } from '../liar/liar.ts'
import type { MachineResources, NodeProcess, ProcessObserver } from '../machine/node-process.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import type { World } from '../world.ts'
import { isOutsideRange } from './honest-range-check.ts'
import { InvariantChecker } from './invariant-checker.ts'
import { PeerTreatmentCheck } from './peer-treatment-check.ts'

/** A node is on time for a round if it has been running for this long when the round starts. */
const STARTUP_MS = 5_000
/** A round has to get a price only if the honest proposals are within 1% (1/100) of each other. */
const DEVIATION_DIVISOR = 100n

/** When one process of a machine ran, in true time. */
interface Uptime {
  readonly process: NodeProcess
  readonly fromMs: number
  untilMs: number
}

/** Adds the invariants that only hold if the liar is the only fault, apart from restarts. violation.ts lists them. */
export class LiarChecker extends InvariantChecker implements ProcessObserver {
  /** The number of the liar's messages that honest nodes have accepted. */
  acceptedCount = 0
  readonly #world: World
  readonly #uptimes: Uptime[] = []
  /** By pair and round. */
  readonly #honestProposals = new Map<string, Price[]>()

  constructor(world: World) {
    super(world)
    this.#world = world
  }

  onJoined(process: NodeProcess, network: JoinedNetwork): void {
    this.#uptimes.push({ process, fromMs: this.#nowMs, untilMs: Infinity })
    const check = new PeerTreatmentCheck(this.#world, process, {
      fail: (invariant, message) => this.fail(invariant, message),
      onAccepted: () => (this.acceptedCount += 1),
    })
    check.watch(network)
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
    if (event.kind !== 'signed' || event.statement.proposer !== process.machine.key.address) return
    const { pair, round, price } = event.statement
    getOrInsert(this.#honestProposals, `${pair} ${round}`, () => []).push(price)
  }

  /**
   * Checks the tables at the end of a run, for the rounds in which all honest signers were running.
   *
   * @returns the number of checked rounds. Each pair counts separately
   */
  checkRounds(signers: readonly MachineResources[]): number {
    const { rounds, constants } = this.#world.scenario
    const firstRound = getRoundAt(SIMULATION_START_MS, constants.intervalMs) + 1
    const allRounds = Array.from({ length: rounds }, (_, index) => (firstRound + index) as Round)
    const dueRounds = allRounds.filter((round) => signers.every((signer) => this.#ranThroughout(signer, round)))
    for (const round of dueRounds) {
      for (const pair of constants.pairs) this.#checkRound(signers, pair, round)
    }
    return dueRounds.length * constants.pairs.length
  }

  #checkRound(signers: readonly MachineResources[], pair: string, round: Round): void {
    const proposals = this.#honestProposals.get(`${pair} ${round}`) ?? []
    const subject = `${pair} in round ${round}`
    const context = `the honest signers proposed ${proposals.map((price) => formatPrice(price)).join(', ')}`
    const doSignersAgree = proposals.every((a) => proposals.every((b) => (a - b) * DEVIATION_DIVISOR <= b))

    for (const { name, database } of signers) {
      const prices = Array.from(database.rows.values(), ({ attestation }) => attestation.statement)
        .filter((statement) => statement.pair === pair && statement.round === round)
        .map(({ price }) => price)
      if (prices.length === 0 && doSignersAgree) {
        this.fail('has-price', `the table of ${name} has no price for ${subject}; ${context}`)
      }

      const outlier = prices.find((price) => isOutsideRange(price, proposals))
      if (outlier !== undefined) {
        this.fail('honest-range', `the table of ${name} has ${formatPrice(outlier)} for ${subject}, but ${context}`)
      }
    }
  }

  #ranThroughout(signer: MachineResources, round: Round): boolean {
    const { intervalMs } = this.#world.constants
    const startMs = round * intervalMs
    return this.#uptimes.some(
      ({ process, fromMs, untilMs }) =>
        process.machine === signer && fromMs <= startMs - STARTUP_MS && untilMs >= startMs + intervalMs,
    )
  }

  get #nowMs(): number {
    return SIMULATION_START_MS + this.#world.scheduler.nowUs / 1_000
  }
}
