import { withTimeout } from '../../lib/async.ts'
import type { Components } from '../../lib/components.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { type HistorySync, type HistorySyncResult, getSkippedRowsAdvice } from './history-sync.ts'
import { type PendingSyncComponents, computePendingDigest, getPendingEntries, syncPending } from './pending-sync.ts'
import { type VersionFetcher, requirePeerVersions } from './peer-versions.ts'
import type { RequestStreams } from './request-streams.ts'
import { INCOMPATIBLE_PEER, SyncError, createTimeoutError } from './sync-error.ts'
import { type ResponseTo, SyncPeer, type SyncPeerComponents } from './sync-peer.ts'

/** This and the next limit apply separately to signers' peers and to all other peers, so that strangers can't crowd out signers. */
export const MAX_CONCURRENT_SESSIONS = 5
/** Syncing history is slow, so only some sessions do it. The others stay available for pending statements, which are urgent. */
export const MAX_CONCURRENT_HISTORY_SESSIONS = 3
/** Signers' peers are queued regardless of this limit. */
const MAX_QUEUED_PEERS = 64
/** While a signer is connected, a peer that isn't a signer gets a periodic session only in one of this many intervals. */
export const INTERVALS_PER_STRANGER_SYNC = 5
/** A session starts at a random time up to this long after a peer connects, which gives the peer time to identify this node. */
export const CONNECT_JITTER_MS = 2_000
/** The interval varies by this fraction in total, so that nodes that started together don't all sync at the same time. */
const INTERVAL_JITTER = 0.2
/** A session is ended after this time, and the next one continues where it stopped. */
export const SESSION_TIMEOUT_MS = 60_000
const SESSION_TIMEOUT_REASON = 'session-time'
const MAX_TRACKED_PEERS = 1_024
/** Statuses don't show everything, such as a row that was changed by hand, so even a quiet peer is skipped for at most this long. */
export const MAX_SKIP_MS = 600_000

export interface PeerSyncComponents
  extends PendingSyncComponents, SyncPeerComponents, Pick<Components, 'random' | 'logger'> {
  readonly settings: Pick<SettingsByRound, 'network' | 'hasVersions'>
  readonly streams: Omit<RequestStreams, 'serve'>
  /** Undefined if history sync is disabled on this node. */
  readonly history: HistorySync | undefined
  /** Called with the id of the database server that a peer reports. Returns whether that is a different copy of this node's database. */
  readonly onServer?: (peerId: string, server: Hex | undefined) => boolean
  /** See `getQuietState`. Without it, no session is skipped. */
  readonly getQuietState?: (peerId: string) => string | undefined
  readonly fetchVersions: VersionFetcher
  readonly isBanned: (peerId: string) => boolean
  readonly isSignerPeer: (peerId: string) => boolean
  /** Describes a peer for the log. */
  readonly formatPeer: (peerId: string) => string
}

/** The result of a session that has synced the pending statements, and has tried to sync the history. */
export interface SessionResult {
  /** On the wall clock. */
  readonly startedAtMs: number
  readonly durationMs: number
  readonly summary: ResponseTo<'summary'>
  readonly history: HistorySyncResult
}

type SessionRequest = PromiseWithResolvers<SessionResult | undefined>

/**
 * Catches up on signed prices (*statements*) that gossip has failed to deliver. It runs a sync session with each peer that connects,
 * and with a random signer in every interval. A session first gets the peer's network versions. It then syncs the *pending* statements,
 * whose rounds are still collecting signatures, and the *history*, which is the rows in the database.
 *
 * A periodic session is skipped if the previous one with that peer found no difference, and both nodes have been quiet since.
 */
