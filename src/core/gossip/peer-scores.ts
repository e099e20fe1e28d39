import type { Components } from '../../lib/components.ts'
import { memoize } from '../../lib/memoize.ts'
import { throttleWarnings } from '../../lib/throttle-warnings.ts'
import { type BucketOptions, TokenBucket, TokenBuckets } from '../../lib/token-bucket.ts'
import { Bans, type Offense, Probations } from './sanctions.ts'
import type { TimeBudget } from './signature-verifier.ts'
import { BYTES_PER_TOKEN, type TrafficLimits, countTokens } from './traffic-limits.ts'
import type { Severity } from './validation-result.ts'

/** The maximum number of peers for which rate limits and penalty points are remembered. */
const MAX_TRACKED_PEERS = 4_096

/** A peer is banned when its penalty points exceed this capacity. All points are forgiven within ten minutes. */
const PENALTY_ALLOWANCE: BucketOptions = { capacity: 20, refillPerSecond: 20 / 600 }
const POINTS_BY_SEVERITY: Readonly<Record<Severity, number>> = { mild: 2, grave: 5 }
/**
 * With this penalty, 128 requests over the rate limit in quick succession use up the allowance. Correct software never gets
 * there, because it pauses for seconds whenever a request is rate-limited.
 */
const POINTS_PER_EXCESS_REQUEST = 20 / 128

/** This is below all of gossipsub's score thresholds. */
const BANNED_SCORE = -1_000
/** This outweighs gossipsub's own penalties, which would otherwise silence a peer after five rejected messages. */
const PROTECTED_SCORE = 1e12

/** Forwarded messages may use this fraction of the rate limit that peers apply to this node. The rest is reserved for its own. */
const FORWARDING_SHARE = 0.5

/**
 * The rate of new connections from all unknown peers together, which are those that no signer claims in its status. The burst is large
 * enough for a cluster whose nodes all start at the same time.
 */
const UNKNOWN_CONNECTION_RATE: BucketOptions = { capacity: 64, refillPerSecond: 10 }
/** Each ban uses up this many connection tokens, so an attacker that returns with new peer ids gets in only every four seconds. */
const CONNECTION_COST_OF_BAN = 40

/** The peer that sent a message, as a validator sees it. */
export interface Sender {
  readonly peerId: string
  /** Records that the peer made this node verify a signature that was valid but unusable, such as one from a non-signer. */
  recordWastedSignature(): void
}

export interface PeerScoresComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  /** Returns the allowed signers whose last status claimed this peer id. A dishonest signer can claim another's peer id. */
  readonly getPeerSigners: (peerId: string) => readonly string[]
  /**
   * Returns the roles for which a peer is protected from bans: the listed signers whose last status claimed it, or else the bootstrap
   * address that leads to it. The result is empty for all other peers.
   */
  readonly getProtectedRoles: (peerId: string) => readonly string[]
  /** Closes all connections to a peer. */
  readonly hangUp: (peerId: string) => void
}

interface MessageBuckets {
  /** The keys are the roles of protected peers, and the ids of all other peers. */
  readonly byPeer: TokenBuckets<string>
  /** Everything on a peer's gossip streams, including duplicates and control messages. It has the same keys as `byPeer`. */
  readonly gossipByPeer: TokenBuckets<string>
  /** What this node has forwarded to its peers. */
  readonly forwarded: TokenBucket
}

const TOO_MANY_MESSAGES: Offense = { reason: 'flood', message: 'it sends more messages than the whole network needs' }
const WASTED_SIGNATURES: Offense = { reason: 'waste', message: 'it sends signatures that do not count' }

/**
 * Limits how much work peers can cause this node. A peer is banned if it sends more messages than the whole network needs, or
 * collects too many penalty points for invalid ones.
 *
 * A *protected* peer, which is a listed signer or a bootstrap node, is put on probation instead. Forwarding can make an honest peer
 * look guilty, so a ban would let one dishonest signer use any flaw in a validator to cut the honest signers off from each other.
 *
 * These limits are per peer. Anyone can create new peer ids, so *unknown peers*, which no allowed signer claims in its status, also share
 * one budget at the connection. See `UnknownPeerBudget`.
 */
