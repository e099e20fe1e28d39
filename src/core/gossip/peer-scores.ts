import type { Components } from '../../lib/components.ts'
import { memoize } from '../../lib/memoize.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { type BucketOptions, TokenBucket, TokenBuckets } from '../../lib/token-bucket.ts'
import { TimeBudget } from './signature-verifier.ts'
import type { TrafficLimits } from './traffic-limits.ts'
import type { Severity } from './validation-result.ts'

/** Peers whose limits are kept at a time, and bans that are remembered. */
const MAX_TRACKED_PEERS = 4_096

/** A peer is banned when it gets more penalty points than these; they are forgiven within ten minutes. */
const POINTS: BucketOptions = { capacity: 20, refillPerSecond: 20 / 600 }
const POINTS_OF: Readonly<Record<Severity, number>> = { mild: 2, grave: 5 }
/** For a request that is refused as one too many: correct software waits for seconds after each. */
const POINTS_OF_REQUEST = 20 / 128

/** How long a ban lasts, the first time and at most, milliseconds; each is twice as long as the one before. */
const FIRST_BAN_MS = 10 * 60_000
const MAX_BAN_MS = 4 * 60 * 60_000
const LOG_EVERY_MS = 10_000
/** Below all thresholds of gossipsub. */
const BANNED_SCORE = -1_000

/** A message counts once for every so many bytes. */
const BYTES_OF_ONE = 8_192

/** Peer ids are free, so unknown peers have these limits together. Time for verifying what they send: */
const UNKNOWN_PEERS_TIME = { burstMs: 400, share: 0.2 }
/** Their connections: a cluster that starts needs them at once. */
const UNKNOWN_PEERS_LIMIT = 200
const UNKNOWN_CONNECTIONS: BucketOptions = { capacity: 64, refillPerSecond: 10 }
/** A ban of one costs so many of these: who comes back under new peer ids gets in once in four seconds. */
const CONNECTIONS_OF_BAN = 40

/** Who sent a message, as validators need it. */
export interface Sender {
  readonly peerId: string
  /** Time for verifying what it sends; undefined when there is no limit. */
  readonly budget: TimeBudget | undefined
  /** Takes note that a signature was verified which does not count. */
  recordWastedSignature(): void
}

export interface PeerScoresComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  /** The allowed signers whose newest status names a peer. Any signer can name the peer of another. */
  readonly getPeerSigners: (peerId: string) => readonly string[]
  /** Whether one did since this node started. */
  readonly wasSignerPeer: (peerId: string) => boolean
  readonly connectedPeers: () => readonly string[]
  /** Closes all connections to a peer. */
  readonly hangUp: (peerId: string) => void
}

/** What peers may still send under these limits. */
interface Allowance {
  readonly messages: TokenBuckets<string>
  readonly unknownMessages: TokenBucket
}

interface Ban {
  readonly untilMs: number
  readonly count: number
}

/**
 * Limits what peers can make this node do. A peer that sends more than a whole network needs, or collects penalty points
 * for invalid messages, is banned. Peers of signers are limited one by one; all others, the unknown peers, also together.
 */
