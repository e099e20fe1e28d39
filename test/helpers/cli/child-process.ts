import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, readdir } from 'node:fs/promises'
import process from 'node:process'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { defer } from '../defer.ts'
import { TIMEOUT_MS, until } from '../until.ts'

const MAIN = fileURLToPath(new URL('../../../dist/main.js', import.meta.url))
const LINES_SHOWN = 40

/** A `gossip-price` process, started as a user starts it. */
export interface Command {
  readonly pid: number
  /** All lines printed so far. */
  readonly lines: readonly string[]
  /**
   * Waits for the first `count` matching lines, including lines printed earlier. Rejects if the process exits first.
   */
  printed(pattern: RegExp, count?: number): Promise<readonly RegExpExecArray[]>
  send(signal: NodeJS.Signals): void
  /** Resolves when the process has ended: its exit code, or the signal that ended it. */
  readonly ended: Promise<number | NodeJS.Signals | null>
  /** Its descendants. */
  descendants(): Promise<readonly Descendant[]>
}

export interface Descendant {
  readonly pid: number
  readonly parent: number
  /** Start time in clock ticks. Together with {@link pid} it identifies a process, since pids are reused. */
  readonly startedAt: string
  /** The command line, joined by spaces. */
  readonly args: string
}

export interface CommandOptions {
  /** The working directory. */
  readonly directory: string
  /** Environment variables, such as GP_*. The test run's own variables are not inherited. */
  readonly env?: Readonly<Record<string, string>>
  /** A wrapper command that runs its arguments, for example to enter a network namespace. */
  readonly through?: readonly string[]
  /** Options for Node.js itself. */
  readonly nodeArguments?: readonly string[]
  /** The `dist/main.js` of another version. Defaults to this version's. */
  readonly main?: string
  /** Receives every line that it prints. */
  readonly onLine?: (line: string) => void
}

/** Starts `gossip-price` with `args`; it and its descendants are killed after the test. */
export function startCommand(
  t: TestContext,
  args: readonly string[],
  { directory, env = {}, through = [], nodeArguments = [], main = MAIN, onLine }: CommandOptions,
): Command {
  const [file = process.execPath, ...rest] = [...through, process.execPath, ...nodeArguments, main, ...args]
  const child = spawn(file, rest, {
    cwd: directory,
    env: { PATH: process.env['PATH'], HOME: directory, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const lines: string[] = []
  const watchers = new Set<() => void>()
  const look = (): void => watchers.forEach((watcher) => watcher())
  for (const stream of [child.stdout, child.stderr]) {
    createInterface({ input: stream }).on('line', (line) => {
      lines.push(line)
      onLine?.(line)
      look()
    })
  }
  let hasEnded = false
  const ended = once(child, 'close').then(() => {
    hasEnded = true
    look()
    return child.exitCode ?? child.signalCode
  })
  const known: Descendant[] = []
  const descendants = async (): Promise<readonly Descendant[]> => {
    const found = await findDescendants(child.pid ?? 0)
    known.push(...found)
    return found
  }
  defer(t, async () => {
    await descendants()
    await end(child, known)
  })

  return {
    pid: child.pid ?? 0,
    lines,
    printed(pattern, count = 1) {
      const { promise, resolve, reject } = Promise.withResolvers<readonly RegExpExecArray[]>()
      const fail = (why: string): void => {
        const shown = lines.slice(-LINES_SHOWN).join('\n')
        reject(new Error(`${why} before it printed ${pattern} ${count} times; its last lines:\n${shown}`))
      }
      const watcher = (): void => {
        const matches = lines.map((line) => pattern.exec(line)).filter((match) => match !== null)
        if (matches.length >= count) resolve(matches.slice(0, count))
        else if (hasEnded) fail('the process ended')
      }
      const timer = setTimeout(() => fail(`${TIMEOUT_MS / 1_000} s passed`), TIMEOUT_MS)
      watchers.add(watcher)
      watcher()
      return promise.finally(() => {
        clearTimeout(timer)
        watchers.delete(watcher)
      })
    },
    send: (signal) => void child.kill(signal),
    ended,
    descendants,
  }
}

/** Resolves when all of these processes have exited. */
export async function waitForExit(processes: readonly Descendant[]): Promise<void> {
  let left = processes
  const look = async (): Promise<boolean> => {
    left = await findSurvivors(left)
    return left.length === 0
  }
  try {
    await until(look, 'all processes have exited')
  } catch (cause) {
    throw new Error(`still there: ${left.map(({ pid, args }) => `${pid} ${args}`).join('\n')}`, { cause })
  }
}

async function findSurvivors(processes: readonly Descendant[]): Promise<readonly Descendant[]> {
  const startedAt = new Map((await listProcesses()).map((descendant) => [descendant.pid, descendant.startedAt]))
  return processes.filter((descendant) => startedAt.get(descendant.pid) === descendant.startedAt)
}

/** After a failed test the processes may be in any state, so they are killed. */
async function end(child: ChildProcess, descendants: readonly Descendant[]): Promise<void> {
  const closed = child.exitCode === null && child.signalCode === null ? once(child, 'close') : undefined
  child.kill('SIGKILL')
  for (const left of await findSurvivors(descendants)) killIfThere(left)
  await closed
  await waitForExit(descendants)
}

function killIfThere({ pid }: Descendant): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

async function findDescendants(ancestor: number): Promise<readonly Descendant[]> {
  const children = Map.groupBy(await listProcesses(), ({ parent }) => parent)
  const found: Descendant[] = []
  for (let generation = [ancestor]; generation.length > 0;) {
    const next = generation.flatMap((pid) => children.get(pid) ?? [])
    found.push(...next)
    generation = next.map(({ pid }) => pid)
  }
  return found
}

/** Whether processes can be listed on this system. */
export const CAN_LIST_PROCESSES = process.platform === 'linux'

/** The index of field 22, the start time, among the fields after the name. */
const STARTTIME_AFTER_NAME = 19

/** All processes except zombies. */
async function listProcesses(): Promise<readonly Descendant[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name))
  const table = await Promise.all(
    pids.map(async (name) => {
      const read = (file: string): Promise<string> => readFile(`/proc/${name}/${file}`, 'utf8').catch(() => '')
      const [stat, commandLine] = await Promise.all([read('stat'), read('cmdline')])
      // https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html: pid, name in parentheses, state, parent, …
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
      const [state = '', parent] = fields
      const startedAt = fields[STARTTIME_AFTER_NAME] ?? ''
      const args = commandLine.replaceAll('\0', ' ').trim()
      return state === '' || state === 'Z' ? [] : [{ pid: Number(name), parent: Number(parent), startedAt, args }]
    }),
  )
  return table.flat()
}
