import { getTopicNames } from '../../src/core/gossip/topics.ts'
import { ignore } from '../../src/core/gossip/validation-result.ts'
import type { PrivateKey } from '../../src/core/keys/keystore.ts'
import { getSignerPeerGoal } from '../../src/p2p/peers/peer-selection.ts'
import { getSimulatedPeerId } from '../machine/machine.ts'
import type { GossipPeer } from '../network/gossip-peer.ts'
import { drawInteger, drawOne, drawSome, drawWeighted } from '../runtime/random-streams.ts'
import type { World } from '../world.ts'
import { type Habits, drawHabits } from './habits.ts'
import { Knowledge } from './knowledge.ts'
import { LiarSync } from './liar-sync.ts'
import { createRefusalDialect, createStatusDialect } from './notice-dialects.ts'
import { createPriceDialect } from './price-dialect.ts'
import { type Dialect, Recombiner } from './recombiner.ts'

/** Nodes accept a signer's status every 7.5 seconds. */
const STATUS_INTERVAL_US = 9_000_000
/** The time that a new twin needs to connect. */
const CONNECT_US = 200_000
const FAST_LINK_LATENCY_US = 1_000
/** The closest that a planned message is to the start of a round. */
const MIN_OFFSET_MS = 10
/** The fraction of the planned messages that are sent before the round starts. */
const EARLY_RATE = 0.25
const MAX_BURST_SIZE = 8
/** The number of old messages per topic with which a connecting peer is greeted. */
const GREETING_SIZE = 6
/** The ids of all peers that a liar controls contain this. */
export const LIAR_MARKER = 'Twin'

export interface LiarOptions {
  /** The index of the signer that the liar plays. */
  readonly index: number
  readonly key: PrivateKey
  /** The virtual time at which the liar falls silent. */
  readonly untilUs: number
  /** Replaces some of the habits that the seed determines. */
  readonly habits?: Partial<Habits> | undefined
}

interface Channel {
  readonly topic: string
  readonly dialect: Dialect<unknown>
  readonly recombiner: Recombiner<unknown>
}

/**
 * A dishonest signer without a script. It records what it sees, and sends each peer different recombinations of it (see
 * {@link Recombiner}). Several peers, the *twins*, share its key, as in Twins (Bano et al., 2021). Its status claims the
 * first twin, and a twin that is banned returns with a new peer id.
 *
 * It doesn't run the node's code, and forwards nothing as it is.
 */
export class Liar {
  readonly habits: Habits
  /** The number of gossip messages that the liar has sent. */
  sentCount = 0
  readonly #options: LiarOptions
  readonly #knowledge: Knowledge
  readonly #channels: Readonly<Record<'prices' | 'refusals' | 'status', Channel>>
  readonly #sync: LiarSync
  readonly #twins: GossipPeer[] = []
  #createdTwinCount = 0
  /** The peer on which the liar focuses in this round. */
  #favoritePeerId = getSimulatedPeerId(0)

  constructor(world: World, options: LiarOptions) {
    const { index, key } = options
    const random = world.streams(`liar ${index}`)
    const habits = { ...drawHabits(random), ...options.habits }
    const knowledge = new Knowledge(world, { random, key, habits })
    this.habits = habits
    this.#options = options
    this.#knowledge = knowledge

    const createChannel = <Item>(topic: string, dialect: Dialect<Item>) => {
      return { topic, dialect, recombiner: new Recombiner(dialect, random, habits) }
    }
    const topics = getTopicNames(world.settings.network)
    const statusDialect = createStatusDialect(knowledge, () => this.#mainTwin)
    const prices = createChannel(topics.prices, createPriceDialect(knowledge))
    this.#channels = {
      prices,
      refusals: createChannel(topics.refusals, createRefusalDialect(knowledge)),
      status: createChannel(topics.status, statusDialect),
    }
    this.#sync = new LiarSync(knowledge, prices.recombiner)
  }

  start(): void {
    this.#knowledge.world.trace.record(`n${this.#options.index}`, `lies with ${JSON.stringify(this.habits)}`)
    for (let count = 0; count < this.habits.twins; count++) this.#twins.push(this.#createTwin())
    this.#after(STATUS_INTERVAL_US / 2, () => this.#maintainPresence())
    this.#planRound(1)
  }