export class PeerScores {
  readonly #components: PeerScoresComponents
  readonly #limits: () => TrafficLimits
  /** A change of the limits is rare, and everybody begins anew with it. */
  readonly #allowanceOf = memoize(({ messages }: TrafficLimits): Allowance => ({
    messages: new TokenBuckets({ ...messages, limit: MAX_TRACKED_PEERS }),
    unknownMessages: new TokenBucket(messages, this.#nowMs()),
  }))
  readonly #unknownTime: TimeBudget
  readonly #unknownConnections: TokenBucket
  readonly #points = new TokenBuckets<string>({ ...POINTS, limit: MAX_TRACKED_PEERS })
  readonly #bans = new RecentMap<string, Ban>({ limit: MAX_TRACKED_PEERS })
  #loggedAtMs = Number.NEGATIVE_INFINITY
  #notLogged = 0

  /** @param limits - those of now: the same object until they change */
  constructor(components: PeerScoresComponents, limits: () => TrafficLimits) {
    this.#components = components
    this.#limits = limits
    this.#unknownTime = new TimeBudget(components, UNKNOWN_PEERS_TIME)
    this.#unknownConnections = new TokenBucket(UNKNOWN_CONNECTIONS, components.clock.now().monoMs)
  }

  isBanned(peerId: string): boolean {
    return this.#nowMs() < (this.#bans.get(peerId)?.untilMs ?? Number.NEGATIVE_INFINITY)
  }

  /** Whether the newest status of an allowed signer names a peer. */
  isSignerPeer(peerId: string): boolean {
    return this.#components.getPeerSigners(peerId).length > 0
  }

  /** What this node adds to gossipsub's own score of a peer. */
  getScore(peerId: string): number {
    return this.isBanned(peerId) ? BANNED_SCORE : 0
  }

  /** Whether a peer that connects may stay. */
  admitsConnection(peerId: string): boolean {
    if (this.isBanned(peerId)) return false
    const { wasSignerPeer, connectedPeers } = this.#components
    if (this.isSignerPeer(peerId) || wasSignerPeer(peerId)) return true
    const unknown = connectedPeers().filter((other) => !this.isSignerPeer(other))
    return unknown.length < UNKNOWN_PEERS_LIMIT && this.#unknownConnections.take(1, this.#nowMs())
  }

  /**
   * Whether a message is to be validated.
   *
   * @param options - `isShared`: whether it counts for all unknown peers together as well
   */
  admitsMessage(peerId: string, { bytes, isShared }: { readonly bytes: number; readonly isShared: boolean }): boolean {
    if (this.isBanned(peerId)) return false
    const count = Math.max(1, Math.ceil(bytes / BYTES_OF_ONE))
    const { messages, unknownMessages } = this.#allowanceOf(this.#limits())
    if (!messages.take(peerId, count, this.#nowMs())) {
      this.#ban(peerId, { reason: 'flood', why: 'it sends more than the whole network needs' })
      return false
    }
    return !isShared || this.isSignerPeer(peerId) || unknownMessages.take(count, this.#nowMs())
  }

  /** Messages wait in one queue for each of these. */
  getQueueKey(peerId: string): string {
    return this.isSignerPeer(peerId) ? peerId : 'unknown peers'
  }

  createSender(peerId: string): Sender {
    const cause = { reason: 'waste', why: 'it sends signatures that do not count' }
    return {
      peerId,
      budget: this.isSignerPeer(peerId) ? undefined : this.#unknownTime,
      recordWastedSignature: () => this.#penalize(peerId, getWastedSignaturePoints(this.#limits()), cause),
    }
  }

  /** Takes note that a peer sent something invalid. */
  penalize(peerId: string, { code, severity }: { readonly code: string; readonly severity: Severity }): void {
    this.#penalize(peerId, POINTS_OF[severity], { reason: 'lies', why: `it sends invalid messages, as ${code}` })
  }

  /** Takes note that a peer made one request too many. */
  penalizeRequest(peerId: string): void {
    this.#penalize(peerId, POINTS_OF_REQUEST, { reason: 'flood', why: 'it makes more requests than it needs' })
  }

  /** Points count for the signer of a peer, whatever peer id it uses next. Of several signers the first pays that can. */
  #penalize(peerId: string, points: number, cause: { readonly reason: string; readonly why: string }): void {
    const signers = this.#components.getPeerSigners(peerId)
    const payers = signers.length > 0 ? signers : [peerId]
    if (!payers.some((payer) => this.#points.take(payer, points, this.#nowMs()))) this.#ban(peerId, cause)
  }

  /** @param cause - `reason`: a metric label */
  #ban(peerId: string, { reason, why }: { readonly reason: string; readonly why: string }): void {
    if (this.isBanned(peerId)) return
    const { counters, hangUp } = this.#components
    const nowMs = this.#nowMs()
    const count = (this.#bans.get(peerId)?.count ?? 0) + 1
    const forMs = Math.min(FIRST_BAN_MS * 2 ** (count - 1), MAX_BAN_MS)
    this.#bans.set(peerId, { untilMs: nowMs + forMs, count })
    if (!this.isSignerPeer(peerId)) this.#unknownConnections.charge(CONNECTIONS_OF_BAN, nowMs)
    counters.add('gp_peers_expelled_total', { reason })
    this.#log(`peer ${peerId} is banned for ${forMs / 60_000} min: ${why}`)
    hangUp(peerId)
  }

  /** New peer ids are free, and must not fill the log. */
  #log(line: string): void {
    const nowMs = this.#nowMs()
    if (nowMs - this.#loggedAtMs < LOG_EVERY_MS) {
      this.#notLogged += 1
      return
    }
    const more = this.#notLogged === 0 ? '' : `; ${this.#notLogged} more were banned since the last line`
    this.#components.logger.warn(line + more)
    this.#loggedAtMs = nowMs
    this.#notLogged = 0
  }

  #nowMs(): number {
    return this.#components.clock.now().monoMs
  }
}

/** The penalty for a signature that does not count. */
function getWastedSignaturePoints({ wastedSignatures: { capacity, refillPerSecond } }: TrafficLimits): number {
  return Math.min(POINTS.capacity / capacity, POINTS.refillPerSecond / refillPerSecond)
}
