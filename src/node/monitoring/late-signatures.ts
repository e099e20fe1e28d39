import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { NodeEvents } from '../../core/events.ts'
import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Address } from '../../protocol/address.ts'
import type { StatementId } from '../../protocol/statement.ts'

const MAX_STATEMENTS = 1_024
/** In an open network, a statement can have any number of late signers. */
const MAX_SIGNERS_PER_STATEMENT = 256

interface LateSignaturesComponents {
  readonly events: NodeEvents
  readonly pool: Pick<PoolView, 'get'>
  readonly clock: Clock
  /** Finds the signer whose status claims this peer id. */
  readonly findPeerSigner: (peerId: string) => Address | undefined
}

/** Tracks the signatures that are missing from a row because they arrived after its statement had closed. */
export class LateSignatures {
  readonly #components: LateSignaturesComponents
  readonly #arrivalTimes = new RecentMap<StatementId, Map<Address, number>>({ limit: MAX_STATEMENTS })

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
   * Records a late signature that was not verified, and attributes it to the signer whose peer sent it. A dishonest sender can
   * only make itself look late. A sender that has already signed or refused is merely forwarding another signer's signature.
   */
  recordUnverified(id: StatementId, peerId: string): void {
    const { findPeerSigner, pool } = this.#components
    const signer = findPeerSigner(peerId)
    if (signer === undefined) return

    const state = pool.get(id)
    if (state === undefined || state.signatures.has(signer) || state.refusals.has(signer)) return
    this.#add(id, signer)
  }

  /** Returns the wall-clock time at which each signer's late signature on a statement arrived. */
  getArrivalTimes(id: StatementId): ReadonlyMap<Address, number> {
    return this.#arrivalTimes.get(id) ?? new Map()
  }

  #add(id: StatementId, signer: Address): void {
    const { events, clock } = this.#components
    const arrivalTimes = this.#arrivalTimes.get(id) ?? new Map<Address, number>()
    if (arrivalTimes.has(signer) || arrivalTimes.size >= MAX_SIGNERS_PER_STATEMENT) return

    arrivalTimes.set(signer, clock.now().wallMs)
    this.#arrivalTimes.set(id, arrivalTimes)
    events.emit({ kind: 'late-signature', id, signer })
  }
}
