import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { waitAtMost } from '../../lib/async.ts'
import type { Components } from '../../lib/components.ts'
import { type BucketSetting, TokenBucket, TokenBuckets } from '../../lib/token-bucket.ts'
import { type UtcDay, type HistoryRange, type PriceHistory, covers, rootOf, startOf } from '../../protocol/history.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import type { StatementId } from '../../protocol/statement.ts'
import type { PeerScores } from '../../core/gossip/peer-scores.ts'
import { encodeAttestations } from '../../core/gossip/price-message.ts'
import { versionOfMessage } from '../../core/gossip/header.ts'
import { MalformedMessageError } from '../../lib/protobuf.ts'
import {
  DAYS_LIMIT,
  LEAVES_LIMIT,
  PENDING_LIMIT,
  SYNC_VERSION,
  type SyncAnswer,
  type SyncQuestion,
  decodeQuestion,
  encodeAnswer,
} from './sync-messages.ts'
import type { NamedServer } from './history-session.ts'
import { historyRange } from './history-sync.ts'
import { type PendingStatements, pendingDigest, pendingEntries } from './pending-sync.ts'
import { type RefusalCode, SYNC_FAULTS } from './sync-error.ts'

/**
 * Requests of one peer, and of all peers of one signer. A client that takes over a long history sends up to 12.5 a
 * second. A response counts as one request more for every {@link BYTES_PER_REQUEST} beyond the first.
 */
export const REQUESTS_PER_PEER: BucketSetting = { capacity: 128, refillPerSecond: 16 }
/** The same for all peers together that are no signer's: a new peer id costs nothing. */
export const REQUESTS_OF_UNKNOWN_PEERS: BucketSetting = { capacity: 128, refillPerSecond: 8 }
export const BYTES_PER_REQUEST = 65_536
/** Requests that wait for the database at a time. */
export const HISTORY_REQUESTS_AT_ONCE = 4
/**
 * How long a response waits for the database, milliseconds: less than clients wait, and less for a summary, which also has
 * what is pending. A large history takes some seconds to read after the start.
 */
export const DATABASE_TIMEOUT_MS = { summary: 1_000, other: 5_000 }
/** Peers whose requests are counted at a time. */
const PEERS_LIMIT = 4_096

export interface SyncServerComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly pending: PendingStatements
  /** What is committed; undefined when this node serves no history. */
  readonly history: PriceHistory | undefined
  readonly table: NamedServer
  /** The allowed signers whose statuses name this peer. */
  readonly signersOf: (peerId: string) => readonly string[]
  readonly peers: Pick<PeerScores, 'isBanned' | 'penalize' | 'penalizeRequest'>
}

/** Responds to the requests of peers. */
export class SyncServer {
  readonly #components: SyncServerComponents
  readonly #constants: ConstantsByRound
  readonly #historyMs: number
  readonly #perPeer = new TokenBuckets<string>({ ...REQUESTS_PER_PEER, limit: PEERS_LIMIT })
  readonly #unknownPeers: TokenBucket
  #historyRequests = 0

  /** @param options - `historyMs`: how far back history is served, milliseconds; Infinity is all of it */
  constructor(
    components: SyncServerComponents,
    { constants, historyMs }: { readonly constants: ConstantsByRound; readonly historyMs: number },
  ) {
    this.#components = components
    this.#constants = constants
    this.#historyMs = historyMs
    this.#unknownPeers = new TokenBucket(REQUESTS_OF_UNKNOWN_PEERS, components.clock.now().monoMs)
  }

  /** Never throws. @returns undefined when the peer is to get no response */
  async respond(bytes: Uint8Array, peerId: string): Promise<Uint8Array | undefined> {
    const { counters, peers } = this.#components
    if (peers.isBanned(peerId)) return undefined
    const refusal = this.#admit(peerId)
    if (refusal !== undefined) {
      // Of what unknown peers do together none of them is guilty.
      if (refusal === 'flood') peers.penalizeRequest(peerId)
      return this.#encode('any', { kind: 'refused', code: refusal })
    }
    const request = this.#decode(bytes)
    if (request === 'malformed') {
      counters.add('gp_sync_answers_total', { question: 'any', outcome: request })
      peers.penalize(peerId, { code: request, severity: SYNC_FAULTS[request] })
      return undefined
    }
    if (typeof request === 'string') return this.#encode('any', { kind: 'refused', code: request })
    const response = this.#encode(request.kind, await this.#respond(request))
    this.#charge(peerId, response.length / BYTES_PER_REQUEST - 1)
    return response
  }

