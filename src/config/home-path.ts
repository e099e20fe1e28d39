import { existsSync, readdirSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { quoteForShell } from '../lib/files.ts'

/** How people write their home directory. Shells replace it, but not in files of variables. */
const HOME = /^(?:~|\$HOME|\$\{HOME\}|\$env:USERPROFILE|%USERPROFILE%)(?=[\\/]|$)/i

/** Takes a warning about a value that can be used. */
export type Warn = (message: string) => void

const warned = new Set<string>()

/** Writes to standard error. Commands read the environment more than once. */
export function warnOnce(message: string): void {
  if (!warned.has(message)) process.stderr.write(`gossip-price: ${message}\n`)
  warned.add(message)
}

/**
 * Replaces what stands for the home directory at the beginning of a path.
 *
 * @param options - `written`: the path with the quotes around it; `warn`: called when there are data at that path instead
 */
export function expandHome(
  path: string,
  { written = path, warn = warnOnce }: { readonly written?: string; readonly warn?: Warn } = {},
): string {
  const [home] = HOME.exec(path) ?? []
  const expanded = home === undefined ? path : join(homedir(), path.slice(home.length).replaceAll('\\', '/'))
  return expanded === written ? expanded : (findUnexpanded(written, expanded, warn) ?? expanded)
}

/** Files and directories that only this program creates in a data directory. */
const DATA_DIR_ENTRIES = new Set(['node.sqlite', 'signing-key.json', 'peer-key', 'postgres', 'bootstrap', 'node1'])

/**
 * Release 0.1 didn't expand paths, so it could create a directory literally named `~`. If such a directory contains data,
 * keep using it, and warn with instructions for moving it.
 */
function findUnexpanded(written: string, expanded: string, warn: Warn): string | undefined {
  if (!isInUse(written)) return undefined
  const [from, to] = [resolve(written), resolve(expanded)]
  const parent = existsSync(dirname(to)) ? '' : `mkdir -p ${quoteForShell(dirname(to))} && `
  const advice = existsSync(to)
    ? `there is ${to} as well: move one of them away`
    : `to have it in ${to}, stop what uses it and run: ${parent}mv ${quoteForShell(from)} ${quoteForShell(to)}`
  warn(`${from}, which an earlier version made for ${written}, stays in use; ${advice}`)
  return from
}

function isInUse(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats === undefined) return false
  return !stats.isDirectory() || readdirSync(path).some((name) => DATA_DIR_ENTRIES.has(name))
}
