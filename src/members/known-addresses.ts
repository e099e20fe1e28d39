import { isLoopback, isPublic } from '../p2p/addresses.ts'
import type { PeerManager } from '../p2p/peer-manager.ts'

/** Addresses are forgotten when nobody has answered there for so long, milliseconds… */
export const DEAD_ADDRESS_AFTER_MS = 3_600_000
/** …and so many other nodes were reached elsewhere: a member behind NAT may know a single address. */
const REPLACEMENTS = 2
/** Of several invitations. */
const ADDRESSES_LIMIT = 16
/** Members whose addresses an invitation has, beside those of the inviter. */
const INVITED_MEMBERS = 3

/** The addresses that a node dials to join its network. */
export type BootstrapDialer = Pick<
  PeerManager,
  'getUnreachableAddresses' | 'getReachedAddresses' | 'removeBootstrapAddress'
>

/** Adds addresses. The newest come first, since a node tries them in this order. */
export function addAddresses(known: readonly string[], added: readonly string[]): readonly string[] {
  return [...new Set([...added, ...known])].slice(0, ADDRESSES_LIMIT)
}

/**
 * Finds out which addresses of old invitations are of no more use. To be called regularly.
 *
 * @param outages - `sinceMs`: since when each address is unreachable, which this updates
 * @returns the addresses to know from now on: `known` itself while none is dead
 */
export function replaceDeadAddresses(
  known: readonly string[],
  dialled: BootstrapDialer,
  { sinceMs, monoMs }: { readonly sinceMs: Map<string, number>; readonly monoMs: number },
): readonly string[] {
  const unreachable = dialled.getUnreachableAddresses()
  for (const address of known) {
    if (!unreachable.includes(address)) sinceMs.delete(address)
    else if (!sinceMs.has(address)) sinceMs.set(address, monoMs)
  }
  const reached = dialled.getReachedAddresses()
  const dead = known.filter((address) => {
    const others = reached.filter((other) => isPublic(other) || !isPublic(address))
    return others.length >= REPLACEMENTS && monoMs - (sinceMs.get(address) ?? monoMs) >= DEAD_ADDRESS_AFTER_MS
  })
  if (dead.length === 0) return known
  for (const address of dead) {
    sinceMs.delete(address)
    dialled.removeBootstrapAddress(address)
  }
  const alive = known.filter((address) => !dead.includes(address))
  return addAddresses(reached, alive)
}

/**
 * Multiaddrs of several nodes, best first, since an invitation has few addresses, and any node can disappear.
 *
 * @param nodes - those of this node, and of each member that is connected
 * @param invitedBy - those of the invitation to this node, and then those of them at which nobody answers
 */
export function selectInvitationAddresses(
  { own, members }: { readonly own: readonly string[]; readonly members: readonly (readonly string[])[] },
  invitedBy: readonly string[],
  unreachable: readonly string[],
): readonly string[] {
  const alive = invitedBy.filter((address) => !unreachable.includes(address))
  const [best = [], ...others] = [own, ...members].map((addresses) => publicFirst(addresses).slice(0, 1))
  const known = publicFirst([...best, ...others.flat().slice(0, INVITED_MEMBERS), ...alive, ...own])
  // For others, the loopback address is their own. On one machine there may be no other.
  const reachable = known.filter((address) => !isLoopback(address))
  return reachable.length === 0 ? known : reachable
}

function publicFirst(addresses: readonly string[]): readonly string[] {
  return addresses.toSorted((a, b) => Number(isPublic(b)) - Number(isPublic(a)))
}
