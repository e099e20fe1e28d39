import { InvalidDataError } from '../../../lib/errors.ts'

/** A file in a ZIP archive. */
export interface ZipEntry {
  readonly name: string
  /** The size after decompression, according to the archive. */
  readonly size: number
  read(): Promise<Uint8Array>
}

// The byte offsets of the fields that are needed, in the three kinds of ZIP record. `length` is the size of a record's fixed part.

/** The "end of central directory" record, which is the last record of an archive. */
const END_RECORD = { entryCount: 10, directoryOffset: 16, length: 22 }
const END_RECORD_SIGNATURE = 0x06_05_4b_50
/** An entry of the central directory. It is followed by the file's name, an extra field and a comment. */
const DIRECTORY_ENTRY = {
  compressedSize: 20,
  size: 24,
  nameLength: 28,
  extraLength: 30,
  commentLength: 32,
  localHeaderOffset: 42,
  length: 46,
}
/** The header before a file's data. It is followed by the file's name and an extra field. */
const LOCAL_HEADER = { method: 8, nameLength: 26, extraLength: 28, length: 30 }
const METHOD_UNCOMPRESSED = 0

/**
 * Lists the files in a ZIP archive. They are read with the decompressor that is built into Node.js and browsers.
 *
 * @throws {InvalidDataError | RangeError} if the archive is truncated or empty
 */
export function listZipEntries(bytes: Uint8Array): readonly ZipEntry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const readUint16 = (offset: number): number => view.getUint16(offset, true)
  const readUint32 = (offset: number): number => view.getUint32(offset, true)

  async function readFile(headerOffset: number, compressedSize: number): Promise<Uint8Array> {
    const nameLength = readUint16(headerOffset + LOCAL_HEADER.nameLength)
    const extraLength = readUint16(headerOffset + LOCAL_HEADER.extraLength)
    const dataStart = headerOffset + LOCAL_HEADER.length + nameLength + extraLength
    const data = new Uint8Array(bytes.subarray(dataStart, dataStart + compressedSize))
    if (readUint16(headerOffset + LOCAL_HEADER.method) === METHOD_UNCOMPRESSED) return data

    const stream = new Blob([data]).stream().pipeThrough(new DecompressionStream('deflate-raw'))
    return new Uint8Array(await new Response(stream).arrayBuffer())
  }

  const endRecord = bytes.findLastIndex(
    (_, offset) => offset <= bytes.length - END_RECORD.length && readUint32(offset) === END_RECORD_SIGNATURE,
  )
  if (endRecord === -1) throw new InvalidDataError('the ZIP archive has no central directory')

  // Sizes are read from the central directory, because an archive that was written as a stream has none in its local headers.
  const entries: ZipEntry[] = []
  // Reading at least one entry makes an empty archive throw, just like a truncated archive.
  const entryCount = Math.max(1, readUint16(endRecord + END_RECORD.entryCount))
  let entryOffset = readUint32(endRecord + END_RECORD.directoryOffset)
  while (entries.length < entryCount) {
    const nameStart = entryOffset + DIRECTORY_ENTRY.length
    const nameEnd = nameStart + readUint16(entryOffset + DIRECTORY_ENTRY.nameLength)
    const compressedSize = readUint32(entryOffset + DIRECTORY_ENTRY.compressedSize)
    const headerOffset = readUint32(entryOffset + DIRECTORY_ENTRY.localHeaderOffset)
    entries.push({
      name: new TextDecoder().decode(bytes.subarray(nameStart, nameEnd)),
      size: readUint32(entryOffset + DIRECTORY_ENTRY.size),
      read: () => readFile(headerOffset, compressedSize),
    })

    const extraLength = readUint16(entryOffset + DIRECTORY_ENTRY.extraLength)
    const commentLength = readUint16(entryOffset + DIRECTORY_ENTRY.commentLength)
    entryOffset = nameEnd + extraLength + commentLength
  }
  return entries
}
