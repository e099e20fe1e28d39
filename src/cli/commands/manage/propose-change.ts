import { UNISWAP, findUniswapProblems } from '../../../protocol/uniswap-v3.ts'
import { ConfigError } from '../../../config/problem.ts'
import { parseOption } from '../../../config/config.ts'
import { VARIABLES, type Variable } from '../../../config/variables.ts'
import { toSignedSource } from '../../../sources/exchanges.ts'
import { shortenId } from '../../../lib/text.ts'
import { getMinSafeQuorum } from '../../../members/fault-tolerance.ts'
import type { Membership } from '../../../members/membership.ts'
import { type NamedSigner, formatMember, formatMemberWithStatus } from '../../../members/network-descriptions.ts'
import { type Address, toChecksumAddress, parseAddress } from '../../../protocol/address.ts'
import { type NetworkChange, isMemberName } from '../../../protocol/members/network-version.ts'
import { SIMULATED_SOURCE, isSimulatedNetwork } from '../../../protocol/network.ts'
import { CommandError } from '../../errors.ts'

/** A change that an operator wants, and what to know about it, a sentence each. */
export interface ChangeProposal {
  readonly change: NetworkChange
  readonly notes: readonly string[]
}

/** What a change starts from. @throws {CommandError} on nodes that wait for the founder */
function currentOf({ current, network }: Membership): NetworkChange {
  if (current !== undefined) return current
  throw new CommandError(`only the founder of ${network} can name its first members: this node waits for that`)
}

/**
 * Adds members.
 *
 * @param args - each the address, its beginning, or the name of who asks to join; a name after an address is given to it
 * @param minimum - @default the present quorum, or a safer one
 * @throws {CommandError}
 */
export function addMembers(membership: Membership, args: readonly string[], minimum?: number): ChangeProposal {
  const current = currentOf(membership)
  const nameAfter = (index: number): string | undefined => {
    const [who = '', next] = args.slice(index, index + 2)
    return next !== undefined && isAddressPart(who) && !isAddressPart(next) ? next : undefined
  }
  const added = args.flatMap((who, index): NamedSigner | readonly NamedSigner[] => {
    if (index > 0 && nameAfter(index - 1) !== undefined) return []
    const member = newMember(who, membership)
    return withName(member, nameAfter(index) ?? member.name, membership)
  })
  const change = { ...current, members: [...current.members, ...added] }
  requireDistinct(change.members)
  const notes = added.flatMap((member) => strangerNote(member, membership))
  if (membership.state === 'founding' && notes.length > 0) {
    throw new CommandError(`all first members have to sign the first version. ${notes.join(' ')}`)
  }
  const missing = change.minimum - change.members.length
  if (minimum === undefined && missing > 0) {
    const advice = `add ${missing} more at the same time, or choose a smaller quorum with --minimum`
    throw new CommandError(`a quorum is ${change.minimum} signatures: ${advice}`)
  }
  return withMinimum({ change, notes }, minimum)
}

/** Removes members. @throws {CommandError} */
export function removeMembers(membership: Membership, names: readonly string[], minimum?: number): ChangeProposal {
  const current = currentOf(membership)
  const removed = new Set(names.map((name) => selectMember(name, current.members).signer))
  const members = current.members.filter(({ signer }) => !removed.has(signer))
  if (members.length === 0) throw new CommandError('a network needs at least one member')
  const change = { ...current, members }
  const safest = getMinSafeQuorum(members.length)
  if (minimum !== undefined || current.minimum !== members.length || safest === current.minimum) {
    return withMinimum({ change, notes: [] }, minimum)
  }
  const reason = `a price would need all ${members.length} members (to keep that: --minimum ${current.minimum})`
  const notes = [`The quorum becomes ${safest}: with ${current.minimum}, ${reason}.`]
  return { change: { ...change, minimum: safest }, notes }
}

/** Gives names to members. @param args - a member and its new name, in turn @throws {CommandError} */
export function renameMembers(membership: Membership, args: readonly string[]): ChangeProposal {
  const current = currentOf(membership)
  if (args.length % 2 !== 0) throw new CommandError('write a name after each member')
  const renamed = new Map<Address, NamedSigner>()
  for (let index = 0; index < args.length; index += 2) {
    const [who = '', name = ''] = args.slice(index, index + 2)
    const member = selectMember(who, current.members)
    renamed.set(member.signer, withName(member, name, membership))
  }
  const members = current.members.map((member) => renamed.get(member.signer) ?? member)
  requireDistinct(members)
  return { change: { ...current, members }, notes: [] }
}

