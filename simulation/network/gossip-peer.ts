import { hash } from 'node:crypto'
import type { ConnectOptions } from '../../src/node/peers.ts'
import type { ValidateMessage } from '../../src/core/gossip/topics.ts'
import { ignore, isFromAuthor, wasDroppedUnvalidated } from '../../src/core/gossip/validation-result.ts'
import type { PeerGoal } from '../../src/p2p/peer-selection.ts'
import type { GossipNetwork } from './gossip-network.ts'
import { type Link, drawArrivalUs } from './link.ts'
import { SeenCache } from './seen-cache.ts'

/** Gossipsub's D and Dhigh. */
const MESH_PEERS = 6
const MESH_LIMIT = 12
/** As in src/p2p/gossipsub.ts. */
const PUBLISH_THRESHOLD = -50
const GRAYLIST_THRESHOLD = -80
const DUPLICATE_US = 3_000_000

export interface GossipPeerOptions extends ConnectOptions {
  readonly peerId: string
  /** A unique number, for latencies and partitions. */
  readonly index: number
  /** Called for each published message. */
  readonly onPublish?: (topic: string, data: Uint8Array) => void
}

/** Before the topic is subscribed. */
const ignoreMessage: ValidateMessage = () => Promise.resolve(ignore('overload'))

interface Message {
  readonly id: string
  readonly topic: string
  readonly data: Uint8Array
}

interface Copy {
  readonly atUs: number
  readonly from: string
}

interface Subscription {
  validate: ValidateMessage
  readonly mesh: Set<string>
  readonly listeners: Set<() => void>
  isOpen: boolean
}

/**
 * A node of the gossip network. It publishes to all peers of a topic, and forwards accepted messages to its mesh. The same
 * bytes are validated once in two minutes, unless the validator had no capacity.
 */
export class GossipPeer {
  readonly peerId: string
  readonly index: number
  readonly #network: GossipNetwork
  readonly #options: GossipPeerOptions
  readonly #links = new Map<string, Link>()
  readonly #topics = new Map<string, Subscription>()
  readonly #seen = new SeenCache()
  /** Copies in transit of messages that were not received yet. */
  readonly #expected = new Map<string, Copy[]>()
  readonly #connectListeners = new Set<(peerId: string) => void>()
  readonly #changes = new Set<() => void>()
  #state: 'new' | 'started' | 'ended' = 'new'

  constructor(network: GossipNetwork, options: GossipPeerOptions) {
    this.#network = network
    this.#options = options
    this.peerId = options.peerId
    this.index = options.index
  }

  get hasStarted(): boolean {
    return this.#state === 'started'
  }

  get hasEnded(): boolean {
    return this.#state === 'ended'
  }

