import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { devNull } from 'node:os'
import process from 'node:process'
import { Readable, Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { mock } from 'node:test'
import { fileURLToPath } from 'node:url'
import { run } from '../../../src/cli/program.ts'

const MAIN = fileURLToPath(new URL('../../../dist/main.js', import.meta.url))

export interface CliResult {
  readonly exitCode: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface CliOptions {
  /** The working directory. */
  readonly directory: string
  /** Environment variables, such as GP_*. The test run's own variables are not inherited. */
  readonly env?: Readonly<Record<string, string>>
  readonly stdin?: string
  /** The streams that claim to be a terminal. Only {@link runCli} supports this. */
  readonly terminals?: readonly ('stdin' | 'stdout')[]
}

export interface ProcessOptions extends CliOptions {
  /** Options for Node.js itself. */
  readonly nodeArguments?: readonly string[]
  /** The `dist/main.js` of another version. Defaults to this version's. */
  readonly main?: string
}

/** Starts `gossip-price` with `args`. */
export function spawnCli(
  args: readonly string[],
  { directory, env = {}, nodeArguments = [], main = MAIN }: Omit<ProcessOptions, 'stdin'>,
): ChildProcessWithoutNullStreams {
  return spawn(process.execPath, [...nodeArguments, main, ...args], {
    cwd: directory,
    env: createEnvironment({ directory, env }),
    stdio: ['pipe', 'pipe', 'pipe'],
  })
}

/** Runs `gossip-price` with `args` in a process of its own, until it exits. */
export async function runProcess(args: readonly string[], options: ProcessOptions): Promise<CliResult> {
  const { stdin = '' } = options
  const child = spawnCli(args, options)
  // A command that does not read its input may have exited before.
  child.stdin.on('error', () => undefined)
  child.stdin.end(stdin)
  const closed = once(child, 'close') as Promise<[number | null]>
  const [stdout, stderr, [exitCode]] = await Promise.all([text(child.stdout), text(child.stderr), closed])
  return { exitCode, stdout, stderr }
}

let lastRun: Promise<unknown> = Promise.resolve()

/**
 * Runs `gossip-price` with `args` in this process, one command at a time, because most commands spend far longer
 * loading their code than working. Use {@link runProcess} for commands that start a node or pass their streams on.
 */
export function runCli(args: readonly string[], options: CliOptions): Promise<CliResult> {
  const result = lastRun.then(() => runHere(args, options))
  lastRun = result.catch(() => undefined)
  return result
}

/** Runs a command with this process's streams, environment, working directory and exit code temporarily replaced. */
async function runHere(args: readonly string[], { stdin = '', ...options }: CliOptions): Promise<CliResult> {
  const output = { stdout: '', stderr: '' }
  let exit: { readonly code: number } | undefined
  const capture = (name: keyof typeof output): Writable =>
    new Writable({
      decodeStrings: false,
      write(chunk: string | Buffer, _encoding, callback) {
        if (exit === undefined) output[name] += chunk.toString()
        callback()
      },
    })
  const lent = {
    stdout: capture('stdout'),
    stderr: capture('stderr'),
    stdin: Readable.from([Buffer.from(stdin)]),
    exit(code: number | undefined = exitCodeNow()): never {
      exit ??= { code }
      throw new Error(`the command has ended with ${code}`)
    },
  }
  for (const name of options.terminals ?? []) Object.assign(lent[name], { isTTY: true })
  const originals = Object.fromEntries(
    Object.keys(lent).map((name) => [name, Object.getOwnPropertyDescriptor(process, name) ?? {}]),
  )
  const before = { env: { ...process.env }, directory: process.cwd(), exitCode: process.exitCode }
  // The command `node` replaces the listeners for unhandled rejections.
  const listeners = new Map(process.eventNames().map((name) => [name, process.rawListeners(name)]))
  for (const [name, value] of Object.entries(lent)) Object.defineProperty(process, name, { value, configurable: true })
  replaceEnvironment(createEnvironment(options))
  process.chdir(options.directory)
  process.exitCode = undefined
  const restoreInputDescriptor = hideInputDescriptor()
  try {
    await run([process.execPath, MAIN, ...args]).catch((error: unknown) => {
      // A command may end by calling `process.exit`.
      if (exit === undefined) throw error
    })
    return { ...output, exitCode: exit?.code ?? exitCodeNow() }
  } finally {
    Object.defineProperties(process, originals)
    replaceEnvironment(before.env)
    process.chdir(before.directory)
    process.exitCode = before.exitCode
    restoreListeners(listeners)
    restoreInputDescriptor()
  }
}

/** `verify` inspects file descriptor 0, which depends on how the tests were started. This makes it look like `/dev/null`. */
function hideInputDescriptor(): () => void {
  const { fstatSync } = fs
  const replacement = mock.method(fs, 'fstatSync', (descriptor: number, options?: fs.StatOptions) =>
    descriptor === 0 ? fs.statSync(devNull) : fstatSync(descriptor, options),
  )
  syncBuiltinESMExports()
  return () => {
    replacement.mock.restore()
    syncBuiltinESMExports()
  }
}

function restoreListeners(original: ReadonlyMap<string | symbol, readonly unknown[]>): void {
  for (const name of new Set([...process.eventNames(), ...original.keys()])) {
    const current: readonly unknown[] = process.rawListeners(name)
    const wanted = original.get(name) ?? []
    for (const listener of current) {
      if (!wanted.includes(listener)) process.off(name, listener as () => void)
    }
    for (const listener of wanted) {
      if (!current.includes(listener)) process.on(name, listener as () => void)
    }
  }
}

function exitCodeNow(): number {
  return Number(process.exitCode ?? 0)
}

function createEnvironment({ directory, env = {} }: Pick<CliOptions, 'directory' | 'env'>): NodeJS.ProcessEnv {
  return { PATH: process.env['PATH'], HOME: directory, ...env }
}

function replaceEnvironment(env: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(process.env)) delete process.env[name]
  Object.assign(process.env, env)
}