  get #mainTwin(): GossipPeer {
    return this.#twins[0] as GossipPeer
  }

  get #isActive(): boolean {
    return this.#knowledge.world.scheduler.nowUs < this.#options.untilUs
  }

  #after(delayUs: number, task: () => void): void {
    this.#knowledge.world.scheduler.after(delayUs, () => {
      if (this.#isActive) task()
    })
  }

  // Peers

  #createTwin(): GossipPeer {
    const { network, router, scenario } = this.#knowledge.world
    const { index } = this.#options
    const peerIdPrefix = getSimulatedPeerId(index) + LIAR_MARKER
    this.#createdTwinCount += 1
    const twin = network.join({
      peerId: `${peerIdPrefix}${this.#createdTwinCount}`,
      index,
      baseLatencyUs: this.habits.hasFastLinks ? FAST_LINK_LATENCY_US : undefined,
      // Twins have no reason to connect to each other.
      access: { isBanned: (peerId) => peerId.startsWith(peerIdPrefix) },
      receivesFrom: () => false,
      getPeerGoal: () => getSignerPeerGoal(scenario.nodes, []),
    })
    twin.start()

    for (const channel of Object.values(this.#channels)) {
      twin.subscribe(channel.topic, async (message, senderId) => {
        if (this.#isActive && twin === this.#mainTwin) this.#onMessage(channel, message, senderId)
        return ignore('known')
      })
    }
    twin.onConnected((peerId) => {
      if (this.#isActive && this.#knowledge.chance('greet')) this.#greet(twin, peerId)
    })
    router.serve(twin, async (request, peerId) => {
      // Two liars would pass a request back and forth.
      if (!this.#isActive || isLiarPeer(peerId)) return undefined
      return this.#sync.respond(twin, request, this.#favoritePeerId)
    })
    return twin
  }

  /** Replaces the twins that a node has banned, and sends a status. */
  #maintainPresence(): void {
    const { network, router } = this.#knowledge.world
    const honestPeers = [...network.getPeers()].filter(({ peerId }) => !isLiarPeer(peerId))
    for (const [position, twin] of this.#twins.entries()) {
      if (!honestPeers.some((peer) => peer.isBanned(twin.peerId))) continue
      network.leave(twin)
      router.leave(twin)
      this.#twins[position] = this.#createTwin()
    }

    this.#after(CONNECT_US, () => this.#sendStatus())
    this.#after(STATUS_INTERVAL_US, () => this.#maintainPresence())
  }

  #sendStatus(): void {
    const channel = this.#channels.status
    const peerIds = this.#mainTwin.connectedPeers()
    const audiences = this.#knowledge.chance('falseStatus') ? peerIds.map((peerId) => [peerId]) : [peerIds]
    for (const recipients of audiences) {
      const status = channel.dialect.create()
      if (status !== undefined) this.#send(channel, channel.recombiner.distort([status]), recipients, this.#mainTwin)
    }
  }

  #drawRecipients(): readonly string[] {
    const knowledge = this.#knowledge
    if (knowledge.chance('focus')) return [this.#favoritePeerId]
    const peerIds = this.#mainTwin.connectedPeers()
    const count = knowledge.chance('broadcast') ? peerIds.length : drawOne(knowledge.random, [1, 1, 2])
    return drawSome(knowledge.random, peerIds, count)
  }

  // Messages

  /**
   * Plans the messages around the start of the next round, and calls itself early in that round.
   *
   * @param number - counts the rounds from 1
   */
  #planRound(number: number): void {
    const { random, world, nowMs, currentRound } = this.#knowledge
    const { nodes, dishonest, settings } = world.scenario
    const { intervalMs, pairs } = settings
    const { idleRounds, messagesPerRound, activeWithinMs } = this.habits
    const untilStartMs = (currentRound + 1) * intervalMs - nowMs
    this.#after((untilStartMs + intervalMs / 5) * 1_000, () => this.#planRound(number + 1))

    this.#favoritePeerId = getSimulatedPeerId(drawInteger(random, 0, nodes - dishonest - 1))
    this.#sync.inventStatement()
    if (number % (idleRounds + 1) !== 0) return

    const maxOffsetMs = Math.min(activeWithinMs, intervalMs)
    let remainingCount = messagesPerRound * pairs.length
    while (remainingCount > 0) {
      const burstSize = drawInteger(random, 1, MAX_BURST_SIZE)
      remainingCount -= burstSize
      // Most happens just after a round's start, so those times are spread evenly on a logarithmic scale.
      const isEarly = random() < EARLY_RATE
      const offsetMs = isEarly ? -maxOffsetMs * random() : MIN_OFFSET_MS * (maxOffsetMs / MIN_OFFSET_MS) ** random()
      this.#after((untilStartMs + offsetMs) * 1_000, () => this.#sendBurst(burstSize))
    }
  }

  #sendBurst(size: number): void {
    const { random } = this.#knowledge
    const recipients = this.#drawRecipients()
    const protocol = drawWeighted(random, this.habits.protocols)
    for (let count = 0; count < size; count++) {
      if (protocol === 'sync') {
        for (const peerId of recipients) this.#sync.sendRequest(drawOne(random, this.#twins), peerId)
      } else {
        const channel = this.#channels[protocol]
        this.#send(channel, channel.recombiner.compose(recipients), recipients)
      }
    }
  }

  #onMessage(channel: Channel, message: Uint8Array, senderId: string): void {
    const { recombiner } = channel
    const items = recombiner.record(message)
    // Two liars would react to each other forever.
    if (isLiarPeer(senderId)) return

    const recipients = this.#drawRecipients()
    if (this.#knowledge.chance('react')) this.#send(channel, recombiner.compose(recipients, items), recipients)
    if (this.#knowledge.chance('relay')) {
      const others = recipients.filter((peerId) => peerId !== senderId)
      if (others.length > 0) for (const part of recombiner.relay(items)) this.#send(channel, part, others)
    }
  }

  /** A node that has just started can't tell yet that these messages are old. */
  #greet(twin: GossipPeer, peerId: string): void {
    for (const channel of Object.values(this.#channels)) {
      const oldest = channel.recombiner.recordedMessages.slice(0, GREETING_SIZE)
      for (const message of oldest) this.#send(channel, message, [peerId], twin)
    }
  }

  #send(
    { topic }: Channel,
    message: Uint8Array | undefined,
    recipients: readonly string[],
    twin = drawOne(this.#knowledge.random, this.#twins),
  ): void {
    if (message === undefined) return
    if (this.#knowledge.chance('wrongTopic')) {
      const otherChannels = Object.values(this.#channels).filter((channel) => channel.topic !== topic)
      const otherPeerIds = twin.connectedPeers().filter((peerId) => !recipients.includes(peerId))
      twin.publishTo(otherPeerIds, drawOne(this.#knowledge.random, otherChannels).topic, message)
    }
    this.sentCount += recipients.length
    twin.publishTo(recipients, topic, message)
  }
}

export function isLiarPeer(peerId: string): boolean {
  return peerId.includes(LIAR_MARKER)
}