/** Gives the place and the name of a member to another key. @throws {CommandError} */
export function replaceMember(membership: Membership, oldMember: string, successor: string): ChangeProposal {
  const current = currentOf(membership)
  const { signer, name } = selectMember(oldMember, current.members)
  const next = newMember(successor, membership)
  const members = current.members.map((member) =>
    member.signer === signer ? { signer: next.signer, name: name === '' ? next.name : name } : member,
  )
  requireDistinct(members)
  return { change: { ...current, members }, notes: strangerNote(next, membership) }
}

/** The constants and signers that a network has in variables, as its first version. @throws {CommandError} */
export function adoptConstants(membership: Membership, network: string): ChangeProposal {
  if (membership.network !== network)
    throw new CommandError(`this node belongs to ${membership.network}, not to ${network}`)
  if (membership.state === 'configured') return { change: currentOf(membership), notes: [] }
  throw new CommandError(`${network} is not configured by variables: its members can change it already`)
}

/** A proposed change by the first digits of its id; without them the only one. @throws {CommandError} */
export function selectPendingChange({ pending }: Membership, id: string | undefined): ChangeProposal {
  const found = pending.filter(
    (change) => id === undefined || (id.length >= 6 && change.id.startsWith(id.toLowerCase())),
  )
  const [only, ...others] = found
  if (only === undefined) throw new CommandError(`no such change is proposed: see gossip-price members`)
  if (others.length === 0) return { change: only.change, notes: [] }
  throw new CommandError(`name one of the proposed changes: ${found.map((change) => shortenId(change.id)).join(', ')}`)
}

/** Whether a text is an address, or the beginning of one. */
function isAddressPart(text: string): boolean {
  return /^0x[0-9a-f]*$/i.test(text)
}

function newMember(who: string, membership: Membership): NamedSigner {
  const { requests } = membership
  const address = parseAddress(who)
  if (address === undefined) return selectMember(who, requests, (each) => formatMemberWithStatus(each, membership))
  return { signer: address, name: requests.find(({ signer }) => signer === address)?.name ?? '' }
}

/** Names a member. @throws {CommandError} when somebody else asks to join by that name, who may be the one that is meant */
function withName({ signer, name: before }: NamedSigner, name: string, { requests }: Membership): NamedSigner {
  const key = name.toLowerCase()
  const other = requests.find((request) => request.signer !== signer && request.name.toLowerCase() === key)
  if (other === undefined || name === '' || key === before.toLowerCase()) return { signer, name }
  throw new CommandError(
    `${formatMember({ signer, name: before })} cannot get the name of another node that asks to join: ${formatMember(other)}. To add both, write names before addresses`,
  )
}

function strangerNote({ signer }: NamedSigner, { requests }: Membership): readonly string[] {
  if (requests.some((request) => request.signer === signer)) return []
  return [`${toChecksumAddress(signer)} has not asked to join: check that this address is right.`]
}

/** Finds who has an address that begins with `who`, or that name. @throws {CommandError} when it is not exactly one */
export function selectMember(
  who: string,
  among: readonly NamedSigner[],
  textOf: (member: NamedSigner) => string = formatMember,
): NamedSigner {
  const text = who.toLowerCase()
  const found = among.filter(({ signer, name }) =>
    isAddressPart(who) ? text.length >= 6 && signer.startsWith(text) : name.toLowerCase() === text,
  )
  const [only, ...others] = found
  if (only === undefined) {
    const expected = isAddressPart(who) ? 'an address of which that is the beginning' : 'that name'
    throw new CommandError(`nobody here has ${expected}: ${who} (see gossip-price members)`)
  }
  if (others.length === 0) return only
  throw new CommandError(`${who} can be any of these, so use the address:\n  ${found.map(textOf).join('\n  ')}`)
}

/** @throws {CommandError} when two members have one key or one name, or a name is not valid */
function requireDistinct(members: readonly NamedSigner[]): void {
  const signers = new Set<Address>()
  const names = new Set<string>()
  for (const member of members) {
    const { signer, name } = member
    const key = name.toLowerCase()
    if (signers.has(signer)) throw new CommandError(`${formatMember(member)} is a member already`)
    if (!isMemberName(name)) {
      throw new CommandError(
        `${formatMember(member)} needs a name of at most 40 visible characters: write it after the address`,
      )
    }
    if (name !== '' && names.has(key)) {
      throw new CommandError(`two members cannot have one name: write another one after ${toChecksumAddress(signer)}`)
    }
    signers.add(signer)
    names.add(key)
  }
}

