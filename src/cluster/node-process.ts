import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Components } from '../lib/components.ts'
import { EXIT_CODES } from '../node/stop-signals.ts'
import { PACKAGE_DIRECTORY } from '../version.ts'
import type { PlannedProcess } from './cluster-plan.ts'

/**
 * V8 lets its young generation grow to 48 MB; 6 MB are enough for a node, and save some 30 MB. With less at the beginning,
 * more objects would outlive it, and wait for a full garbage collection.
 */
export const NODE_FLAGS = ['--min-semi-space-size=2', '--max-semi-space-size=2']

const MAIN = join(PACKAGE_DIRECTORY, 'dist/main.js')
const FIRST_RESTART_MS = 1_000
const LONGEST_RESTART_MS = 30_000
/** After this time a restart counts as successful. */
const STEADY_MS = 30_000
/** Nodes end within 10 s of SIGTERM, or are killed after this time. */
const STOP_TIMEOUT_MS = 12_000

/** What a node sends over the IPC channel when it has started. */
interface ReadyMessage {
  readonly kind: 'ready'
  /** Undefined when it does not serve HTTP. */
  readonly httpUrl?: string
}

export interface NodeProcessComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Called with each line that a node prints. */
  readonly onLine: (name: string, line: string) => void
  /** Called when a node has ended and cannot be started again: the cluster has to be stopped. */
  readonly onFatal: (error: Error) => void
}

export interface NodeProcess {
  /** Resolves when the node has started for the first time; rejects when it ends before that. */
  readonly ready: Promise<ReadyMessage>
  /** Sends SIGTERM, later SIGKILL, and resolves when the process has ended. */
  stop(): Promise<void>
}

/** Runs a node in a child process. When it ends it is started again, after delays that double. */
export function startNodeProcess(components: NodeProcessComponents, { name, env }: PlannedProcess): NodeProcess {
  const { clock, logger, onLine, onFatal } = components
  const ready = Promise.withResolvers<ReadyMessage>()
  let wasReady = false
  let restartMs = FIRST_RESTART_MS
  let cancelRestart: (() => void) | undefined
  let child: ChildProcess
  let startedAtMs: number

  function start(): void {
    startedAtMs = clock.now().monoMs
    child = spawn(process.execPath, [...NODE_FLAGS, MAIN, 'node'], {
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      // Ctrl-C in a terminal reaches only the cluster, which then stops everything in order.
      detached: true,
    })
    for (const input of [child.stdout, child.stderr]) {
      if (input !== null) createInterface({ input }).on('line', (line) => onLine(name, line))
    }
    child.on('message', (message: ReadyMessage) => {
      if (message.kind !== 'ready') return
      wasReady = true
      ready.resolve(message)
    })
    child.once('error', (cause) => ready.reject(new Error(`${name} cannot be started`, { cause })))
    child.once('exit', onExit)
  }

  function onExit(code: number | null, signal: string | null): void {
    const how = signal ?? `exit code ${code}`
    if (!wasReady) return ready.reject(new Error(`${name} does not start (${how}); its last lines say why`))
    if (code === EXIT_CODES.configuration) return onFatal(new Error(`${name} cannot go on; its last lines say why`))
    if (clock.now().monoMs - startedAtMs >= STEADY_MS) restartMs = FIRST_RESTART_MS
    logger.warn(`${name} ended (${how}); it is started again in ${restartMs / 1000} s`)
    cancelRestart = clock.after(restartMs, start)
    restartMs = Math.min(2 * restartMs, LONGEST_RESTART_MS)
  }

  async function stop(): Promise<void> {
    cancelRestart?.()
    child.off('exit', onExit)
    if (child.exitCode !== null || child.signalCode !== null) return
    const exited = once(child, 'exit')
    child.kill('SIGTERM')
    const cancelKill = clock.after(STOP_TIMEOUT_MS, () => {
      logger.warn(`${name} did not end in time and was killed`)
      child.kill('SIGKILL')
    })
    await exited
    cancelKill()
  }

  start()
  return { ready: ready.promise, stop }
}
