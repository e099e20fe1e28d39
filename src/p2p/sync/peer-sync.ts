import { withTimeout } from '../../lib/async.ts'
import type { Components } from '../../lib/components.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { HistorySync, HistorySyncResult } from './history-sync.ts'
import { type PendingSyncComponents, computePendingDigest, getPendingEntries, syncPending } from './pending-sync.ts'
import type { RequestStreams } from './request-streams.ts'
import { SyncError, createTimeoutError } from './sync-error.ts'
import { SyncPeer, type SyncPeerComponents } from './sync-peer.ts'

/**
 * Sessions at a time, and those that may take over history: this takes long, and pending statements must not wait for it.
 * Other peers wait, so many of them.
 */
export const MAX_CONCURRENT_SESSIONS = 5
export const MAX_CONCURRENT_HISTORY_SESSIONS = 3
const WAITING_LIMIT = 64
/** A session begins within this time after a peer connected, milliseconds: it has to identify this node, too. */
export const CONNECT_JITTER_MS = 2_000
/** Of the interval, so that nodes that started together do not ask together. */
const INTERVAL_JITTER = 0.2
/** A session ends after this time, and the next one continues, milliseconds. */
export const SESSION_TIMEOUT_MS = 60_000
const SESSION_TIME = 'session-time'
/** Peers remembered that are of another network or version. */
const PEERS_LIMIT = 1_024

export interface PeerSyncComponents
  extends PendingSyncComponents, SyncPeerComponents, Pick<Components, 'random' | 'logger'> {
  readonly streams: Omit<RequestStreams, 'serve'>
  /** Undefined when this node takes part in no history. */
  readonly history: HistorySync | undefined
  /** Called with the database server that a peer names. */
  readonly onServer?: (peerId: string, server: Hex | undefined) => void
  readonly isBanned: (peerId: string) => boolean
}

/** Asks peers for what this node has missed: each one that connects, and a random one in every interval. */
export class PeerSync {
  readonly #components: PeerSyncComponents
  readonly #intervalMs: number
  readonly #running = new Map<string, Promise<void>>()
  readonly #waiting = new Set<string>()
  readonly #incompatible = new RecentMap<string, boolean>({ limit: PEERS_LIMIT })
  readonly #stopping = new AbortController()
  readonly #firstAnswer = Promise.withResolvers<void>()
  /** Resolves when the pending statements of a peer are held here, too. */
  readonly firstPendingSync = this.#firstAnswer.promise
  #stopListening: (() => void) | undefined
  #historySessions = 0
  #hasWarned = false

  constructor(components: PeerSyncComponents, { intervalMs }: { readonly intervalMs: number }) {
    this.#components = components
    this.#intervalMs = intervalMs
  }