/** Sets the quorum, or raises it where a dishonest signer could get two prices signed. @throws {CommandError} */
function withMinimum({ change, notes }: ChangeProposal, minimum: number | undefined): ChangeProposal {
  const size = change.members.length
  if (minimum !== undefined) {
    if (minimum > size) throw new CommandError(`a quorum of ${minimum} is more than the ${size} members`)
    return { change: { ...change, minimum }, notes }
  }
  const safest = getMinSafeQuorum(size)
  if (safest <= change.minimum && change.minimum <= size) return { change, notes }
  const reason =
    change.minimum > size
      ? `it cannot be larger than the number of members`
      : `${change.minimum} of ${size} would be unsafe`
  return { change: { ...change, minimum: safest }, notes: [...notes, `The quorum becomes ${safest}: ${reason}.`] }
}

/** Options as they are typed: those of pairs can be repeated, and have several with commas between them. */
export interface ConstantsFlags {
  readonly minimum?: number
  readonly addPair?: readonly string[]
  readonly removePair?: readonly string[]
  readonly source?: string
  readonly quietPeriod?: string
  readonly maxDeviation?: string
}

/** Changes constants of a network. @throws {ConfigError | CommandError} */
export function changeConstants(membership: Membership, flags: ConstantsFlags): ChangeProposal {
  const current = currentOf(membership)
  const { minimum = current.minimum, addPair, removePair, source, quietPeriod, maxDeviation } = flags
  const removed = read('--remove-pair', removePair?.join(','), VARIABLES.pairs) ?? []
  const unknown = removed.filter((pair) => !current.pairs.includes(pair))
  if (unknown.length > 0) throw new CommandError(`${membership.network} has no prices of ${unknown.join(', ')}`)
  const added = read('--add-pair', addPair?.join(','), VARIABLES.pairs) ?? []
  const pairs = [...current.pairs, ...added].filter((pair) => !removed.includes(pair))
  if (pairs.length === 0) throw new CommandError('a network needs a pair: add another one with --add-pair')
  const sources = read('--source', source, VARIABLES.source)
  const signed = sources === undefined ? current.source : toSignedSource(sources)
  const [wasExact, isExact] = [current.source, signed].map((each) => each === UNISWAP.source)
  if (isExact && (source ?? addPair) !== undefined) requireUniswap(pairs, membership.interval)
  // Nodes compute the same price from the chain, but never get the same one from an exchange.
  const usual = isExact && sources !== undefined ? '0' : wasExact && !isExact ? '1' : undefined
  const change = {
    ...current,
    pairs: [...new Set(pairs)],
    source: signed,
    quietPeriod: read('--quiet-period', quietPeriod, VARIABLES.quietPeriodMs) ?? current.quietPeriod,
    deviation: Number(read('--max-deviation', maxDeviation ?? usual, VARIABLES.maxDeviation) ?? current.deviation),
  }
  if ((change.source === SIMULATED_SOURCE) !== isSimulatedNetwork(membership.network)) {
    throw new CommandError(
      `${membership.network} cannot change between real and simulated prices: create another network`,
    )
  }
  // The founder names the members later.
  if (membership.state === 'founding' && current.members.length < minimum) {
    return { change: { ...change, minimum }, notes: [] }
  }
  return withMinimum({ change, notes: [] }, minimum)
}

/** @throws {ConfigError} unless these constants go with the source `uniswap-v3` */
function requireUniswap(pairs: readonly string[], intervalMs: number = Infinity): void {
  const others = pairs.filter((pair) => pair !== UNISWAP.pair).join(',')
  const advice = {
    pairs: `Add --add-pair ${UNISWAP.pair} --remove-pair ${others}`,
    intervalMs: 'Create another network',
  }
  const problems = findUniswapProblems({ pairs, intervalMs }).map(({ key, expected }) => {
    return { variable: key, place: 'this change', expected: `${expected}. ${advice[key]}` }
  })
  if (problems.length > 0) throw new ConfigError(problems)
}

function read<T>(name: `--${string}`, text: string | undefined, variable: Variable<T>): T | undefined {
  return text === undefined ? undefined : parseOption(name, text, variable)
}
