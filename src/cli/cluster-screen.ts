import { mkdirSync, openSync, statSync, truncateSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Writable } from 'node:stream'
import type { Environment } from '../config/variables.ts'
import { systemClock as clock } from '../lib/clock.ts'
import type { LogLevel } from '../lib/logger.ts'
import type { ClusterOptions } from './cluster/cluster-plan.ts'
import { type Cluster, type ClusterProgress, startCluster } from './cluster/cluster.ts'
import { type FormatOptions, formatLine, parseRecord } from '../monitoring/log-format.ts'
import { createLogger } from '../monitoring/logger.ts'
import type { StopRequest } from '../node/process.ts'
import { type ClusterState, clusterLines } from './cluster-lines.ts'
import { type LiveScreen, openScreen } from './live-screen.ts'
import { LiveOverview, REFRESH_MS } from './live-overview.ts'
import { findNode } from './node-api.ts'
import { runUntilStopped } from './run.ts'
import type { Layout } from './terminal.ts'

/** How long a warning is shown. */
const WARNING_MS = 60_000
/** Lines of the log that explain why a cluster ended. */
const SHOWN_LINES = 12
/** A larger log file is emptied when a cluster starts. */
const LARGEST_LOG_BYTES = 50_000_000

interface Run {
  readonly options: ClusterOptions
  readonly env: Environment
  readonly level: LogLevel
  readonly prefixes: ReadonlyMap<string, FormatOptions['prefix']>
}

/** Runs a cluster until it is stopped: a terminal shows its state, and a file gets its log. */
export async function runOnScreen({ options, env, level, prefixes }: Run, stopTimeoutMs: number): Promise<void> {
  const logFile = join(options.dataDir, 'cluster.log')
  const write = openLogFile(logFile)
  let lastLines: readonly string[] = []
  const onLine = (name: string, line: string): void => {
    const text = formatLine(line, { colour: false, prefix: prefixes.get(name) })
    write(`${text}\n`)
    lastLines = [...lastLines, text].slice(-SHOWN_LINES)
    const record = parseRecord(line)
    if (record?.level === 'warn' || record?.level === 'error') screen.warn(record.msg, text)
  }
  const stream = new Writable({
    write(line: Buffer, _encoding, done) {
      onLine('cluster', line.toString().trimEnd())
      done()
    },
  })
  const logger = createLogger({ stream, clock }, { level, format: 'json' })
  const screen = new ClusterScreen(options, logFile)
  const explain = (): void => {
    screen.close()
    if (lastLines.length > 0) process.stderr.write(`${lastLines.join('\n')}\n\nThe whole log is in ${logFile}\n`)
  }
  const onProgress = (progress: ClusterProgress): void => {
    if (screen.state.isStopping) throw new Error('the start was interrupted')
    screen.update({ progress })
  }
  async function start({ fail: onFatal, reason }: StopRequest): Promise<Pick<Cluster, 'stop'>> {
    const components = { clock, logger, onLine, onProgress, onFatal }
    const cluster = await startCluster(components, options, env).catch((error: unknown) => {
      if (!screen.state.isStopping) explain()
      throw error
    })
    screen.update({ cluster })
    void screen.showOverview(cluster)
    return {
      async stop() {
        await cluster.stop()
        screen.close()
        const why = await reason
        if (why.kind === 'asked') process.stdout.write(`Stopped. The log is in ${logFile}\n`)
        else {
          explain()
          process.stderr.write(`gossip-price: ${why.error.message}\n`)
        }
      },
    }
  }
  await runUntilStopped(logger, start, stopTimeoutMs)
}

/** Opens a log file for appending, and returns a function that writes to it. Lines that cannot be written are lost. */
function openLogFile(path: string): (text: string) => void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > LARGEST_LOG_BYTES) truncateSync(path)
  const file = openSync(path, 'a', 0o600)
  return (text) => {
    try {
      writeSync(file, text)
    } catch {
      // The cluster goes on without its log.
    }
  }
}

/** Shows a cluster on a terminal, in place of its log, until {@link ClusterScreen.close}. */
class ClusterScreen {
  readonly #screen: LiveScreen
  state: ClusterState = {
    progress: { hasPostgres: false, nodes: 0 },
    cluster: undefined,
    warning: undefined,
    isStopping: false,
  }
  #overview: LiveOverview | undefined
  readonly #usual = new Set<string>()
  #warnedAtMs = 0

  constructor(options: ClusterOptions, logFile: string) {
    const linesOf = (layout: Layout): readonly string[] => [
      ...clusterLines(this.state, { ...layout, options, logFile }),
      '',
      ...(this.#overview?.lines(layout, { silence: 'The first node does not answer: the log says why' }) ?? []),
    ]
    this.#screen = openScreen({ clock, output: process.stdout, process, linesOf })
    this.#screen.signal.addEventListener('abort', () => this.update({ isStopping: true }))
  }

  update(change: Partial<ClusterState>): void {
    this.state = { ...this.state, ...change }
    this.#screen.draw()
  }

  /** Shows the line of a warning or an error for a minute. */
  warn(message: string, warning: string): void {
    // Warnings that are usual at each start are not shown when a node restarts, either.
    if (this.state.cluster === undefined) this.#usual.add(message)
    if (this.#usual.has(message)) return
    this.#warnedAtMs = clock.now().monoMs
    this.update({ warning })
  }

  /** Restores the terminal. */
  close(): void {
    this.#screen.close()
  }

  /** Shows the overview of the network until the screen is closed. */
  async showOverview({ dashboardUrl: url }: Cluster): Promise<void> {
    if (url === undefined) return
    const overview = new LiveOverview(await findNode({ url }))
    this.#overview = overview
    const update = async (): Promise<void> => {
      await overview.update(this.#screen.signal)
      if (clock.now().monoMs - this.#warnedAtMs > WARNING_MS) this.update({ warning: undefined })
    }
    await update()
    this.#screen.draw()
    await this.#screen.refresh(REFRESH_MS, update)
  }
}
