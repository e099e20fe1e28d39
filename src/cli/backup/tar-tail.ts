// What a file contains after the end of its tar: padding, another tar, redirected messages, or the rest of a damaged tar.

import { BackupError, USE_ANOTHER_BACKUP } from './backup-error.ts'

export const BLOCK_SIZE = 512
const ZERO_BLOCK = Buffer.alloc(BLOCK_SIZE)
/** Every header has this text at this offset. */
const MAGIC = 'ustar'
const MAGIC_OFFSET = 257

export function isTarHeader(block: Buffer): boolean {
  return block.toString('latin1', MAGIC_OFFSET, MAGIC_OFFSET + MAGIC.length) === MAGIC
}

/** Describes what follows the first block of zeros. The parser stops at that block, although it may be an erased header. */
export class TarTail {
  #partialBlock = Buffer.alloc(0)
  #blockCount = 0
  #hasDataBlock = false
  #mayBeRestOfTar = false
  #nextPath: string | undefined

  /** The end marker consists of two blocks of zeros. */
  get completesEndMarker(): boolean {
    return this.#blockCount > 0
  }

  get hasOtherData(): boolean {
    return this.#hasDataBlock || this.#partialBlock.some((byte) => byte !== 0)
  }

  get mayBeRestOfTar(): boolean {
    return this.#mayBeRestOfTar
  }

  /** The path in the first block of data after the end marker, if that is a header. */
  get nextPath(): string | undefined {
    return this.#nextPath
  }

  add(chunk: Buffer): void {
    const data = Buffer.concat([this.#partialBlock, chunk])
    const partialStart = data.length - (data.length % BLOCK_SIZE)
    for (let start = 0; start < partialStart; start += BLOCK_SIZE) {
      this.#addBlock(data.subarray(start, start + BLOCK_SIZE))
    }
    this.#partialBlock = data.subarray(partialStart)
  }

  #addBlock(block: Buffer): void {
    const isZero = block.equals(ZERO_BLOCK)
    const breaksEndMarker = !isZero && this.#blockCount === 0
    const isHeader = isTarHeader(block)
    const isLaterEndMarker = isZero && this.#hasDataBlock
    const startsNextTar = isHeader && !breaksEndMarker && !this.#hasDataBlock
    if (startsNextTar) this.#nextPath = block.toString('utf8', 0, block.indexOf(0))
    this.#mayBeRestOfTar ||= breaksEndMarker || isHeader || isLaterEndMarker
    this.#blockCount++
    this.#hasDataBlock ||= !isZero
  }
}

/**
 * Warns about data after the end of a tar.
 *
 * @param options.hasChecksums - whether checksums will show if files are missing
 * @throws {BackupError} if there are no checksums, and the data looks like the rest of a corrupt tar
 */
export function checkOtherData(
  tail: TarTail,
  { hasChecksums, warn }: { readonly hasChecksums: boolean; readonly warn: (message: string) => void },
): void {
  if (tail.mayBeRestOfTar && !hasChecksums) {
    const advice = `${USE_ANOTHER_BACKUP}. If you have none, unpack this one with tar`
    throw new BackupError('corrupt', `the backup seems to be corrupt (it continues after a block of zeros): ${advice}`)
  }
  if (tail.hasOtherData) warn('the file has other data after the end of the backup, which was ignored')
}
