import type { Components } from '../../lib/components.ts'
import { toSentence } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import type { JoinRequests } from './join-requests.ts'
import { type BootstrapDialer, selectInvitationAddresses } from './known-addresses.ts'
import { type Membership, describeMembership } from './membership.ts'
import type { NetworkAgreement } from './network-agreement.ts'
import { getFounderWarnings } from './network-descriptions.ts'
import { describeUnsettledChange } from './pause-descriptions.ts'
import type { SavedNetwork } from './saved-network.ts'
import type { SignerStatuses } from './setting-conflicts.ts'

/** How long a signature on the first version shows that a member is online. A status message counts for as long. */
const MEMBER_STARTUP_MS = 45_000

export interface MembershipViewComponents extends Pick<Components, 'clock'> {
  /** The key in GP_NETWORKKEY. The node uses it instead of the saved key, so its invitations must too. */
  readonly networkKey?: Uint8Array | undefined
  /** A warning about creating this network, which applies until it has its first version. */
  readonly foundingWarning?: string | undefined
}

/** What the node's libp2p host knows about itself and the other nodes. */
export interface HostState {
  /** The multiaddrs of this node. */
  readonly addresses: readonly string[]
  /** Returns the signers whose nodes are online, each with its multiaddrs if it is connected to this node. */
  readonly getOnlineSigners: () => ReadonlyMap<Address, readonly string[]>
  readonly dialer: BootstrapDialer
  /** The result is empty on a node that doesn't sign prices yet. */
  readonly getStatuses: () => SignerStatuses
}

/** Builds the operator's view of the members: who is online, what is pending, and an invitation. */
export class MembershipView {
  readonly #components: MembershipViewComponents
  readonly #agreement: NetworkAgreement
  readonly #joinRequests: JoinRequests
  /** When the wait for the network's first version ended, on the monotonic clock. */
  #firstVersionAtMs = -Infinity

  constructor(components: MembershipViewComponents, agreement: NetworkAgreement, joinRequests: JoinRequests) {
    this.#components = components
    this.#agreement = agreement
    this.#joinRequests = joinRequests
  }

  /** Call this when the wait for the network's first version has ended. */
  onFirstVersion(): void {
    this.#firstVersionAtMs = this.#components.clock.now().monoMs
  }

  /** @param connectedSigners - the signers that the connected peers claim to be */
  describe(saved: SavedNetwork, host: HostState, connectedSigners: readonly Address[]): Membership {
    const { clock, networkKey, foundingWarning } = this.#components
    const { chain, next } = this.#agreement
    const online = host.getOnlineSigners()
    const nodes = { own: host.addresses, members: next.electors.map((elector) => online.get(elector) ?? []) }
    const heardFrom = new Set([...online.keys(), ...this.#getStartingMembers()])
    const round = this.#agreement.getRoundAt(clock.now().wallMs)
    const pause = describeUnsettledChange(this.#agreement, round, () => host.getStatuses())
    const warnings = [pause, chain.length === 0 ? foundingWarning : undefined]
    return describeMembership(this.#agreement, {
      saved: { ...saved, networkKey: networkKey ?? saved.networkKey },
      // Nodes don't publish statuses before the first version, so until then only the claims of connected peers are available.
      online: next.founder === undefined ? [...heardFrom] : connectedSigners,
      requests: this.#joinRequests.getPending(next.parent),
      addresses: selectInvitationAddresses(nodes, saved.addresses, host.dialer.getUnreachableAddresses()),
      round,
      warnings: [
        ...warnings.filter((warning) => warning !== undefined).map(toSentence),
        ...getFounderWarnings(chain, saved.root, round),
      ],
      statuses: host.getStatuses(),
    })
  }

  /** Returns the other members with which this node has just signed the first version. Their nodes send no status until they have started. */
  #getStartingMembers(): readonly Address[] {
    const { localSigner, chain } = this.#agreement
    const signatures = chain[0]?.signatures
    const isRecent = this.#components.clock.now().monoMs - this.#firstVersionAtMs < MEMBER_STARTUP_MS
    if (!isRecent || signatures?.has(localSigner) !== true) return []
    return [...signatures.keys()].filter((signer) => signer !== localSigner)
  }
}
