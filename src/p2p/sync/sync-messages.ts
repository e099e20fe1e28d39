import { ADDRESS_BYTES, type Address, bytesToAddress } from '../../protocol/address.ts'
import { type Hex, fromHex, toHex, writeHex } from '../../protocol/hex.ts'
import type { UtcDay, UtcDayHash, HistoryLeaf, HistoryRange } from '../../protocol/history.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { HEADER, readMessageVersion } from '../../core/gossip/header.ts'
import { MAX_SIGNATURES } from '../../protocol/network.ts'
import * as pb from '../../lib/protobuf.ts'

/** The version of the sync protocol that this node speaks. */
const SYNC_VERSION = 1
/** With the longest question and answer, bytes. */
export const SYNC_PROTOCOL = { name: '/gossip-price/sync/1', requestLimit: 4_096, responseLimit: 262_144 } as const
/** Statements that are asked for at a time. */
export const MAX_IDS_PER_REQUEST = 32
/** What one answer lists. */
export const MAX_PENDING_PER_PAGE = 128
export const MAX_DAYS_PER_PAGE = 1_024
export const MAX_LEAVES_PER_PAGE = 2_048
const LEAF_BYTES = 33

const hash = hexOf<Hex>(32)
const id = hexOf<StatementId>(32)
const mark = hexOf<Hex>(16)
const day = pb.uint32 as unknown as pb.FieldType<UtcDay>
const time = pb.converted(pb.uint64, { absent: 0, read: readTime, write: BigInt })
const more = pb.sparse(2, pb.bool)
const Range = pb.message<HistoryRange>({ fromDay: pb.field(1, day), untilMs: pb.field(2, time) })
const Ids = pb.message({ ids: pb.repeated(1, id, MAX_IDS_PER_REQUEST) })

/** What one node asks another; see docs/protocol.md. */
const QUESTIONS = {
  /** What is pending there, in one hash, and what is committed in `range`, in another. */
  summary: pb.optional(3, pb.message({ range: pb.optional(1, Range), mark: pb.optional(2, mark) })),
  /** The statements that are pending, those beyond `after`. */
  pending: pb.optional(4, pb.message({ after: pb.optional(1, id) })),
  /** Statements that are pending, with their signatures. */
  content: pb.optional(5, Ids),
  days: pb.optional(6, pb.message({ range: pb.field(1, Range) })),
  leaves: pb.optional(7, pb.message({ range: pb.field(1, Range), day: pb.field(2, day), after: pb.optional(3, id) })),
  /** Statements that are committed, with their signatures. */
  attestations: pb.optional(8, Ids),
}

/** A pending statement as peers compare it: by who signed it, as long as others may still sign. */
export interface PendingEntry {
  readonly id: StatementId
  /** Ascending; undefined once the set takes no more. */
  readonly signers: readonly Address[] | undefined
}

const Signers = joined(ADDRESS_BYTES, MAX_SIGNATURES, bytesToAddress, fromHex)
const Entry = pb.message({ id: pb.field(1, id), open: pb.sparse(2, pb.bool), signers: pb.optional(3, Signers) })
const Pending = pb.converted(Entry, {
  absent: { id: id.absent, signers: undefined },
  read: ({ open, signers = [], ...entry }): PendingEntry => ({ ...entry, signers: open ? signers : undefined }),
  write: (entry) => ({ ...entry, open: entry.signers !== undefined }),
})
const Refused = pb.converted(pb.string, { absent: { code: '' }, read: (code) => ({ code }), write: ({ code }) => code })
const Summary = pb.message({
  pending: pb.field(1, hash),
  /** Whether the mark in the question was found in the database of the answering node. */
  shared: pb.sparse(2, pb.bool),
  mark: pb.optional(3, mark),
  /** A range of history, and all of it in one hash: both, or neither. */
  range: pb.optional(4, Range),
  root: pb.optional(5, hash),
})
const Day = pb.message<UtcDayHash>({ day: pb.field(1, day), hash: pb.field(2, hash), leaves: pb.field(3, pb.uint32) })
const Leaves = joined(LEAF_BYTES, MAX_LEAVES_PER_PAGE, readLeaf, writeLeaf)

/** What a node is told when it asks. */
const ANSWERS = {
  /** Why there is no other answer; chosen by the answering node, so any text. */
  refused: pb.optional(3, Refused),
  summary: pb.optional(4, Summary),
  pending: pb.optional(5, pb.message({ entries: pb.repeated(1, Pending, MAX_PENDING_PER_PAGE), more })),
  /** Bytes of price messages. */
  statements: pb.optional(6, pb.message({ messages: pb.repeated(1, pb.bytes, MAX_IDS_PER_REQUEST) })),
  days: pb.optional(7, pb.message({ days: pb.repeated(1, Day, MAX_DAYS_PER_PAGE), more })),
  leaves: pb.optional(8, pb.message({ leaves: pb.field(1, Leaves), more })),
}

