import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Components } from '../../lib/components.ts'
import { EXIT } from '../../node/process.ts'

/**
 * V8 lets its young generation grow to 48 MB; 6 MB are enough for a node, and save some 30 MB. With less at the beginning,
 * more objects would outlive it, and wait for a full garbage collection.
 */
export const NODE_FLAGS = ['--min-semi-space-size=2', '--max-semi-space-size=2']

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

interface ProcessComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Called with each line that the process prints. */
  readonly onLine: (line: string) => void
  /** Called when the node has ended and cannot be started again. */
  readonly onFatal: (error: Error) => void
}

interface Options {
  readonly name: string
  /** The command line after the interpreter. */
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
}

/** A node in a child process. When it ends it is started again, after delays that double. */
export class NodeProcess {
  readonly #components: ProcessComponents
  readonly #options: Options
  readonly #ready = Promise.withResolvers<ReadyMessage>()
  #child: ChildProcess | undefined
  #wasReady = false
  #isStopping = false
  #restartMs = FIRST_RESTART_MS
  #cancelRestart: (() => void) | undefined

  constructor(components: ProcessComponents, options: Options) {
    this.#components = components
    this.#options = options
  }

  get name(): string {
    return this.#options.name
  }

  /** Resolves when the node has started for the first time; rejects when it ends before that. */
  get ready(): Promise<Pick<ReadyMessage, 'httpUrl'>> {
    return this.#ready.promise
  }

  start(): void {
    const { clock, onLine } = this.#components
    const startedAtMs = clock.now().monoMs
    const child = spawn(process.execPath, [...NODE_FLAGS, ...this.#options.args], {
      env: this.#options.env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      // Ctrl-C in a terminal reaches only the cluster, which then stops everything in order.
      detached: true,
    })
    this.#child = child
    for (const input of [child.stdout, child.stderr]) {
      if (input !== null) createInterface({ input }).on('line', onLine)
    }
    child.on('message', (message) => {
      if ((message as Partial<ReadyMessage>).kind !== 'ready') return
      this.#wasReady = true
      this.#ready.resolve(message as ReadyMessage)
    })
    child.once('error', (cause) => this.#ready.reject(new Error(`${this.name} cannot be started`, { cause })))
    child.once('exit', (code, signal) => {
      if (!this.#isStopping) this.#onExit(code, signal, clock.now().monoMs - startedAtMs)
    })
  }

  /** Sends SIGTERM, later SIGKILL, and resolves when the process has ended. */
  async stop(): Promise<void> {
    const { clock, logger } = this.#components
    this.#isStopping = true
    this.#cancelRestart?.()
    const child = this.#child
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const exited = once(child, 'exit')
    child.kill('SIGTERM')
    const cancelKill = clock.after(STOP_TIMEOUT_MS, () => {
      logger.warn(`${this.name} did not end in time and was killed`)
      child.kill('SIGKILL')
    })
    await exited
    cancelKill()
  }

  #onExit(code: number | null, signal: string | null, livedMs: number): void {
    const { clock, logger, onFatal } = this.#components
    const how = signal ?? `exit code ${code}`
    if (!this.#wasReady) {
      this.#ready.reject(new Error(`${this.name} does not start (${how}); its last lines say why`))
    } else if (code === EXIT.configuration) {
      onFatal(new Error(`${this.name} cannot go on; its last lines say why`))
    } else {
      const delayMs = livedMs >= STEADY_MS ? FIRST_RESTART_MS : this.#restartMs
      this.#restartMs = Math.min(2 * delayMs, LONGEST_RESTART_MS)
      logger.warn(`${this.name} ended (${how}); it is started again in ${delayMs / 1000} s`)
      this.#cancelRestart = clock.after(delayMs, () => this.start())
    }
  }
}
