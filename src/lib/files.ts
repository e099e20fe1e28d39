import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { open, rename, rm, writeFile } from 'node:fs/promises'
import { devNull } from 'node:os'
import { dirname } from 'node:path'
import { TextFileError, assertSizeWithinLimit, decodeText } from './decode-text.ts'
import { getErrorCode } from './errors.ts'

/** Quotes a text as one word of a POSIX shell. */
export function quoteForShell(text: string): string {
  return /^[\w./:@%+,=-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}

/**
 * Writes or replaces a file atomically. It is on the disk when this resolves. Do not call it for the same file several
 * times at once.
 *
 * @param options - `mode`: the permissions. @default those of the process. `draft`: the file that is renamed, which must be in
 *   the same directory
 */
export async function writeFileAtomically(
  file: string,
  content: string | Uint8Array,
  { draft = `${file}.new`, ...options }: { readonly mode?: number; readonly draft?: string } = {},
): Promise<void> {
  // An existing temporary file, after a crash, would keep its permissions.
  await rm(draft, { force: true })
  await writeFile(draft, content, { ...options, flag: 'wx', flush: true })
  await rename(draft, file)
  await syncToDisk(dirname(file))
}

/** Waits until a file or directory is on the disk. A new or renamed file is there only when its directory is. */
export async function syncToDisk(path: string): Promise<void> {
  if (process.platform === 'win32') return
  await using handle = await open(path, 'r')
  await handle.sync()
}

/** For `catch`: the result is undefined when a file does not exist. Other errors are thrown again. */
export function ignoreMissingFile(error: unknown): undefined {
  const code = getErrorCode(error)
  if (code !== 'ENOENT' && code !== 'ENOTDIR') throw error
}

/**
 * Reads a text file: see {@link decodeText}.
 *
 * @throws {TextFileError} also when the file is too large; and errors of the file system
 */
export function readTextFile(file: string): string {
  return decodeText(readFileBytes(file), file)
}

/**
 * Like {@link readTextFile}, with U+FFFD for bytes that are not UTF-8, which may be in comments or in lines for other
 * programs.
 *
 * @throws {TextFileError} when it contains something else than text; and errors of the file system
 */
export function readTextFileLeniently(file: string): string {
  try {
    return readTextFile(file)
  } catch (error) {
    if (error instanceof TextFileError && error.partialText !== undefined) return error.partialText
    throw error
  }
}

/**
 * Reads text from a stream: see {@link decodeText}.
 *
 * @param name - of the stream in messages
 * @throws {TextFileError}
 */
export async function readTextStream(stream: AsyncIterable<Uint8Array>, name: string): Promise<string> {
  return decodeText(await readStreamBytes(stream, name), name)
}

/** @param name - of the stream in messages @throws {TextFileError} when it is too large */
export async function readStreamBytes(
  stream: AsyncIterable<Uint8Array>,
  name: string,
  largestMb?: number,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of stream) {
    chunks.push(chunk)
    size += chunk.length
    assertSizeWithinLimit(size, name, largestMb)
  }
  return Buffer.concat(chunks)
}

/** Reads a file that may be decoded in several ways. @throws {TextFileError} when it is a device or too large */
export function readFileBytes(file: string, largestMb?: number): Buffer {
  const descriptor = openSync(file, 'r')
  try {
    const stats = fstatSync(descriptor)
    // Reading a terminal would wait for input.
    if ((stats.isCharacterDevice() || stats.isBlockDevice()) && file !== devNull) {
      throw new TextFileError(file, 'it is a device: name a text file')
    }
    assertSizeWithinLimit(stats.size, file, largestMb)
    const bytes = readFileSync(descriptor)
    // The file system reports a size of 0 for pipes and files below /proc.
    assertSizeWithinLimit(bytes.length, file, largestMb)
    return bytes
  } finally {
    closeSync(descriptor)
  }
}
