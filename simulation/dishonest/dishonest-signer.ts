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
import type { Address } from '../../src/protocol/address.ts'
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
import { drawOne, drawPlusMinusOne, drawSome } from '../runtime/random-streams.ts'
import type { World } from '../world.ts'

const MEAN_STATUS_INTERVAL_US = 15_000_000
const MEAN_REPLAY_INTERVAL_US = 10_000_000
const MAX_STATUS_CLOCK_ERROR_MS = 600_000
const MAX_FAKE_HISTORY_SIZE = 20
/** The signer remembers this many messages, and this many statements. */
const MAX_REMEMBERED = 200
/** A message that is withheld from the network only goes to this many peers. */
const FAVORED_PEER_COUNT = 2
const SIGNATURE_BYTES = 65
/** Flipping a bit in this byte, which is part of s, makes a signature recover to a different address. */
const FORGED_BYTE_INDEX = 40

interface DishonestSignerOptions {
  readonly index: number
  readonly key: PrivateKey
  /** The virtual time at which the signer stops attacking. */
  readonly untilUs: number
}

/**
 * A signer with a valid key that violates the protocol. It proposes early, late and at the edge of the allowed range,
 * equivocates, co-signs without checking prices, withholds or delays signatures, replays messages and forges
 * signatures.
 *
 * It doesn't run the node's code, but talks to the simulated network directly.
 */
export class DishonestSigner {
  readonly #world: World
  readonly #key: PrivateKey
  readonly #untilUs: number
  readonly #random: Random
  readonly #peer: GossipPeer
  readonly #pricesTopic: string
  /** A sample of the price messages that it has received, to replay later. */
  readonly #receivedMessages: Uint8Array[] = []
  readonly #knownAttestations = new Map<StatementId, Attestation>()
  /** Statements that it signed but never published. It offers them to syncing peers as history. */
  readonly #fakeHistory: Attestation[] = []
  /** Sent in each message's `attempt` field, so that peers don't drop messages with the same statements as duplicates. */
  #messageCounter = 1

