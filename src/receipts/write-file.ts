/** Creates receipts, files of daily closes and proofs of payments in the current format. */
import { isInvalidData } from '../lib/errors.ts'
import type { PriceDayProof, SignedRecord } from '../protocol/days/day-proof.ts'
import { computeRecordId } from '../protocol/days/day-record.ts'
import { collectValidSignatures } from '../protocol/members/version-json.ts'
import { formatPrice } from '../protocol/price.ts'
import type { ClosesProof } from '../protocol/proofs/verify-daily-closes.ts'
import type { MomentsProof } from '../protocol/proofs/verify-moments.ts'
import { recoverAddress } from '../protocol/recover-address.ts'
import { type Attestation, type PriceStatement, listSignatures } from '../protocol/statement.ts'
import { type BlockId, createEmptyBlocks, insertBlocks, serializeBlocks } from './data-blocks.ts'
import { type FileInfo, type PriceProof, InvalidSignatureError, verifyFileData } from './file-data.ts'
import { CURRENT_FORMAT, renderFile } from './formats.ts'

/** A file was not created because it would not pass verification. */
export class InvalidProofError extends Error {
  override readonly name = 'InvalidProofError'
}

interface FileOptions {
  /** The network's signed versions, in the format of `/v1/network/versions`. They supply the signers' names. */
  readonly versions?: readonly unknown[] | undefined
}

interface ReceiptOptions extends FileOptions {
  readonly disputed: boolean
  /** Undefined until the price's day has been signed. */
  readonly signedDay?: PriceDayProof | undefined
}

interface ListOptions extends FileOptions {
  readonly nowMs: number
}

/** Returns, for example, `eth-usd-2026-12-20T10-10Z.html`. */
export function formatReceiptName({ pair, observedAt }: PriceStatement): string {
  return `${pair.toLowerCase()}-${new Date(observedAt).toISOString().slice(0, 16).replace(':', '-')}Z.html`
}

/** @throws {InvalidProofError} */
export function createReceipt({ id, statement, signatures }: Attestation, options: ReceiptOptions): string {
  const { network, pair, round, observedAt, source, proposer } = statement
  const price = formatPrice(statement.price)
  const signed = { id, network, pair, price, round, observedAt, source, proposer }
  const proof: PriceProof = { ...signed, signatures: listSignatures(signatures) }
  const proofs = { 'price-proof': proof, 'signed-day': options.signedDay }
  return createFile({ kind: 'price', disputed: options.disputed }, proofs, options).join('')
}

/** @throws {InvalidProofError} */
export function createClosesPage(proof: ClosesProof, options: ListOptions): string {
  return createFile({ kind: 'closes', createdAt: Math.floor(options.nowMs) }, { closes: proof }, options).join('')
}

/** @throws {InvalidProofError} */
export function createMomentsPage(proof: MomentsProof, options: ListOptions): string {
  return createMomentsPageParts(proof, options).join('')
}

/**
 * Returns the page in consecutive parts. Writing them one by one saves two copies of a proof that can have many megabytes.
 *
 * @throws {InvalidProofError}
 */
export function createMomentsPageParts(proof: MomentsProof, options: ListOptions): readonly string[] {
  const info = { kind: 'moments', createdAt: Math.floor(options.nowMs) } as const
  try {
    return createFile(info, { moments: proof }, options)
  } catch (error) {
    if (!(error instanceof InvalidProofError && error.cause instanceof InvalidSignatureError)) throw error
    // The client stops verifying a record once enough signers have signed it, so a dishonest node can append invalid
    // signatures. Dropping them only after a failure saves verifying every signature twice.
    const signed = proof.signed.map((record) => dropInvalidSignatures(record, proof.network))
    return createFile(info, { moments: { ...proof, signed } }, options)
  }
}

function dropInvalidSignatures({ record, signatures }: SignedRecord, network: string): SignedRecord {
  const valid = collectValidSignatures({ recover: recoverAddress }, computeRecordId({ ...record, network }), signatures)
  return { record, signatures: listSignatures(valid) }
}

/**
 * Checks its own output with the checker's steps, but verifies the signatures only once: the page is rendered from the
 * serialized and verified blocks, so the checker renders an identical page if it finds the same blocks in the output.
 * The template gets empty blocks, which are filled afterwards, because it would copy their text several times.
 */
function createFile(
  info: Omit<FileInfo, 'format'>,
  proofs: Partial<Record<BlockId, unknown>>,
  { versions = [] }: FileOptions,
): readonly string[] {
  const blocks = serializeBlocks({
    'file-info': { format: CURRENT_FORMAT, ...info },
    ...proofs,
    versions: versions.length === 0 ? undefined : versions,
  })
  try {
    return insertBlocks(renderFile(verifyFileData(blocks), createEmptyBlocks(blocks)), blocks)
  } catch (cause) {
    if (!isInvalidData(cause)) throw cause
    const advice = 'Run "gossip-price verify" to check the database that the prices came from'
    throw new InvalidProofError(`the file would not pass verification: ${cause.message}. ${advice}`, { cause })
  }
}
