import { isLoopback, isPublic } from '../../p2p/peers/addresses.ts'
import type { PeerManager } from '../../p2p/peers/peer-manager.ts'

// Maintains the multiaddrs that a node dials to reach its network, and selects those that it puts into invitations.

/** How long an address must be unreachable before it is replaced. */
export const DEAD_ADDRESS_AFTER_MS = 3_600_000
/** An address is replaced only if this many other nodes are reachable, because a member behind NAT may have no other way to reconnect. */
const MIN_REPLACEMENTS = 2
/** The number of addresses that a node keeps, from all of its invitations together. */
const MAX_KNOWN_ADDRESSES = 16
/** The number of other members whose addresses go into an invitation. */
const MAX_OTHER_MEMBERS_IN_INVITATION = 3

/** The part of the peer manager that dials these addresses. */
export type BootstrapDialer = Pick<
  PeerManager,
  'getUnreachableAddresses' | 'getReachedAddresses' | 'removeBootstrapAddress'
>

interface Outages {
  /** When each unreachable address first failed, on the monotonic clock. {@link replaceDeadAddresses} updates this map. */
  readonly sinceMs: Map<string, number>
  /** The current time on the monotonic clock. */
  readonly monoMs: number
}

interface NodeAddresses {
  /** The addresses of this node. */
  readonly own: readonly string[]
  /** The addresses of each connected member. */
  readonly members: readonly (readonly string[])[]
}

/** Puts the added addresses first, because a node tries the addresses in order and newer ones are more likely to work. */
export function addAddresses(known: readonly string[], added: readonly string[]): readonly string[] {
  return [...new Set([...added, ...known])].slice(0, MAX_KNOWN_ADDRESSES)
}

/**
 * Stops dialing addresses that have been unreachable for a long time, and replaces them with the addresses of connected peers. Call
 * this regularly.
 *
 * @returns the new list of addresses, or `known` itself if none is dead
 */
export function replaceDeadAddresses(
  known: readonly string[],
  dialer: BootstrapDialer,
  { sinceMs, monoMs }: Outages,
): readonly string[] {
  const unreachable = dialer.getUnreachableAddresses()
  for (const address of known) {
    if (!unreachable.includes(address)) sinceMs.delete(address)
    else if (!sinceMs.has(address)) sinceMs.set(address, monoMs)
  }
  if (sinceMs.size === 0) return known

  const reached = dialer.getReachedAddresses()
  const dead = known.filter((address) => {
    const outageMs = monoMs - (sinceMs.get(address) ?? monoMs)
    // A private address can't replace a public one.
    const replacements = isPublic(address) ? reached.filter(isPublic) : reached
    return outageMs >= DEAD_ADDRESS_AFTER_MS && replacements.length >= MIN_REPLACEMENTS
  })
  if (dead.length === 0) return known

  for (const address of dead) {
    sinceMs.delete(address)
    dialer.removeBootstrapAddress(address)
  }
  const alive = known.filter((address) => !dead.includes(address))
  // The surviving addresses are passed as `added` so that they stay first. The replacements only fill the remaining room.
  return addAddresses(reached, alive)
}

/**
 * Selects the addresses for an invitation, best first. An invitation has room for only a few, and any node can disappear, so the
 * list starts with the best address of each of several nodes.
 *
 * @param known - the addresses through which this node joined the network
 * @param unreachable - the known addresses that this node currently can't reach
 */
export function selectInvitationAddresses(
  { own, members }: NodeAddresses,
  known: readonly string[],
  unreachable: readonly string[],
): readonly string[] {
  const selectBest = (addresses: readonly string[]): readonly string[] => sortPublicFirst(addresses).slice(0, 1)
  const memberAddresses = members.flatMap(selectBest).slice(0, MAX_OTHER_MEMBERS_IN_INVITATION)
  const alive = known.filter((address) => !unreachable.includes(address))
  const candidates = sortPublicFirst([...selectBest(own), ...memberAddresses, ...alive, ...own])

  // A loopback address would lead the invited node to its own machine. It is used only if there is no other address.
  const external = candidates.filter((address) => !isLoopback(address))
  return external.length > 0 ? external : candidates
}

function sortPublicFirst(addresses: readonly string[]): readonly string[] {
  const publicAddresses = addresses.filter(isPublic)
  const otherAddresses = addresses.filter((address) => !isPublic(address))
  return [...publicAddresses, ...otherAddresses]
}