  constructor(world: World, { index, key, untilUs }: DishonestSignerOptions) {
    this.#world = world
    this.#key = key
    this.#untilUs = untilUs
    this.#random = world.streams(`dishonest ${index}`)
    this.#pricesTopic = getTopicNames(world.scenario.constants.network).prices
    this.#peer = world.network.join({
      peerId: getSimulatedPeerId(index),
      index,
      access: { isBanned: () => false },
      receivesFrom: () => false,
      getPeerGoal: () => getSignerPeerGoal(world.scenario.nodes, []),
    })
  }

  start(): void {
    const { scenario, router, streams } = this.#world
    const { network } = scenario.constants
    this.#peer.start()

    const syncHandler = createDishonestSyncHandler({
      network,
      random: streams(`dishonest answers ${this.#peer.index}`),
      getFakeHistory: () => (this.#isAttacking ? this.#fakeHistory : []),
    })
    router.serve(this.#peer, syncHandler)

    const { status, refusals } = getTopicNames(network)
    for (const topic of [status, refusals]) this.#peer.subscribe(topic, () => Promise.resolve(accept))
    this.#peer.subscribe(this.#pricesTopic, async (data) => {
      if (this.#isAttacking) this.#onPriceMessage(data)
      return accept
    })

    this.#repeat(MEAN_STATUS_INTERVAL_US, () => this.#publishStatus())
    this.#repeat(MEAN_REPLAY_INTERVAL_US, () => this.#reuseOldMessage())
    this.#planNextRound()
  }

  get #isAttacking(): boolean {
    return this.#world.scheduler.nowUs < this.#untilUs
  }

  get #nowMs(): number {
    return Math.floor(SIMULATION_START_MS + this.#world.scheduler.nowUs / 1_000)
  }

  /** Runs an action at irregular intervals until the attack ends. */
  #repeat(meanIntervalUs: number, action: () => void): void {
    this.#world.scheduler.after(meanIntervalUs * (0.5 + this.#random()), () => {
      if (!this.#isAttacking) return
      action()
      this.#repeat(meanIntervalUs, action)
    })
  }

  /** Schedules the proposals of the next round. They are planned before it starts, because some are sent early. */
  #planNextRound(): void {
    if (!this.#isAttacking) return
    const { scheduler, scenario } = this.#world
    const { intervalMs, pairs } = scenario.constants
    const round = (getRoundAt(this.#nowMs, intervalMs) + 1) as Round
    for (const pair of pairs) {
      const plan = planProposal(this.#random, { round, intervalMs })
      scheduler.after(Math.max(0, plan.sendAtMs - this.#nowMs) * 1_000, () => {
        if (this.#isAttacking) this.#propose(pair, plan)
      })
    }
    scheduler.after(intervalMs * 1_000, () => this.#planNextRound())
  }

  #propose(pair: string, plan: ProposalPlan): void {
    const { round, observedAt, timing, pricing, delivery } = plan
    const marketPrice = this.#world.market.getCents(pair) / 100
    const seenPrices = [...this.#knownAttestations.values()]
      .filter(({ statement }) => statement.pair === pair && statement.round === round)
      .map(({ statement }) => Number(formatPrice(statement.price)))
    const drawPrice = (): number => choosePrice(this.#random, plan, { marketPrice, seenPrices })
    const signProposal = (price: number): Attestation =>
      this.#sign(this.#createStatement({ pair, round, observedAt }, price))

    if (this.#fakeHistory.length < MAX_FAKE_HISTORY_SIZE) this.#fakeHistory.push(signProposal(0.9 * marketPrice))
    const proposal = signProposal(drawPrice())
    this.#world.trace.record(`n${this.#peer.index}`, `proposes dishonestly: ${timing}, ${pricing}, ${delivery}`)

    switch (delivery) {
      case 'publish':
        this.#peer.publish(this.#pricesTopic, this.#encode(proposal))
        return
      case 'withhold':
        for (const peerId of this.#drawPeers(FAVORED_PEER_COUNT)) this.#sendTo(peerId, this.#encode(proposal))
        return
      case 'equivocate': {
        // The factor makes the two proposals differ even if the same price is drawn twice.
        const rivalProposal = signProposal(drawPrice() * 1.001)
        for (const [index, peerId] of this.#drawPeers(Infinity).entries()) {
          this.#sendTo(peerId, this.#encode(index % 2 === 0 ? proposal : rivalProposal))
        }
        return
      }
      case 'stay-silent':
        return
    }
  }

  #onPriceMessage(data: Uint8Array): void {
    if (this.#receivedMessages.length < MAX_REMEMBERED) this.#receivedMessages.push(data)
    else this.#receivedMessages[Math.floor(this.#random() * MAX_REMEMBERED)] = data

    for (const wireAttestation of PriceMessage.decode(data).attestations) {
      const attestation = this.#parseAttestation(wireAttestation)
      if (attestation === undefined) continue
      const isNew = !this.#knownAttestations.has(attestation.id)
      this.#remember(attestation)
      if (isNew) this.#scheduleCoSign(attestation.id)
    }
  }

  /**
   * Merges an attestation's signatures with those that are already known, and evicts the oldest statement if needed.
   */
  #remember(attestation: Attestation): void {
    const known = this.#knownAttestations
    const knownSignatures = known.get(attestation.id)?.signatures ?? []
    known.set(attestation.id, { ...attestation, signatures: new Map([...knownSignatures, ...attestation.signatures]) })

    const [oldestId] = known.keys()
    if (known.size > MAX_REMEMBERED && oldestId !== undefined) known.delete(oldestId)
  }

  /** Co-signs most statements whatever their price, either immediately or up to three quiet periods later. */
  #scheduleCoSign(id: StatementId): void {
    const { scheduler, scenario } = this.#world
    const isImmediate = this.#random() < 0.5
    const delayUs = isImmediate ? 0 : this.#random() * 3 * scenario.constants.quietPeriodMs * 1_000
    if (this.#random() < 0.8) scheduler.after(delayUs, () => this.#coSign(id))
  }

  #coSign(id: StatementId): void {
    const attestation = this.#knownAttestations.get(id)
    const { maximumSigners } = this.#world.scenario.constants
    if (attestation === undefined || attestation.signatures.size >= maximumSigners) return

    const allSignatures = new Map(attestation.signatures).set(this.#key.address, this.#signDigest(id))
    this.#knownAttestations.set(id, { ...attestation, signatures: allSignatures })

    // The signer sometimes hides the other co-signers' signatures. The proposer's signature is always required.
    const includesAllSignatures = this.#random() < 0.7
    const signatures = includesAllSignatures
      ? allSignatures
      : pickSignatures(allSignatures, [attestation.statement.proposer, this.#key.address])
    const message = this.#encode({ ...attestation, signatures })

    if (this.#random() < 0.7) {
      this.#peer.publish(this.#pricesTopic, message)
    } else {
      for (const peerId of this.#drawPeers(FAVORED_PEER_COUNT)) this.#sendTo(peerId, message)
    }
  }

  /** Sends an old message again: byte for byte (`resend`), re-encoded as a new message (`replay`), or altered (`forge`). */
  #reuseOldMessage(): void {
    const attack = drawOne(this.#random, ['replay', 'replay', 'resend', 'forge'] as const)
    const [oldMessage] = drawSome(this.#random, this.#receivedMessages, 1)
    if (oldMessage === undefined) return
    if (attack === 'resend') {
      this.#peer.publish(this.#pricesTopic, oldMessage)
      return
    }

    let { attestations } = PriceMessage.decode(oldMessage)
    if (attack === 'forge') {
      // Frequent forgeries would get the signer banned, which would end all of its other attacks.
      if (this.#random() > 0.2) return
      attestations = attestations.map((attestation) => this.#forge(attestation))
    }
    this.#peer.publish(this.#pricesTopic, this.#encodeWireAttestations(attestations))
  }

  /** Either changes the last byte of the price, or adds a forged signature. */
  #forge(attestation: WireAttestation): WireAttestation {
    const { price, signatures } = attestation
    if (this.#random() < 0.5) return { ...attestation, price: Uint8Array.from([...price.slice(0, -1), 1]) }

    const forged = Uint8Array.from(signatures[0] ?? new Uint8Array(SIGNATURE_BYTES))
    forged[FORGED_BYTE_INDEX] = (forged[FORGED_BYTE_INDEX] ?? 0) ^ 1
    return { ...attestation, signatures: [...signatures, forged] }
  }

  /** Publishes a validly signed status with a wrong time and made-up diagnostics. */
  #publishStatus(): void {
    const { constants } = this.#world.scenario
    const nowMs = this.#nowMs
    const status = {
      peerId: this.#peer.peerId,
      instance: `0x${'5a'.repeat(16)}` as const,
      sequence: nowMs,
      sentAt: nowMs + Math.floor(drawPlusMinusOne(this.#random) * MAX_STATUS_CLOCK_ERROR_MS),
      agent: 'gossip-price/0.0.0',
      constants: toAgreedConstants(constants),
      report: this.#drawFakeReport(),
    }
    const signature = this.#signDigest(getStatusDataToSign(status).digest)
    const message = encodeStatusMessage({ status, signer: this.#key.address, signature })
    this.#peer.publish(getTopicNames(constants.network).status, message)
  }

  #drawFakeReport(): NodeReport {
    const drawNumber = (): number => Math.floor(this.#random() * Number.MAX_SAFE_INTEGER)
    return {
      uptimeMs: drawNumber(),
      peers: [getSimulatedPeerId(99_999)],
      clockOffsetMs: drawNumber(),
      received: [{ signer: this.#key.address, statements: drawNumber(), signatures: drawNumber() }],
      outbox: drawNumber(),
      lastCommittedAtMs: drawNumber(),
      historyRoot: undefined,
    }
  }

  #parseAttestation(wireAttestation: WireAttestation): Attestation | undefined {
    const { curve, scenario } = this.#world
    const parsed = parseWireAttestation(wireAttestation, scenario.constants)
    if (isErr(parsed)) return undefined

    const id = computeStatementId(parsed.statement)
    const signatures = new Map<Address, Signature>()
    for (const signature of parsed.signatures) {
      const recovered = recoverSigner(curve, { id, signature })
      if ('signer' in recovered) signatures.set(recovered.signer, signature)
    }
    return { id, statement: parsed.statement, signatures }
  }

  #createStatement(fields: Pick<PriceStatement, 'pair' | 'round' | 'observedAt'>, amount: number): PriceStatement {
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

  /** Returns up to `count` connected peers in random order. */
  #drawPeers(count: number): readonly string[] {
    return drawSome(this.#random, this.#peer.connectedPeers(), count)
  }

  #sendTo(peerId: string, message: Uint8Array): void {
    this.#peer.publishTo([peerId], this.#pricesTopic, message)
  }

  #encode(attestation: Attestation): Uint8Array {
    return this.#encodeWireAttestations([toWireAttestation(attestation)])
  }

  #encodeWireAttestations(attestations: readonly WireAttestation[]): Uint8Array {
    const { network } = this.#world.scenario.constants
    const attempt = this.#messageCounter++ % 1_000
    return PriceMessage.encode({ version: WIRE_VERSION, network, attempt, attestations })
  }
}

function pickSignatures(signatures: Attestation['signatures'], signers: readonly Address[]): Attestation['signatures'] {
  const picked = new Map<Address, Signature>()
  for (const signer of signers) {
    const signature = signatures.get(signer)
    if (signature !== undefined) picked.set(signer, signature)
  }
  return picked
}
