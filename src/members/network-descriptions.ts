import { getRecordSizeWarning } from '../protocol/days/record-size.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { escapeUnprintable, shortenId } from '../lib/text.ts'
import { isLoopback, isPublic } from '../p2p/addresses.ts'
import type { Invitation } from '../protocol/members/invitation.ts'
import { formatFaultTolerance, recommendQuorum } from './fault-tolerance.ts'
import type { Membership } from './membership.ts'
import { type Address, toChecksumAddress } from '../protocol/address.ts'
import { formatSource } from '../sources/exchanges.ts'
import { formatDecimal } from '../protocol/price.ts'
import type { Member, NetworkChange, NetworkVersion } from '../protocol/members/network-version.ts'
import { isDisputePossible } from '../protocol/signer-set.ts'
import { getApprovalsNeeded } from '../protocol/members/version-chain.ts'

/** A member, or who asks to become one. */
export type NamedSigner = Pick<Member, 'signer' | 'name'>

/** The name and the address. Others chose the name. */
export function formatMember({ signer, name }: NamedSigner): string {
  return name === '' ? toChecksumAddress(signer) : `${escapeUnprintable(name)} ${toChecksumAddress(signer)}`
}

/** The same with whether its node is connected with this one. */
export function formatMemberWithStatus(
  member: NamedSigner,
  { own, online }: Pick<Membership, 'own' | 'online'>,
): string {
  const { signer } = member
  const state = signer === own ? 'this node' : online.includes(signer) ? 'connected' : 'not connected'
  return `${formatMember(member)} (${state})`
}

/** From where an invitation cannot be used, since whoever cannot reach its addresses would only see that no node answers. */
export function getInvitationReachWarning({ addresses }: Pick<Invitation, 'addresses'>): string | undefined {
  if (addresses.some(isPublic)) return undefined
  const where = addresses.every(isLoopback) ? 'on this machine' : 'in this local network'
  return `this invitation only works ${where}, since it has no public address. For others, start the node with GP_ANNOUNCEADDR, such as /dns4/node.example.com/tcp/8000`
}

/**
 * Adds those who ask to join. It has addresses only: they chose the names, and a shell may take them for commands. NAME is in
 * the place of names that are missing, or taken.
 */
export function formatAddCommand({ members }: Pick<NetworkChange, 'members'>, asking: readonly NamedSigner[]): string {
  const names = new Set(['', ...members.map(({ name }) => name.toLowerCase())])
  const who = asking.map(({ signer, name }) => {
    const key = name.toLowerCase()
    const needsName = names.has(key)
    names.add(key)
    return `${shortenId(signer)}${needsName ? ' NAME' : ''}`
  })
  return `gossip-price members add ${who.join(' ')}`
}

/**
 * What a change does, a line each: who joins and leaves, and every value before and after.
 *
 * @param before - undefined to describe all of `after`
 */
export function describeChange(before: NetworkChange | undefined, after: NetworkChange): readonly string[] {
  const [was, is] = [before?.members ?? [], after.members]
  const renamed = is.filter((member) => (find(was, member) ?? member).name !== member.name)
  return [
    ...is.filter((member) => !find(was, member)).map((member) => `+ ${formatMember(member)}`),
    ...was.filter((member) => !find(is, member)).map((member) => `- ${formatMember(member)}`),
    ...renamed.map((member) => `new name: ${formatMember(member)}`),
    ...describeSettingChanges(before, after),
  ]
}

/** The same without members. */
export function describeSettingChanges(before: NetworkChange | undefined, after: NetworkChange): readonly string[] {
  return VALUES.flatMap(([label, textOf]) => {
    const [from, to] = [before && textOf(before), textOf(after)]
    return from === to ? [] : `${label}: ${from === undefined ? '' : `${from} → `}${to}`
  })
}

function find(members: readonly NamedSigner[], { signer }: NamedSigner): NamedSigner | undefined {
  return members.find((member) => member.signer === signer)
}