  /** Idempotent. */
  start(): void {
    if (this.#stopListening !== undefined || this.#stopping.signal.aborted) return
    const { streams } = this.#components
    this.#stopListening = streams.onPeer((peerId) => this.#connected(peerId))
    for (const peerId of streams.peers()) this.#connected(peerId)
    this.#scheduleNext()
  }

  /** Resolves when no session runs any more; idempotent. */
  async stop(): Promise<void> {
    this.#stopListening?.()
    this.#stopping.abort(new SyncError('refused', 'the node is stopping', { reason: 'stopped' }))
    this.#waiting.clear()
    await Promise.all(this.#running.values())
  }

  #connected(peerId: string): void {
    this.#incompatible.set(peerId, false)
    const { history, random } = this.#components
    const delayMs = random() * CONNECT_JITTER_MS
    this.#after(delayMs, () => {
      this.#enqueue(peerId)
      const incompleteForMs = history?.incompleteForMs ?? 0
      if (incompleteForMs > 0) this.#after(incompleteForMs + delayMs, () => this.#enqueue(peerId))
    })
  }

  #scheduleNext(): void {
    const { streams, random } = this.#components
    this.#after(this.#intervalMs * (1 + INTERVAL_JITTER * (random() - 0.5)), () => {
      this.#scheduleNext()
      const peers = streams.peers().filter((peerId) => this.#isEligible(peerId))
      const peerId = peers[Math.floor(random() * peers.length)]
      if (peerId !== undefined) this.#enqueue(peerId)
    })
  }

  /** Unless it is stopped before. */
  #after(delayMs: number, task: () => void): void {
    this.#components.clock.sleep(delayMs, this.#stopping.signal).then(task, () => undefined)
  }

  #isEligible(peerId: string): boolean {
    return !this.#running.has(peerId) && this.#incompatible.get(peerId) !== true && !this.#components.isBanned(peerId)
  }

  #enqueue(peerId: string): void {
    if (this.#waiting.size < WAITING_LIMIT) this.#waiting.add(peerId)
    this.#startSessions()
  }

  #startSessions(): void {
    for (const peerId of this.#waiting) {
      if (this.#running.size >= MAX_CONCURRENT_SESSIONS) return
      this.#waiting.delete(peerId)
      if (!this.#isEligible(peerId)) continue
      const session = this.#session(peerId).finally(() => {
        this.#running.delete(peerId)
        this.#startSessions()
      })
      this.#running.set(peerId, session)
    }
  }

  async #session(peerId: string): Promise<void> {
    const { clock, counters, logger } = this.#components
    const reason = (): Error => createTimeoutError(SESSION_TIMEOUT_MS, SESSION_TIME)
    const limit = { clock, ms: SESSION_TIMEOUT_MS, signal: this.#stopping.signal, reason }
    try {
      const taken = await withTimeout(limit, (signal) => this.#sync(peerId, signal))
      counters.add('gp_sync_sessions_total', { outcome: taken === 0 ? 'same' : 'taken' })
    } catch (error) {
      const isExpected = error instanceof SyncError
      counters.add('gp_sync_sessions_total', { outcome: isExpected ? error.reason : 'internal-error' })
      if (isExpected && error.code === 'not-spoken') this.#incompatible.set(peerId, true)
      if (isExpected) logger.debug('synchronising with a peer failed', { peer: peerId, error: error.message })
      else logger.error('synchronising with a peer failed; please report this', { peer: peerId, error })
    }
  }

  /** @returns how many statements were taken over */
  async #sync(peerId: string, signal: AbortSignal): Promise<number> {
    const { pending, clock, onServer } = this.#components
    const peer = new SyncPeer(this.#components, peerId, signal)
    const history = this.#historySessions < MAX_CONCURRENT_HISTORY_SESSIONS ? this.#components.history : undefined
    if (history !== undefined) this.#historySessions += 1
    try {
      const request = history?.createSummaryRequest()
      const summary = await peer.request(request ?? { kind: 'summary', range: undefined, mark: undefined })
      onServer?.(peerId, summary.mark)
      const isSame = summary.pending === computePendingDigest(getPendingEntries(pending, clock.now()))
      let taken = isSame ? 0 : await syncPending(this.#components, peer)
      this.#firstAnswer.resolve()
      if (history === undefined || request === undefined) return taken
      const result = await history.sync(peer, { opened: { range: request.range, summary } })
      this.#logResult(peerId, result)
      taken += result.written + result.disputed
      if (result.reason === SESSION_TIME && taken > 0) this.#waiting.add(peerId)
      return taken
    } finally {
      if (history !== undefined) this.#historySessions -= 1
    }
  }

  #logResult(peerId: string, { outcome, reason = '', written, leftOut }: HistorySyncResult): void {
    const { logger, counters } = this.#components
    counters.add('gp_sync_history_total', { outcome, reason })
    if (written > 0) {
      const rest = outcome === 'complete' ? '' : '; the rest follows'
      logger.info(`took over ${written} rows of history${rest}`, { peer: peerId, rows: written })
    }
    if (leftOut === 0 || this.#hasWarned) return
    this.#hasWarned = true
    logger.warn(
      "committed statements of peers are left out because they have no quorum of today's signers: give GP_SIGNERS the " +
        'rounds of those that signed before, as ADDRESS@FROM-TO, and check whether GP_MINIMUMSIGNERCOUNT was lower',
      { statements: leftOut },
    )
  }
}
