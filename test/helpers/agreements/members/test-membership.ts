import type { Membership, MembershipControl, PendingChange } from '../../../../src/agreements/members/membership.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { type Member, type NetworkChange, getChangeId } from '../../../../src/protocol/members/network-version.ts'
import type { VersionId } from '../../../../src/protocol/members/network-version.ts'
import { getApprovalsNeeded } from '../../../../src/protocol/trust/thresholds.ts'
import { round, testSigners } from '../../protocol/statements.ts'

export const ADDRESSES = testSigners(6).map(({ address }) => address)
const NAMES = ['lagos', 'oslo', 'lima', 'pune']

type TestChange = Pick<PendingChange, 'id' | 'change'> & Partial<PendingChange>
export type MembershipOverrides = Partial<Omit<Membership, 'pending'>> & { readonly pending?: readonly TestChange[] }

/** By default, nobody supports the change. */
export function testPendingChange(fields: TestChange): PendingChange {
  return { approvedBy: [], helpedBy: [], formerlyApprovedBy: [], claimedBy: [], comesFirst: false, ...fields }
}

/** Four members of the network `acme-eth`, and a fifth node that has requested to join. */
export function testMembership({ pending = [], ...changed }: MembershipOverrides = {}): Membership {
  const [own = assertNever()] = ADDRESSES
  const members = ADDRESSES.slice(0, 4).map((signer, index): Member => ({
    signer,
    name: NAMES[index] ?? '',
    fromRound: round(0),
    toRound: round(0),
  }))
  return {
    network: 'acme-eth',
    state: 'agreed',
    version: { id: `0x${'12'.repeat(32)}` as VersionId, number: 3, firstRound: round(7) },
    own,
    current: {
      pairs: ['ETH-USD'],
      source: 'coinbase',
      quietPeriod: 30_000,
      minimum: 3,
      deviation: 10_000_000,
      members: members.map(({ signer, name }) => ({ signer, name })),
    },
    members,
    online: ADDRESSES.slice(0, 3),
    requests: ADDRESSES.slice(4, 5).map((signer) => ({ signer, name: 'kyoto', requestedAt: 0 })),
    pending: pending.map(testPendingChange),
    agents: {},
    electors: members.map(({ signer }) => signer),
    needed: 3,
    invitation: 'gp1qtest',
    ...changed,
  }
}

/** Like {@link testMembership}, with another quorum and size. The first `onlineCount` members are online. */
export function testNetwork(quorum: number, size: number, onlineCount = size): Membership {
  const electors = ADDRESSES.slice(0, size)
  const members = electors.map((signer, index) => ({ signer, name: NAMES[index] ?? '' }))
  const current = { ...(testMembership().current ?? assertNever()), members, minimum: quorum }
  return testMembership({
    current,
    electors,
    members: members.map(({ signer, name }) => ({ signer, name, fromRound: round(0), toRound: round(0) })),
    online: electors.slice(1, onlineCount),
    needed: getApprovalsNeeded(current),
  })
}

function assertNever(): never {
  throw new Error('there are test signers')
}

/** A mocked membership control. It lists the changes that the operator approves as pending. */
export class TestControl implements MembershipControl {
  readonly approved: NetworkChange[] = []
  state: Membership
  failure: Error | undefined

  constructor(state: Membership = testMembership()) {
    this.state = state
  }

  async getMembership(): Promise<Membership> {
    return this.state
  }

  async approve(change: NetworkChange): Promise<void> {
    if (this.failure !== undefined) throw this.failure
    this.approved.push(change)
    const { own, pending } = this.state
    const id = getChangeId(change)
    const known = pending.find((candidate) => candidate.id === id) ?? testPendingChange({ id, change })
    const others = pending.filter((candidate) => candidate.id !== id)
    this.state = { ...this.state, pending: [...others, { ...known, approvedBy: [...known.approvedBy, own] }] }
  }

  async dismiss(signers: readonly Address[]): Promise<void> {
    const requests = this.state.requests.filter(({ signer }) => !signers.includes(signer))
    this.state = { ...this.state, requests }
  }
}
