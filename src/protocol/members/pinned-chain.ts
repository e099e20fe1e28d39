import { getOrInsert } from '../../lib/memoize.ts'
import { isErr } from '../../lib/result.ts'
import type { Address } from '../address.ts'
import { type NetworkConstants, formatSignerLabel } from '../network.ts'
import {
  type NetworkVersion,
  type VersionId,
  NO_VERSION,
  createConfiguredVersion,
  findMemberName,
  getVersionId,
} from './network-version.ts'
import type { Curve } from '../signature.ts'
import {
  type SignedVersion,
  type VersionChain,
  findContradiction,
  getElectors,
  selectPreferredChain,
  validateSuccessor,
} from './version-chain.ts'
import { type SignedVersionJson, parseSignedVersion, parseNetworkVersion, toSignedVersionJson } from './version-json.ts'

/** Why no versions are trusted. */
export interface ChainError {
  /** What is wrong, and what to do. */
  readonly error: string
  /** Two versions that follow the same one, and contradict each other. */
  readonly rivals?: readonly Rival[]
}

interface Rival {
  readonly id: VersionId
  /** The members that have signed it, with their names. */
  readonly signedBy: string
}

const ADVICE =
  'former members can sign a second one. Pin a newer version, whose hash you get from somebody whom you trust'

/** A version as its suppliers have it: some copies may lack signatures. */
interface Supplied {
  readonly version: NetworkVersion
  readonly copies: unknown[]
}

/**
 * The versions of a network that are trusted because one of them is pinned. Whoever supplies them can add others, which are
 * ignored, and leave out newer ones, but cannot change what the members decided.
 *
 * Former members can sign a second version in the place of one, and nothing in it says which is true. Then none is trusted,
 * unless `known` decides.
 *
 * @param items - signed versions as JSON, in any order
 * @param known - what this function returned earlier for the same pin: versions that contradict it are ignored
 * @returns why there is none, when the pinned version or one before it is missing, or when versions contradict each other;
 *   otherwise a chain without the signatures of versions up to the pinned one
 */
export function buildPinnedChain(
  curve: Curve,
  items: readonly unknown[],
  pin: VersionId,
  known: VersionChain = [],
): VersionChain | ChainError {
  const supplied = byId([...known.map(toSignedVersionJson), ...items])
  // Earlier versions follow from the pinned one by their hashes: their signatures, each of which takes a millisecond or
  // two in a browser, make no difference.
  const start: SignedVersion[] = []
  for (let id = pin, next = supplied.get(id); next !== undefined; id = next.version.parent, next = supplied.get(id)) {
    start.unshift({ id, version: next.version, signatures: new Map() })
  }
  const [first] = start
  if (first === undefined) return { error: 'the pinned version is not among them' }
  if (first.version.parent !== NO_VERSION) return { error: 'a version before the pinned one is missing' }
  return longestChain(curve, supplied, { start, known })
}

/** The same for a network that variables configured at first: its versions that follow from these constants. */
export function buildConfiguredChain(
  curve: Curve,
  items: readonly unknown[],
  constants: NetworkConstants,
  known: VersionChain = [],
): VersionChain | ChainError {
  const root = { id: NO_VERSION, version: createConfiguredVersion(constants), signatures: new Map() }
  const supplied = byId([...known.map(toSignedVersionJson), ...items])
  const chain = longestChain(curve, supplied, { start: [root], known: [root, ...known] })
  return isErr(chain) ? chain : chain.slice(1)
}

function byId(items: readonly unknown[]): ReadonlyMap<VersionId, Supplied> {
  const supplied = new Map<VersionId, Supplied>()
  for (const json of items) {
    const version = parseNetworkVersion((json as Partial<SignedVersionJson> | null)?.version)
    if (isErr(version)) continue
    getOrInsert(supplied, getVersionId(version), () => ({ version, copies: [] })).copies.push(json)
  }
  return supplied
}

function longestChain(
  curve: Curve,
  supplied: ReadonlyMap<VersionId, Supplied>,
  { start, known }: { readonly start: VersionChain; readonly known: VersionChain },
): VersionChain | ChainError {
  const followerOf = (parent: SignedVersion, { copies }: Supplied): SignedVersion | undefined => {
    for (const json of copies) {
      const next = parseSignedVersion(curve, json, getElectors(parent.version))
      if (!isErr(next) && validateSuccessor(parent.version, next) === undefined) return next
    }
    return undefined
  }
  const chainsFrom = (chain: VersionChain): readonly VersionChain[] => {
    const last = chain.at(-1) as SignedVersion
    const followers = [...supplied.values()]
      .filter(({ version }) => version.parent === last.id)
      .flatMap((next) => followerOf(last, next) ?? [])
    return followers.length === 0 ? [chain] : followers.flatMap((next) => chainsFrom([...chain, next]))
  }
  let best = start
  for (const chain of chainsFrom(start)) {
    if (findContradiction(known, chain) !== undefined) continue
    const place = findContradiction(best, chain)
    if (place !== undefined) return contradiction(best, chain, place)
    best = selectPreferredChain(best, chain) ?? best
  }
  return best
}

/** @param place - of the first versions that contradict each other */
function contradiction(one: VersionChain, other: VersionChain, place: number): ChainError {
  const [parent, ...versions] = [one[place - 1], one[place], other[place]] as [SignedVersion, ...SignedVersion[]]
  const nameOf = (signer: Address): string | undefined => findMemberName(parent.version, signer)
  const rivals = versions.map(({ id, signatures }) => {
    const signers = getElectors(parent.version).filter((elector) => signatures.has(elector))
    return { id, signedBy: signers.map((signer) => formatSignerLabel({ getSignerName: nameOf }, signer)).join(', ') }
  })
  const described = rivals.map(({ id, signedBy }) => `${id}, signed by ${signedBy}`)
  return { error: `two versions of the network contradict each other: ${described.join('; and ')}: ${ADVICE}`, rivals }
}

/** What is wrong with the versions of one supplier, if those of all contradict each other; undefined if nothing is. */
export function describeDissent(items: readonly unknown[], { error, rivals = [] }: ChainError): string | undefined {
  const supplied = byId(items)
  const [own, ...others] = rivals.filter(({ id }) => supplied.has(id))
  if (own === undefined || others.length > 0) return own && error
  return `it has version ${own.id} of the network, signed by ${own.signedBy}, and other nodes contradict it: ${ADVICE}`
}
