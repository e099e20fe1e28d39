/** Verifies the data blocks of a file that has a format number. Writers and the checker both use it. */
import { InvalidDataError } from '../lib/errors.ts'
import { isKnownTimeZone, parseTime } from '../lib/time.ts'
import { tryParseJson } from '../lib/text.ts'
import type { PriceDayProof } from '../protocol/days/day-proof.ts'
import { parsePrice } from '../protocol/price.ts'
import { type SeveralPrices, type SinglePrice, getNetwork } from '../protocol/proofs/file-prices.ts'
import type { ListProof, PriceList, PriceFields } from '../protocol/proofs/price-list.ts'
import { type ClosesProof, verifyClosesProof } from '../protocol/proofs/verify-daily-closes.ts'
import { type MomentsProof, verifyMomentsProof } from '../protocol/proofs/verify-moments.ts'
import { verifySignedPrice } from '../protocol/proofs/verify-price.ts'
import type { ListedSignature } from '../protocol/statement.ts'
import type { BlockId, DataBlocks } from './data-blocks.ts'
import { type MemberList, verifyMemberList } from './member-list.ts'

export const FILE_KINDS = ['price', 'closes', 'moments'] as const

/** The block `file-info`. Nobody signs it. */
export interface FileInfo {
  readonly format: number
  readonly kind: (typeof FILE_KINDS)[number]
  /** Only in receipts. */
  readonly disputed?: boolean
  /** Only in files with several prices, in milliseconds since the Unix epoch. */
  readonly createdAt?: number
}

/** The block `price-proof`. */
export interface PriceProof extends PriceFields {
  readonly id: string
  readonly network: string
  readonly pair: string
  readonly signatures: readonly ListedSignature[]
}

type VerifiedProof =
  | (SinglePrice & { readonly proof: PriceProof })
  | (SeveralPrices & { readonly kind: 'closes'; readonly proof: ClosesProof })
  | (SeveralPrices & { readonly kind: 'moments'; readonly proof: MomentsProof })

export type FileData = VerifiedProof & { readonly info: FileInfo; readonly memberList: MemberList }

/** A file lists a signature that is not valid, even though its other signatures may be enough. */
export class InvalidSignatureError extends InvalidDataError {}

const LATEST_TIME_MS = Date.UTC(9999, 0)

/** @throws {InvalidDataError} if the block is malformed */
export function readFileInfo(blocks: DataBlocks): FileInfo {
  const info = parseBlock(blocks, 'file-info') as FileInfo | null
  if (info === null || !Number.isSafeInteger(info.format) || info.format < 1) {
    throw new InvalidDataError('its format number is malformed')
  }
  const hasValidFlag = info.disputed === undefined || typeof info.disputed === 'boolean'
  const hasValidTime = info.createdAt === undefined || isTime(info.createdAt)
  if (!hasValidFlag || !hasValidTime) throw new InvalidDataError('its data block "file-info" is malformed')
  return info
}

/**
 * Verifies all signatures and hashes, and that the unsigned inputs can't carry arbitrary text to the page.
 *
 * @throws {InvalidDataError} if the data was changed or is corrupt
 */
export function verifyFileData(blocks: DataBlocks): FileData {
  try {
    const info = readFileInfo(blocks)
    const verified = verifyProof(info.kind, blocks)
    const proofBlocks = (['price-proof', 'closes', 'moments'] as const).filter((id) => blocks.has(id))
    if (proofBlocks.length > 1) throw new InvalidDataError('it contains more than one proof')
    const versions = blocks.has('versions') ? parseBlock(blocks, 'versions') : []
    return { ...verified, info, memberList: verifyMemberList(versions, getNetwork(verified)) }
  } catch (error) {
    // Untrusted JSON of the wrong shape makes the verifiers fail with a TypeError.
    throw error instanceof TypeError ? new InvalidDataError('its data is malformed', { cause: error }) : error
  }
}

