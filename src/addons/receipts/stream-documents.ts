/** Reads the documents of a file one at a time, so that the output of `gossip-price prices --json` can have any size. */
import { decodeLines } from '../../lib/decode-lines.ts'
import { type TextEncoding, detectEncoding } from '../../lib/decode-text.ts'
import { readStreamBytes } from '../../lib/files.ts'
import { PeekableStream } from '../../lib/peekable-stream.ts'
import {
  CORRUPT_JSON_MESSAGE,
  MAGIC_BYTE_COUNT,
  MAX_PROOF_FILE_MB,
  isJsonLine,
  readDocuments,
  refuseBinaryFile,
  refuseConcealedFile,
} from './other-files.ts'
import { ProofFileError } from './proof-file-error.ts'

/** This is longer than the markers of a concealed file. */
const CHUNK_OVERLAP_BYTES = 64

export interface StreamedDocument {
  readonly text: string
  /** Set if the file has one document per line. It starts at 1, and blank lines don't count. */
  readonly lineNumber?: number
}

/**
 * Yields the same documents as {@link readDocuments}. The first two lines decide whether the file has one JSON object per line. If a
 * later line is something else, this throws after it has yielded the earlier ones.
 *
 * @param file - the file's name, for error messages
 * @param maxSizeMb - the size limit for one document
 * @throws {ProofFileError} if it is a binary file, conceals one, or has a line that is cut off
 * @throws {FileTooLargeError} if a document exceeds the limit
 */
export async function* streamDocuments(
  chunks: AsyncIterable<Uint8Array>,
  file: string,
  maxSizeMb = MAX_PROOF_FILE_MB,
): AsyncGenerator<StreamedDocument> {
  await using input = new PeekableStream(chunks)
  const magicBytes = await input.peekBytes(MAGIC_BYTE_COUNT)
  refuseBinaryFile(magicBytes)
  const encoding = detectEncoding(magicBytes)
  const lineOptions = { file, encoding, maxSizeMb }

  if (!(await startsWithJsonLines(decodeLines(input.peek(), lineOptions)))) {
    const bytes = await readStreamBytes(input.read(), file, maxSizeMb)
    for (const text of readDocuments(bytes)) yield { text }
    return
  }

  let lineNumber = 0
  for await (const text of decodeLines(watchForConcealedFile(input.read(), encoding), lineOptions)) {
    if (!isJsonLine(text)) throw new ProofFileError('not-a-proof', CORRUPT_JSON_MESSAGE)
    lineNumber += 1
    yield { text, lineNumber }
  }
}

/** A single JSON value never starts with two such lines, because a comma would have to separate them. */
async function startsWithJsonLines(lines: AsyncIterable<string>): Promise<boolean> {
  let count = 0
  for await (const line of lines) {
    if (!isJsonLine(line)) return false
    count += 1
    if (count === 2) return true
  }
  return false
}

/** Passes the chunks on. Each is searched together with the end of the previous one, because a marker can span both. */
async function* watchForConcealedFile(
  chunks: AsyncIterable<Uint8Array>,
  encoding: TextEncoding,
): AsyncGenerator<Uint8Array> {
  let searchedBytes = Buffer.alloc(0)
  for await (const chunk of chunks) {
    searchedBytes = Buffer.concat([searchedBytes.subarray(-CHUNK_OVERLAP_BYTES), chunk])
    refuseConcealedFile(searchedBytes, encoding)
    yield chunk
  }
}
