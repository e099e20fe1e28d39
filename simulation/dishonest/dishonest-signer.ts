import type { PrivateKey } from '../../src/keys/keystore.ts'
import type { Random } from '../../src/lib/clock.ts'
import { isErr } from '../../src/lib/result.ts'
import { getSignerPeerGoal } from '../../src/p2p/peer-selection.ts'
import { getTopicNames } from '../../src/core/gossip/topics.ts'
import { accept } from '../../src/core/gossip/validation-result.ts'
import { WIRE_VERSION } from '../../src/core/gossip/header.ts'
import {
  PriceMessage,
  type WireAttestation,
  parseWireAttestation,
  toWireAttestation,
} from '../../src/core/gossip/price-message.ts'
import { encodeStatusMessage } from '../../src/p2p/notices/status-message.ts'
import { type Hex, fromHex } from '../../src/protocol/hex.ts'
import { toAgreedConstants } from '../../src/protocol/network.ts'
import { formatPrice, isPriceParseError, parsePrice } from '../../src/protocol/price.ts'
import { recoverSigner } from '../../src/protocol/signature.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type Signature,
  type StatementId,
  getRoundAt,
} from '../../src/protocol/statement.ts'
import type { NodeReport } from '../../src/protocol/status.ts'
import { computeStatementId, getStatusDataToSign } from '../../src/protocol/typed-data.ts'
import { createDishonestSyncHandler } from './dishonest-sync.ts'
import { type ProposalPlan, choosePrice, planProposal } from './dishonest-proposals.ts'
import type { GossipPeer } from '../network/gossip-peer.ts'
import { getSimulatedPeerId } from '../machine/machine.ts'
import { SIMULATION_START_MS } from '../runtime/process-clock.ts'
import { drawOne, drawSome } from '../runtime/random-streams.ts'
import type { World } from '../world.ts'

const STATUS_US = 15_000_000
const ATTACK_US = 10_000_000
/** Unshared statements that it offers as history. */
const MAX_UNPUBLISHED = 20
/** Messages kept for replays. */
const MAX_REMEMBERED = 200

/**
 * A signer that violates the protocol: it proposes early, late and at the edge of the range, equivocates, co-signs
 * everything, withholds or delays signatures, replays messages and forges signatures.
 */
export class DishonestSigner {
  readonly #world: World
  readonly #key: PrivateKey
  readonly #random: Random
  readonly #member: GossipPeer
  readonly #prices: string
  readonly #received: Uint8Array[] = []
  readonly #known = new Map<StatementId, Attestation>()
  /** Statements that it signed and did not publish. */
  readonly #unshared: Attestation[] = []
  #attempt = 1