function verifyProof(kind: FileInfo['kind'], blocks: DataBlocks): VerifiedProof {
  if (kind === 'price') return verifyReceipt(blocks)
  if (kind === 'closes') {
    const proof = parseBlock(blocks, kind) as ClosesProof
    const list = verifyClosesProof(proof)
    requireAllValidInList(proof, list, (index) => proof.days[index]?.signatures)
    return { kind, proof, list }
  }
  if (kind === 'moments') {
    const proof = parseBlock(blocks, kind) as MomentsProof
    validateLocalTimes(proof)
    const list = verifyMomentsProof(proof)
    requireAllValidInList(proof, list, (index) => proof.moments[index]?.signedPrice?.signatures)
    return { kind, proof, list }
  }
  throw new InvalidDataError('its data block "file-info" is malformed')
}

function verifyReceipt(blocks: DataBlocks): VerifiedProof {
  const proof = parseBlock(blocks, 'price-proof') as PriceProof
  const signedDay = blocks.has('signed-day') ? (parseBlock(blocks, 'signed-day') as PriceDayProof) : undefined
  const { id, signatures, ...statement } = proof
  const price = verifySignedPrice({
    id,
    statement: { ...statement, price: parsePrice(statement.price) },
    signatures,
    signedDay,
  })
  // The page lists these signers, so it isn't enough that some of the signatures are valid.
  if (signatures.length === 0) throw new InvalidDataError('its price has no signatures')
  requireAllValid(signatures, price.signers)
  if (signedDay !== undefined) requireAllValid(signedDay.signed.signatures, [...(price.record?.signers ?? [])])
  return { kind: 'price', proof, price }
}

/** @param getSignatures - returns the signatures of an entry's price, which it has only if no record proves it */
function requireAllValidInList(
  { signed }: ListProof,
  { prices }: PriceList,
  getSignatures: (index: number) => readonly ListedSignature[] | undefined,
): void {
  const records = prices.flatMap(({ provenBy }) => provenBy)
  const signersByDay = new Map(records.map(({ signedDay, signers }) => [signedDay, signers]))
  for (const { record, signatures } of signed) {
    const signers = signersByDay.get(record.day)
    if (signers !== undefined) requireAllValid(signatures, [...signers])
  }
  for (const [index, entry] of prices.entries()) {
    requireAllValid(getSignatures(index) ?? [], entry.prices[0]?.signers ?? [])
  }
}

function requireAllValid(signatures: readonly ListedSignature[], validSigners: readonly string[]): void {
  // Valid signers keep the order of the list, so this also rejects a second entry for the same signer.
  const index = signatures.findIndex(({ signer }, position) => signer !== validSigners[position])
  if (index >= 0) throw new InvalidSignatureError('one of its signatures is invalid')
}

function validateLocalTimes({ timeZone, offsets = [], moments }: MomentsProof): void {
  if (typeof timeZone !== 'string' || !/^[\w+:/-]+$/.test(timeZone) || !isKnownTimeZone(timeZone)) {
    throw new InvalidDataError('its time zone is unknown')
  }
  const areAscending = offsets.every(
    ({ from, offset }, index) =>
      isTime(from) && Number.isSafeInteger(offset) && from > (offsets[index - 1]?.from ?? -1),
  )
  if (!areAscending || (offsets.length === 0 && timeZone !== 'UTC')) {
    throw new InvalidDataError('its UTC offsets are missing or malformed')
  }
  if (moments.length === 0) throw new InvalidDataError('it has no prices')
  if (moments.some((entry) => 'day' in entry && parseTime(entry.day) === undefined)) {
    throw new InvalidDataError('one of its dates does not exist')
  }
}

function isTime(ms: number): boolean {
  return Number.isSafeInteger(ms) && ms >= 0 && ms < LATEST_TIME_MS
}

function parseBlock(blocks: DataBlocks, id: BlockId): unknown {
  const json = tryParseJson(blocks.get(id) ?? '')
  if (json === undefined) throw new InvalidDataError(`its data block "${id}" is missing or malformed`)
  return json
}
