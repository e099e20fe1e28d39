import type { Components } from '../../lib/components.ts'
import { memoize } from '../../lib/memoize.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { type BucketOptions, TokenBucket, TokenBuckets } from '../../lib/token-bucket.ts'
import { TimeBudget, type TimeBudgetOptions } from './signature-verifier.ts'
import type { TrafficLimits } from './traffic-limits.ts'
import type { Severity } from './validation-result.ts'

/** The maximum number of peers for which rate limits, penalty points and bans are remembered. */
const MAX_TRACKED_PEERS = 4_096

/** A peer is banned when its penalty points exceed this capacity. All points are forgiven within ten minutes. */
const PENALTY_ALLOWANCE: BucketOptions = { capacity: 20, refillPerSecond: 20 / 600 }
const POINTS_BY_SEVERITY: Readonly<Record<Severity, number>> = { mild: 2, grave: 5 }
/**
 * With this penalty, 128 requests over the rate limit in quick succession use up the allowance. Correct software never gets
 * there, because it pauses for seconds whenever a request is rate-limited.
 */
const POINTS_PER_EXCESS_REQUEST = 20 / 128

/** Each further ban of the same peer lasts twice as long as the previous one, up to the maximum. */
const FIRST_BAN_MS = 10 * 60_000
const MAX_BAN_MS = 4 * 60 * 60_000
/** Anyone can create new peer ids, so at most one ban is logged in this time. */
const BAN_LOG_INTERVAL_MS = 10_000
/** This is below all of gossipsub's score thresholds. */
const BANNED_SCORE = -1_000

/** A message costs one token of the rate limit per this many bytes, rounded up. */
const BYTES_PER_TOKEN = 8_192

// An unknown peer is one that no signer claims in its status. Anyone can create new peer ids, so all unknown peers share the
// following limits.

/** The CPU time for verifying the signatures that unknown peers send. */
const UNKNOWN_PEERS_VERIFICATION_TIME: TimeBudgetOptions = { burstMs: 400, share: 0.2 }
const MAX_UNKNOWN_PEERS = 200
/** The rate of new connections. The burst is large enough for a cluster whose nodes all start at the same time. */
const UNKNOWN_CONNECTION_RATE: BucketOptions = { capacity: 64, refillPerSecond: 10 }
/** Each ban uses up this many connection tokens, so an attacker that returns with new peer ids gets in only every four seconds. */
const CONNECTION_COST_OF_BAN = 40

/** The peer that sent a message, as a validator sees it. */
export interface Sender {
  readonly peerId: string
  /** The CPU time that is available for verifying this peer's signatures. Undefined means unlimited. */
  readonly budget: TimeBudget | undefined
  /** Records that the peer made this node verify a signature that was valid but unusable, such as one from a non-signer. */
  recordWastedSignature(): void
}

export interface PeerScoresComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  /** Returns the allowed signers whose latest status claims this peer id. A dishonest signer can claim another's peer id. */
  readonly getPeerSigners: (peerId: string) => readonly string[]
  /** Whether any allowed signer has claimed this peer id since this node started. */
  readonly wasSignerPeer: (peerId: string) => boolean
  readonly connectedPeers: () => readonly string[]
  /** Closes all connections to a peer. */
  readonly hangUp: (peerId: string) => void
}

interface MessageBuckets {
  readonly byPeer: TokenBuckets<string>
  readonly sharedByUnknownPeers: TokenBucket
}

interface Ban {
  readonly untilMs: number
  /** How many times the peer has been banned, including this time. */
  readonly count: number
}

interface BanCause {
  /** A metric label. */
  readonly reason: 'flood' | 'waste' | 'lies'
  readonly message: string
}

const WASTED_SIGNATURES_CAUSE: BanCause = { reason: 'waste', message: 'it sends signatures that do not count' }

/**
 * Limits how much work peers can cause this node. A peer is banned if it sends more messages than the whole network needs, or
 * collects too many penalty points for invalid ones.
 *
 * Every peer has individual limits. *Unknown peers*, which no allowed signer claims in its status, also share common limits.
 */
