import { type Objection, toRefusal } from '../../core/consensus/objection.ts'
import type { EngineEvent } from '../../core/consensus/engine.ts'
import type { NoticeSigner } from '../../core/consensus/notice-signer.ts'
import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { Topic } from '../../core/gossip/topics.ts'
import { SigningError } from '../../keys/typed-data-signer.ts'
import type { Components } from '../../lib/components.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import type { NetworkConstants } from '../../protocol/network.ts'
import type { SignedRefusal } from '../../protocol/refusal.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { MAX_REFUSALS_PER_MESSAGE, encodeRefusalMessage } from './refusal-message.ts'

/** Refusals wait until other nodes hold their statement, and so that several can share a message. */
const REFUSAL_DELAY_MS = 1_000
/** In short rounds they wait only for this fraction of a round, because they must arrive before the collect window ends. */
const LONGEST_DELAY_IN_ROUNDS = 0.25
/** Refusals are repeated once while the statement has no quorum, for nodes that received it later. */
const REFUSAL_REPEAT_MS = 20_000

interface RefusalPublisherComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly noticeSigner: Pick<NoticeSigner, 'signRefusal'>
  readonly topic: Pick<Topic, 'publish'>
  readonly pool: Pick<PoolView, 'get'>
  /** Passes an event to the engine. */
  readonly handle: (event: EngineEvent) => void
}

/** Tells the network why this node does not co-sign statements. */
export class RefusalPublisher {
  readonly #components: RefusalPublisherComponents
  readonly #network: string
  readonly #delayMs: number
  readonly #stopping = new AbortController()
  readonly #gathered: SignedRefusal[] = []

  constructor(
    components: RefusalPublisherComponents,
    { network, intervalMs }: Pick<NetworkConstants, 'network' | 'intervalMs'>,
  ) {
    this.#components = components
    this.#network = network
    this.#delayMs = Math.min(REFUSAL_DELAY_MS, intervalMs * LONGEST_DELAY_IN_ROUNDS)
  }

  /** Signs a refusal, and publishes it if its statement has room for another one. */
  async refuse(objection: Objection, id: StatementId): Promise<void> {
    const { noticeSigner, pool, handle, clock } = this.#components
    const refusal = toRefusal(objection, { network: this.#network, statement: id, refusedAt: clock.now().wallMs })
    if (refusal === undefined) return
    const signed = await noticeSigner.signRefusal(refusal).catch((error: unknown) => {
      // The remote signer has logged it.
      if (!(error instanceof SigningError)) throw error
      return undefined
    })
    if (signed === undefined) return
    handle({ kind: 'refused', refusal: signed })
    if (pool.get(id)?.refusals.get(signed.signer) === signed) this.publish(signed)
  }

  publish(refusal: SignedRefusal): void {
    this.#gathered.push(refusal)
    // It fails when it is stopped, and else never.
    if (this.#gathered.length === 1) this.#publishGathered().catch(() => undefined)
  }

  /** What is not sent yet is dropped. */
  stop(): void {
    this.#stopping.abort()
  }

  async #publishGathered(): Promise<void> {
    const { clock, pool } = this.#components
    await clock.sleep(this.#delayMs, this.#stopping.signal)
    const refusals = this.#gathered.splice(0)
    this.#send(refusals, 0)
    await clock.sleep(REFUSAL_REPEAT_MS, this.#stopping.signal)
    const open = refusals.filter(({ refusal }) => pool.get(refusal.statement)?.phase === 'collecting')
    this.#send(open, 1)
  }

  #send(refusals: readonly SignedRefusal[], attempt: number): void {
    const { topic, counters, logger } = this.#components
    for (const batch of splitIntoChunks(refusals, MAX_REFUSALS_PER_MESSAGE)) {
      counters.add('gp_refusals_published_total', {}, batch.length)
      topic
        .publish(encodeRefusalMessage(batch, { network: this.#network, attempt }))
        .catch((error: unknown) => logger.warn('refusals could not be published', { error }))
    }
  }
}
