/**
 * Creates receipts, files of daily closes and proofs of payments in the current format. Each of the `create` functions throws a
 * {@link ProofFileError} instead of returning a file that would not pass verification.
 */
import { InvalidDataError, isInvalidData } from '../../lib/errors.ts'
import type { PriceDayProof, SignedRecord } from '../../protocol/days/day-proof.ts'
import { computeRecordId } from '../../protocol/days/day-record.ts'
import { collectValidSignatures } from '../../protocol/members/version-json.ts'
import { formatPrice } from '../../protocol/price.ts'
import type { ClosesProof } from '../../protocol/proofs/verify-daily-closes.ts'
import type { MomentsProof } from '../../protocol/proofs/verify-moments.ts'
import { verificationCurve } from '../../protocol/recover-address.ts'
import { type Attestation, type PriceStatement, listSignatures } from '../../protocol/statement.ts'
import { type BlockId, createEmptyBlocks, insertBlocks, serializeBlocks } from './data-blocks.ts'
import { type FileInfo, INVALID_SIGNATURE_CODE, type PriceProof, verifyFileData } from './file-data.ts'
import { CURRENT_FORMAT, renderFile } from './formats.ts'
import { ProofFileError } from './proof-file-error.ts'

interface FileOptions {
  /** The network's signed versions, in the format of `/v1/network/versions`. They provide the signers' names. */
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

/** Returns the file name for a receipt, for example `eth-usd-2026-12-20T10-10Z.html`. */
export function formatReceiptName({ pair, observedAt }: PriceStatement): string {
  const dateAndMinute = new Date(observedAt).toISOString().slice(0, 16)
  return `${pair.toLowerCase()}-${dateAndMinute.replace(':', '-')}Z.html`
}

/** Creates a receipt: an HTML page that displays one price and contains its proof. */
export function createReceipt({ id, statement, signatures }: Attestation, options: ReceiptOptions): string {
  const { network, pair, price, round, observedAt, source, proposer } = statement
  const proof: PriceProof = {
    id,
    network,
    pair,
    price: formatPrice(price),
    round,
    observedAt,
    source,
    proposer,
    signatures: listSignatures(signatures),
  }
  const proofBlocks = { 'price-proof': proof, 'signed-day': options.signedDay }
  return createFile({ kind: 'price', disputed: options.disputed }, proofBlocks, options).join('')
}

/** Creates a file of daily closes. */
export function createClosesPage(proof: ClosesProof, options: ListOptions): string {
  return createFile({ kind: 'closes', createdAt: Math.floor(options.nowMs) }, { closes: proof }, options).join('')
}

/** Creates a proof of payments. */
export function createMomentsPage(proof: MomentsProof, options: ListOptions): string {
  return createMomentsPageParts(proof, options).join('')
}

/** Like {@link createMomentsPage}, but returns chunks. Writing them one by one avoids copying a proof of many megabytes. */
export function createMomentsPageParts(proof: MomentsProof, options: ListOptions): readonly string[] {
  const info = { kind: 'moments', createdAt: Math.floor(options.nowMs) } as const
  try {
    return createFile(info, { moments: proof }, options)
  } catch (error) {
    if (!isCausedByInvalidSignature(error)) throw error
    // The client that fetched the records stops verifying signatures once it has enough, so a dishonest node can append invalid
    // ones unnoticed. They are dropped only after a failure, to avoid verifying every signature twice in the normal case.
    const signed = proof.signed.map((record) => dropInvalidSignatures(record, proof.network))
    return createFile(info, { moments: { ...proof, signed } }, options)
  }
}

function isCausedByInvalidSignature(error: unknown): boolean {
  if (!(error instanceof ProofFileError)) return false
  return error.cause instanceof InvalidDataError && error.cause.code === INVALID_SIGNATURE_CODE
}

function dropInvalidSignatures({ record, signatures }: SignedRecord, network: string): SignedRecord {
  const recordId = computeRecordId({ ...record, network })
  const validSignatures = collectValidSignatures(verificationCurve, recordId, signatures)
  return { record, signatures: listSignatures(validSignatures) }
}

/**
 * Renders a file as a list of chunks, and makes sure that it would pass `checkFile`.
 *
 * Calling `checkFile` would verify every signature a second time. Instead, this verifies the serialized data blocks and renders
 * the page from them. As long as the same blocks can be read back from the output, `checkFile` will render an identical page.
 */
function createFile(
  info: Omit<FileInfo, 'format'>,
  proofBlocks: Partial<Record<BlockId, unknown>>,
  { versions = [] }: FileOptions,
): readonly string[] {
  const blocks = serializeBlocks({
    'file-info': { format: CURRENT_FORMAT, ...info },
    ...proofBlocks,
    versions: versions.length === 0 ? undefined : versions,
  })

  try {
    const data = verifyFileData(blocks)
    // The blocks are inserted after rendering, because the template would copy their text several times.
    const pageWithEmptyBlocks = renderFile(data, createEmptyBlocks(blocks))
    return insertBlocks(pageWithEmptyBlocks, blocks)
  } catch (cause) {
    if (!isInvalidData(cause)) throw cause
    const advice = 'Run "gossip-price verify" to check the database that the prices came from'
    const message = `the file would not pass verification: ${cause.message}. ${advice}`
    throw new ProofFileError('would-be-invalid', message, { cause })
  }
}