export type SyncRequest = OneOf<typeof QUESTIONS>
export type SyncResponse = OneOf<typeof ANSWERS>
export const { encode: encodeSyncRequest, decode: decodeSyncRequest } = codecOf(QUESTIONS)
export const { encode: encodeSyncResponse, decode: decodeSyncResponse } = codecOf(ANSWERS, isComplete)

function isComplete(answer: SyncResponse): boolean {
  if (answer.kind === 'pending') return answer.entries.every((entry) => entry.id !== id.absent)
  if (answer.kind === 'days') return answer.days.every((each) => each.hash !== hash.absent)
  if (answer.kind !== 'summary') return true
  return answer.pending !== hash.absent && (answer.range === undefined) === (answer.root === undefined)
}

/** The content of one of the fields, with the name of the field as its `kind`. */
type OneOf<Fields extends Record<keyof Fields, Pick<pb.Field<unknown>, 'absent'>>> = {
  [Kind in keyof Fields]: { readonly kind: Kind } & Readonly<NonNullable<Fields[Kind]['absent']>>
}[keyof Fields]

interface Codec<Content> {
  readonly encode: (content: Content, header: { readonly network: string }) => Uint8Array
  /**
   * Reads a message of a peer. It is not forwarded, so it may come in every encoding. Another network is no offence: a
   * bootstrap node may serve several.
   */
  readonly decode: (
    data: Uint8Array,
    expected: { readonly network: string },
  ) => Content | 'malformed' | 'version' | 'wrong-network' | 'unknown-kind'
}

/** For messages that have the header and one of `fields`; of several, the first one counts. */
function codecOf<Fields extends Record<keyof Fields, Pick<pb.Field<unknown>, 'absent'>>>(
  fields: Fields,
  isValid: (content: OneOf<Fields>) => boolean = () => true,
): Codec<OneOf<Fields>> {
  const Message = pb.message({ ...HEADER, ...(fields as object) })
  return {
    encode: (content, { network }) => Message.encode({ version: SYNC_VERSION, network, [content.kind]: content }),
    decode(data, expected) {
      try {
        if (readMessageVersion(data) !== SYNC_VERSION) return 'version'
        const { version: _, network, ...parts } = Message.decodeLeniently(data).message
        const [kind, part] = Object.entries<object>(parts).find(([, value]) => value !== undefined) ?? []
        const content = part && ({ kind, ...part } as OneOf<Fields>)
        if (content !== undefined && !isValid(content)) return 'malformed'
        return network === expected.network ? (content ?? 'unknown-kind') : 'wrong-network'
      } catch (error) {
        if (error instanceof pb.MalformedMessageError) return 'malformed'
        throw error
      }
    },
  }
}

function readTime(value: bigint): number {
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) throw new RangeError('a time beyond all clocks')
  return Number(value)
}

function readLeaf(leaf: Uint8Array): HistoryLeaf {
  const disputed = leaf.at(-1) === 1
  if (!disputed && leaf.at(-1) !== 0) throw new RangeError('neither plain nor disputed')
  return { id: toHex(leaf.subarray(0, -1)) as StatementId, disputed }
}

function writeLeaf({ id: text, disputed }: HistoryLeaf): Uint8Array {
  const leaf = new Uint8Array(LEAF_BYTES)
  writeHex(text, leaf, 0, LEAF_BYTES - 1)
  leaf[LEAF_BYTES - 1] = disputed ? 1 : 0
  return leaf
}

/** Exactly so many bytes, as hexadecimal text; `0x` when the field is absent. */
function hexOf<T extends Hex>(length: number): pb.FieldType<T> {
  const read = (content: Uint8Array): T => {
    if (content.length !== length) throw new RangeError(`${content.length} bytes where there should be ${length}`)
    return toHex(content) as T
  }
  return pb.converted(pb.bytes, { absent: '0x' as T, read, write: fromHex })
}

/** Values of `size` bytes each, one after another. */
function joined<T>(
  size: number,
  limit: number,
  read: (part: Uint8Array) => T,
  write: (value: T) => Uint8Array,
): pb.FieldType<readonly T[]> {
  const readAll = (content: Uint8Array): readonly T[] => {
    const count = content.length / size
    if (!Number.isInteger(count) || count > limit) throw new RangeError(`not 0 to ${limit} times ${size} bytes`)
    return Array.from({ length: count }, (_, index) => read(content.subarray(index * size, (index + 1) * size)))
  }
  return pb.converted(pb.bytes, { absent: [], read: readAll, write: (values) => Buffer.concat(values.map(write)) })
}
