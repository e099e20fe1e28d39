import { writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { CommandError, formatError } from '../errors.ts'

/**
 * Sets the exit code if writing to standard output fails, so that truncated output isn't mistaken for complete output.
 * The process keeps running, because a full log file must not stop a node. A closed pipe (`| head`) is not an error.
 */
export function reportOutputErrors(exitCode: number): void {
  let isReported = false
  function report(error: NodeJS.ErrnoException): void {
    if (error.code === 'EPIPE' || isReported) return
    isReported = true
    process.exitCode ??= exitCode
    const failure = new CommandError(`failed to write the output: ${error.message}`, { cause: error })
    process.stderr.write(formatError(failure, { stack: false }))
  }

  // Errors while writing to standard error are ignored, because there is nowhere left to report them.
  process.stderr.on('error', () => undefined)
  process.stdout.on('error', report)
  // Terminals and pipes are sockets, and a stream that only captures the output has no descriptor.
  const isFile = 'fd' in process.stdout && !(process.stdout instanceof Socket)
  if (isFile) detectPartialWrites(process.stdout, report)
}

/**
 * If only a part of a chunk fits on the disk, Node.js drops the rest without an error, whereas `writeFileSync` throws.
 * `_write` is the documented method with which every `Writable` delivers its chunks.
 *
 * @param onError - called immediately. The `error` event comes too late for a command that calls `process.exit`
 */
function detectPartialWrites(stream: Writable & { readonly fd: number }, onError: (error: Error) => void): void {
  stream._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(stream.fd, chunk)
    } catch (error) {
      onError(error as Error)
      done(error as Error)
      return
    }
    done()
  }
}
