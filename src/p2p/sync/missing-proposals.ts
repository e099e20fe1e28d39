import { getPatienceMs, getRequestIntervalMs } from '../../core/consensus/honest-range.ts'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { Inbox } from '../../core/gossip/inbox.ts'
import {
  PriceMessage,
  type ShapeSettings,
  type WireAttestation,
  type WireMessage,
  parseWireAttestation,
} from '../../core/gossip/price-message.ts'
import { type ValidationResult, ignore } from '../../core/gossip/validation-result.ts'
import { withTimeout } from '../../lib/async.ts'
import { sleepUnlessAborted } from '../../lib/backoff.ts'
import type { Logger } from '../../lib/logger.ts'
import { MalformedMessageError } from '../../lib/protobuf.ts'
import { isErr } from '../../lib/result.ts'
import type { Address } from '../../protocol/address.ts'
import type { SignerSet } from '../../protocol/signer-set.ts'
import type { PriceStatement } from '../../protocol/statement.ts'
import { type PendingStatements, syncPending } from './pending-sync.ts'
import { SyncError, createTimeoutError } from './sync-error.ts'
import { SyncPeer, type SyncPeerComponents } from './sync-peer.ts'

/** The most that one poll downloads. A signer's own proposals take less than half of this, even with 64 pairs. */
export const MAX_BYTES_PER_POLL: number = 2 * 1024 * 1024

export interface MissingProposalsComponents extends SyncPeerComponents {
  readonly logger: Logger
  readonly settings: ShapeSettings & { readonly signers: SignerSet }
  readonly pool: PendingStatements & Pick<PoolView, 'getProposals' | 'countInSlot'>
  readonly inbox: Pick<Inbox, 'receive' | 'receiveUrgent'>
  /** Returns the peer id of another signer's node, if it is known. */
  readonly findPeer: (signer: Address) => string | undefined
  /** Dials a peer, unless it is connected. */
  readonly dial: (peerId: string) => void
  /** Describes a peer for the log. */
  readonly formatPeer: (peerId: string) => string
  /** Aborts when the node stops. */
  readonly signal: AbortSignal
}

/**
 * Requests the proposals that this node is missing from their signers' own nodes, before the range check treats those signers as
 * absent. Any peer can interfere with gossip, and whoever can hide the honest proposals could otherwise choose among all prices that honest
 * signers saw in the round.
 *
 * A *poll* is one pass over a peer's pending statements, and covers all pairs and rounds. Polls share nothing that another peer could
 * use up: each peer is polled independently, outside the sessions of `PeerSync`, and new proposals bypass the inbox's limits.
 */
export class MissingProposals {
  readonly #components: MissingProposalsComponents
  /** The peers that are being polled, or were polled less than an interval ago. */
  readonly #busyPeers = new Set<string>()
  /** The peers that are due for another poll. */
  readonly #wantedPeers = new Set<string>()

  constructor(components: MissingProposalsComponents) {
    this.#components = components
  }

  /**
   * Polls every signer that has no proposal for the statement's pair and round. However often this is called, a peer is polled at most
   * once per request interval. If its last poll is more recent, the next one is deferred.
   */
  request(statement: PriceStatement): void {
    const { pool, settings, findPeer } = this.#components
    const proposers = new Set(pool.getProposals(statement).all.map(({ proposer }) => proposer))
    // The list of signers is empty in an open network.
    for (const signer of settings.signers.getSignersAt(statement.round)) {
      const peerId = proposers.has(signer) ? undefined : findPeer(signer)
      if (peerId === undefined) continue
      this.#wantedPeers.add(peerId)
      if (!this.#busyPeers.has(peerId)) void this.#pollWhileWanted(peerId)
    }
  }

  async #pollWhileWanted(peerId: string): Promise<void> {
    const { clock, settings, signal } = this.#components
    const intervalMs = getRequestIntervalMs(settings.intervalMs)
    this.#busyPeers.add(peerId)
    while (!signal.aborted && this.#wantedPeers.delete(peerId)) {
      await Promise.all([this.#poll(peerId), sleepUnlessAborted(clock, intervalMs, signal)])
    }
    this.#busyPeers.delete(peerId)
  }

  /** Never rejects. */
  async #poll(peerId: string): Promise<void> {
    const { clock, logger, settings, pool, dial, signal } = this.#components
    const ms = getPatienceMs(settings.intervalMs)
    const components = { ...this.#components, streams: limitResponseBytes(this.#components.streams) }
    const receive = (data: Uint8Array): Promise<ValidationResult> => this.#receive(data, peerId)
    try {
      // If the peer isn't connected, this poll fails, and the next one uses the new connection.
      dial(peerId)
      await withTimeout({ clock, ms, signal, reason: () => createTimeoutError(ms) }, (pollSignal) => {
        const peer = new SyncPeer(components, peerId, pollSignal)
        return syncPending({ pending: pool, receive }, peer, { ownProposals: true })
      })
    } catch (error) {
      if (signal.aborted) return
      if (error instanceof SyncError) {
        logger.debug('failed to request a missing proposal', { peer: peerId, error: error.message })
      } else {
        logger.bug('failed to request a missing proposal; please report this', { peer: peerId, error })
      }
    }
  }

  /**
   * Validates only the statements whose slot is empty. That makes it safe to bypass the limits: each signature that is verified either
   * helps to fill a slot permanently, or is in an invalid message, which ends the poll.
   */
  async #receive(data: Uint8Array, peerId: string): Promise<ValidationResult> {
    const { inbox, logger, formatPeer } = this.#components
    const message = tryDecode(data)
    // Leave it to the inbox to reject the message and to penalize the peer.
    if (message === undefined) return inbox.receive(data, peerId)

    const attestations = message.attestations.filter((attestation) => !this.#isSlotTaken(attestation))
    if (attestations.length === 0) return ignore('known')
    const result = await inbox.receiveUrgent(PriceMessage.encode({ ...message, attestations }), peerId)
    if (result.kind === 'accept') {
      logger.info(`fetched proposals from ${formatPeer(peerId)}, because gossip had not delivered them`, {
        statements: attestations.length,
      })
    }
    return result
  }

  #isSlotTaken(attestation: WireAttestation): boolean {
    const { pool, settings } = this.#components
    const parsed = parseWireAttestation(attestation, settings)
    return !isErr(parsed) && pool.countInSlot(parsed.statement) > 0
  }
}

function tryDecode(data: Uint8Array): WireMessage | undefined {
  try {
    return PriceMessage.decodeLeniently(data).message
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined
    throw error
  }
}

/** Returns streams whose requests fail once the responses have added up to {@link MAX_BYTES_PER_POLL}. */
function limitResponseBytes(streams: SyncPeerComponents['streams']): SyncPeerComponents['streams'] {
  let receivedBytes = 0
  return {
    async request(peerId, request, signal) {
      if (receivedBytes >= MAX_BYTES_PER_POLL) {
        throw new SyncError('refused', 'the peer has sent too much data', { reason: 'flood' })
      }
      const response = await streams.request(peerId, request, signal)
      receivedBytes += response.length
      return response
    },
  }
}