  /** Takes a request from the budget of the peer, and from that of its signer or of unknown peers. */
  #admit(peerId: string): 'flood' | 'overload' | undefined {
    const { clock, signersOf } = this.#components
    const { monoMs } = clock.now()
    if (!this.#perPeer.take(peerId, 1, monoMs)) return 'flood'
    const isAdmitted =
      signersOf(peerId).some((signer) => this.#perPeer.take(signer, 1, monoMs)) || this.#unknownPeers.take(1, monoMs)
    return isAdmitted ? undefined : 'overload'
  }

  #charge(peerId: string, requests: number): void {
    const { clock, signersOf } = this.#components
    const { monoMs } = clock.now()
    this.#perPeer.charge(peerId, requests, monoMs)
    const signer = signersOf(peerId).find((each) => this.#perPeer.available(each, monoMs) > 0)
    if (signer === undefined) this.#unknownPeers.charge(requests, monoMs)
    else this.#perPeer.charge(signer, requests, monoMs)
  }

  #decode(bytes: Uint8Array): SyncQuestion | RefusalCode | 'malformed' {
    try {
      if (versionOfMessage(bytes) !== SYNC_VERSION) return 'version'
      const { network, question } = decodeQuestion(bytes)
      // No offence: a bootstrap node may serve several networks.
      if (network !== this.#constants.network) return 'wrong-network'
      return question ?? 'unknown-question'
    } catch (error) {
      if (error instanceof MalformedMessageError) return 'malformed'
      throw error
    }
  }

  #encode(question: SyncQuestion['kind'] | 'any', response: SyncAnswer): Uint8Array {
    const outcome = response.kind === 'refused' ? response.code : 'answered'
    this.#components.counters.add('gp_sync_answers_total', { question, outcome })
    return encodeAnswer(response, this.#constants)
  }

  async #respond(request: SyncQuestion): Promise<SyncAnswer> {
    const { pending, clock, history } = this.#components
    switch (request.kind) {
      case 'summary':
        return this.#summary(request)
      case 'pending': {
        const { after = '' } = request
        const entries = pendingEntries(pending, clock.now()).filter(({ id }) => id > after)
        return { kind: 'pending', entries: entries.slice(0, PENDING_LIMIT), more: entries.length > PENDING_LIMIT }
      }
      case 'content': {
        const held = [...new Set(request.ids)].flatMap((id) => pending.get(id)?.attestation() ?? [])
        return { kind: 'statements', messages: encodeAttestations(held, this.#constants) }
      }
      case 'days':
      case 'leaves':
      case 'attestations': {
        if (history === undefined) return { kind: 'refused', code: 'no-history' }
        const response = await this.#query(() => this.#fromHistory(history, request))
        return typeof response === 'string' ? { kind: 'refused', code: response } : response
      }
    }
  }

  async #summary({ range, mark }: Extract<SyncQuestion, { readonly kind: 'summary' }>): Promise<SyncAnswer> {
    const { pending, table, clock, history } = this.#components
    const summary = {
      kind: 'summary',
      pending: pendingDigest(pendingEntries(pending, clock.now())),
      shared: mark !== undefined && mark === table.server,
      mark: table.server,
      history: undefined,
    } as const
    if (history === undefined || summary.shared) return summary
    const common = range && this.#common(range)
    if (common === undefined) return summary
    // Without the database the response has no history, but what is pending.
    const days = await this.#query(() => history.days(common), DATABASE_TIMEOUT_MS.summary)
    return typeof days === 'string' ? summary : { ...summary, history: { range: common, root: rootOf(days) } }
  }

  async #fromHistory(
    history: PriceHistory,
    request: Extract<SyncQuestion, { readonly kind: 'days' | 'leaves' | 'attestations' }>,
  ): Promise<SyncAnswer> {
    if (request.kind === 'attestations') {
      const attestations = await history.attestations([...new Set<StatementId>(request.ids)])
      return { kind: 'statements', messages: encodeAttestations(attestations, this.#constants) }
    }
    const range = this.#common(request.range)
    if (request.kind === 'days') {
      const days = range === undefined ? [] : await history.days(range)
      return { kind: 'days', days: days.slice(0, DAYS_LIMIT), more: days.length > DAYS_LIMIT }
    }
    const { day, after } = request
    if (range === undefined || !covers(range, day)) return { kind: 'leaves', leaves: [], more: false }
    const leaves = await history.leaves(day, range, { after, limit: LEAVES_LIMIT + 1 })
    return { kind: 'leaves', leaves: leaves.slice(0, LEAVES_LIMIT), more: leaves.length > LEAVES_LIMIT }
  }

  /** Asks the database, unless it has enough to do. What it says too late is left for the next request. */
  async #query<T extends object>(
    query: () => Promise<T>,
    timeoutMs = DATABASE_TIMEOUT_MS.other,
  ): Promise<T | 'overload' | 'unavailable'> {
    if (this.#historyRequests >= HISTORY_REQUESTS_AT_ONCE) return 'overload'
    const { clock, logger } = this.#components
    this.#historyRequests += 1
    const answer = query()
      .catch((error: unknown) => {
        if (!(error instanceof TableUnavailableError)) {
          logger.error('a request about history failed; please report this', { error })
        }
        return 'unavailable' as const
      })
      .finally(() => (this.#historyRequests -= 1))
    const result = await waitAtMost(clock, timeoutMs, answer)
    return result === 'timeout' ? 'overload' : result
  }

  /** What both nodes have of a range; undefined when that is nothing. */
  #common(range: HistoryRange): HistoryRange | undefined {
    const { wallMs } = this.#components.clock.now()
    const own = historyRange(this.#constants, { wallMs, historyMs: this.#historyMs })
    const fromDay = Math.max(range.fromDay, own.fromDay) as UtcDay
    const untilMs = Math.min(range.untilMs, own.untilMs)
    return startOf(fromDay) < untilMs ? { fromDay, untilMs } : undefined
  }
}
