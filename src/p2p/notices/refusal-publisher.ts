import type { EngineEvent } from '../../core/consensus/engine.ts'
import type { NoticeSigner } from '../../core/consensus/notice-signer.ts'
import { type Objection, toRefusal } from '../../core/consensus/objection.ts'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { Topic } from '../../core/gossip/topics.ts'
import { SigningError } from '../../core/keys/typed-data-signer.ts'
import type { Components } from '../../lib/components.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import type { NetworkSettings } from '../../protocol/network.ts'
import type { SignedRefusal } from '../../protocol/refusal.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { MAX_REFUSALS_PER_MESSAGE, encodeRefusalMessage } from './refusal-message.ts'

/** Refusals are delayed so that other nodes have received the statement by then, and so that several can share a message. */
const REFUSAL_DELAY_MS = 1_000
/** With short rounds, the delay is capped at this fraction of a round, because refusals must arrive while signatures are still collected. */
const MAX_DELAY_IN_ROUNDS = 0.25
/** If the statement still has no quorum after this time, its refusals are resent once for nodes that received it late. */
const REFUSAL_RESEND_MS = 20_000

interface RefusalPublisherComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly noticeSigner: Pick<NoticeSigner, 'signRefusal'>
  readonly topic: Pick<Topic, 'publish'>
  readonly pool: Pick<PoolView, 'get'>
  /** Passes an event to the consensus engine. */
  readonly handle: (event: EngineEvent) => void
}

/** Signs and publishes *refusals*, which tell other operators why this node didn't co-sign a proposed price (a *statement*). */
export class RefusalPublisher {
  readonly #components: RefusalPublisherComponents
  readonly #network: string
  readonly #delayMs: number
  readonly #stopping = new AbortController()
  readonly #queue: SignedRefusal[] = []

  constructor(
    components: RefusalPublisherComponents,
    { network, intervalMs }: Pick<NetworkSettings, 'network' | 'intervalMs'>,
  ) {
    this.#components = components
    this.#network = network
    this.#delayMs = Math.min(REFUSAL_DELAY_MS, intervalMs * MAX_DELAY_IN_ROUNDS)
  }

  /** Signs a refusal of a statement, and publishes it unless the statement already has the maximum number of refusals. */
  async refuse(objection: Objection, id: StatementId): Promise<void> {
    const { noticeSigner, pool, handle, clock } = this.#components
    const refusal = toRefusal(objection, { network: this.#network, statement: id, refusedAt: clock.now().wallMs })
    if (refusal === undefined) return

    const signed = await noticeSigner.signRefusal(refusal).catch((error: unknown) => {
      // The remote signer logs its own failures.
      if (error instanceof SigningError) return undefined
      throw error
    })
    if (signed === undefined) return

    handle({ kind: 'refused', refusal: signed })
    const wasStored = pool.get(id)?.refusals.get(signed.signer) === signed
    if (wasStored) this.publish(signed)
  }

  /** Queues a refusal for the next message. */
  publish(refusal: SignedRefusal): void {
    this.#queue.push(refusal)
    const isFirstInQueue = this.#queue.length === 1
    // The promise rejects only if the publisher is stopped.
    if (isFirstInQueue) this.#flushAfterDelay().catch(() => undefined)
  }

  /** Drops the refusals that have not been sent yet. */
  stop(): void {
    this.#stopping.abort()
  }

  async #flushAfterDelay(): Promise<void> {
    const { clock, pool } = this.#components
    await clock.sleep(this.#delayMs, this.#stopping.signal)
    const refusals = this.#queue.splice(0)
    this.#send(refusals, { attempt: 0 })

    await clock.sleep(REFUSAL_RESEND_MS, this.#stopping.signal)
    const withoutQuorum = refusals.filter(({ refusal }) => pool.get(refusal.statement)?.phase === 'collecting')
    this.#send(withoutQuorum, { attempt: 1 })
  }

  #send(refusals: readonly SignedRefusal[], { attempt }: { readonly attempt: number }): void {
    const { topic, counters, logger } = this.#components
    for (const batch of splitIntoChunks(refusals, MAX_REFUSALS_PER_MESSAGE)) {
      counters.add('gp_refusals_published_total', {}, batch.length)
      topic
        .publish(encodeRefusalMessage(batch, { network: this.#network, attempt }))
        .catch((error: unknown) => logger.warn('failed to publish refusals', { error }))
    }
  }
}
