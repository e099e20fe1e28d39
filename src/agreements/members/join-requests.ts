import type { Address } from '../../protocol/address.ts'
import { type DataToSign, Struct } from '../../protocol/eip712.ts'
import type { NetworkVersion } from '../../protocol/members/network-version.ts'
import type { VerifiedSignature } from '../../protocol/statement.ts'

/** A limit is needed because anybody with an invitation can send requests. */
const MAX_REQUESTS = 64

/** A signer's request to be added to a network. */
export interface JoinRequest {
  readonly signer: Address
  /** The name that the signer chose for itself. It is untrusted text, and may be empty. */
  readonly name: string
  /** Unix time in milliseconds. */
  readonly requestedAt: number
}

export type SignedJoinRequest = JoinRequest & VerifiedSignature

/** For each signer, the time of the last request that the operator dismissed. Only later requests are accepted. */
export type DismissedRequests = readonly (readonly [signer: Address, requestedAt: number])[]

const JOIN_REQUEST = /* @__PURE__ */ new Struct('JoinRequest', {
  JoinRequest: 'string name, uint64 requestedAt',
})

/** Returns the EIP-712 data that a signer signs for a join request. */
export function getJoinRequestData(network: string, request: Pick<JoinRequest, 'name' | 'requestedAt'>): DataToSign {
  return JOIN_REQUEST.getDataToSign(network, request)
}

/** Holds the latest join request of each signer. */
export class JoinRequests {
  readonly #bySigner = new Map<Address, SignedJoinRequest>()
  readonly #dismissed: Map<Address, number>

  constructor(dismissed: DismissedRequests = []) {
    this.#dismissed = new Map(dismissed)
  }

  get all(): readonly SignedJoinRequest[] {
    return [...this.#bySigner.values()]
  }

  get dismissed(): DismissedRequests {
    return [...this.#dismissed]
  }

  /** Removes a signer's request, and keeps peers from sending it back. The signer can still send a new one. */
  dismiss(signer: Address): void {
    const request = this.#bySigner.get(signer)
    if (request === undefined) return
    this.#bySigner.delete(signer)
    this.#dismissed.set(signer, request.requestedAt)
  }

  /**
   * @param newest - the newest network version. Requests from signers that have become members are removed to make room
   * @param online - the signers whose nodes are connected. If the list is full, their requests replace those of offline signers
   * @returns whether the request was added
   */
  add(request: SignedJoinRequest, newest: NetworkVersion | undefined, online: readonly Address[] = []): boolean {
    for (const existing of this.all) {
      if (isGranted(existing, newest)) this.#bySigner.delete(existing.signer)
    }

    const { signer, requestedAt } = request
    const lastDismissedAt = this.#dismissed.get(signer)
    const isDismissed = lastDismissedAt !== undefined && requestedAt <= lastDismissedAt
    if (isDismissed || isGranted(request, newest)) return false
    const previous = this.#bySigner.get(signer)
    if (previous !== undefined && previous.requestedAt >= requestedAt) return false

    if (previous === undefined && this.#bySigner.size >= MAX_REQUESTS) {
      // Prefer connected signers, because a peer can invent any number of signers but is connected as only one of them.
      const offlineRequest = this.all.find((existing) => !online.includes(existing.signer))
      if (offlineRequest === undefined || !online.includes(signer)) return false
      this.#bySigner.delete(offlineRequest.signer)
    }
    this.#bySigner.set(signer, request)
    return true
  }

  /** Returns the requests that have not been granted, without their signatures. */
  getPending(newest: NetworkVersion | undefined): readonly JoinRequest[] {
    return this.all
      .filter((request) => !isGranted(request, newest))
      .map(({ signer, name, requestedAt }) => ({ signer, name, requestedAt }))
  }
}

/** Whether the signer is a member, or has been one since the request. A signer that was removed has to send a new request. */
function isGranted({ signer, requestedAt }: JoinRequest, newest: NetworkVersion | undefined): boolean {
  if (newest === undefined) return false
  // A `toRound` of 0 means that the membership has not ended.
  const periods = newest.members.filter((member) => member.signer === signer)
  return periods.some(({ toRound }) => {
    const lastRoundStartMs = toRound * newest.interval
    return toRound === 0 || requestedAt < lastRoundStartMs
  })
}
