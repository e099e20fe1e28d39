import { type TextEncoding, assertSizeWithinLimit } from './decode-text.ts'

export interface DecodeLinesOptions {
  /** The file's name, for error messages. */
  readonly file: string
  readonly encoding: TextEncoding
  /** The size limit for one line in UTF-8, including any blank lines before it. */
  readonly maxSizeMb: number
}

/**
 * Yields the lines of a stream that are not blank. They are trimmed, which also removes byte-order marks. Invalid bytes become
 * U+FFFD. `node:readline` would buffer a line of any length.
 *
 * @throws {FileTooLargeError} as soon as a line exceeds the limit
 */
export async function* decodeLines(
  chunks: AsyncIterable<Uint8Array>,
  { file, encoding, maxSizeMb }: DecodeLinesOptions,
): AsyncGenerator<string> {
  const decoder = new TextDecoder(encoding)
  let currentLine = ''
  let sizeBytes = 0

  for await (const chunk of chunks) {
    const pieces = decoder.decode(chunk, { stream: true }).split(/[\r\n]/)
    for (const [index, piece] of pieces.entries()) {
      currentLine += piece
      sizeBytes += Buffer.byteLength(piece)
      assertSizeWithinLimit(sizeBytes, file, maxSizeMb)
      const continuesInNextChunk = index === pieces.length - 1
      if (continuesInNextChunk) break

      const line = currentLine.trim()
      currentLine = ''
      if (line === '') {
        sizeBytes += '\n'.length
        continue
      }
      sizeBytes = 0
      yield line
    }
  }

  const lastLine = (currentLine + decoder.decode()).trim()
  if (lastLine !== '') yield lastLine
}
