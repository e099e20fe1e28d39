import type { Components } from '../../lib/components.ts'
import { raceSignal, withTimeout } from '../../lib/async.ts'
import { isAscending } from '../../lib/lists.ts'
import type { PeerScores } from '../../core/gossip/peer-scores.ts'
import { REJECT_SEVERITIES, type Severity } from '../../core/gossip/validation-result.ts'
import { type SyncResponse, type SyncRequest, decodeSyncResponse, encodeSyncRequest } from './sync-messages.ts'
import type { RequestStreams } from './request-streams.ts'
import { SyncError, createTimeoutError } from './sync-error.ts'

/** A response is waited for no longer than this, milliseconds. */
const REQUEST_TIMEOUT_MS = 10_000

/** The kind of response to each kind of request. */
const RESPONSES = {
  summary: 'summary',
  pending: 'pending',
  content: 'statements',
  days: 'days',
  leaves: 'leaves',
  attestations: 'statements',
} as const satisfies Readonly<Record<SyncRequest['kind'], SyncResponse['kind']>>

export type RequestOfKind<Kind = SyncRequest['kind']> = Extract<SyncRequest, { readonly kind: Kind }>
export type ResponseTo<Kind extends SyncRequest['kind']> = Extract<SyncResponse, { kind: (typeof RESPONSES)[Kind] }>

/** Why a server refuses a request. */
const REFUSALS = ['version', 'wrong-network', 'unknown-question', 'flood', 'overload', 'no-history', 'unavailable']

/** What a peer can be blamed for in its responses. What is wrong with their statements has the codes of the topics. */
export const SYNC_VIOLATIONS = {
  ...REJECT_SEVERITIES,
  'wrong-answer': 'grave',
  'bad-order': 'grave',
  'bad-range': 'grave',
  'not-asked': 'grave',
  withheld: 'mild',
} as const satisfies Readonly<Record<string, Severity>>

export interface SyncPeerComponents extends Pick<Components, 'clock' | 'counters'> {
  readonly streams: Pick<RequestStreams, 'request'>
  /** Called with what a peer said that is provably false. */
  readonly penalize: PeerScores['penalize']
  readonly constants: { readonly network: string }
}

/** A peer during one session: this sends requests to it, and accepts nothing but a response of the right kind. */
export class SyncPeer {
  readonly peerId: string
  /** Ends the session. */
  readonly signal: AbortSignal
  readonly #components: SyncPeerComponents

  constructor(components: SyncPeerComponents, peerId: string, signal: AbortSignal) {
    this.#components = components
    this.peerId = peerId
    this.signal = signal
  }

  /** @throws {SyncError} when there is no usable response; the reason of the signal */
  async request<Kind extends SyncRequest['kind']>(request: RequestOfKind<Kind>): Promise<ResponseTo<Kind>> {
    const { streams, clock, counters, constants } = this.#components
    const { peerId, signal } = this
    signal.throwIfAborted()
    const limit = { clock, ms: REQUEST_TIMEOUT_MS, signal, reason: () => createTimeoutError(REQUEST_TIMEOUT_MS) }
    let outcome = 'stopped'
    try {
      const bytes = encodeSyncRequest(request, constants)
      const received = await withTimeout(limit, (ended) => raceSignal(streams.request(peerId, bytes, ended), ended))
      const response = this.#read(received)
      if (response.kind !== RESPONSES[request.kind]) throw this.penalize('wrong-answer')
      outcome = 'answered'
      return response as ResponseTo<Kind>
    } catch (error) {
      const failure = error instanceof SyncError && error.code === 'too-long' ? this.penalize('oversize') : error
      if (failure instanceof SyncError) outcome = failure.reason
      throw failure
    } finally {
      counters.add('gp_sync_asked_total', { question: request.kind, outcome })
    }
  }

  /**
   * Checks that a page of a list goes on in ascending order.
   *
   * @param after - the last key of the page before
   * @returns the last key of this page, when there are `more`
   * @throws {SyncError}
   */
  checkPage<Key extends string | number>(after: Key | undefined, keys: readonly Key[], more: boolean): Key | undefined {
    const isInOrder = isAscending(after === undefined ? keys : [after, ...keys])
    if (!isInOrder || (more && keys.length === 0)) throw this.penalize('bad-order')
    return more ? keys.at(-1) : undefined
  }

  /** Blames the peer for a response. @returns the error to throw */
  penalize(code: keyof typeof SYNC_VIOLATIONS): SyncError {
    this.#components.penalize(this.peerId, { code, severity: SYNC_VIOLATIONS[code] })
    return new SyncError('false', `the response is false: ${code}`, { reason: code })
  }

  #read(bytes: Uint8Array): SyncResponse {
    const answer = decodeSyncResponse(bytes, this.#components.constants)
    if (answer === 'malformed') throw this.penalize(answer)
    if (answer === 'unknown-kind') throw this.penalize('wrong-answer')
    if (typeof answer === 'string') {
      const message = answer === 'version' ? 'the peer speaks another version' : 'the peer is of another network'
      throw new SyncError('not-spoken', message, { reason: answer })
    }
    if (answer.kind !== 'refused') return answer
    // Text of a peer must not become a metric label, unless it is known.
    const reason = REFUSALS.find((code) => code === answer.code) ?? 'other'
    throw new SyncError('refused', `the peer refuses: ${reason}`, { reason })
  }
}
