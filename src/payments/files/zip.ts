import { InvalidDataError } from '../../lib/errors.ts'

/** Reads the files in a ZIP archive, with the decompressor that Node.js and browsers have built in. */

export interface ZipEntry {
  readonly name: string
  /** The size after decompression, according to the archive. */
  readonly size: number
  read(): Promise<Uint8Array>
}

const END_OF_DIRECTORY = 0x06_05_4b_50
const END_RECORD_BYTES = 22
const DIRECTORY_ENTRY_BYTES = 46
const LOCAL_HEADER_BYTES = 30

/** @throws {InvalidDataError} if the archive is truncated */
export function listZipEntries(bytes: Uint8Array): readonly ZipEntry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const readUint16 = (offset: number): number => view.getUint16(offset, true)
  const readUint32 = (offset: number): number => view.getUint32(offset, true)
  const end = bytes.findLastIndex(
    (_, offset) => offset <= bytes.length - END_RECORD_BYTES && readUint32(offset) === END_OF_DIRECTORY,
  )
  if (end === -1) throw new InvalidDataError('the archive has no directory')

  const entries: ZipEntry[] = []
  // Only the directory has the sizes of files that were written as a stream.
  for (let offset = readUint32(end + 16), remaining = Math.max(1, readUint16(end + 10)); remaining > 0; remaining--) {
    const nameStart = offset + DIRECTORY_ENTRY_BYTES
    const nameEnd = nameStart + readUint16(offset + 28)
    const compressedSize = readUint32(offset + 20)
    const localHeader = readUint32(offset + 42)
    entries.push({
      name: new TextDecoder().decode(bytes.subarray(nameStart, nameEnd)),
      size: readUint32(offset + 24),
      async read() {
        const start = localHeader + LOCAL_HEADER_BYTES + readUint16(localHeader + 26) + readUint16(localHeader + 28)
        const content = new Uint8Array(bytes.subarray(start, start + compressedSize))
        const isStored = readUint16(localHeader + 8) === 0
        if (isStored) return content
        const stream = new Blob([content]).stream().pipeThrough(new DecompressionStream('deflate-raw'))
        return new Uint8Array(await new Response(stream).arrayBuffer())
      },
    })
    offset = nameEnd + readUint16(offset + 30) + readUint16(offset + 32)
  }
  return entries
}
