import type { Address } from '../protocol/address.ts'
import { type DataToSign, Struct } from '../protocol/eip712.ts'
import type { NetworkVersion } from '../protocol/members/network-version.ts'
import type { VerifiedSignature } from '../protocol/statement.ts'

/** Anybody with an invitation can send requests. */
const LIMIT = 64

/** A signer asks the members to become one. */
export interface JoinRequest {
  readonly signer: Address
  /** Text that the signer chose; it may be empty. */
  readonly name: string
  /** Milliseconds since the Unix epoch. */
  readonly requestedAt: number
}

export type SignedJoinRequest = JoinRequest & VerifiedSignature

export type DismissedRequests = readonly (readonly [signer: Address, requestedAt: number])[]

const JOIN_REQUEST = /* @__PURE__ */ new Struct('JoinRequest', {
  JoinRequest: 'string name, uint64 requestedAt',
})

export function getJoinRequestData(network: string, request: Pick<JoinRequest, 'name' | 'requestedAt'>): DataToSign {
  return JOIN_REQUEST.getDataToSign(network, request)
}

/** The requests to join a network, the last one of each signer. */
export class JoinRequests {
  readonly #bySigner = new Map<Address, SignedJoinRequest>()
  readonly #dismissed: Map<Address, number>

  /** @param dismissed - signers, and when they made the last request that does not count */
  constructor(dismissed: DismissedRequests = []) {
    this.#dismissed = new Map(dismissed)
  }

  get all(): readonly SignedJoinRequest[] {
    return [...this.#bySigner.values()]
  }

  get dismissed(): DismissedRequests {
    return [...this.#dismissed]
  }

  dismiss(signer: Address): void {
    const request = this.#bySigner.get(signer)
    if (request === undefined) return
    this.#bySigner.delete(signer)
    this.#dismissed.set(signer, request.requestedAt)
  }

  /**
   * @param newest - the newest version: requests that it has answered are forgotten, and leave room for others
   * @param online - signers whose nodes are connected: when there is no room, their requests replace those of others
   * @returns whether it is new
   */
  add(request: SignedJoinRequest, newest: NetworkVersion | undefined, online: readonly Address[] = []): boolean {
    for (const each of this.all) if (isAnswered(each, newest)) this.#bySigner.delete(each.signer)
    const { signer, requestedAt } = request
    if (isAnswered(request, newest) || requestedAt <= (this.#dismissed.get(signer) ?? -1)) return false
    const known = this.#bySigner.get(signer)
    if (known !== undefined && known.requestedAt >= requestedAt) return false
    if (known === undefined && this.#bySigner.size >= LIMIT) {
      // One peer can invent any number of signers, but is connected as one of them.
      const absent = this.all.find((each) => !online.includes(each.signer))
      if (absent === undefined || !online.includes(signer)) return false
      this.#bySigner.delete(absent.signer)
    }
    this.#bySigner.set(signer, request)
    return true
  }

  /** Those of signers that are no members. */
  getPending(newest: NetworkVersion | undefined): readonly JoinRequest[] {
    return this.all
      .filter((request) => !isAnswered(request, newest))
      .map(({ signer, name, requestedAt }) => ({ signer, name, requestedAt }))
  }
}

/** Whether the signer is a member. Who has left since a request has to ask again. */
function isAnswered({ signer, requestedAt }: JoinRequest, newest: NetworkVersion | undefined): boolean {
  const { members = [], interval = 0 } = newest ?? {}
  return members.some(
    (member) => member.signer === signer && (member.toRound === 0 || requestedAt < member.toRound * interval),
  )
}