export class PeerScores {
  readonly #components: PeerScoresComponents
  readonly #getLimits: () => TrafficLimits
  /** The limits rarely change. When they do, all peers start over with full buckets. */
  readonly #getMessageBuckets = memoize(({ messages }: TrafficLimits): MessageBuckets => ({
    byPeer: new TokenBuckets({ ...messages, limit: MAX_TRACKED_PEERS }),
    gossipByPeer: new TokenBuckets({ ...messages, limit: MAX_TRACKED_PEERS }),
    forwarded: new TokenBucket(getForwardingLimit(messages), this.#nowMs()),
  }))
  readonly #unknownConnections: TokenBucket
  readonly #penaltyAllowances = new TokenBuckets<string>({ ...PENALTY_ALLOWANCE, limit: MAX_TRACKED_PEERS })
  readonly #bans: Bans
  readonly #probations: Probations
  readonly #throttledLogger: Components['logger']

  /** @param getLimits - returns the current limits, which must be the same object for as long as they don't change */
  constructor(components: PeerScoresComponents, getLimits: () => TrafficLimits) {
    this.#components = components
    this.#getLimits = getLimits
    this.#unknownConnections = new TokenBucket(UNKNOWN_CONNECTION_RATE, components.clock.now().monoMs)
    this.#bans = new Bans(components)
    this.#probations = new Probations(components)
    this.#throttledLogger = throttleWarnings(components)
  }

  /** A signer's peer can get banned while it is still unknown. That ban is lifted as soon as the signer's status arrives. */
  isBanned(peerId: string): boolean {
    return this.#bans.has(peerId) && !this.#isProtected(peerId)
  }

  /** Whether the last status of an allowed signer claimed this peer id. */
  isSignerPeer(peerId: string): boolean {
    return this.#components.getPeerSigners(peerId).length > 0
  }

  /** Whether the peer is neither a signer's nor a bootstrap node. */
  isUnknownPeer(peerId: string): boolean {
    return !this.isSignerPeer(peerId) && !this.#isProtected(peerId)
  }

  /**
   * Returns a key for limits that a new peer id must not reset. A signer that falsely claims another signer's peer changes that peer's
   * key, but can't get the same key for a peer of its own.
   */
  getAccount(peerId: string): string {
    return this.#getRateLimitAccounts(peerId).toSorted().join()
  }

  /** Returns the application-specific part of a peer's gossipsub score. */
  getScore(peerId: string): number {
    if (this.#isProtected(peerId)) return PROTECTED_SCORE
    return this.isBanned(peerId) ? BANNED_SCORE : 0
  }

  /** Decides whether to keep a new connection, and counts it against the limits for unknown peers. */
  admitsConnection(peerId: string): boolean {
    if (this.isBanned(peerId)) return false
    if (!this.isUnknownPeer(peerId)) return true
    return this.#unknownConnections.take(1, this.#nowMs())
  }

  /** Counts a message against its peer's rate limit, and decides whether to validate it. A peer that exceeds the limit is sanctioned. */
  admitsMessage(peerId: string, bytes: number): boolean {
    if (this.isBanned(peerId)) return false

    const tokens = countTokens(bytes)
    const { byPeer } = this.#getMessageBuckets(this.#getLimits())
    const accounts = this.#getRateLimitAccounts(peerId)
    const isWithinPeerLimit = accounts.some((account) => byPeer.take(account, tokens, this.#nowMs()))
    if (!isWithinPeerLimit) this.#sanction(peerId, TOO_MANY_MESSAGES)
    return isWithinPeerLimit
  }

  /**
   * Counts the bytes that arrive on a peer's gossip streams. The limit has room for as many bytes as the limit on messages, of which
   * a correct node uses only half for forwarding. So nobody can make another peer exceed it.
   *
   * @returns for how long this node should stop reading the peer's gossip, in milliseconds
   */
  chargeGossip(peerId: string, bytes: number): number {
    const nowMs = this.#nowMs()
    const { gossipByPeer } = this.#getMessageBuckets(this.#getLimits())
    const buckets = this.#getRateLimitAccounts(peerId).map((account) => gossipByPeer.getBucket(account, nowMs))
    // A dishonest signer can claim another signer's peer, so charge the account that has the most left.
    const bucket = buckets.reduce((best, other) => (other.available(nowMs) > best.available(nowMs) ? other : best))
    bucket.charge(bytes / BYTES_PER_TOKEN, nowMs)

    const pauseMs = Math.ceil(bucket.getDebtMs(nowMs))
    if (pauseMs > 0) {
      this.#throttledLogger.warn(
        'a peer sends more gossip than the whole network needs, so this node reads it more slowly',
        { peer: peerId },
      )
    }
    return pauseMs
  }

  /** Decides whether to pass on another node's valid message. The limit leaves room for this node's own messages at every peer. */
  admitsForwarding(bytes: number): boolean {
    const { forwarded } = this.#getMessageBuckets(this.#getLimits())
    if (forwarded.take(countTokens(bytes), this.#nowMs())) return true

    this.#throttledLogger.warn(
      'not forwarding some valid messages, because there are more than the whole network needs; peers that miss them get them ' +
        'with their next sync. A signer may be dishonest, so please report this',
    )
    return false
  }

  /** If the peer is on probation, returns the CPU time that is left for validating its messages. */
  findProbationBudget(peerId: string): TimeBudget | undefined {
    return this.#probations.findBudget(this.#components.getProtectedRoles(peerId))
  }

  /** Returns the key under which a peer's messages wait for validation. All unknown peers share one key, and thus one turn. */
  getQueueKey(peerId: string): string {
    return this.isSignerPeer(peerId) ? peerId : 'unknown peers'
  }

  createSender(peerId: string): Sender {
    return {
      peerId,
      recordWastedSignature: () => {
        this.#addPenalty(peerId, getWastedSignaturePoints(this.#getLimits()), WASTED_SIGNATURES)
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
   * the first one with enough allowance left is charged, and the peer is sanctioned only if there is none.
   */
  #addPenalty(peerId: string, points: number, offense: Offense): void {
    const accounts = this.#getPenaltyAccounts(peerId)
    const wasCharged = accounts.some((account) => this.#penaltyAllowances.take(account, points, this.#nowMs()))
    if (!wasCharged) this.#sanction(peerId, offense)
  }

  /** A protected peer can't be banned, so a new peer id must not give it a full bucket. The result is never empty. */
  #getRateLimitAccounts(peerId: string): readonly string[] {
    const roles = this.#components.getProtectedRoles(peerId)
    return roles.length > 0 ? roles : [peerId]
  }

  #getPenaltyAccounts(peerId: string): readonly string[] {
    const roles = this.#components.getProtectedRoles(peerId)
    if (roles.length > 0) return roles
    // The signers of an open network are not protected, because anybody can be one.
    const signers = this.#components.getPeerSigners(peerId)
    return signers.length > 0 ? signers : [peerId]
  }

  /** Puts a protected peer on probation, and bans any other peer. */
  #sanction(peerId: string, offense: Offense): void {
    const roles = this.#components.getProtectedRoles(peerId)
    if (roles.length > 0) {
      this.#probations.add(peerId, roles, offense)
      return
    }

    if (this.#bans.has(peerId)) return
    this.#bans.add(peerId, offense)
    if (!this.isSignerPeer(peerId)) this.#unknownConnections.charge(CONNECTION_COST_OF_BAN, this.#nowMs())
    this.#components.hangUp(peerId)
  }

  #isProtected(peerId: string): boolean {
    return this.#components.getProtectedRoles(peerId).length > 0
  }

  #nowMs(): number {
    return this.#components.clock.now().monoMs
  }
}

function getForwardingLimit({ capacity, refillPerSecond }: BucketOptions): BucketOptions {
  return { capacity: FORWARDING_SHARE * capacity, refillPerSecond: FORWARDING_SHARE * refillPerSecond }
}

/** Scales the penalty for a wasted signature, so that a peer is never banned while it stays within the limit for such signatures. */
function getWastedSignaturePoints({ wastedSignatures }: TrafficLimits): number {
  return Math.min(
    PENALTY_ALLOWANCE.capacity / wastedSignatures.capacity,
    PENALTY_ALLOWANCE.refillPerSecond / wastedSignatures.refillPerSecond,
  )
}
