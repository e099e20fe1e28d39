/** Keeps event streams from using up the file descriptors and the memory that a node needs for its other work. */
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import process from 'node:process'
import type { Logger } from '../../lib/logger.ts'
import type { ApiLimits } from './access-control.ts'

/** Enough for 500 connections to peers, 256 HTTP connections without a stream, and about 200 others. */
const RESERVED_FILES = 960
/** Enough for a node of a large network. */
const RESERVED_MEMORY_BYTES = 500_000_000
/** A client that stops reading holds about two thirds of this, mostly in the kernel's send buffer, whose size Node.js can't limit. */
const MEMORY_BYTES_PER_STREAM = 1_500_000
const MIN_STREAMS = 64

/** What the machine or the container lets this process use. */
interface ProcessLimits {
  readonly openFiles: number
  readonly memoryBytes: number
}

export function readProcessLimits(): ProcessLimits {
  return { openFiles: readOpenFileLimit(), memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity) }
}

/** Node.js has already raised the soft limit to the hard one. */
function readOpenFileLimit(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8')
    return Number(/^Max open files +(?<soft>\d+)/m.exec(limits)?.groups?.['soft'] ?? Infinity)
  } catch {
    // Only Linux has this file. The default on macOS is far above what a node needs.
    return Infinity
  }
}

/** Lowers the limit of event streams if necessary, and logs why. */
export function fitStreamLimit(
  logger: Logger,
  limits: ApiLimits,
  { openFiles, memoryBytes }: ProcessLimits,
): ApiLimits {
  const affordable = Math.min(
    openFiles - RESERVED_FILES,
    Math.floor((memoryBytes - RESERVED_MEMORY_BYTES) / MEMORY_BYTES_PER_STREAM),
  )
  const streams = Math.max(MIN_STREAMS, affordable)
  if (streams >= limits.streams) return limits

  const neededGigabytes = (RESERVED_MEMORY_BYTES + limits.streams * MEMORY_BYTES_PER_STREAM) / 1e9
  logger.info(
    `this node accepts ${streams} event streams: for ${limits.streams}, it needs ${neededGigabytes} GB of memory and a limit of ` +
      `${limits.streams + RESERVED_FILES} open files (ulimit -Hn)`,
    { memoryBytes, openFiles },
  )
  return { ...limits, streams }
}
