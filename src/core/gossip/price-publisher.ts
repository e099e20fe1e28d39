import type { Components } from '../../lib/components.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import type { Address } from '../../protocol/address.ts'
import type { Attestation, StatementId } from '../../protocol/statement.ts'
import type { PendingRows } from '../consensus/pending-rows.ts'
import type { StatementView } from '../consensus/statement-state.ts'
import { encodeAttestations } from './price-message.ts'
import type { Topic } from './topics.ts'

/** Statements are collected for this long so that they can share a message, which is cheaper than one message each. */
const PUBLISH_DELAY_MS = 30
/** A busy node postpones resending, and checks this often whether it is still busy. */
const BUSY_CHECK_MS = 1_000
/** Resending is postponed for at most this long, so that a node that is always busy still does it. */
export const MAX_POSTPONEMENT_MS = 15_000
/** An announcement includes other signers' signatures only if the statement has at most this many. */
export const MAX_ANNOUNCED_SIGNATURES = 4

const NO_RESENDS: ReadonlyMap<StatementId, number> = new Map()

interface PricePublisherComponents extends Pick<Components, 'clock' | 'counters' | 'logger' | 'isBusy'> {
  readonly topic: Pick<Topic, 'publish'>
  readonly pool: { get(id: StatementId): Pick<StatementView, 'toAttestation' | 'phase'> | undefined }
  readonly pendingRows: Pick<PendingRows, 'flush'>
}

/**
 * Publishes statements on the prices topic, in as few messages as the limits allow. An *announcement* publishes a signature
 * that this node has just made. A *resend* publishes signatures that others may have missed, and has lower priority.
 */
export class PricePublisher {
  readonly #components: PricePublisherComponents
  readonly #network: string
  /** The statements that this node has just signed, each with the address that signed it. */
  readonly #announcements = new Map<StatementId, Address>()
  /** The statements to send with all of their signatures, each with its attempt number. */
  readonly #resends = new Map<StatementId, number>()
  readonly #inFlight = new Set<Promise<void>>()
  readonly #flushTask: ScheduledTask
  #lastFlushMs = Number.NEGATIVE_INFINITY
  #postponedSinceMs: number | undefined

  constructor(components: PricePublisherComponents, { network }: { readonly network: string }) {
    this.#components = components
    this.#network = network
    this.#flushTask = new ScheduledTask(components, () => this.#flushOrPostpone())
  }

  /** Publishes a signature that this node has just made. It is sent immediately, unless another message was just sent. */
  announce(id: StatementId, signer: Address): void {
    this.#announcements.set(id, signer)
    this.#scheduleFlush()
  }

  /**
   * Publishes a statement with all of its signatures, for nodes that may have missed some. A busy node waits first: under
   * load, signatures are usually just late, and sending them again would delay them further.
   *
   * @param attempt - 0 for a one-time resend, for example after a restart. A statement without a quorum is resent several
   *   times, with the attempts 1, 2 and so on. The number makes those messages differ, because gossipsub drops identical
   *   messages for two minutes
   */
  resend(id: StatementId, attempt: number): void {
    this.#resends.set(id, Math.max(attempt, this.#resends.get(id) ?? 0))
    this.#scheduleFlush()
  }

  /** Publishes everything that is waiting. Resolves when all messages have been handed to the network. */
  async flush(): Promise<void> {
    this.#flushTask.cancel()
    this.#publish(this.#takeResends())
    await Promise.all(this.#inFlight)
  }

  #scheduleFlush(): void {
    this.#flushTask.runWithin(this.#lastFlushMs + PUBLISH_DELAY_MS - this.#components.clock.now().monoMs)
  }

  #flushOrPostpone(): void {
    const nowMs = this.#components.clock.now().monoMs
    const mayPostpone = nowMs - (this.#postponedSinceMs ?? nowMs) < MAX_POSTPONEMENT_MS
    const shouldPostpone = this.#resends.size > 0 && mayPostpone && this.#components.isBusy?.() === true
    if (shouldPostpone) {
      this.#postponedSinceMs ??= nowMs
      this.#flushTask.runWithin(BUSY_CHECK_MS)
      this.#publish(NO_RESENDS)
    } else {
      this.#publish(this.#takeResends())
    }
  }

  /** Empties the queue of resends. Attempts above 0 only help a statement reach a quorum, so they are dropped once it has one. */
  #takeResends(): ReadonlyMap<StatementId, number> {
    const { pool } = this.#components
    const needed = [...this.#resends].filter(([id, attempt]) => attempt === 0 || pool.get(id)?.phase === 'collecting')
    this.#resends.clear()
    this.#postponedSinceMs = undefined
    return new Map(needed)
  }

  /** Publishes all announcements, together with these resends. */
  #publish(resends: ReadonlyMap<StatementId, number>): void {
    const { pool, pendingRows, clock, counters } = this.#components
    this.#lastFlushMs = clock.now().monoMs
    // A statement with a quorum must be saved to disk before its signatures are sent.
    pendingRows.flush()

    const attestations: Attestation[] = []
    for (const id of new Set([...this.#announcements.keys(), ...resends.keys()])) {
      const attestation = pool.get(id)?.toAttestation()
      if (attestation === undefined) continue
      // A resend includes every signature, so it makes an announcement of the same statement unnecessary.
      const newSigner = resends.has(id) ? undefined : this.#announcements.get(id)
      attestations.push(newSigner === undefined ? attestation : toAnnouncement(attestation, newSigner))
    }
    this.#announcements.clear()

    const messages = encodeAttestations(attestations, { network: this.#network, attempts: resends })
    for (const data of messages) this.#send(data)
    counters.add('gp_attestations_published_total', {}, attestations.length)
  }

  #send(data: Uint8Array): void {
    const { topic, counters, logger } = this.#components
    counters.add('gp_messages_published_total')
    counters.add('gp_published_bytes_total', {}, data.length)
    const sending = topic.publish(data).then(
      () => undefined,
      (error: unknown) => logger.warn('failed to publish a price message; its statements will be resent', { error }),
    )
    this.#inFlight.add(sending)
    void sending.finally(() => this.#inFlight.delete(sending))
  }
}

/**
 * Reduces a large attestation to the new signature and the proposer's, which the protocol requires. The other signers
 * publish their signatures themselves, and including them would multiply the traffic by the number of signers.
 */
function toAnnouncement(attestation: Attestation, newSigner: Address): Attestation {
  const { statement, signatures } = attestation
  if (signatures.size <= MAX_ANNOUNCED_SIGNATURES) return attestation
  const kept = [...signatures].filter(([signer]) => signer === newSigner || signer === statement.proposer)
  return { ...attestation, signatures: new Map(kept) }
}
