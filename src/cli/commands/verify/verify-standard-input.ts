// `verify` without arguments checks the database. People who forget `-` expect it to check standard input instead.

import { fstatSync, readSync } from 'node:fs'
import { decodeLeniently } from '../../../lib/decode-text.ts'
import { CommandError } from '../../errors.ts'

const STANDARD_INPUT = 0
/** This is enough for a byte-order mark and some blank lines. */
const PREVIEW_BYTES = 256

/**
 * Returns whether standard input may hold data. It never reads from a pipe, which may stay silent for any time, or hold the next lines of a
 * loop or of a script.
 *
 * @throws {CommandError} if it is a file that looks like a proof
 */
export function checkUnreadInput(): boolean {
  const input = fstatSync(STANDARD_INPUT)
  // Some shells, and Node.js, use a socket as a pipe.
  if (!input.isFile()) return input.isFIFO() || input.isSocket()

  const preview = Buffer.alloc(PREVIEW_BYTES)
  // With a position, this leaves the file's offset unchanged for the next reader.
  const length = readSync(STANDARD_INPUT, preview, { position: 0 })
  if (/^\s*[{<]/.test(decodeLeniently(preview.subarray(0, length)))) {
    throw new CommandError(
      'nothing was verified, because standard input looks like a proof: pass - to verify it, or add < /dev/null to verify the database',
    )
  }
  return length > 0
}
