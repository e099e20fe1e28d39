import type { Components } from '../../lib/components.ts'
import { unlessAborted, withTimeout } from '../../lib/async.ts'
import { REJECT_SEVERITIES } from '../../core/gossip/validation-result.ts'
import { versionOfMessage } from '../../core/gossip/header.ts'
import { MalformedMessageError } from '../../lib/protobuf.ts'
import {
  SYNC_VERSION,
  type SyncAnswer,
  type SyncQuestion,
  type WireAnswer,
  decodeAnswer,
  encodeQuestion,
} from './sync-messages.ts'
import type { RequestStreams } from './request-streams.ts'
import { REFUSALS, SYNC_FAULTS, SyncError, type SyncFault, timeoutError } from './sync-error.ts'

/** A response is waited for no longer than this, milliseconds. */
export const REQUEST_TIMEOUT_MS = 10_000

/** The kind of response to each kind of request. */
const RESPONSES = {
  summary: 'summary',
  pending: 'pending',
  content: 'statements',
  days: 'days',
  leaves: 'leaves',
  attestations: 'statements',
} as const satisfies Readonly<Record<SyncQuestion['kind'], SyncAnswer['kind']>>

export type ResponseTo<Kind extends SyncQuestion['kind']> = Extract<
  SyncAnswer,
  { readonly kind: (typeof RESPONSES)[Kind] }
>

const SEVERITIES = { ...REJECT_SEVERITIES, ...SYNC_FAULTS }

/** What can be wrong with a response, or with a statement in it. */
export type FaultCode = keyof typeof SEVERITIES

export interface SyncClientComponents extends Pick<Components, 'clock' | 'counters'> {
  readonly streams: Pick<RequestStreams, 'request'>
  /** Called with what a peer said that is provably false. */
  readonly blame: (peerId: string, fault: SyncFault) => void
}

/** Sends requests to peers, and accepts nothing but a response of the right kind. */
export class SyncClient {
  readonly #components: SyncClientComponents
  readonly #network: string

  constructor(components: SyncClientComponents, { network }: { readonly network: string }) {
    this.#components = components
    this.#network = network
  }

  /** @throws {SyncError} when there is no usable response; the reason of the signal */
  async request<Kind extends SyncQuestion['kind']>(
    request: Extract<SyncQuestion, { readonly kind: Kind }>,
    { peerId, signal }: { readonly peerId: string; readonly signal?: AbortSignal | undefined },
  ): Promise<ResponseTo<Kind>> {
    const { streams, clock, counters } = this.#components
    signal?.throwIfAborted()
    const limit = { clock, ms: REQUEST_TIMEOUT_MS, signal, reason: () => timeoutError(REQUEST_TIMEOUT_MS) }
    let outcome = 'stopped'
    try {
      const bytes = encodeQuestion(request, { network: this.#network })
      const received = await withTimeout(limit, (ended) => unlessAborted(streams.request(peerId, bytes, ended), ended))
      const response = this.#read(received, peerId)
      if (response.kind === 'refused') {
        // Text of a peer must not become a metric label, unless it is known.
        const reason = REFUSALS.find((code) => code === response.code) ?? 'other'
        throw new SyncError('refused', `the peer refuses: ${reason}`, { reason })
      }
      if (response.kind !== RESPONSES[request.kind]) throw this.blame(peerId, 'wrong-answer')
      outcome = 'answered'
      return response as ResponseTo<Kind>
    } catch (error) {
      const isTooLong = error instanceof SyncError && error.code === 'too-long'
      const failure: unknown = isTooLong ? this.blame(peerId, 'oversize') : error
      if (failure instanceof SyncError) outcome = failure.reason
      throw failure
    } finally {
      counters.add('gp_sync_asked_total', { question: request.kind, outcome })
    }
  }

  /** Blames a peer for a response. @returns the error to throw */
  blame(peerId: string, code: FaultCode): SyncError {
    this.#components.blame(peerId, { code, severity: SEVERITIES[code] })
    return new SyncError('false', `the response is false: ${code}`, { reason: code })
  }

  #read(bytes: Uint8Array, peerId: string): SyncAnswer {
    let wire: WireAnswer
    try {
      if (versionOfMessage(bytes) !== SYNC_VERSION) {
        throw new SyncError('not-spoken', 'the peer speaks another version', { reason: 'version' })
      }
      wire = decodeAnswer(bytes)
    } catch (error) {
      if (error instanceof MalformedMessageError) throw this.blame(peerId, 'malformed')
      throw error
    }
    // No offence: a bootstrap node may serve several networks.
    if (wire.network !== this.#network) {
      throw new SyncError('not-spoken', 'the peer is of another network', { reason: 'wrong-network' })
    }
    if (wire.answer === undefined) throw this.blame(peerId, 'wrong-answer')
    return wire.answer
  }
}
