import { groupBy } from '../lib/group-by.ts'
import { type Address, parseAddress } from './address.ts'
import type { Round } from './statement.ts'

/** One allowed signer, and the rounds in which it is allowed. */
export interface SignerEntry {
  readonly address: Address
  /** First round in which it may sign; undefined: since ever. */
  readonly fromRound: Round | undefined
  /** Last round in which it may sign; undefined: for ever. */
  readonly toRound: Round | undefined
}

/** Whose signatures count. */
export interface SignerSet {
  /** True when nobody is named: then every key may sign. */
  readonly open: boolean
  readonly entries: readonly SignerEntry[]
  allows(address: Address, round: Round): boolean
  /** How many may sign in a round; Infinity in an open network. */
  getSizeAt(round: Round): number
  /** Who may sign in a round, each once; empty in an open network. */
  getSignersAt(round: Round): readonly Address[]
}

/** The set of `entries`; an open one when there are none. */
export function createSignerSet(entries: readonly SignerEntry[]): SignerSet {
  const open = entries.length === 0
  const byAddress = groupBy(entries, ({ address }) => address)
  let latest: { readonly round: Round; readonly signers: readonly Address[] } | undefined
  const signersAt = (round: Round): readonly Address[] => {
    if (latest?.round === round) return latest.signers
    const covering = [...byAddress].filter(([, own]) => own.some((entry) => coversRound(entry, round)))
    latest = { round, signers: covering.map(([address]) => address) }
    return latest.signers
  }
  return {
    open,
    entries,
    allows: (address, round) => open || (byAddress.get(address)?.some((entry) => coversRound(entry, round)) ?? false),
    getSizeAt: (round) => (open ? Infinity : signersAt(round).length),
    getSignersAt: signersAt,
  }
}

/** The set from the texts that a node reports, in order of address; invalid ones are ignored. @param signers - null: open */
export function parseReportedSigners(signers: readonly string[] | null): SignerSet {
  const entries = (signers ?? []).toSorted().map(parseSignerEntry)
  return createSignerSet(entries.filter((entry) => 'address' in entry))
}

/** The most signers that are allowed in any one round from `first` on; Infinity in an open network. */
export function getMaxSignerCount(signers: SignerSet, first = 0): number {
  if (signers.open) return Infinity
  const present = signers.entries.filter(({ toRound = Infinity }) => toRound >= first)
  const changes = present.flatMap(({ address, fromRound = 0, toRound = Infinity }) => [
    { address, round: fromRound, by: 1 },
    { address, round: toRound + 1, by: -1 },
  ])
  const ranges = new Map<Address, number>()
  let largest = 0
  for (const { address, by } of changes.toSorted((a, b) => a.round - b.round || a.by - b.by)) {
    const left = (ranges.get(address) ?? 0) + by
    if (left === 0) ranges.delete(address)
    else ranges.set(address, left)
    largest = Math.max(largest, ranges.size)
  }
  return largest
}

/**
 * Whether two statements of one slot could both reach quorum, although every honest signer signs one: two quorums then
 * share a single signer, the proposer, who need not be honest.
 */
export function isDisputePossible(minimumSigners: number, size: number): boolean {
  return 2 * minimumSigners <= size + 1
}

const ENTRY = /^([^@]*)(?:@(\d{0,15})-(\d{0,15}))?$/

/**
 * Reads `ADDRESS` or `ADDRESS@FROM-TO`; both rounds belong to the range, and either may be left out.
 *
 * @returns the entry, or what is expected in place of `text`
 */
export function parseSignerEntry(text: string): SignerEntry | { readonly expected: string } {
  const match = ENTRY.exec(text)
  const address = parseAddress(match?.[1] ?? text)
  if (match === null) return { expected: 'ADDRESS or ADDRESS@FROM-TO, FROM and TO being rounds' }
  if (address === undefined) return { expected: addressFault(match[1] ?? '') }
  const fromRound = parseRound(match[2])
  const toRound = parseRound(match[3])
  if (text.includes('@') && fromRound === undefined && toRound === undefined) {
    return { expected: 'a round on at least one side of the hyphen' }
  }
  if ((fromRound ?? 0) > (toRound ?? Infinity)) return { expected: 'FROM not to be after TO' }
  return { address, fromRound, toRound }
}

/** The text that {@link parseSignerEntry} reads as `entry`. */
export function formatSignerEntry({ address, fromRound, toRound }: SignerEntry): string {
  return fromRound === undefined && toRound === undefined ? address : `${address}@${fromRound ?? ''}-${toRound ?? ''}`
}

/** Whether two entries name one address for a round that both cover. */
export function entriesOverlap(a: SignerEntry, b: SignerEntry): boolean {
  return (
    a.address === b.address &&
    (a.fromRound ?? 0) <= (b.toRound ?? Infinity) &&
    (b.fromRound ?? 0) <= (a.toRound ?? Infinity)
  )
}

/** Those of `entries` that {@link entriesOverlap} with one before them. Without them, no two overlap. */
export function findOverlappingEntries(entries: readonly SignerEntry[]): ReadonlySet<SignerEntry> {
  const found = new Set<SignerEntry>()
  const placed = entries.map((entry, place) => ({ entry, place }))
  for (const own of Map.groupBy(placed, ({ entry }) => entry.address).values()) {
    own.sort((a, b) => (a.entry.fromRound ?? 0) - (b.entry.fromRound ?? 0))
    own.reduce((last, next) => {
      if (!entriesOverlap(last.entry, next.entry)) return next
      const [kept, other] = last.place < next.place ? [last, next] : [next, last]
      found.add(other.entry)
      return kept
    })
  }
  return found
}

function coversRound({ fromRound, toRound }: SignerEntry, round: Round): boolean {
  return round >= (fromRound ?? 0) && round <= (toRound ?? Infinity)
}

function parseRound(digits: string | undefined): Round | undefined {
  return digits === undefined || digits === '' ? undefined : (Number(digits) as Round)
}

function addressFault(text: string): string {
  return /^0x[0-9a-fA-F]{40}$/.test(text)
    ? 'an address whose capital letters are a correct EIP-55 checksum, or no capitals (a digit is mistyped)'
    : 'an address: 0x and 40 hexadecimal digits'
}
