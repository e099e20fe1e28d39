import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { NODE_FLAGS } from '../src/cluster/node-process.ts'

/** Matches a warning or an error, in text and in JSON logs. */
const WARNING_LINE = /^\S+ +(?:warn|error)\b|"level":"(?:warn|error)"/gim

/** GP_* variables. */
export type Settings = Readonly<Record<string, string>>

/** A checkout or an installed version of gossip-price, with its node_modules. */
export interface Version {
  readonly directory: string
  /** Arguments of Node that run its command line, as `npm run node` does. */
  readonly command: readonly string[]
  readonly env: Settings
}

/** Builds a version if it is a checkout that has a build. @throws when there is no gossip-price in `directory` */
export async function prepareVersion(directory: string): Promise<Version> {
  const build = resolve(directory, 'scripts/build.ts')
  if (existsSync(build)) await promisify(execFile)(process.execPath, [build])
  const bundle = resolve(directory, 'dist/main.js')
  if (existsSync(bundle)) return { directory, command: [...NODE_FLAGS, bundle], env: {} }
  const source = resolve(directory, 'src/main.ts')
  if (!existsSync(source)) throw new Error(`${directory} has neither dist/main.js nor src/main.ts`)
  const NODE_COMPILE_CACHE = resolve(directory, 'node_modules/.cache/gossip-price')
  return { directory, command: [...NODE_FLAGS, source], env: { NODE_COMPILE_CACHE } }
}

/** Runs a command of gossip-price, and returns the CPU time that it used, in milliseconds. @throws when it fails */
export async function runCommand(version: Version, args: readonly string[], settings: Settings = {}): Promise<number> {
  return runNode(version, [...version.command, ...args], settings)
}

/** The same for any arguments of Node. */
export async function runNode(version: Version, args: readonly string[], settings: Settings = {}): Promise<number> {
  const before = readCpuMs('self').ofChildren
  // No .env is read from there.
  const options = { cwd: tmpdir(), env: environmentOf(version, settings) }
  await promisify(execFile)(process.execPath, args, options)
  return readCpuMs('self').ofChildren - before
}

/** Variables of whoever runs the benchmark do not configure its nodes. */
function environmentOf({ env }: Version, settings: Settings): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('GP_'))
  return { ...Object.fromEntries(inherited), ...env, ...settings }
}

/** A node in a process of its own, as people run it. */
export class NodeProcess {
  readonly #child: ChildProcess
  readonly #log: string
  readonly #started = Promise.withResolvers<number>()

  /** @param directory - the data directory, which also gets the log */
  constructor(version: Version, directory: string, settings: Settings) {
    mkdirSync(directory, { recursive: true })
    this.#log = join(directory, 'log')
    const log = openSync(this.#log, 'a')
    this.#child = spawn(process.execPath, [...version.command, 'node'], {
      // No .env is read from here.
      cwd: directory,
      env: environmentOf(version, { ...settings, GP_DATADIR: directory }),
      stdio: ['ignore', log, log, 'ipc'],
    })
    closeSync(log)
    this.#child.once('message', () => this.#started.resolve(this.cpuMs()))
    this.#child.once('exit', (code, signal) => {
      const end = readFileSync(this.#log, 'utf8').trimEnd().split('\n').slice(-5).join('\n')
      this.#started.reject(new Error(`${basename(directory)} ended with ${signal ?? `exit code ${code}`}:\n${end}`))
    })
  }

  /** Resolves when the node listens, with the CPU time that it has used until then, in milliseconds. */
  get started(): Promise<number> {
    return this.#started.promise
  }

  /** CPU time of all threads since the start, in milliseconds. */
  cpuMs(): number {
    return readCpuMs(this.#child.pid).own
  }

  /** Memory that only this process uses, in MB. */
  privateMb(): number {
    const rollup = readFileSync(`/proc/${this.#child.pid}/smaps_rollup`, 'utf8')
    const kilobytes = [...rollup.matchAll(/^Private_(?:Clean|Dirty): +(\d+) kB$/gm)].map(([, value]) => Number(value))
    return (kilobytes.reduce((sum, value) => sum + value, 0) * 1_024) / 1_000_000
  }

  /** The number of warnings and errors that the node has logged. */
  countWarnings(): number {
    return readFileSync(this.#log, 'utf8').match(WARNING_LINE)?.length ?? 0
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const exited = once(this.#child, 'exit')
    this.#child.kill('SIGTERM')
    await exited
  }
}

/** @see https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html */
function readCpuMs(pid: number | 'self' | undefined): { readonly own: number; readonly ofChildren: number } {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  // The name of the program, in parentheses, can contain spaces. Fields 14 to 17, in hundredths of a second.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [user = 0, system = 0, childrenUser = 0, childrenSystem = 0] = fields.slice(11, 15).map(Number)
  return { own: 10 * (user + system), ofChildren: 10 * (childrenUser + childrenSystem) }
}
