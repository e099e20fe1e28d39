/** Keeps event streams from using up the file descriptors that a node needs for its peers, its database and its disk. */
import { readFileSync } from 'node:fs'
import type { Logger } from '../../lib/logger.ts'
import type { ApiLimits } from './access-control.ts'

/** Enough for 500 connections to peers, 256 HTTP connections without a stream, and about 200 others. */
const RESERVED_FILES = 960
const MIN_STREAMS = 64

/** Returns how many files this process may open, or Infinity if that is unknown. Node.js raises the soft limit to the hard one. */
export function readOpenFileLimit(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8')
    return Number(/^Max open files +(?<soft>\d+)/m.exec(limits)?.groups?.['soft'] ?? Infinity)
  } catch {
    // Only Linux has this file. The default on macOS is far above what a node needs.
    return Infinity
  }
}

/** Lowers the limit of event streams if necessary, and warns about that. */
export function fitToOpenFileLimit(logger: Logger, limits: ApiLimits, openFileLimit: number): ApiLimits {
  const streams = Math.max(MIN_STREAMS, openFileLimit - RESERVED_FILES)
  if (streams >= limits.streams) return limits
  logger.warn(
    `this node accepts only ${streams} event streams, because it may open only ${openFileLimit} files: to allow ` +
      `${limits.streams}, raise the hard limit (ulimit -Hn) to at least ${limits.streams + RESERVED_FILES}`,
  )
  return { ...limits, streams }
}
