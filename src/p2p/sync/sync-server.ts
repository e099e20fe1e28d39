import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { waitAtMost } from '../../lib/async.ts'
import type { Components } from '../../lib/components.ts'
import { type BucketOptions, TokenBucket, TokenBuckets } from '../../lib/token-bucket.ts'
import {
  type UtcDay,
  type HistoryRange,
  type PriceHistory,
  rangeIncludesDay,
  computeHistoryRoot,
  getUtcDayStartMs,
} from '../../protocol/history.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import type { PeerScores } from '../../core/gossip/peer-scores.ts'
import { REJECT_SEVERITIES } from '../../core/gossip/validation-result.ts'
import { encodeAttestations } from '../../core/gossip/price-message.ts'
import type { RequestHandler } from './request-streams.ts'
import {
  MAX_DAYS_PER_PAGE,
  MAX_LEAVES_PER_PAGE,
  MAX_PENDING_PER_PAGE,
  type SyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
} from './sync-messages.ts'
import type { DatabaseIdentity } from './history-session.ts'
import { getHistoryRange } from './history-sync.ts'
import { type PendingStatements, computePendingDigest, getPendingEntries } from './pending-sync.ts'
import type { RequestOfKind } from './sync-peer.ts'

/**
 * Requests of one peer, and of all peers of one signer. A client that takes over a long history sends up to 12.5 a
 * second. A response counts as one request more for every {@link BYTES_PER_REQUEST} beyond the first.
 */
export const PEER_REQUEST_RATE: BucketOptions = { capacity: 128, refillPerSecond: 16 }
/** The same for all peers together that are no signer's: a new peer id costs nothing. */
export const UNKNOWN_PEERS_REQUEST_RATE: BucketOptions = { capacity: 128, refillPerSecond: 8 }
export const BYTES_PER_REQUEST = 65_536
/** Requests that wait for the database at a time. */
export const MAX_CONCURRENT_HISTORY_QUERIES = 4
/**
 * How long a response waits for the database, milliseconds: less than clients wait, and less for a summary, which also has
 * what is pending. A large history takes some seconds to read after the start.
 */
export const DATABASE_TIMEOUT_MS = { summary: 1_000, other: 5_000 }
/** Peers whose requests are counted at a time. */
const PEERS_LIMIT = 4_096

export interface SyncServerComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly constants: ConstantsByRound
  readonly pending: PendingStatements
  /** What is committed; undefined when this node serves no history. */
  readonly history: PriceHistory | undefined
  readonly table: DatabaseIdentity
  /** The allowed signers whose statuses name this peer. */
  readonly getSigners: (peerId: string) => readonly string[]
  readonly scores: Pick<PeerScores, 'isBanned' | 'penalizeRequest'>
  readonly penalize: PeerScores['penalize']
}

/**
 * Returns what responds to the requests of peers. It never throws.
 *
 * @param historyMs - how far back history is served, milliseconds; Infinity is all of it
 */
