import type { TypedDataSigner } from '../../core/keys/typed-data-signer.ts'
import type { Components } from '../../lib/components.ts'
import { type JoinRequests, getJoinRequestData } from './join-requests.ts'
import type { NetworkAgreement } from './network-agreement.ts'
import type { SavedNetwork } from './saved-network.ts'

export interface JoinRequesterComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Undefined on a bootstrap node. */
  readonly key: TypedDataSigner | undefined
  /** Whether the operator started the node with the `join` command. */
  readonly isJoining?: boolean
}

/** Signs this node's join request if it was invited and is not a member. After a removal, the operator has to run `join` first. */
export class JoinRequester {
  readonly #components: JoinRequesterComponents
  readonly #agreement: NetworkAgreement
  readonly #requests: JoinRequests
  /** True from the operator's `join` command until this node is a member. */
  #isJoining: boolean
  #hasLoggedRemoval = false

  constructor(components: JoinRequesterComponents, agreement: NetworkAgreement, requests: JoinRequests) {
    this.#components = components
    this.#agreement = agreement
    this.#requests = requests
    this.#isJoining = components.isJoining ?? false
  }

  /** Call this after syncing with a peer. Until then, a node that was removed while offline still seems to be a member. */
  onSynced(): void {
    const { localSigner, next } = this.#agreement
    if (next.electors.includes(localSigner)) this.#isJoining = false
  }

  /** @returns whether a request was signed, which the caller must then send to the peers */
  async requestIfNeeded({ network, name, root }: SavedNetwork): Promise<boolean> {
    const { key, clock } = this.#components
    if (key === undefined || root.kind === 'configured') return false

    // Look only at pending requests, because peers can also send back the request with which this node joined earlier.
    const { electors, parent } = this.#agreement.next
    const hasRequested = this.#requests.getPending(parent).some(({ signer }) => signer === key.address)
    if (hasRequested || electors.includes(key.address)) return false

    // If this node was removed, wait until the removal takes effect. Members would treat an earlier request as already granted.
    const nowMs = clock.now().wallMs
    const formerMemberships = (parent?.members ?? []).filter(({ signer }) => signer === key.address)
    if (formerMemberships.some(({ toRound }) => toRound >= this.#agreement.getRoundAt(nowMs))) return false
    if (formerMemberships.length > 0 && !this.#isJoining) {
      this.#logRemovalOnce()
      return false
    }

    const request = { name, requestedAt: nowMs }
    const signature = await key.sign(getJoinRequestData(network, request))
    this.#requests.add({ ...request, signer: key.address, signature }, parent, [key.address])
    return true
  }

  #logRemovalOnce(): void {
    if (this.#hasLoggedRemoval) return
    this.#hasLoggedRemoval = true
    this.#components.logger.warn(
      'the members have removed this node. To request to join again, run gossip-price join INVITATION',
    )
  }
}