  start(): void {
    if (this.#state !== 'new') return
    this.#state = 'started'
    this.#network.keepConnected(this)
  }

  end(): void {
    this.#state = 'ended'
  }

  connectedPeers(): readonly string[] {
    return [...this.#links.keys()]
  }

  isConnected(peerId: string): boolean {
    return this.#links.has(peerId)
  }

  isBanned(peerId: string): boolean {
    return this.#options.access.isBanned(peerId)
  }

  admits(peerId: string): boolean {
    return this.#options.access.admitsConnection?.(peerId) ?? true
  }

  hangUp(peerId: string): void {
    this.#network.disconnect(this, peerId)
  }

  addLink(link: Link): void {
    this.#links.set(link.to.peerId, link)
    for (const topic of this.#topics.keys()) this.#fillMesh(topic)
  }

  removeLink(peerId: string): void {
    if (!this.#links.delete(peerId)) return
    for (const [topic, { mesh }] of this.#topics) {
      mesh.delete(peerId)
      this.#fillMesh(topic)
    }
    for (const onChange of this.#changes) onChange()
  }

  /** Notifies all listeners that a peer has connected. */
  notifyConnected(peerId: string): void {
    const peer = this.#links.get(peerId)?.to
    for (const [topic, { isOpen, listeners }] of this.#topics) {
      if (isOpen && peer?.isSubscribed(topic) === true) for (const listener of listeners) listener()
    }
    for (const listener of this.#connectListeners) listener(peerId)
    for (const onChange of this.#changes) onChange()
  }

  onConnected(listener: (peerId: string) => void): () => void {
    this.#connectListeners.add(listener)
    return () => this.#connectListeners.delete(listener)
  }

  onChange(listener: () => void): () => void {
    this.#changes.add(listener)
    return () => this.#changes.delete(listener)
  }

  subscribe(topic: string, validate: ValidateMessage): void {
    const subscription = this.#subscription(topic)
    subscription.validate = validate
    subscription.isOpen = true
    this.#fillMesh(topic)
    for (const { to } of this.#links.values()) to.notifyPeerSubscribed(topic)
  }

  unsubscribe(topic: string): void {
    const subscription = this.#topics.get(topic)
    if (subscription !== undefined) subscription.isOpen = false
  }

  notifyPeerSubscribed(topic: string): void {
    const subscription = this.#topics.get(topic)
    if (subscription?.isOpen !== true) return
    this.#fillMesh(topic)
    for (const listener of subscription.listeners) listener()
    for (const onChange of this.#changes) onChange()
  }

  isSubscribed(topic: string): boolean {
    return this.hasStarted && this.#topics.get(topic)?.isOpen === true
  }

  countSubscribers(topic: string): number {
    let peers = 0
    for (const { to } of this.#links.values()) if (to.isSubscribed(topic)) peers += 1
    return peers
  }

  /** Whether all peers of a topic are known to receive the messages that `author` publishes. */
  reachesAllPeers(topic: string, author: string): boolean {
    return [...this.#links.values()].every(({ to }) => {
      return !to.isSubscribed(topic) || to.peerId === author || this.#options.receivesFrom(to.peerId, author)
    })
  }

  getPeerGoal(): PeerGoal {
    return this.#options.getPeerGoal()
  }

  countMeshPeers(topic: string): number {
    return this.#topics.get(topic)?.mesh.size ?? 0
  }

  onPeer(topic: string, listener: () => void): () => void {
    const { listeners } = this.#subscription(topic)
    listeners.add(listener)
    return () => listeners.delete(listener)
  }

  /** Sends to every peer of the topic. @returns the number of peers */
  publish(topic: string, data: Uint8Array): number {
    const message = { id: idOf(data), topic, data }
    if (this.hasEnded || this.#hasSeen(message.id)) return 0
    this.#seen.add(message.id, this.#network.scheduler.nowUs)
    this.#options.onPublish?.(topic, data)
    let recipients = 0
    for (const link of this.#links.values()) {
      if (!link.to.isSubscribed(topic) || (this.#options.access.getScore?.(link.to.peerId) ?? 0) < PUBLISH_THRESHOLD)
        continue
      this.#send(link, message)
      recipients += 1
    }
    return recipients
  }

  /** Sends to a single peer, which only dishonest nodes do. */
  sendTo(topic: string, { data, to }: { readonly data: Uint8Array; readonly to: string }): void {
    const link = this.#links.get(to)
    if (link !== undefined && !this.hasEnded) this.#send(link, { id: idOf(data), topic, data })
  }

  /** Sends bytes to a peer and calls `arrive` on arrival, unless they are lost. */
  sendDirect(peerId: string, { bytes, arrive }: { readonly bytes: number; readonly arrive: () => void }): void {
    const link = this.#links.get(peerId)
    if (link === undefined || this.hasEnded) return
    this.#network.recordSent('sync', bytes)
    const atUs = this.#arrivalUs(link)
    if (atUs === undefined) return
    this.#network.scheduler.after(atUs - this.#network.scheduler.nowUs, () => {
      if (this.#isReachable(link)) arrive()
    })
  }

  #send(link: Link, message: Message): void {
    const { faults, random } = this.#network
    this.#network.recordSent(message.topic, message.data.length)
    // The peer would drop it as a duplicate.
    if (link.to.#hasSeen(message.id)) return
    const atUs = this.#arrivalUs(link)
    if (atUs === undefined) return
    link.to.#expect(message, { atUs, from: this.peerId }, link)
    if (faults.duplication === 0 || random() >= faults.duplication) return
    link.to.#expect(message, { atUs: atUs + Math.ceil(random() * DUPLICATE_US), from: this.peerId }, link)
  }

  #arrivalUs(link: Link): number | undefined {
    const { faults, random, scheduler } = this.#network
    return drawArrivalUs(link, { from: this.index, nowUs: scheduler.nowUs, random, faults })
  }

  /** Schedules only the earliest copy; later ones matter only if that one is not validated. */
  #expect(message: Message, copy: Copy, link: Link): void {
    const copies = this.#expected.get(message.id)
    if (copies === undefined) this.#expected.set(message.id, [copy])
    else copies.push(copy)
    if (copies?.some(({ atUs }) => atUs <= copy.atUs) === true) return
    this.#arriveLater(message, copy, link)
  }

  #arriveLater(message: Message, copy: Copy, link?: Link): void {
    const { scheduler } = this.#network
    scheduler.after(copy.atUs - scheduler.nowUs, () => {
      const sender = this.#network.findPeer(copy.from)
      if (link === undefined || (sender !== undefined && sender.#isReachable(link))) void this.#take(message, copy.from)
      else this.#takeNext(message, copy)
    })
  }

  #isReachable({ to }: Link): boolean {
    return this.#links.has(to.peerId) && !to.hasEnded && !this.#network.faults.isPartitioned(this.index, to.index)
  }

  /** Schedules the next copy, since the first did not arrive. */
  #takeNext(message: Message, cut: Copy): void {
    const rest = (this.#expected.get(message.id) ?? []).filter(({ from }) => from !== cut.from)
    this.#expected.delete(message.id)
    if (rest.length === 0 || this.#hasSeen(message.id)) return
    this.#expected.set(message.id, rest)
    const next = rest.reduce((first, copy) => (copy.atUs < first.atUs ? copy : first))
    this.#arriveLater(message, { ...next, atUs: Math.max(next.atUs, this.#network.scheduler.nowUs) })
  }

  async #take(message: Message, from: string): Promise<void> {
    const { id, topic, data } = message
    const subscription = this.#topics.get(topic)
    if (subscription === undefined || !this.isSubscribed(topic) || this.#hasSeen(id)) {
      this.#expected.delete(id)
      return
    }
    if ((this.#options.access.getScore?.(from) ?? 0) < GRAYLIST_THRESHOLD) {
      this.#takeNext(message, { from, atUs: this.#network.scheduler.nowUs })
      return
    }
    const copies = this.#expected.get(id) ?? []
    this.#expected.delete(id)
    this.#seen.add(id, this.#network.scheduler.nowUs)
    const result = await subscription.validate(data, from)
    if (this.hasEnded) return
    if (result.kind === 'accept') {
      const hasReceived = (peerId: string): boolean =>
        peerId === from || (isFromAuthor(result) && this.#options.receivesFrom(peerId, from))
      const recipients = [...subscription.mesh].filter((peerId) => !hasReceived(peerId))
      this.#forward(message, recipients)
    }
    if (!wasDroppedUnvalidated(result)) return
    this.#seen.delete(id)
    const { nowUs } = this.#network.scheduler
    const [next, ...rest] = copies.filter(({ atUs }) => atUs > nowUs).toSorted((a, b) => a.atUs - b.atUs)
    if (next === undefined) return
    this.#expected.set(id, [next, ...rest])
    this.#arriveLater(message, next)
  }

  #forward(message: Message, peerIds: readonly string[]): void {
    for (const peerId of peerIds) {
      const link = this.#links.get(peerId)
      if (link !== undefined && link.to.isSubscribed(message.topic)) this.#send(link, message)
    }
  }

  #subscription(topic: string): Subscription {
    const known = this.#topics.get(topic)
    if (known !== undefined) return known
    const subscription = {
      validate: ignoreMessage,
      mesh: new Set<string>(),
      listeners: new Set<() => void>(),
      isOpen: false,
    }
    this.#topics.set(topic, subscription)
    return subscription
  }

  /** Adds peers to the mesh until it is full, in both directions. */
  #fillMesh(topic: string): void {
    const mine = this.#topics.get(topic)
    if (mine?.isOpen !== true) return
    for (const { to } of this.#links.values()) {
      if (mine.mesh.size >= MESH_PEERS) return
      const theirs = to.#topics.get(topic)
      if (theirs?.isOpen !== true || theirs.mesh.size >= MESH_LIMIT) continue
      mine.mesh.add(to.peerId)
      theirs.mesh.add(this.peerId)
    }
  }

  #hasSeen(id: string): boolean {
    return this.#seen.has(id, this.#network.scheduler.nowUs)
  }
}

function idOf(data: Uint8Array): string {
  return hash('sha256', data, 'base64')
}
