// Runs the programs of docs/new-prices.md as a user would: as processes, in a directory with the packages that they import.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { PYTHON, getPythonSkipReason } from './client/python.ts'
import { defer } from './defer.ts'
import { ROOT, readRepositoryFile } from './documents.ts'
import { temporaryDirectory } from './temporary-directory.ts'
import { TIMEOUT_MS } from './until.ts'

const PRICE_LINE = /^(?<round>\d+) (?<price>[\d.]+)/

export interface Program {
  readonly name: string
  readonly language: 'js' | 'py'
  readonly code: string
  /** @default the network and the pair */
  readonly args?: readonly string[]
  /** The contents of the files that the user creates before the first run, by name. */
  readonly files?: Readonly<Record<string, string>>
}

export interface RunningProgram {
  readonly name: string
  readonly directory: string
  /** Standard output and standard error, in the order in which they were written. */
  readonly lines: readonly string[]
  getPrices(): { round: number; price: string }[]
  /** Whether a line after the last price matches. */
  isReporting(pattern: RegExp): boolean
  stop(): Promise<void>
}

interface VerifiedReaderOptions {
  readonly afterRound: number
  readonly pollSeconds: number
  readonly roundsPerRead?: number
}

/** @throws if the code doesn't contain one of the strings, so that a test can't silently run with the original value */
export function replaceValues(code: string, replacements: Readonly<Record<string, string>>): string {
  return Object.entries(replacements).reduce((result, [original, replacement]) => {
    assert.ok(result.includes(original), `the program contains ${original}`)
    return result.replace(original, () => replacement)
  }, code)
}

/** Returns the readers that follow the cursor, with other options. The one in Python is left out if psycopg is missing. */
export function listCursorReaders(t: TestContext, pollSeconds: number, graceSeconds: number): Program[] {
  const grace = { 'GRACE_SECONDS = 120': `GRACE_SECONDS = ${graceSeconds}` }
  const js = { ...grace, 'POLL_MS = 30_000': `POLL_MS = ${pollSeconds * 1_000}` }
  const py = { ...grace, 'POLL_SECONDS = 30': `POLL_SECONDS = ${pollSeconds}` }
  const programs: Program[] = [
    { name: 'pg', language: 'js', code: replaceValues(readRepositoryFile('examples/final-prices.js'), js) },
    { name: 'psycopg', language: 'py', code: replaceValues(readRepositoryFile('examples/final_prices.py'), py) },
  ]
  return programs.filter(({ language }) => language === 'js' || canRunPython(t, 'psycopg'))
}

/** Returns examples/verified-prices.js, set up to print `overdue` whenever a read brings no progress. */
export function createVerifiedReader(
  options: { readonly nodes: readonly string[] },
  { afterRound, pollSeconds, roundsPerRead = 100 }: VerifiedReaderOptions,
): Program {
  const code = replaceValues(readRepositoryFile('examples/verified-prices.js'), {
    'POLL_MS = 30_000': `POLL_MS = ${pollSeconds * 1_000}`,
    'TIMEOUT_MS = 60_000': `TIMEOUT_MS = ${TIMEOUT_MS}`,
    'OVERDUE_MS = 32 * 60_000': 'OVERDUE_MS = 0',
    'ROUNDS_PER_READ = 100': `ROUNDS_PER_READ = ${roundsPerRead}`,
  })
  return {
    name: `the verified reader of ${options.nodes.join(', ')}`,
    language: 'js',
    code,
    args: ['client.json', 'ETH-USD'],
    files: { 'client.json': JSON.stringify(options), 'ETH-USD.round': `${afterRound}\n` },
  }
}

export function canRunPython(t: TestContext, module: string): boolean {
  const reason = getPythonSkipReason(module)
  if (reason !== false) t.diagnostic(`a program was not run: it ${reason}`)
  return reason === false
}

/** @param directory - the directory of an earlier run, to restart the program there */
export async function startProgram(
  t: TestContext,
  { name, language, code, args = ['test-network', 'ETH-USD'], files = {} }: Program,
  { databaseUrl = '', directory = '' } = {},
): Promise<RunningProgram> {
  const cwd = directory || (await createProject(t))
  // A program gets the file name from its own instructions.
  const script = /\bnode (?<file>\S+\.m?js)\b/.exec(code)?.groups?.['file'] ?? `program.${language}`
  await writeFile(join(cwd, script), code)
  if (directory === '') {
    for (const [file, content] of Object.entries(files)) await writeFile(join(cwd, file), content)
  }

  const interpreter = language === 'js' ? [process.execPath, '--experimental-eventsource'] : [PYTHON, '-B']
  const env = { ...process.env, GP_DATABASEURL: databaseUrl, PYTHONPATH: join(ROOT, 'clients/python') }
  const command = ['-c', 'exec "$@" 2>&1', 'sh', ...interpreter, script, ...args]
  const child = spawn('sh', command, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  const lines: string[] = []
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line))
  async function stop(): Promise<void> {
    child.kill('SIGKILL')
    await closed
  }
  defer(t, stop)

  return {
    name,
    directory: cwd,
    lines,
    stop,
    getPrices: () =>
      lines.flatMap((line) => {
        const { round, price = '' } = PRICE_LINE.exec(line)?.groups ?? {}
        return round === undefined ? [] : [{ round: Number(round), price }]
      }),
    isReporting: (pattern) =>
      lines.slice(lines.findLastIndex((line) => PRICE_LINE.test(line)) + 1).some((line) => pattern.test(line)),
  }
}

/** Creates a project with the examples' packages. `npm init -y` chooses the type `commonjs`. */
export async function createProject(t: TestContext): Promise<string> {
  const directory = await temporaryDirectory(t)
  await writeFile(join(directory, 'package.json'), JSON.stringify({ type: 'commonjs' }))
  await mkdir(join(directory, 'node_modules'))
  for (const path of ['node_modules/pg', 'node_modules/viem']) await symlink(join(ROOT, path), join(directory, path))
  await symlink(join(ROOT, 'dist/client'), join(directory, 'node_modules/gossip-price-client'))
  return directory
}
