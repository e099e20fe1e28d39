import type { PoolView } from '../core/consensus/statement-pool.ts'
import type { Clock } from '../lib/clock.ts'
import { RecentMap } from '../lib/recent-map.ts'
import type { Address } from '../protocol/address.ts'
import type { StatementId } from '../protocol/statement.ts'
import type { NodeEvents } from '../core/events.ts'

const MAX_STATEMENTS = 1_024
/** Where anybody may sign, one statement can have any number of late signers. */
const MAX_SIGNERS_PER_STATEMENT = 256

interface LateSignaturesComponents {
  readonly events: NodeEvents
  readonly pool: Pick<PoolView, 'get'>
  readonly clock: Clock
  /** The signer whose status names a peer. */
  readonly findPeerSigner: (peerId: string) => Address | undefined
}

/** Signatures that came after the set of their statement had closed: the row is without them. */
export class LateSignatures {
  readonly #components: LateSignaturesComponents
  readonly #signedAtMs = new RecentMap<StatementId, Map<Address, number>>({ limit: MAX_STATEMENTS })

  constructor(components: LateSignaturesComponents) {
    this.#components = components
    components.events.subscribe((activity) => {
      if (activity.kind !== 'engine') return
      for (const effect of activity.effects) {
        if (effect.kind === 'signature' && effect.late) this.#add(effect.id, effect.signer)
      }
    })
  }

  /**
   * Takes note of a message with a late signature, which nobody verifies. It is attributed to the signer whose peer sent it:
   * signers send their own to everybody, and nobody forwards late ones. So a signer can only make itself look late.
   */
  recordUnverified(id: StatementId, peerId: string): void {
    const signer = this.#components.findPeerSigner(peerId)
    if (signer !== undefined && this.#components.pool.get(id)?.signatures.has(signer) === false) this.#add(id, signer)
  }

  /** When late signatures of a statement came, wall clock in milliseconds, by signer. */
  getArrivalTimes(id: StatementId): ReadonlyMap<Address, number> {
    return this.#signedAtMs.get(id) ?? new Map()
  }

  #add(id: StatementId, signer: Address): void {
    const { events, clock } = this.#components
    const signedAtMs = this.#signedAtMs.get(id) ?? new Map<Address, number>()
    if (signedAtMs.has(signer) || signedAtMs.size >= MAX_SIGNERS_PER_STATEMENT) return
    const { wallMs: atMs } = clock.now()
    signedAtMs.set(signer, atMs)
    this.#signedAtMs.set(id, signedAtMs)
    events.emit({ kind: 'late-signature', id, signer, atMs })
  }
}