export class PeerScores {
  readonly #components: PeerScoresComponents
  readonly #getLimits: () => TrafficLimits
  /** The limits rarely change. When they do, all peers start over with full buckets. */
  readonly #getMessageBuckets = memoize(({ messages }: TrafficLimits): MessageBuckets => ({
    byPeer: new TokenBuckets({ ...messages, limit: MAX_TRACKED_PEERS }),
    sharedByUnknownPeers: new TokenBucket(messages, this.#nowMs()),
  }))
  readonly #unknownPeersBudget: TimeBudget
  readonly #unknownConnections: TokenBucket
  readonly #penaltyAllowances = new TokenBuckets<string>({ ...PENALTY_ALLOWANCE, limit: MAX_TRACKED_PEERS })
  readonly #bans = new RecentMap<string, Ban>({ limit: MAX_TRACKED_PEERS })
  #banLoggedAtMs = Number.NEGATIVE_INFINITY
  #unloggedBans = 0

  /** @param getLimits - returns the current limits, which must be the same object for as long as they don't change */
  constructor(components: PeerScoresComponents, getLimits: () => TrafficLimits) {
    this.#components = components
    this.#getLimits = getLimits
    this.#unknownPeersBudget = new TimeBudget(components, UNKNOWN_PEERS_VERIFICATION_TIME)
    this.#unknownConnections = new TokenBucket(UNKNOWN_CONNECTION_RATE, components.clock.now().monoMs)
  }

  isBanned(peerId: string): boolean {
    const ban = this.#bans.get(peerId)
    return ban !== undefined && this.#nowMs() < ban.untilMs
  }

  /** Whether the latest status of an allowed signer claims this peer id. */
  isSignerPeer(peerId: string): boolean {
    return this.#components.getPeerSigners(peerId).length > 0
  }

  /** Returns the application-specific part of a peer's gossipsub score. */
  getScore(peerId: string): number {
    return this.isBanned(peerId) ? BANNED_SCORE : 0
  }

  /** Decides whether to keep a new connection, and counts it against the limits for unknown peers. */
  admitsConnection(peerId: string): boolean {
    if (this.isBanned(peerId)) return false
    const { wasSignerPeer, connectedPeers } = this.#components
    if (this.isSignerPeer(peerId) || wasSignerPeer(peerId)) return true

    const unknownPeers = connectedPeers().filter((other) => !this.isSignerPeer(other))
    if (unknownPeers.length >= MAX_UNKNOWN_PEERS) return false
    return this.#unknownConnections.take(1, this.#nowMs())
  }

  /**
   * Counts a message against the rate limits, and decides whether to validate it. A peer that exceeds its own limit is banned.
   * If `isShared` is set, a message from an unknown peer also counts against the limit that all unknown peers share.
   */
  admitsMessage(peerId: string, { bytes, isShared }: { readonly bytes: number; readonly isShared: boolean }): boolean {
    if (this.isBanned(peerId)) return false

    const tokens = Math.max(1, Math.ceil(bytes / BYTES_PER_TOKEN))
    const { byPeer, sharedByUnknownPeers } = this.#getMessageBuckets(this.#getLimits())
    const isWithinPeerLimit = byPeer.take(peerId, tokens, this.#nowMs())
    if (!isWithinPeerLimit) {
      this.#ban(peerId, { reason: 'flood', message: 'it sends more messages than the whole network needs' })
      return false
    }

    // Don't penalize a peer for exceeding the limit that all unknown peers share.
    if (!isShared || this.isSignerPeer(peerId)) return true
    return sharedByUnknownPeers.take(tokens, this.#nowMs())
  }

  /** Returns the key under which a peer's messages wait for validation. All unknown peers share one key, and thus one turn. */
  getQueueKey(peerId: string): string {
    return this.isSignerPeer(peerId) ? peerId : 'unknown peers'
  }

  createSender(peerId: string): Sender {
    return {
      peerId,
      budget: this.isSignerPeer(peerId) ? undefined : this.#unknownPeersBudget,
      recordWastedSignature: () => {
        this.#addPenalty(peerId, getWastedSignaturePoints(this.#getLimits()), WASTED_SIGNATURES_CAUSE)
      },
    }
  }

  /** Penalizes a peer for an invalid message. */
  penalize(peerId: string, { code, severity }: { readonly code: string; readonly severity: Severity }): void {
    const message = `it sends invalid messages (${code})`
    this.#addPenalty(peerId, POINTS_BY_SEVERITY[severity], { reason: 'lies', message })
  }

  /** Penalizes a peer for a request that exceeded its rate limit. */
  penalizeRequest(peerId: string): void {
    this.#addPenalty(peerId, POINTS_PER_EXCESS_REQUEST, { reason: 'flood', message: 'it sends too many requests' })
  }

  /**
   * Charges penalty points to the peer's signer, so that a new peer id doesn't reset them. If several signers claim the peer,
   * the first one with enough allowance left is charged, and the peer is banned only if there is none.
   */
  #addPenalty(peerId: string, points: number, cause: BanCause): void {
    const signers = this.#components.getPeerSigners(peerId)
    const accounts = signers.length > 0 ? signers : [peerId]
    for (const account of accounts) {
      const wasCharged = this.#penaltyAllowances.take(account, points, this.#nowMs())
      if (wasCharged) return
    }
    this.#ban(peerId, cause)
  }

  #ban(peerId: string, { reason, message }: BanCause): void {
    if (this.isBanned(peerId)) return
    const { counters, hangUp } = this.#components
    const nowMs = this.#nowMs()

    const count = (this.#bans.get(peerId)?.count ?? 0) + 1
    const durationMs = Math.min(FIRST_BAN_MS * 2 ** (count - 1), MAX_BAN_MS)
    this.#bans.set(peerId, { untilMs: nowMs + durationMs, count })
    if (!this.isSignerPeer(peerId)) this.#unknownConnections.charge(CONNECTION_COST_OF_BAN, nowMs)

    counters.add('gp_peers_expelled_total', { reason })
    this.#logBan(`peer ${peerId} is banned for ${durationMs / 60_000} min: ${message}`)
    hangUp(peerId)
  }

  #logBan(message: string): void {
    const nowMs = this.#nowMs()
    if (nowMs - this.#banLoggedAtMs < BAN_LOG_INTERVAL_MS) {
      this.#unloggedBans += 1
      return
    }

    const suffix = this.#unloggedBans === 0 ? '' : `; ${this.#unloggedBans} more were banned since the last warning`
    this.#components.logger.warn(message + suffix)
    this.#banLoggedAtMs = nowMs
    this.#unloggedBans = 0
  }

  #nowMs(): number {
    return this.#components.clock.now().monoMs
  }
}

/** Scales the penalty for a wasted signature, so that a peer is never banned while it stays within the limit for such signatures. */
function getWastedSignaturePoints({ wastedSignatures }: TrafficLimits): number {
  return Math.min(
    PENALTY_ALLOWANCE.capacity / wastedSignatures.capacity,
    PENALTY_ALLOWANCE.refillPerSecond / wastedSignatures.refillPerSecond,
  )
}