export function createSyncServer(components: SyncServerComponents, historyMs: number): RequestHandler {
  const {
    clock,
    counters,
    logger,
    constants,
    pending,
    history,
    table,
    getSigners: signersOf,
    scores,
    penalize: blame,
  } = components
  const perPeer = new TokenBuckets<string>({ ...PEER_REQUEST_RATE, limit: PEERS_LIMIT })
  const unknownPeers = new TokenBucket(UNKNOWN_PEERS_REQUEST_RATE, clock.now().monoMs)
  let historyRequests = 0

  async function respond(bytes: Uint8Array, peerId: string): Promise<Uint8Array | undefined> {
    if (scores.isBanned(peerId)) return undefined
    const request = admit(peerId) ?? decodeSyncRequest(bytes, constants)
    // Of what unknown peers do together none of them is guilty.
    if (request === 'flood') scores.penalizeRequest(peerId)
    if (request === 'malformed') {
      counters.add('gp_sync_answers_total', { question: 'any', outcome: request })
      blame(peerId, { code: request, severity: REJECT_SEVERITIES[request] })
      return undefined
    }
    if (request === 'unknown-kind') return encode('any', 'unknown-question')
    if (typeof request === 'string') return encode('any', request)
    const response = encode(request.kind, await answerTo(request))
    charge(peerId, response.length / BYTES_PER_REQUEST - 1)
    return response
  }

  /** Takes a request from the budget of the peer, and from that of its signer or of unknown peers. */
  function admit(peerId: string): 'flood' | 'overload' | undefined {
    const { monoMs } = clock.now()
    if (!perPeer.take(peerId, 1, monoMs)) return 'flood'
    const isAdmitted =
      signersOf(peerId).some((signer) => perPeer.take(signer, 1, monoMs)) || unknownPeers.take(1, monoMs)
    return isAdmitted ? undefined : 'overload'
  }

  function charge(peerId: string, requests: number): void {
    const { monoMs } = clock.now()
    perPeer.charge(peerId, requests, monoMs)
    const signer = signersOf(peerId).find((each) => perPeer.available(each, monoMs) > 0)
    if (signer === undefined) unknownPeers.charge(requests, monoMs)
    else perPeer.charge(signer, requests, monoMs)
  }

  /** @param response - or the code of a refusal */
  function encode(question: string, response: SyncResponse | string): Uint8Array {
    const isRefused = typeof response === 'string'
    counters.add('gp_sync_answers_total', { question, outcome: isRefused ? response : 'answered' })
    return encodeSyncResponse(isRefused ? { kind: 'refused', code: response } : response, constants)
  }

  async function answerTo(request: RequestOfKind): Promise<SyncResponse | 'no-history' | 'overload' | 'unavailable'> {
    if (request.kind === 'summary') return summarize(request)
    if (request.kind === 'pending') {
      const { after = '' } = request
      const entries = getPendingEntries(pending, clock.now()).filter(({ id }) => id > after)
      return {
        kind: 'pending',
        entries: entries.slice(0, MAX_PENDING_PER_PAGE),
        more: entries.length > MAX_PENDING_PER_PAGE,
      }
    }
    if (request.kind === 'content') {
      const held = [...new Set(request.ids)].flatMap((id) => pending.get(id)?.toAttestation() ?? [])
      return { kind: 'statements', messages: encodeAttestations(held, constants) }
    }
    return history === undefined ? 'no-history' : askDatabase(() => fromHistory(history, request))
  }

  async function summarize({ range, mark }: RequestOfKind<'summary'>): Promise<SyncResponse> {
    const summary = {
      kind: 'summary',
      pending: computePendingDigest(getPendingEntries(pending, clock.now())),
      shared: mark !== undefined && mark === table.server,
      mark: table.server,
      range: undefined,
      root: undefined,
    } as const
    const common = range && commonRange(range)
    if (history === undefined || summary.shared || common === undefined) return summary
    // Without the database the response has no history, but what is pending.
    const days = await askDatabase(() => history.readDays(common), DATABASE_TIMEOUT_MS.summary)
    return typeof days === 'string' ? summary : { ...summary, range: common, root: computeHistoryRoot(days) }
  }

  async function fromHistory(
    served: PriceHistory,
    request: RequestOfKind<'days' | 'leaves' | 'attestations'>,
  ): Promise<SyncResponse> {
    if (request.kind === 'attestations') {
      const attestations = await served.readAttestations([...new Set(request.ids)])
      return { kind: 'statements', messages: encodeAttestations(attestations, constants) }
    }
    const range = commonRange(request.range)
    if (request.kind === 'days') {
      const days = range === undefined ? [] : await served.readDays(range)
      return { kind: 'days', days: days.slice(0, MAX_DAYS_PER_PAGE), more: days.length > MAX_DAYS_PER_PAGE }
    }
    const { day, after } = request
    if (range === undefined || !rangeIncludesDay(range, day)) return { kind: 'leaves', leaves: [], more: false }
    const leaves = await served.readLeaves(day, range, { after, limit: MAX_LEAVES_PER_PAGE + 1 })
    return { kind: 'leaves', leaves: leaves.slice(0, MAX_LEAVES_PER_PAGE), more: leaves.length > MAX_LEAVES_PER_PAGE }
  }

  /** Asks the database, unless it has enough to do. What it says too late is left for the next request. */
  async function askDatabase<T extends object>(
    query: () => Promise<T>,
    timeoutMs = DATABASE_TIMEOUT_MS.other,
  ): Promise<T | 'overload' | 'unavailable'> {
    if (historyRequests >= MAX_CONCURRENT_HISTORY_QUERIES) return 'overload'
    historyRequests += 1
    const answer = query()
      .catch((error: unknown) => {
        if (!(error instanceof TableUnavailableError)) {
          logger.error('a request about history failed; please report this', { error })
        }
        return 'unavailable' as const
      })
      .finally(() => (historyRequests -= 1))
    const result = await waitAtMost(clock, timeoutMs, answer)
    return result === 'timeout' ? 'overload' : result
  }

  /** What both nodes have of a range; undefined when that is nothing. */
  function commonRange(range: HistoryRange): HistoryRange | undefined {
    const own = getHistoryRange(constants, { wallMs: clock.now().wallMs, historyMs })
    const fromDay = Math.max(range.fromDay, own.fromDay) as UtcDay
    const untilMs = Math.min(range.untilMs, own.untilMs)
    return getUtcDayStartMs(fromDay) < untilMs ? { fromDay, untilMs } : undefined
  }

  return respond
}
