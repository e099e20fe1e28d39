import { createWriteStream } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { format, parse } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { getErrorCode } from '../../lib/errors.ts'
import { CommandError } from '../errors.ts'

/** Writes a file to the current directory. @returns its name @throws {CommandError} */
export async function writeOutputFile(name: string, text: string): Promise<string> {
  try {
    await writeFile(name, text)
    return name
  } catch (cause) {
    throw new CommandError(`${name} cannot be written here (${getErrorCode(cause)}): use another directory`, { cause })
  }
}

/**
 * Writes a file that does not exist yet.
 *
 * @param option - by which it was named
 * @throws {CommandError} when it cannot be written; nothing remains of it
 */
export async function writeNewFile(file: string, content: Readable, option: string): Promise<void> {
  try {
    await pipeline(content, createWriteStream(file, { flags: 'wx' }))
  } catch (cause) {
    const advice = `name another file with ${option} FILE`
    if (getErrorCode(cause) === 'EEXIST')
      throw new CommandError(`${file} exists already: delete it, or ${advice}`, { cause })
    // Without its end it would be damaged.
    await rm(file, { force: true }).catch(() => undefined)
    const isOfFile = cause instanceof Error && 'syscall' in cause
    throw isOfFile
      ? new CommandError(`${file} cannot be written (${getErrorCode(cause)}): ${advice}`, { cause })
      : cause
  }
}

interface NewFile {
  /** What follows the name of the first file, such as `-valued`. */
  readonly suffix: string
  /** @default that of the first file */
  readonly extension?: string
  /** The parts of a list are written one after the other. */
  readonly content: Uint8Array | string | readonly string[]
}

/**
 * Writes files beside another one. If one exists already, all names get the same number.
 *
 * @returns their names
 * @throws {CommandError} when one cannot be written; then there is none of them
 */
export async function writeSiblingFiles(file: string, files: readonly NewFile[]): Promise<readonly string[]> {
  const { dir, name, ext } = parse(file)
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? '' : `-${number}`
    const written: string[] = []
    try {
      for (const { suffix: end, extension = ext, content } of files) {
        const path = format({ dir, base: `${name}${end}${suffix}${extension}` })
        await writeFile(path, content, { flag: 'wx' })
        written.push(path)
      }
      return written
    } catch (cause) {
      for (const each of written) await rm(each, { force: true })
      if (getErrorCode(cause) === 'EEXIST') continue
      const where = dir === '' ? 'this directory' : dir
      throw new CommandError(`${where} cannot get new files (${getErrorCode(cause)}): copy ${file} elsewhere`, {
        cause,
      })
    }
  }
}
