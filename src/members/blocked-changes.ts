import { formatCount, escapeUnprintable, shortenId } from '../lib/text.ts'
import type { Membership, PendingChange } from './membership.ts'
import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'

type Listed = Pick<Membership, 'current' | 'electors' | 'needed' | 'pending'>

/** A list of members by name, or by address if they have none. */
export function formatMemberNames({ current }: Pick<Listed, 'current'>, signers: readonly Address[]): string {
  const names = new Map(current?.members.map(({ signer, name }) => [signer, name]))
  return signers.map((signer) => escapeUnprintable(names.get(signer) ?? '') || shortenId(signer)).join(', ')
}

/** Says who claims to have signed a change, and whether to believe it. Empty if nobody does. */
export function describeSignatureClaims(
  membership: Listed,
  { comesFirst, claimedBy = [] }: PendingChange,
): readonly string[] {
  // Nodes of release 0.5 don't report who makes the claim.
  if (claimedBy.length === 0)
    return comesFirst ? ['A member claims to have signed it, so it may come before other changes.'] : []
  const claim = `Reported as signed by ${formatMemberNames(membership, claimedBy)}`
  if (comesFirst) return [`${claim}. It may already be complete, so it comes before other changes.`]
  return [
    `${claim}, but this node has seen no proof that enough members approved it.`,
    'A dishonest member could make that up: only approve this change if you want it.',
  ]
}

/** Explains which signed change holds up the change `id`, and what to run. Empty if none does. */
export function describeBlockingChange(membership: Listed, id: Hex): readonly string[] {
  const { pending, electors, needed } = membership
  const earlier = pending.find((change) => change.comesFirst && change.id !== id)
  const claimedBy = earlier?.claimedBy ?? []
  if (earlier === undefined || claimedBy.length === 0) return []
  const names = formatMemberNames(membership, claimedBy)
  const canBypass = electors.length - claimedBy.length >= needed
  const condition = canBypass ? `Unless ${formatCount(needed, 'other member')} can approve this one, all` : 'All'
  return [
    `This change is blocked by change ${shortenId(earlier.id)}, which is reported as signed by ${names}.`,
    `Until that one is made, approvals of other changes by ${names} don't count.`,
    `${condition} members should run the command below, and then propose this change again:`,
    `  gossip-price members approve ${shortenId(earlier.id)}`,
  ]
}