const VALUES: readonly (readonly [label: string, textOf: (change: NetworkChange) => string])[] = [
  ['members', ({ members }) => String(members.length)],
  ['quorum, the signatures that a price needs', ({ minimum }) => String(minimum)],
  ['approvals that a change needs', (change) => String(getApprovalsNeeded(change))],
  ['pairs', ({ pairs }) => pairs.toSorted().join(', ')],
  ['source', ({ source }) => formatSource(source)],
  ['quiet period', ({ quietPeriod }) => `${formatDecimal(BigInt(quietPeriod), 3)} s`],
  ['deviation', ({ deviation }) => `${formatDecimal(BigInt(deviation), 7)} %`],
]

/**
 * The fault tolerance after a change, with a recommendation if no dishonest member is tolerated. It is empty when the
 * number of members and the quorum stay the same.
 */
export function describeFaultTolerance(before: NetworkChange | undefined, after: NetworkChange): readonly string[] {
  if (!changesFaultTolerance(before, after)) return []
  const { members, minimum } = after
  const lines = [formatFaultTolerance(members.length, minimum), recommendQuorum(members.length, minimum)]
  return lines.filter((line) => line !== undefined)
}

export function changesFaultTolerance(before: NetworkChange | undefined, after: NetworkChange): boolean {
  return before?.minimum !== after.minimum || before.members.length !== after.members.length
}

/** What operators have to know of a network whose newest version begins too late. */
export const BLOCKED_NETWORK_MESSAGE =
  'A member has postponed the last change so far that this network can never change again. It goes on with its present ' +
  'members and settings. To change them, found a new network with another name, and keep an archive of this one.'

/** Dangers of a network with such constants, a sentence each. @param before - the present ones, if they are changed */
export function getChangeWarnings(change: NetworkChange, before: NetworkChange = change): readonly string[] {
  const { minimum, members } = change
  const size = members.length
  const warnings: string[] = []
  if (size > 1 && minimum === size) {
    warnings.push(`No key may be lost with this quorum, and no node be offline: a price needs all ${size} members.`)
  }
  if (size > 1 && getApprovalsNeeded(change) === size) {
    warnings.push(`If a key is lost or stolen, the others can never remove it: a change needs all ${size} approvals.`)
  }
  if (size > 1 && isDisputePossible(minimum, size)) {
    warnings.push(`The quorum is unsafe: with ${minimum} of ${size}, a dishonest signer can get two prices signed.`)
  }
  // A founder can change settings before naming enough members.
  const recommendation = size >= minimum ? recommendQuorum(size, minimum) : undefined
  if (recommendation !== undefined) warnings.push(recommendation)
  if (change.source === UNISWAP.source && change.deviation > 0) {
    warnings.push(`Honest nodes get the same price of ${change.source}: with a deviation of 0, no signer can shift it.`)
  }
  if (change.source === UNISWAP.source && before.source !== change.source) {
    warnings.push('Every member has to update its node and set GP_RPC first: without that, it signs no more prices.')
  }
  if (before.source !== change.source) {
    warnings.push(
      'Price feeds on blockchains have one source for ever, and get no prices after this change: deploy others beside them first (docs/contracts.md).',
    )
  }
  return warnings
}

/** Warns if the records of days would be too large with these members and pairs. */
export function getRecordSizeWarnings(
  { network, interval }: Pick<Membership, 'network' | 'interval'>,
  { pairs, members }: NetworkChange,
): readonly string[] {
  // Nodes of earlier versions don't report the length of a round.
  if (interval === undefined) return []
  const warning = getRecordSizeWarning({ network, intervalMs: interval, pairs, signerCount: members.length })
  return warning === undefined ? [] : [warning]
}

/** What the operator of a node should ask the members for, if it is none of them: a sentence, or nothing. */
export function getNonMemberWarnings(newest: NetworkVersion | undefined, own: Address): readonly string[] {
  const isMember = newest?.members.some(({ signer, toRound }) => signer === own && toRound === 0) ?? true
  const text = 'This node is not a member, so it signs no prices. A member adds it with gossip-price members add'
  return isMember ? [] : [`${text} ${toChecksumAddress(own)}.`]
}
