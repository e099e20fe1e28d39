import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import { formatInvitation } from '../protocol/members/invitation.ts'
import {
  type Member,
  type NetworkChange,
  type VersionId,
  NO_VERSION,
  getChangeId,
  getVersionChangeId,
  getVersionChange,
} from '../protocol/members/network-version.ts'
import type { Round } from '../protocol/statement.ts'
import type { JoinRequest } from './join-requests.ts'
import type { NetworkAgreement } from './network-agreement.ts'
import { isChainBlocked } from './next-version.ts'
import type { SavedNetwork } from './saved-network.ts'
import { getSignatureClaims } from './signature-claims.ts'

/** The members of a network and what they decide on, as one node knows it. Names are text that others chose. */
export interface Membership {
  readonly network: string
  /**
   * `founding`: there is no version yet; `configured`: the constants are in variables, and there is none either; `agreed`:
   * a signed version has them.
   */
  readonly state: 'founding' | 'configured' | 'agreed'
  /** The newest version; undefined while there is none. */
  readonly version: { readonly id: VersionId; readonly number: number; readonly firstRound: Round } | undefined
  /** Length of a round, milliseconds; undefined where it is not known yet. */
  readonly interval?: number | undefined
  /** What counts until the newest version begins; undefined once it has. */
  readonly before?: NetworkChange | undefined
  /** Whether no change can take effect any more. */
  readonly isBlocked?: boolean
  /** The signer of this node. */
  readonly own: Address
  /** The constants and members that a change starts from; undefined on nodes that wait for the founder. */
  readonly current: NetworkChange | undefined
  /** Former members, too. */
  readonly members: readonly Member[]
  /** Signers whose nodes are online; before the first version, those that are connected with this node. */
  readonly online: readonly Address[]
  /** Who asks to become a member. */
  readonly requests: readonly JoinRequest[]
  readonly pending: readonly PendingChange[]
  /** Who decides on a change, and how many of them must approve it. */
  readonly electors: readonly Address[]
  readonly needed: number
  /** For others to join by. It contains the key of a private network. */
  readonly invitation: string
}

/** A change that is not made yet. */
export interface PendingChange {
  readonly id: Hex
  readonly change: NetworkChange
  /** In the order of {@link Membership.electors}. */
  readonly approvedBy: readonly Address[]
  /** Whether it may be complete without this node knowing, so that other changes may have to wait until it is made. */
  readonly comesFirst: boolean
  /** The members that report having signed it. Without `comesFirst`, that is only their word. Missing up to release 0.5. */
  readonly claimedBy?: readonly Address[]
  /** Who has signed the version that makes it, in the latest attempt. */
  readonly signedBy?: readonly Address[]
}

/** What the operator of a node can do about its network. */
export interface MembershipControl {
  getMembership(): Promise<Membership>
  /**
   * Approves a change, which need not be known yet. Once enough members have approved it, their nodes make it.
   *
   * @throws when it is not possible
   */
  approve(change: NetworkChange): Promise<void>
  /** Forgets requests to join, on this node. Their signers can ask again. */
  dismiss(signers: readonly Address[]): Promise<void>
}

interface Surroundings extends Pick<Membership, 'online' | 'requests'> {
  readonly saved: SavedNetwork
  readonly round: Round
  /** Multiaddrs by which others can join. */
  readonly addresses: readonly string[]
}

export function describeMembership(
  agreement: NetworkAgreement,
  { saved, online, requests, addresses, round }: Surroundings,
): Membership {
  const { localSigner: own, chain, next, decisions } = agreement
  const { parent, founder, electors, approvalsNeeded: needed } = next
  const { root } = saved
  const newest = chain.at(-1)
  const configured = root.kind === 'configured' ? root.version : undefined
  const valid = chain.findLast(({ version }) => version.firstRound <= round)?.version ?? configured
  const first = parent && { ...getVersionChange(parent), members: [{ signer: own, name: saved.name }] }
  const id = newest?.id ?? NO_VERSION
  const pin = newest === undefined && root.kind !== 'configured' ? root : ({ kind: 'version', id } as const)
  return {
    network: saved.network,
    state: newest !== undefined ? 'agreed' : founder !== undefined ? 'founding' : 'configured',
    version: newest && { id: newest.id, number: newest.version.number, firstRound: newest.version.firstRound },
    interval: parent?.interval,
    before: valid && valid !== parent ? getVersionChange(valid) : undefined,
    isBlocked: isChainBlocked(chain, round),
    own,
    current: founder !== undefined ? (decisions.change ?? first) : parent && getVersionChange(parent),
    members: parent?.members ?? [],
    online,
    requests: requests.filter(({ signer }) => signer !== own),
    pending: getPendingChanges(agreement),
    electors,
    needed,
    invitation: formatInvitation({ ...saved, pin, addresses }),
  }
}

/** What members have proposed. */
export function getPendingChanges(agreement: NetworkAgreement): readonly PendingChange[] {
  const { pending, next, decisions } = agreement
  const latestFirst = pending.proposed.toSorted((a, b) => b.version.number - a.version.number)
  // The founder may have named other members before.
  const [latest] = latestFirst.map(({ version }) => getVersionChange(version))
  const named = next.founder === undefined ? undefined : (decisions.change ?? latest)
  return pending.changes.flatMap((change) => {
    const id = getChangeId(change)
    if (named !== undefined && getChangeId(named) !== id) return []
    // The founder can change constants before it names enough members.
    if (next.founder !== undefined && change.members.length < change.minimum) return []
    const approvals = pending.approvals.filter(({ approval }) => approval.change === id)
    const approvedBy = next.electors.filter((elector) => approvals.some(({ signer }) => signer === elector))
    const proposed = latestFirst.find(({ version }) => getVersionChangeId(version) === id)
    const signedBy = [...(proposed?.signatures.keys() ?? [])]
    const { comesFirst, claimedBy } = getSignatureClaims(agreement, id)
    const isAbandoned = approvedBy.length === 0 && claimedBy.length === 0 && change !== decisions.change
    if (isAbandoned && next.founder === undefined) return []
    return { id, change, approvedBy, comesFirst, claimedBy, signedBy }
  })
}