  constructor(world: World, { index, key }: { readonly index: number; readonly key: PrivateKey }) {
    this.#world = world
    this.#key = key
    this.#random = world.streams(`dishonest ${index}`)
    this.#prices = getTopicNames(world.scenario.constants.network).prices
    this.#member = world.network.join({
      peerId: getSimulatedPeerId(index),
      index: index,
      access: { isBanned: () => false },
      receivesFrom: () => false,
      getPeerGoal: () => getSignerPeerGoal(world.scenario.nodes, []),
    })
  }

  /** Attacks until `untilUs`, and then stops. */
  start({ untilUs }: { readonly untilUs: number }): void {
    const { scheduler, scenario } = this.#world
    const { status, refusals } = getTopicNames(scenario.constants.network)
    this.#member.start()
    this.#world.router.serve(
      this.#member,
      createDishonestSyncHandler({
        network: scenario.constants.network,
        random: this.#world.streams(`dishonest answers ${this.#member.index}`),
        unshared: () => (scheduler.nowUs < untilUs ? this.#unshared : []),
      }),
    )
    for (const topic of [status, refusals]) this.#member.subscribe(topic, () => Promise.resolve(accept))
    this.#member.subscribe(this.#prices, async (data) => {
      if (scheduler.nowUs < untilUs) this.#learn(data)
      return accept
    })
    const every = (us: number, act: () => void): void => {
      scheduler.after(us * (0.5 + this.#random()), () => {
        if (scheduler.nowUs >= untilUs) return
        act()
        every(us, act)
      })
    }
    every(STATUS_US, () => this.#publishStatus())
    every(ATTACK_US, () => this.#attack())
    const { intervalMs, pairs } = scenario.constants
    const eachRound = (): void => {
      if (scheduler.nowUs >= untilUs) return
      const round = (getRoundAt(this.#nowMs, intervalMs) + 1) as Round
      for (const pair of pairs) {
        const plan = planProposal(this.#random, { round, intervalMs })
        scheduler.after(Math.max(0, plan.sendAtMs - this.#nowMs) * 1_000, () => {
          if (scheduler.nowUs < untilUs) this.#propose(pair, plan)
        })
      }
      scheduler.after(intervalMs * 1_000, eachRound)
    }
    eachRound()
  }

  get #nowMs(): number {
    return Math.floor(SIMULATION_START_MS + this.#world.scheduler.nowUs / 1_000)
  }

  #propose(pair: string, plan: ProposalPlan): void {
    const { round, observedAt, delivery } = plan
    const propose = (price: number): Attestation => this.#sign(this.#statement({ pair, round, observedAt }, price))
    const marketPrice = this.#world.prices.getCents(pair) / 100
    const seenPrices = [...this.#known.values()]
      .filter(({ statement }) => statement.pair === pair && statement.round === round)
      .map(({ statement }) => Number(formatPrice(statement.price)))
    const drawPrice = (): number => choosePrice(this.#random, plan, { marketPrice, seenPrices })

    if (this.#unshared.length < MAX_UNPUBLISHED) this.#unshared.push(propose(0.9 * marketPrice))
    const peers = this.#member.connectedPeers()
    const first = propose(drawPrice())
    this.#world.trace.record(
      `n${this.#member.index}`,
      `proposes dishonestly: ${plan.timing}, ${plan.pricing}, ${delivery}`,
    )
    if (delivery === 'equivocate') {
      const second = propose(drawPrice() * 1.001)
      for (const [index, to] of drawSome(this.#random, peers, peers.length).entries()) {
        this.#member.sendTo(this.#prices, { data: this.#message([index % 2 === 0 ? first : second]), to })
      }
    } else if (delivery === 'withhold') {
      for (const to of drawSome(this.#random, peers, 2)) {
        this.#member.sendTo(this.#prices, { data: this.#message([first]), to })
      }
    } else if (delivery === 'publish') this.#publish([first])
  }

  /** Co-signs every statement, immediately or late. */
  #learn(data: Uint8Array): void {
    if (this.#received.length < MAX_REMEMBERED) this.#received.push(data)
    else this.#received[Math.floor(this.#random() * MAX_REMEMBERED)] = data
    for (const wire of PriceMessage.decode(data).attestations) {
      const attestation = this.#read(wire)
      if (attestation === undefined) continue
      const before = this.#known.get(attestation.id)
      const signatures = new Map([...(before?.signatures ?? []), ...attestation.signatures])
      this.#known.set(attestation.id, { ...attestation, signatures })
      if (this.#known.size > MAX_REMEMBERED) this.#known.delete([...this.#known.keys()][0] ?? attestation.id)
      if (before !== undefined) continue
      const { quietPeriodMs } = this.#world.scenario.constants
      const lateUs = this.#random() < 0.5 ? 0 : this.#random() * 3 * quietPeriodMs * 1_000
      if (this.#random() < 0.8) this.#world.scheduler.after(lateUs, () => this.#coSign(attestation.id))
    }
  }

  #coSign(id: StatementId): void {
    const attestation = this.#known.get(id)
    if (attestation === undefined || attestation.signatures.size >= this.#world.scenario.constants.maximumSigners)
      return
    const signed = this.#sign(attestation.statement)
    const mine = new Map([...attestation.signatures, ...signed.signatures])
    this.#known.set(id, { ...attestation, signatures: mine })
    const shown = this.#random() < 0.7 ? mine : onlyProposerAndOwn(attestation, signed)
    const message = this.#message([{ ...attestation, signatures: shown }])
    if (this.#random() < 0.7) this.#member.publish(this.#prices, message)
    else {
      for (const to of drawSome(this.#random, this.#member.connectedPeers(), 2)) {
        this.#member.sendTo(this.#prices, { data: message, to })
      }
    }
  }

  #attack(): void {
    const what = drawOne(this.#random, ['replay', 'replay', 'resend', 'forge'])
    const [old] = drawSome(this.#random, this.#received, 1)
    if (old === undefined) return
    if (what === 'resend') this.#member.publish(this.#prices, old)
    const attestations = PriceMessage.decode(old).attestations
    if (what === 'replay') this.#publish(attestations)
    // Frequent forgeries lead to a ban, which would end all other attacks.
    if (what !== 'forge' || this.#random() > 0.2) return
    this.#publish(attestations.map((wire) => this.#forge(wire)))
  }

  /** Changes the price, or adds a forged signature. */
  #forge(wire: WireAttestation): WireAttestation {
    if (this.#random() < 0.5) return { ...wire, price: Uint8Array.from([...wire.price.slice(0, -1), 1]) }
    const [first = new Uint8Array(65)] = wire.signatures
    const forged = Uint8Array.from(first)
    forged[40] = (forged[40] ?? 0) ^ 1
    return { ...wire, signatures: [...wire.signatures, forged] }
  }

  #publishStatus(): void {
    const { constants } = this.#world.scenario
    const sentAt = this.#nowMs
    const status = {
      peerId: this.#member.peerId,
      instance: `0x${'5a'.repeat(16)}` as const,
      sequence: sentAt,
      sentAt: sentAt + Math.floor((2 * this.#random() - 1) * 600_000),
      agent: 'gossip-price/0.0.0',
      constants: toAgreedConstants(constants),
      report: this.#falseReport(),
    }
    const signature = this.#signDigest(getStatusDataToSign(status).digest)
    const message = encodeStatusMessage({ status, signer: this.#key.address, signature })
    this.#member.publish(getTopicNames(constants.network).status, message)
  }

  /** A well-formed report with random values. */
  #falseReport(): NodeReport {
    const any = (): number => Math.floor(this.#random() * Number.MAX_SAFE_INTEGER)
    return {
      uptimeMs: any(),
      peers: [getSimulatedPeerId(99_999)],
      clockOffsetMs: any(),
      received: [{ signer: this.#key.address, statements: any(), signatures: any() }],
      outbox: any(),
      lastCommittedAtMs: any(),
      historyRoot: undefined,
    }
  }

  #read(wire: WireAttestation): Attestation | undefined {
    const { curve, scenario } = this.#world
    const shaped = parseWireAttestation(wire, scenario.constants)
    if (isErr(shaped)) return undefined
    const id = computeStatementId(shaped.statement)
    const signatures = shaped.signatures.flatMap((signature) => {
      const recovered = recoverSigner(curve, { id, signature })
      return 'signer' in recovered ? [[recovered.signer, signature] as const] : []
    })
    return { id, statement: shaped.statement, signatures: new Map(signatures) }
  }

  #statement(fields: Pick<PriceStatement, 'pair' | 'round' | 'observedAt'>, amount: number): PriceStatement {
    const { network, source } = this.#world.scenario.constants
    const price = parsePrice(amount.toFixed(2))
    if (isPriceParseError(price)) throw new RangeError(`${amount} is not a valid price for ${fields.pair}`)
    return { ...fields, network, source, price, proposer: this.#key.address }
  }

  #sign(statement: PriceStatement): Attestation {
    const id = computeStatementId(statement)
    return { id, statement, signatures: new Map([[this.#key.address, this.#signDigest(id)]]) }
  }

  #signDigest(digest: Hex): Signature {
    return this.#world.curve.sign(fromHex(digest), this.#key.privateKey.reveal())
  }

  #publish(attestations: readonly (Attestation | WireAttestation)[]): void {
    this.#member.publish(this.#prices, this.#message(attestations))
  }

  #message(attestations: readonly (Attestation | WireAttestation)[]): Uint8Array {
    return PriceMessage.encode({
      version: WIRE_VERSION,
      network: this.#world.scenario.constants.network,
      attempt: this.#attempt++ % 1_000,
      attestations: attestations.map((one) => ('id' in one ? toWireAttestation(one) : one)),
    })
  }
}

/** Only the proposer's signature, which is required, and its own. */
function onlyProposerAndOwn(held: Attestation, signed: Attestation): Attestation['signatures'] {
  const { proposer } = held.statement
  const proposers = held.signatures.get(proposer)
  return new Map([...(proposers === undefined ? [] : ([[proposer, proposers]] as const)), ...signed.signatures])
}