export class PeerSync {
  readonly #components: PeerSyncComponents
  readonly #intervalMs: number
  /** The running sessions, by peer id. */
  readonly #sessions = new Map<string, Promise<void>>()
  /** The peers whose running session includes the history. */
  readonly #historyPeers = new Set<string>()
  readonly #queuedPeers = new Set<string>()
  /** The calls of {@link syncNow} whose session hasn't started yet, by peer id. */
  readonly #requests = new Map<string, SessionRequest>()
  /** Whether a peer has turned out to use a different network or protocol version. It gets another chance when it reconnects. */
  readonly #incompatiblePeers = new RecentMap<string, boolean>({ limit: MAX_TRACKED_PEERS })
  /** How many rows from a peer were skipped. It is remembered because the peer's status, which shows its signer, may arrive later. */
  readonly #skippedRows = new RecentMap<string, number>({ limit: MAX_TRACKED_PEERS })
  /** The peers whose last session found no difference, each with the quiet state and the monotonic time at its start. */
  readonly #quietPeers = new RecentMap<string, { readonly state: string; readonly atMs: number }>({
    limit: MAX_TRACKED_PEERS,
  })
  readonly #stopping = new AbortController()
  readonly #firstPendingSync = Promise.withResolvers<void>()
  /** Resolves once this node has synced the pending statements of any peer. */
  readonly firstPendingSync = this.#firstPendingSync.promise
  #stopListening: (() => void) | undefined
  #intervalCount = 0
  #hasWarnedAboutQuorum = false

  constructor(components: PeerSyncComponents, { intervalMs }: { readonly intervalMs: number }) {
    this.#components = components
    this.#intervalMs = intervalMs
  }

  start(): void {
    if (this.#stopListening !== undefined || this.#stopping.signal.aborted) return
    const { streams } = this.#components
    this.#stopListening = streams.onPeer((peerId) => this.#onConnect(peerId))
    for (const peerId of streams.peers()) this.#onConnect(peerId)
    this.#schedulePeriodicSync()
  }

  /** Aborts all sessions, and resolves once they have ended. */
  async stop(): Promise<void> {
    this.#stopListening?.()
    this.#stopping.abort(new SyncError('refused', 'the node is stopping', { reason: 'stopped' }))
    this.#queuedPeers.clear()
    for (const request of this.#requests.values()) request.resolve(undefined)
    await Promise.all(this.#sessions.values())
  }

  /** Runs a new, exhaustive session with a signer's peer, after any that is running. Resolves with undefined if it fails. */
  async syncNow(peerId: string): Promise<SessionResult | undefined> {
    if (this.#stopping.signal.aborted) return undefined
    const request = getOrInsert(this.#requests, peerId, (): SessionRequest => Promise.withResolvers())
    this.#queuedPeers.add(peerId)
    this.#startQueuedSessions()
    return request.promise
  }

  #onConnect(peerId: string): void {
    const { history, random } = this.#components
    this.#incompatiblePeers.set(peerId, false)
    const delayMs = random() * CONNECT_JITTER_MS
    this.#runAfter(delayMs, () => {
      this.#enqueue(peerId)
      // A round that has just closed is neither pending nor part of the history yet, so sync again once the history includes it.
      const untilServedMs = history?.untilLastRoundIsServedMs ?? 0
      if (untilServedMs > 0) this.#runAfter(untilServedMs + delayMs, () => this.#enqueue(peerId))
    })
  }

  #schedulePeriodicSync(): void {
    const { random } = this.#components
    const delayMs = this.#intervalMs * (1 + INTERVAL_JITTER * (random() - 0.5))
    this.#runAfter(delayMs, () => {
      this.#schedulePeriodicSync()
      for (const peerId of this.#choosePeriodicPeers()) {
        if (!this.#isStillQuiet(peerId)) this.#enqueue(peerId)
      }
    })
  }

  /** Chooses a random signer, and sometimes another peer as well, which may have rows that the signers are missing. */
  #choosePeriodicPeers(): readonly string[] {
    const { streams, random, isSignerPeer } = this.#components
    const eligible = streams.peers().filter((peerId) => this.#isEligible(peerId))
    const signers = eligible.filter((peerId) => isSignerPeer(peerId))
    const strangers = eligible.filter((peerId) => !isSignerPeer(peerId))

    this.#intervalCount += 1
    const includesStranger = signers.length === 0 || this.#intervalCount % INTERVALS_PER_STRANGER_SYNC === 0
    const groups = includesStranger ? [signers, strangers] : [signers]
    return groups.flatMap((group) => group[Math.floor(random() * group.length)] ?? [])
  }

  #isStillQuiet(peerId: string): boolean {
    const { clock, getQuietState } = this.#components
    const last = this.#quietPeers.get(peerId)
    if (last === undefined || clock.now().monoMs - last.atMs > MAX_SKIP_MS) return false
    return getQuietState?.(peerId) === last.state
  }

  /** Runs a task after a delay, unless this object is stopped first. */
  #runAfter(delayMs: number, task: () => void): void {
    this.#components.clock.sleep(delayMs, this.#stopping.signal).then(task, () => undefined)
  }

  #isEligible(peerId: string): boolean {
    if (this.#sessions.has(peerId) || this.#incompatiblePeers.get(peerId) === true) return false
    return !this.#components.isBanned(peerId)
  }

  #enqueue(peerId: string): void {
    const hasRoom = this.#queuedPeers.size < MAX_QUEUED_PEERS || this.#components.isSignerPeer(peerId)
    if (hasRoom) this.#queuedPeers.add(peerId)
    this.#startQueuedSessions()
  }

  #startQueuedSessions(): void {
    for (const peerId of this.#queuedPeers) {
      if (this.#countSameKind(this.#sessions.keys(), peerId) >= MAX_CONCURRENT_SESSIONS) continue
      const request = this.#requests.get(peerId)
      if (request !== undefined && this.#sessions.has(peerId)) continue
      this.#queuedPeers.delete(peerId)
      this.#requests.delete(peerId)
      if (!this.#isEligible(peerId)) {
        request?.resolve(undefined)
        continue
      }

      const session = this.#runSession(peerId, request).finally(() => {
        // This has no effect if the session has delivered a result.
        request?.resolve(undefined)
        this.#sessions.delete(peerId)
        this.#startQueuedSessions()
      })
      this.#sessions.set(peerId, session)
    }
  }

  /** Counts the signers among some peers if `peerId` is a signer, and the strangers otherwise. */
  #countSameKind(peerIds: Iterable<string>, peerId: string): number {
    const { isSignerPeer } = this.#components
    const isSigner = isSignerPeer(peerId)
    return [...peerIds].filter((other) => isSignerPeer(other) === isSigner).length
  }

  /** Never rejects. */
  async #runSession(peerId: string, request: SessionRequest | undefined): Promise<void> {
    const { clock, counters, logger } = this.#components
    const reason = (): Error => createTimeoutError(SESSION_TIMEOUT_MS, SESSION_TIMEOUT_REASON)
    const timeout = { clock, ms: SESSION_TIMEOUT_MS, signal: this.#stopping.signal, reason }
    try {
      const statementCount = await withTimeout(timeout, (signal) => this.#syncWithPeer(peerId, signal, request))
      counters.add('gp_sync_sessions_total', { outcome: statementCount === 0 ? 'same' : 'taken' })
    } catch (error) {
      if (!(error instanceof SyncError)) {
        counters.add('gp_sync_sessions_total', { outcome: 'internal-error' })
        logger.bug('failed to sync with a peer; please report this', { peer: peerId, error })
        return
      }
      counters.add('gp_sync_sessions_total', { outcome: error.reason })
      if (error.code === INCOMPATIBLE_PEER) this.#incompatiblePeers.set(peerId, true)
      logger.debug('failed to sync with a peer', { peer: peerId, error: error.message })
    }
  }

  /** @returns the number of statements that were downloaded */
  async #syncWithPeer(peerId: string, signal: AbortSignal, request: SessionRequest | undefined): Promise<number> {
    const { pending, clock, onServer, getQuietState, fetchVersions } = this.#components
    await requirePeerVersions(fetchVersions, peerId, signal)

    const quietState = getQuietState?.(peerId)
    const startedAt = clock.now()
    const isExhaustive = request !== undefined
    this.#quietPeers.delete(peerId)

    const peer = new SyncPeer(this.#components, peerId, signal)
    const hasHistorySlot = this.#countSameKind(this.#historyPeers, peerId) < MAX_CONCURRENT_HISTORY_SESSIONS
    const history = hasHistorySlot || isExhaustive ? this.#components.history : undefined
    if (history !== undefined) this.#historyPeers.add(peerId)
    try {
      // A summary contains one hash of the pending statements and one of the history. Without a range, it has only the first.
      const historyRequest = history?.createSummaryRequest()
      const summary = await peer.request(historyRequest ?? { kind: 'summary', range: undefined, mark: undefined })
      const { mark: databaseServerId } = summary
      const isSplitBrain = onServer?.(peerId, databaseServerId) === true

      const hasSamePending = summary.pending === computePendingDigest(getPendingEntries(pending, clock.now()))
      const pendingCount = hasSamePending ? 0 : await syncPending(this.#components, peer)
      this.#firstPendingSync.resolve()
      if (history === undefined || historyRequest === undefined) return pendingCount

      const result = await history.sync(peer, {
        summaryExchange: { range: historyRequest.range, summary },
        isExhaustive,
      })
      const durationMs = clock.now().monoMs - startedAt.monoMs
      request?.resolve({ startedAtMs: startedAt.wallMs, durationMs, summary, history: result })
      this.#reportHistoryResult(peerId, result)
      const hasSameHistory = result.outcome === 'same' || result.outcome === 'shared'
      if (quietState !== undefined && hasSamePending && hasSameHistory && !isSplitBrain) {
        this.#quietPeers.set(peerId, { state: quietState, atMs: startedAt.monoMs })
      }
      const totalCount = pendingCount + result.written + result.disputed
      // If the session ran out of time while making progress, continue with the same peer.
      if (result.reason === SESSION_TIMEOUT_REASON && totalCount > 0) this.#queuedPeers.add(peerId)
      return totalCount
    } finally {
      this.#historyPeers.delete(peerId)
    }
  }

  #reportHistoryResult(peerId: string, { outcome, reason = '', written, leftOut }: HistorySyncResult): void {
    const { logger, counters } = this.#components
    counters.add('gp_sync_history_total', { outcome, reason })
    if (written > 0) {
      const suffix = outcome === 'complete' ? '' : '; more will follow'
      logger.info(`synced ${written} rows of history${suffix}`, { peer: peerId, rows: written })
    }

    if (leftOut > 0) this.#skippedRows.set(peerId, leftOut)
    this.#warnAboutSkippedRows(peerId)
  }

  /** Anybody can sign rows with keys of their own, so only rows from a signer's node suggest that former signers are not listed. */
  #warnAboutSkippedRows(peerId: string): void {
    const { logger, settings, isSignerPeer, formatPeer } = this.#components
    const statements = this.#skippedRows.get(peerId)
    if (statements === undefined || this.#hasWarnedAboutQuorum || !isSignerPeer(peerId)) return

    this.#hasWarnedAboutQuorum = true
    const advice = getSkippedRowsAdvice(settings.hasVersions())
    logger.warn(
      `skipping rows from ${formatPeer(peerId)} that have no quorum of the signers that this node lists: ${advice}`,
      { statements, peer: peerId },
    )
  }
}
