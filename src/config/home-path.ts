import { existsSync, readdirSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { DATA_FILES } from '../lib/data-files.ts'
import { getErrorCode } from '../lib/errors.ts'
import { quoteForShell } from '../lib/text.ts'

/** The ways in which people write their home directory. A shell expands them, but nothing does in a `.env` file. */
const HOME_PREFIX = /^(?:~|\$HOME|\$\{HOME\}|\$env:USERPROFILE|%USERPROFILE%)(?=[\\/]|$)/i

/** Entries that identify a directory as one of our data directories. */
const DATA_DIR_ENTRIES = new Set([
  DATA_FILES.sqlite.name,
  DATA_FILES.signingKey.name,
  DATA_FILES.peerKey.name,
  DATA_FILES.postgres.name,
  'bootstrap',
  'node1',
])

/** Reports a value that is usable but suspicious. */
export type Warn = (message: string) => void

const printedWarnings = new Set<string>()

/** Prints a warning to standard error. Each message is printed only once, because commands read the environment several times. */
export function warnOnce(message: string): void {
  if (printedWarnings.has(message)) return
  printedWarnings.add(message)
  process.stderr.write(`gossip-price: ${message}\n`)
}

interface ExpandOptions {
  /** The path exactly as the user typed it. It differs from `path` if the caller has removed quotes. */
  readonly literalPath?: string
  readonly warn?: Warn
}

/**
 * Expands `~`, `$HOME` and similar prefixes in a path.
 *
 * Release 0.1 used paths literally, so it could create a directory that is actually named `~`. If the literal path contains data, we
 * keep using it, and warn with instructions for moving it.
 */
export function expandHome(path: string, { literalPath = path, warn = warnOnce }: ExpandOptions = {}): string {
  const expandedPath = replaceHomePrefix(path)
  const hasDataAtLiteralPath = literalPath !== expandedPath && containsData(literalPath)
  if (!hasDataAtLiteralPath) return expandedPath

  const oldLocation = resolve(literalPath)
  const advice = describeMove(oldLocation, resolve(expandedPath))
  warn(`still using ${oldLocation}, which an earlier release created by taking ${literalPath} literally; ${advice}`)
  return oldLocation
}

function replaceHomePrefix(path: string): string {
  const prefix = HOME_PREFIX.exec(path)?.[0]
  if (prefix === undefined) return path
  return join(homedir(), path.slice(prefix.length).replaceAll('\\', '/'))
}

/** Whether the path is an existing file, or one of our data directories. */
function containsData(path: string): boolean {
  let stats
  try {
    stats = statSync(path, { throwIfNoEntry: false })
  } catch (error) {
    // Such a "path" is probably the content of a key file, which the error would quote.
    if (getErrorCode(error) !== 'ENAMETOOLONG') throw error
  }
  if (stats === undefined) return false
  return !stats.isDirectory() || readdirSync(path).some((name) => DATA_DIR_ENTRIES.has(name))
}

function describeMove(from: string, to: string): string {
  if (existsSync(to)) return `${to} exists too: move one of them away`

  const commands = [`mv ${quoteForShell(from)} ${quoteForShell(to)}`]
  if (!existsSync(dirname(to))) commands.unshift(`mkdir -p ${quoteForShell(dirname(to))}`)
  return `to move it to ${to}, stop everything that uses it and run: ${commands.join(' && ')}`
}
